//! Tests of the reader's scope, credential and page size.

use super::page::PAGE_BYTES;
use super::*;
use crate::observability::events::Start;
use crate::runtime::convert::Entry;
use crate::trust::{Claims, Invalidated, Key};
use crate::{Node, NodeHandle};
use rumormill_api::Role;
use std::time::{Duration, SystemTime};

/// Starts a node, and returns a reader whose token is limited to `a/` and `c/`.
async fn start() -> Reader {
    let node =
        Node::builder().listen("127.0.0.1:0").keys(Key::random()).start().await.expect("the node starts");
    let proofs = node.call(|driver| driver.proofs.clone()).await.expect("the node is running");
    let proofs = proofs.expect("the node has a key");
    let claims = Claims::new(Role::Read).scoped(["a/", "c/"]).expect("a valid scope");
    let now = SystemTime::now();
    let token = proofs.token(&claims, Duration::from_secs(3_600), now);
    let (claims, credential) = proofs.verify(&token, node.id(), now).expect("a valid token");
    Reader::new(node, claims.scope, Some(credential))
}

/// Writes values of which two fill a page.
async fn fill(node: &NodeHandle, letter: &str) {
    for key in ["a/1", "a/2", "a/3", "b/1", "b/2", "c/1", "c/2", "d/1"] {
        node.set(key, letter.repeat(PAGE_BYTES / 2)).await.expect("set");
    }
}

#[tokio::test]
async fn watch_pages_end_by_size_and_count_only_keys_in_the_scope() {
    let reader = start().await;
    fill(reader.node(), "x").await;
    let mut feed = Feed::start(reader.clone(), reader.select(""), Start::Current).await.expect("a watch");
    fill(reader.node(), "y").await;
    for phase in ["snapshot", "changes"] {
        for expected in ["a/1 a/2", "a/3 c/1", "c/2"] {
            let page = feed.next_page().await.expect("a page");
            let keys: Vec<String> = page.into_iter().map(|event| event.key).collect();
            assert_eq!(keys.join(" "), expected, "{phase}");
        }
    }
}

#[tokio::test]
async fn key_outside_the_scope_is_absent() {
    let reader = start().await;
    fill(reader.node(), "x").await;
    for (name, expected) in [("a/1", 1), ("b/1", 0)] {
        let key = rumormill_core::store::Key::new(name).expect("a key");
        assert_eq!(reader.entries::<Entry>(&key).await.expect("a read").len(), expected);
    }
}

#[tokio::test]
async fn reads_fail_immediately_after_a_revocation() {
    let reader = start().await;
    fill(reader.node(), "x").await;
    let mut scan = Scan::new(&reader, reader.select(""));
    scan.next_page::<Entry>().await.expect("the token is valid");
    let mut feed = Feed::start(reader.clone(), reader.select(""), Start::Now).await.expect("a watch");

    let token = reader.credential().and_then(|credential| credential.token_id()).expect("a token");
    reader.node().revoke(token).await.expect("the node is running");
    let revoked = Some(Interrupted::Invalidated(Invalidated::Revoked));
    assert_eq!(scan.next_page::<Entry>().await.err(), revoked);
    reader.node().set("a/later", 1).await.expect("set");
    assert_eq!(feed.next_page().await.err(), revoked);
    assert_eq!(reader.trace().await.err(), revoked);
}
