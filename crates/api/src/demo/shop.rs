//! The machines of the demo, and the behaviour of the shop that each of them runs.

use crate::json::Json;
use crate::rollouts::{ConsumerBody, ConsumerView, RolloutRequest};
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
pub const LARGER_SIDE: usize = MACHINE_COUNT.div_ceil(2);

/// The keys that the first machine of each side writes during a split.
pub const SPLIT_KEYS: [&str; 2] = ["split/n1", "split/n4"];

/// How long the demo's rollout tolerates failed checks, in seconds. Without a warm-up, the canary would recover before a
/// visitor notices its failure.
pub const WARM_UP_S: u64 = 4;

/// How long an action waits for the shops to recover. It is below the node's request timeout.
pub const RECOVERY_TIMEOUT: Duration = Duration::from_secs(12);

pub const CHECK_INTERVAL_MS: u64 = 1_000;

pub fn good_config() -> Value {
    json!({ "banner": "Free delivery", "pool_size": 20 })
}

pub fn bad_config() -> Value {
    json!({ "banner": "Free delivery", "pool_size": 0 })
}

/// Returns the request that rolls out the bad configuration.
pub fn bad_rollout() -> RolloutRequest {
    let mut request = RolloutRequest::new(SERVICE, bad_config().into());
    request.warm_up_ms = Some(WARM_UP_S * 1_000);
    request
}

/// Returns the index of the machine on which `node` runs, or `None` for another member.
pub fn machine_index(node: &NodeId) -> Option<usize> {
    let number: usize = node.as_str().strip_prefix('n')?.parse().ok()?;
    (1..=MACHINE_COUNT).contains(&number).then(|| number - 1)
}

#[derive(Deserialize)]
#[serde(expecting = "an object with banner and pool_size")]
pub(super) struct Config {
    pub(super) banner: String,
    pool_size: u32,
}

/// Returns the home page of the shop on `node`.
///
/// # Errors
/// Returns the text of the error page if the configuration is missing or invalid.
pub fn render_home_page(config: Option<&Json>, node: &NodeId) -> Result<String, String> {
    let config = parse_config(config)?;
    Ok(format!("Welcome to the shop on {node}. {}", config.banner))
}

pub(super) fn parse_config(config: Option<&Json>) -> Result<Config, String> {
    let json = config.ok_or("the configuration is missing")?;
    let config: Config =
        serde_json::from_str(json.0.get()).map_err(|error| format!("invalid configuration: {error}"))?;
    if config.pool_size == 0 {
        return Err("pool_size must be at least 1".to_owned());
    }
    Ok(config)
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

/// One of the writes during a split.
#[derive(Debug)]
pub struct SplitWrite {
    /// The index of the machine that writes.
    pub writer: usize,
    pub key: &'static str,
    pub value: Value,
}

/// Returns the write of each side during the split with this number.
pub fn split_writes(number: u32) -> [SplitWrite; 2] {
    [
        SplitWrite { writer: 0, key: SPLIT_KEYS[0], value: format!("A{number}").into() },
        SplitWrite { writer: LARGER_SIDE, key: SPLIT_KEYS[1], value: format!("B{number}").into() },
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::demo::gossip::larger_side;

    #[test]
    fn shop_splits_as_every_demo_does() {
        assert_eq!(LARGER_SIDE, larger_side(MACHINE_COUNT));
    }
}
