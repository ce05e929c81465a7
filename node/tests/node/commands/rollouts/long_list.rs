use super::machine;
use axum::routing::get;
use axum::{Json, Router};
use rumormill_api::rollouts::{RolloutState, RolloutView};
use serde_json::json;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

fn running(key: &str) -> RolloutView {
    let mut rollout = RolloutView::default();
    rollout.key = key.to_owned();
    rollout.state = RolloutState::Running;
    rollout
}

#[test]
fn restore_finds_a_running_rollout_that_the_list_omits() {
    let fixture = machine("long-list");
    fixture.run("rumormill backup > all");
    let router = Router::new()
        .route("/status", get(Json(fixture.node.request(&["status"]))))
        .route("/rollouts", get(Json(json!({ "rollouts": [running("web/mode")], "omitted": 1 }))))
        .route("/rollouts/{*key}", get(Json(running("app/mode"))))
        .route("/keys/{*key}", get(Json(fixture.node.request(&["get", "app/mode"]))));
    let runtime = Runtime::new().expect("a runtime");
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).expect("a free port");
    let node = format!("--insecure --url http://{}", listener.local_addr().expect("an address"));
    runtime.spawn(axum::serve(listener, Router::new().nest("/api/v1", router)).into_future());

    let command = format!("rumormill restore all --overwrite --dry-run {node} >&2");
    fixture.fails(&command, 0, "would abort the rollout of app/mode");
}
