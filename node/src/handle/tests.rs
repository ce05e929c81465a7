//! Tests that calls are served during long operations, and after a failure.

use super::*;
use crate::Node;
use futures_util::future::{Either, select};
use rumormill_core::store::{Key, Limits, Value};
use rumormill_replica::driver::ExitReason;
use std::collections::BTreeSet;
use std::pin::pin;

async fn start() -> NodeHandle {
    Node::test_builder().start().await.expect("the node starts")
}

/// Writes `count` values with the same timestamp.
async fn fill(node: &NodeHandle, count: usize, ttl: Option<rumormill_core::Duration>) {
    let fill = node.call_driver(move |driver| {
        let now = driver.now();
        for number in 0..count {
            let key = Key::new(&format!("k/{number}")).expect("a key");
            let value = Value::json(&number.into()).expect("a value");
            driver.logic.agent.engine_mut(now).set(&key, value, ttl, now).expect("the write succeeds");
        }
    });
    fill.await.expect("the node is running");
}

#[tokio::test]
async fn listing_many_keys_does_not_block_other_calls() {
    let node = start().await;
    fill(&node, 3 * ENTRIES_PER_CALL, None).await;
    let list = pin!(node.keys(""));
    let status = pin!(node.status());
    let Either::Right((status, list)) = select(list, status).await else {
        panic!("the status call waited for the whole listing");
    };
    let all = 3 * ENTRIES_PER_CALL;
    assert_eq!(status.map(|status| status.store.keys as usize), Ok(all));
    assert_eq!(list.await.map(|entries| entries.len()), Ok(all));
}

#[tokio::test]
async fn mass_expiry_is_interleaved_with_calls() {
    let node = start().await;
    let slice = Limits::default().ended_at_once as usize;
    fill(&node, 20 * slice, Some(rumormill_core::Duration::from_millis(1))).await;
    let mut seen = BTreeSet::new();
    for _ in 0..1_000 {
        seen.insert(
            node.call_driver(|driver| driver.engine().state().len()).await.expect("the node is running"),
        );
    }
    assert!(seen.len() > 2, "calls are served between expiry batches: {seen:?}");
    assert!(seen.contains(&0), "continuous calls do not starve expiry: {seen:?}");
}

#[tokio::test]
async fn exit_reason_distinguishes_shutdown_from_failure() {
    let stopped = start().await;
    stopped.shutdown().await;
    assert_eq!(stopped.exited().await, ExitReason::ShutDown);
    let failed = start().await;
    let outcome = failed.call_driver(|_| panic!("deliberate panic in the driver")).await;
    assert_eq!(outcome, Err::<(), _>(Stopped));
    assert_eq!(failed.exited().await, ExitReason::Failed);
    failed.shutdown().await;
}

#[tokio::test]
async fn leave_reports_its_status_after_an_immediate_shutdown() {
    let node = Node::test_builder().start().await.unwrap();
    let mut leave = std::pin::pin!(node.leave_and_report(false));
    tokio::select! {
        biased;
        _ = node.exited() => node.shutdown().await,
        _ = &mut leave => panic!("the report preceded the leave"),
    }
    let Ok(LeaveOutcome::Left(status)) = leave.await else { panic!("an empty node leaves") };
    assert_eq!(status.status, rumormill_core::Status::Left);
}
