//! The revocation of the token that started a rollout.

use super::Behaviour::Unconfirmed;
use super::{Consumer, KEY, new_request, prepare, start, wait_for_state};
use crate::support::{Client as Socket, cluster, node};
use crate::trust::scopes::scoped_token;
use hyper::Method;
use rumormill_api::{OBSERVE_SUBPROTOCOL, RevokeBody, Role};
use rumormill_node::NodeHandle;
use rumormill_node::client::Client;
use rumormill_node::rollouts::{RevokedRollouts, RolloutState};
use rumormill_node::trust::{Key, Keys};
use rumormill_testkit::cluster::cluster_name;
use serde_json::{Value, json};

struct Fixture {
    keys: Keys,
    nodes: Vec<NodeHandle>,
    consumers: Vec<Consumer>,
}

impl Fixture {
    async fn start(count: usize) -> Self {
        let keys = Keys::from(Key::random());
        let nodes = cluster(count, |builder| builder.keys(keys.clone())).await;
        prepare(&nodes).await;
        let mut fixture = Self { keys, nodes, consumers: Vec::new() };
        let token = fixture.new_token();
        for node in &fixture.nodes {
            fixture.consumers.push(Consumer::start_as(node, "first", Some(&token), Unconfirmed).await);
        }
        fixture
    }

    /// Returns a token with a new ID. All tokens have the same name.
    fn new_token(&self) -> String {
        scoped_token(&self.keys, Role::Write, &["app/"])
    }

    async fn stage(&self, node: usize, token: &str) {
        let client = Client::new(&self.nodes[node].url()).expect("a URL").with_token(token).expect("a token");
        client.start_rollout(KEY, &new_request()).await.expect("the rollout starts");
        self.consumers[0].wait_for_staged(json!("new")).await;
    }
}

async fn revoke(node: &NodeHandle, token: &str) -> RevokedRollouts {
    node.revoke_and_report(&token.parse().expect("a token")).await.expect("revoke")
}

#[tokio::test]
async fn revocation_on_another_node_matches_the_id_and_not_the_name() {
    let fixture = Fixture::start(2).await;
    let other = &fixture.nodes[1];
    let token = fixture.new_token();
    fixture.stage(0, &token).await;
    wait_for_state(other, RolloutState::Running).await;
    assert_eq!(revoke(other, &fixture.new_token()).await, RevokedRollouts::default());

    let report = revoke(other, &token).await;
    let failure = report.aborted.rollouts[0].failure.as_ref().expect("a reason");
    assert!(failure.detail.contains("revoked"), "{failure:?}");
    fixture.consumers[0].wait_for_staged(Value::Null).await;
}

#[tokio::test]
async fn rollout_without_a_token_is_neither_aborted_nor_listed() {
    let fixture = Fixture::start(1).await;
    start(&fixture.nodes[0]).await;
    assert_eq!(revoke(&fixture.nodes[0], &fixture.new_token()).await, RevokedRollouts::default());
}

#[tokio::test]
async fn released_request_aborts_the_rollout_of_a_derived_token() {
    let fixture = Fixture::start(2).await;
    let node = &fixture.nodes[0];
    let token = fixture.new_token();
    let mut observer = Socket::connect(node, "/observe", &format!("{OBSERVE_SUBPROTOCOL}, {token}")).await;
    let derived =
        observer.json_where(|message| (message["token"]["at"] == "n02").then(|| message.clone())).await;
    fixture.stage(1, derived["token"]["token"].as_str().expect("a token")).await;

    let client = Client::new(&node.url()).expect("a URL").with_keys(&fixture.keys, cluster_name());
    let response =
        client.send::<RevokeBody>(Method::POST, "revocations", Some(&RevokeBody::new(token))).await;
    response.expect("the response has no new field");
    assert_eq!(node.rollout(KEY).await.expect("read").state, RolloutState::Aborted);
}

#[tokio::test]
async fn revocation_aborts_a_rollout_that_its_node_did_not_know() {
    let fixture = Fixture::start(1).await;
    let token = fixture.new_token();
    fixture.stage(0, &token).await;
    let isolated = node("isolated").keys(fixture.keys.clone()).start().await.expect("start");
    assert_eq!(revoke(&isolated, &token).await, RevokedRollouts::default());

    isolated.join(&fixture.nodes[0].url()).await.expect("join");
    wait_for_state(&isolated, RolloutState::Aborted).await;
    fixture.consumers[0].wait_for_staged(Value::Null).await;
}

#[tokio::test]
async fn refusal_names_the_blocking_token_by_an_id_that_can_be_revoked() {
    let fixture = Fixture::start(1).await;
    let node = &fixture.nodes[0];
    node.set("other", 1).await.expect("set");
    fixture.stage(0, &fixture.new_token()).await;
    let name = node.rollout(KEY).await.expect("read").token;
    let refusal =
        node.start_rollout("other", new_request()).await.expect_err("the service is busy").to_string();
    assert!(refusal.contains("with its deadline at 2"), "{refusal}");
    assert!(!refusal.contains(KEY), "{refusal}");

    let (_, rest) = refusal.split_once(&format!("the token '{name}' (ID ")).expect(&refusal);
    let (id, _) = rest.split_once(')').expect(&refusal);
    assert_eq!(revoke(node, id).await.aborted.rollouts[0].key, KEY);
}
