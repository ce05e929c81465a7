//! Tests of the reader's scope, credential and page size.

use super::page::{PAGE_BYTES, Remainder, SKIPPED_MAX};
use super::*;
use crate::runtime::events::WatchFrom;
use crate::{Node, NodeHandle};
use rumormill_agent::keys::convert::Entry;
use rumormill_api::Role;
use rumormill_api::access::Scope;
use rumormill_core::store;
use rumormill_replica::trust::{Claims, Invalidated, Key, LatestToken};
use serde_json::json;
use std::net::TcpListener;
use std::time::{Duration, SystemTime};

/// Starts a node, and returns a reader whose token is limited to `a/` and `c/`.
async fn start() -> ScopedReader {
    let node = Node::test_builder().keys(Key::random()).start().await.expect("the node starts");
    let proofs = node.call_driver(|driver| driver.proofs.clone()).await.expect("the node is running");
    let proofs = proofs.expect("the node has a key");
    let claims = Claims::new(Role::Read).scoped(["a/", "c/"]).expect("a valid scope");
    let now = SystemTime::now();
    let token = proofs.issue_token(&claims, Duration::from_secs(3_600), now);
    let (_, credential) =
        proofs.verify_token(&token, node.id(), &LatestToken::default(), || now).expect("a valid token");
    ScopedReader::new(
        node,
        Scope::new(vec!["a/".into(), "c/".into()]).expect("a valid scope"),
        Some(credential),
    )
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
    let mut feed =
        WatchFeed::start(reader.clone(), reader.select(""), WatchFrom::Current).await.expect("a watch");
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
        let key = store::Key::new(name).expect("a key");
        assert_eq!(reader.entries::<Entry>(&key).await.expect("a read").len(), expected);
    }
}

/// The second pass of a Consul listing can start after the prefix has been withdrawn.
#[tokio::test]
async fn scan_fails_on_a_leaf_that_does_not_mirror_its_keys() {
    let silent_hub = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let hub_address = silent_hub.local_addr().expect("a bound socket");
    let file = json!({
        "format": 1,
        "name": "shop",
        "id": "0123456789abcdef",
        "key": Key::random().to_secret_text(),
        "hubs": [format!("ws://{hub_address}")],
    });
    let file = file.to_string().parse().expect("a valid leaf file");
    let leaf = Node::test_builder().leaf(file).start().await.expect("the leaf starts");
    let reader = ScopedReader::unrestricted(&leaf);

    let mut scan = KeyScan::new(&reader, reader.select("a/"));
    assert_eq!(scan.next_page::<Entry>().await.err(), Some(ReadInterrupted::Withdrawn));
    let listing = tokio::time::timeout(Duration::from_millis(200), leaf.keys("a/")).await;
    assert!(listing.is_err(), "the listing waits for the first copy: {listing:?}");
}

#[tokio::test]
async fn reads_fail_immediately_after_a_revocation() {
    let reader = start().await;
    fill(reader.node(), "x").await;
    let mut scan = KeyScan::new(&reader, reader.select(""));
    scan.next_page::<Entry>().await.expect("the token is valid");
    let mut feed =
        WatchFeed::start(reader.clone(), reader.select(""), WatchFrom::Now).await.expect("a watch");

    let token = reader.credential().and_then(|credential| credential.token_id()).expect("a token");
    reader.node().revoke(token).await.expect("the node is running");
    let revoked = Some(ReadInterrupted::Invalidated(Invalidated::Revoked));
    assert_eq!(scan.next_page::<Entry>().await.err(), revoked);
    reader.node().set("a/later", 1).await.expect("set");
    assert_eq!(feed.next_page().await.err(), revoked);
    assert_eq!(reader.trace().await.err(), revoked);
}

