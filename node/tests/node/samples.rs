//! The results of the Gossip tab's queries, and their cost for a member.

use crate::observe::Observer;
use crate::support::{all_read, cluster, metric};
use rumormill_api::sample::{Activity, CHANGES_MAX, Cursor, MESSAGES_MAX, Sample, SampleRequest, WriteId};
use rumormill_api::{ArrivalRequest, Reply};
use rumormill_node::NodeHandle;
use serde_json::json;

async fn read_activity(observer: &mut Observer, member: &NodeHandle, after: Cursor) -> Activity {
    let key = Some("color".to_owned());
    let request =
        SampleRequest { id: 1, member: member.id().clone(), key, subject: None, after: Some(after) };
    let Reply::Shown(sample) = observer.exchange(&request).await else { panic!("the request is rejected") };
    let sample: Sample = serde_json::from_str(&sample.to_string()).expect("a sample");
    sample.activity.expect("the request has a cursor")
}

async fn request_count(node: &NodeHandle) -> u64 {
    metric(node, r#"rumormill_http_request_seconds_count{code="200",method="GET"}"#).await
}

fn arrival_request(member: &NodeHandle, write: WriteId) -> ArrivalRequest {
    ArrivalRequest::new(1, member.id().clone(), write.writer, write.sequence)
}

#[tokio::test]
async fn sample_reports_each_message_and_change_once_and_is_bounded() {
    let nodes = cluster(2, |builder| builder).await;
    let member = &nodes[1];
    let mut observer = Observer::connect(&nodes[0]).await;
    let start = read_activity(&mut observer, member, Cursor::default()).await;
    member.set("color", "red").await.expect("set");
    member.set("other", "key").await.expect("set");
    all_read(&nodes, "other", &json!("key")).await;
    let first = read_activity(&mut observer, member, start.cursor).await;
    assert_eq!(first.changes.len(), 1);
    assert!(first.messages.iter().any(|message| message.kind.is_payload()), "{first:?}");

    let second = read_activity(&mut observer, member, first.cursor).await;
    assert_eq!(second.changes, []);
    assert!(second.messages.iter().all(|message| !first.messages.contains(message)), "{second:?}");

    for number in 0..=MESSAGES_MAX {
        member.set("color", number).await.expect("set");
        all_read(&nodes, "color", &json!(number)).await;
    }
    let flood = read_activity(&mut observer, member, second.cursor).await;
    assert!(flood.is_truncated);
    assert_eq!(flood.messages.len(), MESSAGES_MAX);
    assert_eq!(flood.changes.len(), CHANGES_MAX);
}

#[tokio::test]
async fn repeated_query_costs_the_member_one_request() {
    let nodes = cluster(2, |builder| builder).await;
    let member = &nodes[1];
    nodes[0].set("color", "red").await.expect("set");
    all_read(&nodes, "color", &json!("red")).await;
    let mut observer = Observer::connect(&nodes[0]).await;
    let mut activity = read_activity(&mut observer, member, Cursor::default()).await;
    let arrival = arrival_request(member, activity.changes.remove(0).write.expect("a write"));
    // The estimate of the clock expires after a while, which a slow machine can reach during one attempt.
    let mut request_counts = Vec::new();
    for _ in 0..2 {
        observer.exchange(&arrival).await;
        let before = request_count(member).await;
        read_activity(&mut observer, member, activity.cursor).await;
        assert!(matches!(observer.exchange(&arrival).await, Reply::Shown(_)));
        // Reading the metrics is a request too.
        request_counts.push(request_count(member).await - before - 1);
    }
    assert_eq!(request_counts.iter().min(), Some(&2), "one sample and one arrival");
}

#[tokio::test]
async fn write_whose_record_was_discarded_is_not_reported_as_missing() {
    let nodes = cluster(1, |builder| builder).await;
    nodes[0].set("color", "red").await.expect("set");
    let mut observer = Observer::connect(&nodes[0]).await;
    let mut activity = read_activity(&mut observer, &nodes[0], Cursor::default()).await;
    let arrival = arrival_request(&nodes[0], activity.changes.remove(0).write.expect("a write"));
    drop(observer);
    for number in 0..rumormill_agent::observe::FACTS_MAX / 2 {
        nodes[0].set("other", number).await.expect("set");
    }
    let reply = Observer::connect(&nodes[0]).await.exchange(&arrival).await;
    assert!(matches!(&reply, Reply::Refused(reason) if reason.contains("has the write")), "{reply:?}");
}
