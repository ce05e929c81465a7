//! Service names that differ only in case.

use super::Behaviour::{Healthy, Unconfirmed};
use super::{Consumer, KEY, SERVICE, new_request, participant_states, prepare};
use crate::support::{all_read, cluster, until};
use rumormill_api::Role;
use rumormill_node::trust::{Claims, Key, Keys};
use rumormill_node::{Instance, Service};
use rumormill_testkit::cluster::cluster_name;
use serde_json::json;
use std::time::Duration;

#[tokio::test]
async fn instances_consumers_tokens_and_plans_match_in_any_case() {
    let keys = Keys::from(Key::random());
    let nodes = cluster(2, |builder| builder.keys(keys.clone())).await;
    prepare(&nodes).await;
    let mut instance = Instance::from(Service { ttl_ms: Some(3_600_000), ..Service::new("Shop") });
    instance.id = SERVICE.to_owned();
    nodes[1].register(instance).await.expect("the instance is valid");
    until("the other spelling", async || {
        nodes[0].catalog().await.ok()?.instances.iter().any(|service| service.name == "Shop").then_some(())
    })
    .await;
    let claims = Claims::new(Role::Read).staging("sHoP").expect("a valid service");
    let token = keys.token_with(cluster_name(), &claims, Duration::from_secs(3_600));
    let first = Consumer::start_as(&nodes[0], "first", Some(&token), Unconfirmed).await;
    let second = Consumer::start_as(&nodes[1], "second", Some(&token), Healthy).await;

    let mut request = new_request();
    request.service = "SHOP".to_owned();
    let rollout = nodes[0].start_rollout(KEY, request).await.expect("the rollout starts").rollout;
    assert_eq!(participant_states(&rollout).len(), 2);
    nodes[0].set("other", "old").await.expect("set");
    let refusal = nodes[0].start_rollout("other", new_request()).await.expect_err("the service is busy");
    assert!(refusal.to_string().contains("is running"), "{refusal}");

    first.behaviour.send_replace(Healthy);
    all_read(&nodes, KEY, &json!("new")).await;
    assert!(second.has_received_a_value());
}