#[tokio::test]
#[ignore = "second tier"]
async fn runs_of_deleted_keys_take_one_call_and_cause_no_empty_page() {
    let reader = start().await;
    let node = reader.node();
    for prefix in ["a/1/", "a/3/", "c/"] {
        for number in 0..SKIPPED_MAX + 10 {
            let key = format!("{prefix}{number}");
            // The store keeps only about as many tombstones as values.
            node.set(&format!("b/{key}"), 1).await.expect("set");
            node.set(&key, 1).await.expect("set");
            node.delete(&key).await.expect("delete");
        }
    }
    node.set("a/2", 1).await.expect("set");
    node.set("a/4", 1).await.expect("set");
    let selection = reader.select("");
    let first = node.call_driver(move |driver| page::read::<Entry>(driver.engine(), &selection, "", 10));
    let first = first.await.expect("a page");
    assert_eq!((first.items.len(), first.remainder), (2, Remainder::Empty));
    let feed =
        WatchFeed::start(reader.clone(), reader.select("c/"), WatchFrom::Current).await.expect("a watch");
    assert!(matches!(feed.preamble(), Preamble::Everything { is_empty: true, .. }));
}

#[tokio::test]
async fn run_of_hidden_keys_takes_several_calls_and_causes_no_empty_page() {
    let node = Node::test_builder().start().await.expect("the node starts");
    let hide = node.call_agent(|agent, now| {
        for number in 0..SKIPPED_MAX + 10 {
            let key = store::Key::new(&format!("rumormill:unknown:{number}")).expect("a valid key");
            agent.engine_mut(now).set(&key, store::Value::text("").expect("short"), None, now).expect("set");
        }
    });
    hide.await.expect("the node is running");
    node.set("a", 1).await.expect("set");
    node.set("z", 1).await.expect("set");
    let reader = ScopedReader::unrestricted(&node);
    let selection = reader.select("").watched();
    let mut scan = KeyScan::new(&reader, selection.clone());
    let first = node.call_driver(move |driver| page::read::<Entry>(driver.engine(), &selection, "", 10));
    assert!(matches!(first.await.expect("a page").remainder, Remainder::UnknownAfter(_)));
    for (key, cursor) in [("a", Some("a")), ("z", None)] {
        assert_eq!(scan.next_page::<Entry>().await.expect("a page")[0].key, key);
        assert_eq!(scan.cursor(), cursor);
    }
}

#[tokio::test]
async fn narrowed_watch_reports_only_its_parts_within_the_scope() {
    let reader = start().await;
    let keys = ["a/1", "a/2", "a/3", "a/30", "b/1", "c/1"];
    let parts = ["c", "a/3\0", "b/", "a/1", "a/1/x", "rumormill:"].map(str::to_owned);
    let selection = reader.select("").narrowed(&parts);
    for key in keys {
        reader.node().set(key, 1).await.expect("set");
    }
    let mut feed = WatchFeed::start(reader.clone(), selection, WatchFrom::Current).await.expect("a watch");
    // The first page is the snapshot, and the second has the changes.
    for value in [2, 3] {
        let page = feed.next_page().await.expect("a page");
        assert_eq!(page.iter().map(|event| &event.key).collect::<Vec<_>>(), ["a/1", "a/3", "c/1"]);
        for key in keys {
            reader.node().set(key, value).await.expect("set");
        }
    }
}

#[tokio::test]
async fn watchers_of_a_large_set_receive_each_change() {
    let reader = start().await;
    let watch = async || WatchFeed::start(reader.clone(), reader.select(""), WatchFrom::Now).await;
    let mut feeds = [watch().await.expect("a watch"), watch().await.expect("a watch")];
    for element in ["x".repeat(1_000), "second".to_owned(), "third".to_owned()] {
        reader.node().set_add("a/set", element.as_str()).await.expect("add");
        for feed in &mut feeds {
            let page = feed.next_page().await.expect("a page");
            assert!(page[0].entry.as_ref().expect("the set exists").value.0.get().contains(&element));
        }
    }
}
