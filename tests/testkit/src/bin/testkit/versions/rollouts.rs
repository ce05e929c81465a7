//! Staged rollouts in a cluster with a version that predates them.

use super::nodes::Node;
use anyhow::{Context, Result, ensure};
use rumormill_testkit::{Binary, http, wait_for};
use serde_json::{Value, json};
use std::net::TcpListener;

const KEY: &str = "pool";
const ROLLOUT_PATH: &str = "rollouts/pool";

/// Checks that a 0.1 or 0.2 node is refused as a participant, relays a rollout between two current nodes, and receives
/// its commit as an ordinary write.
pub(crate) fn released_node_relays_a_rollout(released: &Binary, current: &Binary) -> Result<String> {
    let old = Node::start(released, "rollout-old", &["--interval-ms", "200"])?;
    // The current nodes advertise ports that never respond, so they can reach each other only through the released one.
    let unresponsive = [TcpListener::bind("127.0.0.1:0")?, TcpListener::bind("127.0.0.1:0")?];
    let starter = start_undiallable(current, "rollout-starter", &old, &unresponsive[0])?;
    let participant = start_undiallable(current, "rollout-participant", &old, &unresponsive[1])?;
    let api = Api { token: current.run("token --role write")? };

    old.run(&format!("set {KEY} stable"))?;
    for node in [&old, &participant] {
        current.run(&format!("service add shop --port 1 --url {}", node.url()))?;
    }
    for node in [&starter, &participant] {
        wait_for("both instances", || Ok(api.get(node, "services")?["services"].get(1).is_some()))?;
        wait_for("the stable value", || Ok(node.backup()?.contains("stable")))?;
    }

    let mut request = json!({ "value": "staged", "service": "shop", "soak_ms": 100, "unchecked": true });
    check_refusal(&api, &starter, &participant, &request)?;

    request["without"] = json!([old.name()]);
    api.poll_as_consumer(&participant, None)?;
    let started = api.send(&starter, "POST", ROLLOUT_PATH, &request, 200)?;
    let id = started["rollout"]["id"].as_str().context("the rollout has no ID")?;
    wait_for("the staged value", || {
        Ok(api.poll_as_consumer(&participant, None)?["staged"]["value"] == "staged")
    })?;
    ensure!(only_value(&old)? == "stable", "the released node returns the staged value");

    wait_for("the commit", || Ok(api.poll_as_consumer(&participant, Some(id))?["committed"] == true))?;
    wait_for("the outcome to be relayed", || Ok(api.get(&starter, ROLLOUT_PATH)?["state"] == "committed"))?;
    wait_for("the released node to return the new value", || Ok(only_value(&old)? == "staged"))?;
    Ok("the released node is refused as a participant, relays the plan and receives the commit".to_owned())
}

fn start_undiallable(binary: &Binary, name: &str, seed: &Node, advertised: &TcpListener) -> Result<Node> {
    let url = format!("http://{}", advertised.local_addr()?);
    Node::start(binary, name, &["--join", seed.url(), "--advertise", &url, "--interval-ms", "200"])
}

/// Checks that the released node is the only obstacle, and that it prevents the start.
fn check_refusal(api: &Api, starter: &Node, participant: &Node, request: &Value) -> Result<()> {
    let mut dry_run = request.clone();
    dry_run["dry_run"] = true.into();
    api.poll_as_consumer(participant, None)?;
    let obstacles = &api.send(starter, "POST", ROLLOUT_PATH, &dry_run, 200)?["obstacles"];
    ensure!(obstacles[0]["node"] == "rollout-old", "{obstacles}");
    ensure!(obstacles[0]["cause"] == "unresponsive", "{obstacles}");
    ensure!(obstacles.get(1).is_none(), "{obstacles}");

    api.poll_as_consumer(participant, None)?;
    let problem = api.send(starter, "POST", ROLLOUT_PATH, request, 409)?.to_string();
    ensure!(problem.contains("rollout-old"), "the refusal does not name the released node: {problem}");
    api.send(starter, "GET", ROLLOUT_PATH, &Value::Null, 404)?;
    Ok(())
}

/// Returns the value of [`KEY`]. Fails if the node lists any other key, such as a rollout's plan.
fn only_value(node: &Node) -> Result<Value> {
    let backup = node.backup()?;
    ensure!(backup.lines().count() == 1, "{} lists other keys:\n{backup}", node.name());
    Ok(serde_json::from_str::<Value>(&backup)?["value"].take())
}

/// A client of the HTTP API.
struct Api {
    token: String,
}

impl Api {
    fn get(&self, node: &Node, path: &str) -> Result<Value> {
        self.send(node, "GET", path, &Value::Null, 200)
    }

    /// Registers a consumer for ten seconds, and confirms the rollout `applied` if there is one.
    fn poll_as_consumer(&self, node: &Node, applied: Option<&str>) -> Result<Value> {
        let body = json!({ "service": "shop", "keys": [KEY], "received": applied, "applied": applied });
        self.send(node, "PUT", "consumers/test", &body, 200)
    }

    fn send(
        &self,
        node: &Node,
        method: &str,
        path: &str,
        body: &Value,
        expected_status: u16,
    ) -> Result<Value> {
        let path = format!("/api/v1/{path}");
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let response = http::send(node.process.listen(), method, &path, Some(&self.token), &body)?;
        ensure!(
            response.status == expected_status,
            "{} responded to {method} {path}: {response:?}",
            node.name()
        );
        Ok(serde_json::from_str(&response.body)?)
    }
}
