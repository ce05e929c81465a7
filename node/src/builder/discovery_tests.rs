//! Changes the addresses of a seed's name while nodes are running.

use crate::{Node, NodeHandle};
use rumormill_core::Address;
use std::sync::Mutex;

/// The addresses that the test resolver returns.
static RECORDS: Mutex<Vec<Address>> = Mutex::new(Vec::new());

fn set_records(nodes: &[&NodeHandle]) {
    *RECORDS.lock().expect("the lock is not poisoned") =
        nodes.iter().map(|node| node.address().clone()).collect();
}

async fn start(name: &str) -> NodeHandle {
    let mut builder = Node::test_builder().name(name).insecure().join("http://seed.test");
    builder.resolver_override =
        Some(|_| Box::pin(async { Ok(RECORDS.lock().expect("the lock is not poisoned").clone()) }));
    builder.start().await.expect("the node starts")
}

async fn meets(node: &NodeHandle, other: &NodeHandle) {
    let mut events = node.member_events().await.expect("the node is running");
    while !node.members().await.expect("the node is running").iter().any(|member| member.id == *other.id()) {
        events.next().await.expect("the node is running");
    }
}

/// Regression test for the problem in prometheus/alertmanager #1449 and #1661.
#[tokio::test]
#[ignore = "second tier"]
async fn nodes_merge_after_seed_name_gains_addresses() {
    let b1 = start("b1").await;
    set_records(&[&b1]);
    let b2 = start("b2").await;
    meets(&b1, &b2).await;
    set_records(&[]);
    let a = start("a").await;
    set_records(&[&a]);
    meets(&b2, &a).await;
    meets(&a, &b1).await;
}
