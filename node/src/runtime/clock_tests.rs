//! Steps the wall clock of a running node.

use crate::{Node, NodeHandle};
use rumormill_core::{Event, TraceEvent};
use rumormill_replica::clock::{Clock, unix_at};
use std::io::{self, Read};
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tracing::subscriber::set_default;

const HOURS: Duration = Duration::from_secs(3 * 3_600);

async fn start(name: &str, join: &[String]) -> NodeHandle {
    let builder = Node::test_builder().name(name);
    join.iter().fold(builder, |builder, url| builder.join(url)).start().await.expect("the node starts")
}

/// Simulates a forward step of the node's wall clock.
async fn set_ahead(node: &NodeHandle) {
    let ahead = |_: &Clock| unix_at(SystemTime::now() + HOURS);
    node.call_driver(move |driver| driver.read_system_clock = ahead).await.expect("the node is running");
}

#[tokio::test]
async fn wall_clock_step_affects_timestamps_but_not_timers() {
    let node = start("set", &[]).await;
    let stamp = async || node.set("k", 1).await.expect("the node is running").stamp_us.expect("a register");
    node.set_for("lock", "mine", HOURS / 2).await.expect("the node is running");
    let before = stamp().await;
    set_ahead(&node).await;
    assert!(stamp().await >= before + HOURS.as_micros() as u64);
    assert_eq!(node.get("lock").await, Ok(Some("mine".into())), "it has an hour left");
}

#[tokio::test]
async fn future_timestamps_are_logged_once() {
    let (mut log, writer) = io::pipe().expect("the system has one");
    let subscriber =
        tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_writer(Arc::new(writer));
    let guard = set_default(subscriber.finish());
    let reader = start("reads", &[]).await;
    let ahead = start("is-ahead", &[reader.url()]).await;
    set_ahead(&ahead).await;
    let mut changes = reader.watch("k").await.expect("the node is running");
    for count in 0..5 {
        ahead.set("k", count).await.expect("the node is running");
        changes.next().await.expect("the node is running");
    }
    let trace = reader.trace().await.expect("the node is running");
    let noticed =
        trace.iter().filter(|record| matches!(&record.event, TraceEvent::Node(Event::ClockAhead { .. })));
    assert!(noticed.count() > 1, "{trace:?}");
    ahead.shutdown().await;
    reader.shutdown().await;
    drop(guard);
    let mut output = String::new();
    log.read_to_string(&mut output).expect("text");
    assert_eq!(output.matches("stamps from the future").count(), 1, "{output}");
}
