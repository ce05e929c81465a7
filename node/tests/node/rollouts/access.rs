//! Roles and scopes for rollouts and consumers.

use super::Behaviour::{Healthy, Rejecting, Unconfirmed};
use super::{Consumer, KEY, SERVICE, new_request, prepare};
use crate::support::{Response, all_read, check_problem, cluster, request};
use rumormill_api::Role;
use rumormill_node::NodeHandle;
use rumormill_node::trust::{Claims, Key, Keys};
use rumormill_testkit::cluster::cluster_name;
use serde_json::json;
use std::time::Duration;

fn token(keys: &Keys, role: Role, prefix: &str, service: &str) -> String {
    let claims = Claims::new(role).named("deploy-bot").expect("a valid name");
    let claims = claims.scoped([prefix]).expect("a valid scope").staging(service).expect("a valid service");
    keys.token_with(cluster_name(), &claims, Duration::from_secs(3_600))
}

async fn send(node: &NodeHandle, token: &str, method: &str, route: &str, body: &str) -> Response {
    request(node, method, &format!("/api/v1/{route}"), &[("authorization", &format!("Bearer {token}"))], body)
        .await
}

#[tokio::test]
async fn staged_value_is_as_secret_as_its_key() {
    let keys = Keys::from(Key::random());
    let nodes = cluster(2, |builder| builder.keys(keys.clone())).await;
    prepare(&nodes).await;
    let node = &nodes[0];
    let reader = token(&keys, Role::Read, "app/", SERVICE);
    let outsider = token(&keys, Role::Write, "web/", SERVICE);
    let consumer = Consumer::start_as(node, "same", Some(&reader), Unconfirmed).await;
    let foreign = Consumer::start_as(node, "same", Some(&outsider), Rejecting).await;

    let mut body = new_request();
    body.without = vec![nodes[1].id().clone()];
    let body = serde_json::to_string(&body).expect("JSON");
    let route = format!("rollouts/{KEY}");
    let writer = token(&keys, Role::Write, "app/", SERVICE);
    assert_eq!(send(&nodes[1], &writer, "POST", &route, &body).await.status, 200);
    consumer.wait_for_staged(json!("new")).await;

    assert_eq!(send(node, &reader, "GET", &route, "").await.json()["value"], "new");
    assert_eq!(send(node, &reader, "GET", "rollouts", "").await.json()["rollouts"][0]["key"], KEY);
    assert_eq!(send(node, &outsider, "GET", "rollouts", "").await.json()["rollouts"], json!([]));
    assert_eq!(send(node, &outsider, "DELETE", "consumers/same", "").await.status, 204);
    let other_service = token(&keys, Role::Read, "app/", "billing");
    let declaration = json!({ "service": SERVICE, "keys": [KEY] }).to_string();
    check_problem(
        &send(node, &other_service, "PUT", "consumers/x", &declaration).await,
        403,
        "role",
        "--staged",
    );

    consumer.behaviour.send_replace(Healthy);
    all_read(&nodes, KEY, &json!("new")).await;
    assert!(!foreign.has_received_a_value());
    for node in &nodes {
        let history = node.history(KEY, 1).await.expect("history");
        assert_eq!(history.versions[0].token.as_deref(), Some("deploy-bot"));
    }
}
