use super::{RENDER, WATCH, machine, spawn_consumer, until};
use axum::body::Body;
use axum::extract::State;
use axum::routing::{get, put};
use axum::{Json, Router};
use futures_util::{StreamExt, stream};
use serde_json::{Value, json};
use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

#[derive(Default)]
struct Script {
    /// The value in the snapshot of a new watch. Open watches receive no changes.
    stable: &'static str,
    is_repair: bool,
    response: Value,
    last_request: Value,
}

#[derive(Clone, Default)]
struct MockNode(Arc<Mutex<Script>>);

impl MockNode {
    /// Serves requests until `runtime` is dropped, and returns the flags that connect to this node.
    fn serve(&self, runtime: &Runtime) -> String {
        self.script().stable = "old";
        self.script().response = json!({ "staged": null, "committed": false });
        let router = Router::new()
            .route("/readyz", get(async || ()))
            .route("/api/v1/watch", get(watch))
            .route("/api/v1/consumers/{id}", put(poll))
            .with_state(self.clone());
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).expect("a free port");
        let address = listener.local_addr().expect("an address");
        runtime.spawn(axum::serve(listener, router).into_future());
        format!("--insecure --url http://{address}")
    }

    fn script(&self) -> MutexGuard<'_, Script> {
        self.0.lock().expect("no thread panics with the lock")
    }

    /// Stages a value, and reports the previous rollout as committed.
    fn stage(&self, rollout: &str, value: &str, remaining_ms: u64) {
        let mut staged = json!({ "rollout": rollout, "key": "app/mode", "value": value, "binary": false });
        staged["remaining_ms"] = remaining_ms.into();
        staged["repair"] = self.script().is_repair.into();
        self.script().response = json!({ "staged": staged, "committed": true });
    }

    #[track_caller]
    fn wait_for_report(&self, field: &str, value: &str) {
        until(&format!("{field} to be {value}"), || {
            (self.script().last_request[field] == value).then_some(())
        });
    }
}

async fn watch(State(node): State<MockNode>) -> Body {
    let entry = json!({ "key": "app/mode", "kind": "register", "value": node.script().stable });
    let event = json!({ "key": "app/mode", "kind": "register", "entry": entry, "at_us": 0 });
    let snapshot = format!("event: reset\ndata: {{}}\n\nid: 1\ndata: {event}\n\n");
    Body::from_stream(stream::iter([Ok::<_, Infallible>(snapshot)]).chain(stream::pending()))
}

async fn poll(State(node): State<MockNode>, Json(request): Json<Value>) -> Json<Value> {
    node.script().last_request = request;
    tokio::time::sleep(Duration::from_millis(50)).await;
    Json(node.script().response.clone())
}

#[test]
fn consumer_enforces_the_deadline_and_ignores_a_watch_that_missed_the_commit() {
    let runtime = Runtime::new().expect("a runtime");
    for (name, command) in [("mock-render", RENDER), ("mock-watch", WATCH)] {
        let fixture = machine(name);
        let node = MockNode::default();
        let _consumer = spawn_consumer(&fixture, &format!("{command} {}", node.serve(&runtime)));
        fixture.holds("runs", "old\n");
        node.stage("1-00000000", "new", 600_000);
        node.wait_for_report("applied", "1-00000000");

        node.script().stable = "new";
        node.stage("2-00000000", "overdue", 1_000);
        node.wait_for_report("output", "the deadline expired");
        fixture.holds("file", "new\n");
        node.stage("3-00000000", "last", 600_000);
        node.wait_for_report("applied", "3-00000000");
        assert_eq!(fixture.read("runs").matches("old").count(), 1);
    }
}

#[test]
fn consumer_registers_and_takes_a_repair_while_its_restore_hangs() {
    let runtime = Runtime::new().expect("a runtime");
    for (name, command) in [("repair-render", RENDER), ("repair-watch", WATCH)] {
        let fixture = machine(name);
        fixture.write(".file.stable", "hang\n");
        fixture.write(".state.stable", r#"{"key":"app/mode","kind":"register","value":"hang"}"#);
        let node = MockNode::default();
        let flags = node.serve(&runtime);
        node.script().stable = "hang";
        node.script().is_repair = true;
        let _consumer = spawn_consumer(&fixture, &format!("{command} {flags}"));
        fixture.holds("runs", "hang\n");
        node.stage("1-00000000", "fix", 600_000);
        node.wait_for_report("applied", "1-00000000");
        assert_eq!(fixture.read("runs"), "hang\nfix\n");
    }
}
