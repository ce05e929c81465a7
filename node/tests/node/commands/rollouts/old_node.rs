use super::machine;
use axum::routing::{get, post};
use axum::{Json, Router};
use rumormill_api::history::RollbackView;
use rumormill_api::rollouts::{RolloutState, RolloutView};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

fn running(key: &str) -> RolloutView {
    let mut rollout = RolloutView::default();
    rollout.key = key.to_owned();
    rollout.state = RolloutState::Running;
    rollout
}

async fn preview(Json(request): Json<Value>) -> Json<RollbackView> {
    assert_eq!(request["dry_run"], true);
    Json(RollbackView::default())
}

#[test]
fn commands_do_not_overlook_the_rollouts_of_an_old_node() {
    let fixture = machine("old-node");
    fixture.run("rumormill backup > all");
    let router = Router::new()
        .route("/status", get(Json(fixture.node.request(&["status"]))))
        .route("/rollouts", get(Json(json!({ "rollouts": [running("web/mode")], "omitted": 1 }))))
        .route("/rollouts/{*key}", get(Json(running("app/mode"))))
        .route("/keys/{*key}", get(Json(fixture.node.request(&["get", "app/mode"]))))
        .route("/rollback", post(preview))
        .route("/rollback/keys/{*key}", post(preview))
        .route("/revocations", post(Json(json!({ "token": "id" }))));
    let runtime = Runtime::new().expect("a runtime");
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).expect("a free port");
    let node = format!("--insecure --url http://{}", listener.local_addr().expect("an address"));
    runtime.spawn(axum::serve(listener, Router::new().nest("/api/v1", router)).into_future());

    for (command, code, part) in [
        ("rollback app/mode", 1, "a rollout of 'app/mode' is running"),
        ("rollback --prefix web/ --to 1s --yes", 1, "a rollout of 'web/mode' is running"),
        ("rollback --prefix app/ --to 1s --yes", 1, "cannot list all running rollouts"),
        ("restore all --overwrite --dry-run", 0, "would abort the rollout of app/mode"),
        ("revoke id", 0, "the rollout of web/mode (no token name) may continue"),
    ] {
        fixture.fails(&format!("rumormill {command} {node} >&2"), code, part);
    }
}
