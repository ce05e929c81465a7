//! The machines of the demo, and the behaviour of the shop that each of them runs.

use crate::exact::Json;
use crate::rollouts::{ConsumerBody, ConsumerView};
use rumormill_core::NodeId;
use serde::Deserialize;
use serde_json::{Value, json};
use std::time::Duration;

pub const SERVICE: &str = "shop";

pub const CONFIG_KEY: &str = "shop/config";

pub const MACHINE_COUNT: usize = 5;

/// The index of the outbound-only machine. All earlier ones can be its hubs.
pub const OUTBOUND_ONLY: usize = MACHINE_COUNT - 1;

/// The number of machines on the larger side of a split.
pub const LARGER_SIDE: usize = 3;

/// How long an action waits for the shops to recover. It is below the node's request timeout.
pub const RECOVERY_TIMEOUT: Duration = Duration::from_secs(12);

pub const CHECK_INTERVAL_MS: u64 = 1_000;

pub fn good_config() -> Value {
    json!({ "banner": "Free delivery", "pool_size": 20 })
}

pub fn bad_config() -> Value {
    json!({ "banner": "Free delivery", "pool_size": 0 })
}

#[derive(Deserialize)]
#[serde(expecting = "an object with banner and pool_size")]
struct Config {
    banner: String,
    pool_size: u32,
}

/// Returns the home page of the shop on `node`.
///
/// # Errors
/// Returns the text of the error page if the configuration is missing or invalid.
pub fn render_home_page(config: Option<&Json>, node: &NodeId) -> Result<String, String> {
    let json = config.ok_or("the configuration is missing")?;
    let config: Config =
        serde_json::from_str(json.0.get()).map_err(|error| format!("invalid configuration: {error}"))?;
    if config.pool_size == 0 {
        return Err("pool_size must be at least 1".to_owned());
    }
    Ok(format!("Welcome to the shop on {node}. {}", config.banner))
}

/// Returns the first request of a shop's consumer.
pub fn new_consumer() -> ConsumerBody {
    ConsumerBody { service: SERVICE.to_owned(), keys: vec![CONFIG_KEY.to_owned()], ..ConsumerBody::default() }
}

/// Prepares the consumer's next request, and returns the value that takes precedence over the key. A value takes effect
/// immediately, so there is no reload to wait for.
pub fn apply_response(consumer: &mut ConsumerBody, response: ConsumerView) -> Option<Json> {
    consumer.received = response.staged.as_ref().map(|staged| staged.rollout.clone());
    let staged = if consumer.received == consumer.failed { None } else { response.staged };
    consumer.applied = staged.as_ref().map(|staged| staged.rollout.clone());
    staged.map(|staged| staged.value)
}

/// Returns the key and the value that `node` writes during the split with this number.
pub fn split_entry(node: &NodeId, number: u32) -> (String, Value) {
    (format!("split/{node}"), format!("written during split {number}").into())
}
