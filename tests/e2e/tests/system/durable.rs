//! Changes of keys that wait for the disk.

use crate::Process;
use rumormill_testkit::http::{self, Response};
use rumormill_testkit::testing::write_token;
use serde_json::Value;
use std::time::{Duration, Instant};

/// The time after which the node's own client gives up.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(10);

/// Sends a request for a key. Returns the response as an error unless it reports success.
pub(crate) fn change(node: &Process, method: &str, key: &str, body: Option<&Value>) -> Result<(), Response> {
    let path = format!("/api/v1/keys/{key}");
    let body = body.map(Value::to_string).unwrap_or_default();
    let token = write_token();
    let started = Instant::now();
    let response = http::send(node.listen(), method, &path, Some(&token), &body).expect("the node responds");
    assert!(started.elapsed() < CLIENT_TIMEOUT, "the response came too late for a client: {response:?}");
    if response.status == 200 { Ok(()) } else { Err(response) }
}
