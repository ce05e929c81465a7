use crate::support::{Client, LIMIT, all_read, cluster, metric, node, request, simulated, until};
use rumormill_api::{
    ArrivalRequest, ArrivalView, Command, EntryView, FactList, OBSERVE_SUBPROTOCOL, PastView, PeerQuery,
    Reply, Request, ServerMessage,
};
use rumormill_core::store::{ChangeCause, Fact};
use rumormill_core::{Cause, Event, Kind, NodeId, Status, TraceEvent, TraceRecord};
use rumormill_node::NodeHandle;
use rumormill_node::events::OBSERVED_MAX;
use serde_json::{Map, json};
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;

/// An observer connection and its unread trace records.
pub(crate) struct Observer(Client, VecDeque<TraceRecord>);

impl Observer {
    pub(crate) async fn connect(node: &NodeHandle) -> Self {
        // Send the same origin as the node's own dashboard.
        let headers = [("origin", node.url())];
        let headers = headers.each_ref().map(|(name, value)| (*name, value.as_str()));
        let client = Client::try_connect(node, "/observe", OBSERVE_SUBPROTOCOL, &headers).await;
        Self(client.expect("the page may observe"), VecDeque::new())
    }

    async fn next(&mut self) -> ServerMessage {
        serde_json::from_value(self.0.json().await).expect("a notice")
    }

    async fn find<T>(&mut self, pick: impl Fn(ServerMessage) -> Option<T>) -> T {
        let search = async {
            loop {
                if let Some(found) = pick(self.next().await) {
                    return found;
                }
            }
        };
        timeout(LIMIT, search).await.expect("the notice comes in time")
    }

    async fn request(&mut self, id: u64, command: Command) -> Reply {
        let request = serde_json::to_string(&Request::new(id, command)).expect("encodes");
        self.0.text(&request).await;
        self.reply_to(id).await
    }

    /// Sends a request that is not a command, and that has the ID 1.
    pub(crate) async fn exchange(&mut self, request: &impl serde::Serialize) -> Reply {
        self.0.text(&serde_json::to_string(request).expect("encodes")).await;
        self.reply_to(1).await
    }

    async fn reply_to(&mut self, wanted: u64) -> Reply {
        self.find(|notice| match notice {
            ServerMessage::Answer { id, reply } if id == wanted => Some(reply),
            _ => None,
        })
        .await
    }

    /// Skips trace records until one satisfies `wanted`.
    async fn trace_where(&mut self, wanted: impl Fn(&TraceRecord) -> bool) -> TraceRecord {
        loop {
            while let Some(record) = self.1.pop_front() {
                if wanted(&record) {
                    return record;
                }
            }
            let records = self
                .find(|notice| match notice {
                    ServerMessage::Trace { records, .. } => Some(records),
                    _ => None,
                })
                .await;
            self.1.extend(records);
        }
    }
}

#[tokio::test]
async fn observer_gets_snapshot_then_updates() {
    let nodes = cluster(3, |builder| builder).await;
    nodes[0].set("first", 1).await.expect("set");
    all_read(&nodes, "first", &json!(1)).await;
    let mut observer = Observer::connect(&nodes[1]).await;
    let ServerMessage::Snapshot { status, members, entries, .. } = observer.next().await else {
        panic!("the snapshot comes first");
    };
    assert_eq!(status.node, *nodes[1].id());
    assert_eq!(members.len(), 3);
    assert_eq!(members.iter().filter(|member| member.is_self).count(), 1);
    assert_eq!(entries.iter().map(|entry| entry.key.as_str()).collect::<Vec<_>>(), ["first"]);

    nodes[2].set("second", "two").await.expect("set");
    let entry: EntryView = observer
        .find(|notice| match notice {
            ServerMessage::Update { entries, .. } => entries.into_iter().find(|entry| entry.key == "second"),
            _ => None,
        })
        .await;
    assert_eq!(
        (entry.kind, entry.value, entry.author),
        (Kind::Register, json!("two"), Some(nodes[2].id().clone()))
    );

    // The node requests status reports from its peers while it has an observer.
    observer
        .find(|notice| match notice {
            ServerMessage::Update { members, .. } => {
                members.iter().any(|member| member.report.as_ref().is_some_and(|r| r.in_sync)).then_some(())
            }
            _ => None,
        })
        .await;

    nodes[0].leave().await.expect("leave");
    let gone = nodes[0].id().clone();
    observer
        .find(|notice| match notice {
            ServerMessage::Update { members, .. } => {
                members.into_iter().find(|member| member.id == gone && member.status == Status::Left)
            }
            _ => None,
        })
        .await;
}

#[tokio::test]
async fn observer_queries_and_configures_other_members() {
    let nodes = cluster(3, |builder| builder.zone_tag("region")).await;
    let mut observer = Observer::connect(&nodes[0]).await;
    let here = nodes[0].id().clone();
    let there = nodes[2].id().clone();
    nodes[2].publish(rumormill_core::Service::new("web")).await.expect("valid");
    nodes[2].set("seen", 1).await.expect("valid");
    let tag = observer.request(900, Command::Query { at: here.clone(), query: PeerQuery::ZoneTag }).await;
    assert_eq!(tag, Reply::Shown(json!("region")));
    for (id, at) in [(1, &here), (101, &there)] {
        let look = |query| Command::Query { at: at.clone(), query };
        let shown = |outcome| match outcome {
            Reply::Shown(value) => value,
            other => panic!("{at}: {other:?}"),
        };
        let members = shown(observer.request(id, look(PeerQuery::Members)).await);
        let own: Vec<_> = members["members"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|member| member["is_self"] == true)
            .collect();
        assert_eq!((own.len(), &own[0]["id"]), (1, &json!(at)));
        let health = shown(observer.request(id + 1, look(PeerQuery::Services)).await);
        assert!(health["services"].is_array());
        let generation = nodes[2].status().await.expect("the node is running").generation;
        let seen = look(PeerQuery::Seen { node: there.clone(), generation });
        let asked = nodes.iter().find(|node| node.id() == at).expect("it is one of them");
        until("the write", async || asked.get("seen").await.expect("the node is running")).await;
        assert!(shown(observer.request(id + 20, seen).await)["writes"].as_u64() >= Some(1));
        let config = shown(observer.request(id + 2, look(PeerQuery::Config)).await);
        assert_eq!(config["fanout"], 1);
        let trace = shown(observer.request(id + 3, look(PeerQuery::Trace { after_us: 0 })).await);
        let text = trace.to_string();
        assert!(!text.contains("\"round\""), "{text}");
        assert!(!text.contains("\"sent\""), "{text}");
        until("a noted round", async || {
            let records = asked.trace().await.expect("the node is running");
            let is_round = |event: &TraceEvent| matches!(event, TraceEvent::Node(Event::Round { .. }));
            records.iter().any(|record| is_round(&record.event)).then_some(())
        })
        .await;
        let recent = shown(observer.request(id + 6, look(PeerQuery::Recent { after_us: 0 })).await);
        assert!(recent["records"].to_string().contains("\"round\""), "{recent}");
        assert!(recent["ahead_us"].is_i64(), "{recent}");
        assert!(recent["members"] == json!([]), "{recent}");
        let versions = async |observer: &mut Observer, id, key: &str| {
            shown(observer.request(id, look(PeerQuery::Versions { key: key.to_owned() })).await)
        };
        let of_seen = versions(&mut observer, id + 7, "seen").await;
        assert!(of_seen == json!({}) || of_seen["register"].as_str().is_some_and(|hex| hex.len() == 16));
        assert_eq!(versions(&mut observer, id + 8, "see").await, json!({}), "no key of that name");
        let sight = PeerQuery::Arrival { key: "seen".to_owned(), after_us: 0 };
        let arrival = shown(observer.request(id + 5, look(sight)).await);
        // Node 2 wrote the key, and the observed node received it.
        let is_origin = at == &there;
        assert_eq!(arrival["from"].is_null(), is_origin || arrival["at_us"].is_null(), "{arrival}");
        assert_eq!(
            arrival["at_us"].is_u64(),
            is_origin,
            "a received write is not reported as the observed node's own"
        );
        assert!(arrival["ahead_us"].as_i64().is_some_and(|ahead| ahead.abs() < 60_000_000), "{arrival}");
        let changes = Map::from_iter([("fanout".to_owned(), json!(3))]);
        let tuned = shown(observer.request(id + 4, Command::Configure { at: at.clone(), changes }).await);
        assert_eq!(tuned["fanout"], 3);
    }
    assert_eq!(nodes[2].tuning().await.expect("the node is running").fanout, 3);
    let changes = Map::from_iter([("fanout".to_owned(), json!("many"))]);
    let refused = observer.request(20, Command::Configure { at: there.clone(), changes }).await;
    assert!(matches!(&refused, Reply::Refused(why) if why.contains("fanout")), "{refused:?}");
    for (id, at) in [(30, &here), (40, &there)] {
        let keys = [(String::new(), "empty"), ("a\nb".to_owned(), "control"), ("k".repeat(257), "256 bytes")];
        for (id, (key, why)) in (id..).zip(keys) {
            let look = Command::Query { at: at.clone(), query: PeerQuery::Versions { key } };
            let refused = observer.request(id, look).await;
            assert!(matches!(&refused, Reply::Refused(words) if words.contains(why)), "{at}: {refused:?}");
        }
    }
    let nobody = NodeId::new("nobody").unwrap();
    let refused = observer.request(21, Command::Query { at: nobody, query: PeerQuery::Members }).await;
    assert!(matches!(&refused, Reply::Refused(why) if why.contains("not a member")), "{refused:?}");
}

#[tokio::test]
async fn observer_sets_value_with_ttl() {
    let nodes = cluster(1, |builder| builder).await;
    let mut observer = Observer::connect(&nodes[0]).await;
    observer.0.text(r#"{"id":1,"command":{"set":{"key":"k","value":1}},"ttl_ms":60000}"#).await;
    assert!(matches!(observer.reply_to(1).await, Reply::Done(entry) if entry.expires_us.is_some()));
    observer.0.text(r#"{"id":2,"command":{"delete":{"key":"k"}},"ttl_ms":60000}"#).await;
    assert!(matches!(observer.reply_to(2).await, Reply::Refused(why) if why.contains("only `set`")));
}

#[tokio::test]
async fn write_after_its_deadline_is_rejected() {
    let nodes = cluster(1, |builder| builder).await;
    let mut observer = Observer::connect(&nodes[0]).await;
    let set = |id: u64, deadline_us: u64| {
        json!({ "id": id, "command": { "set": { "key": "k", "value": id } }, "deadline_us": deadline_us })
            .to_string()
    };
    observer.0.text(&set(1, u64::MAX)).await;
    assert!(matches!(observer.reply_to(1).await, Reply::Done(_)));
    observer.0.text(&set(2, 1)).await;
    assert!(matches!(observer.reply_to(2).await, Reply::Refused(why) if why.contains("deadline")));
    all_read(&nodes, "k", &json!(1)).await;
}

#[tokio::test]
async fn observer_commands_return_results() {
    let nodes = cluster(2, |builder| builder).await;
    let mut observer = Observer::connect(&nodes[0]).await;
    let set = Command::Set { key: "k".to_owned(), value: json!({ "a": [1, 2] }) };
    match observer.request(1, set).await {
        Reply::Done(entry) => assert_eq!(entry.value, json!({ "a": [1, 2] })),
        other => panic!("{other:?}"),
    }
    all_read(&nodes, "k", &json!({ "a": [1, 2] })).await;
    match observer.request(2, Command::Increment { key: "n".to_owned(), by: -4 }).await {
        Reply::Done(entry) => assert_eq!((entry.kind, entry.value), (Kind::Counter, json!(-4))),
        other => panic!("{other:?}"),
    }
    for (id, command, expected) in [
        (10, Command::Put { key: "mv".to_owned(), value: json!(1) }, Some(json!([1]))),
        (11, Command::Add { key: "s".to_owned(), element: json!("a") }, Some(json!(["a"]))),
        (12, Command::Remove { key: "s".to_owned(), element: json!("b") }, Some(json!(["a"]))),
        (13, Command::Delete { key: "mv".to_owned() }, None),
    ] {
        match (observer.request(id, command).await, expected) {
            (Reply::Done(entry), Some(expected)) => assert_eq!(entry.value, expected),
            (Reply::Gone { changed: true }, None) => {}
            other => panic!("{id}: {other:?}"),
        }
    }
    let nothing = observer.request(14, Command::Delete { key: "mv".to_owned() }).await;
    assert_eq!(nothing, Reply::Gone { changed: false });
    for (id, command, part) in [
        (3, Command::Increment { key: "k".to_owned(), by: 1 }, "'k' is a register"),
        (4, Command::Set { key: String::new(), value: json!(1) }, "must not be empty"),
        (5, Command::Set { key: "big".to_owned(), value: json!("x".repeat(70_000)) }, "65536 bytes"),
    ] {
        match observer.request(id, command).await {
            Reply::Refused(why) => assert!(why.contains(part), "{why}"),
            other => panic!("done: {other:?}"),
        }
    }
    observer.0.text(r#"{"id": 6, "command": "dance"}"#).await;
    assert!(matches!(observer.reply_to(6).await, Reply::Refused(why) if why.contains("dance")));
    observer.0.text("not even JSON").await;
    let (code, why) = observer.0.closed().await;
    assert_eq!(code, 4400, "{why}");
    nodes[0].set("still", "here").await.expect("the node is still running");
}

#[tokio::test]
async fn the_trace_follows_a_change_through_the_node() {
    let nodes = cluster(2, |builder| builder).await;
    let mut observer = Observer::connect(&nodes[0]).await;
    nodes[0].set("traced", 1).await.expect("set");
    let wrote = observer.trace_where(|record| matches!(&record.event, TraceEvent::Wrote { .. })).await;
    assert_eq!(wrote.node.as_ref(), Some(nodes[0].id()));
    observer
        .trace_where(|record| {
            matches!(&record.event, TraceEvent::Node(Event::Sent { cause: Cause::Tree, writes: 1, .. }))
        })
        .await;
    nodes[1].set("answered", 1).await.expect("set");
    observer
        .trace_where(|record| matches!(&record.event, TraceEvent::Node(Event::Received { news: true, .. })))
        .await;
    let recent = nodes[0].trace().await.expect("the node is running");
    assert!(matches!(recent[0].event, TraceEvent::Started { .. }), "{:?}", recent[0]);
}

#[tokio::test]
async fn idle_node_sends_heartbeats() {
    let node = node("quiet").start().await.expect("start");
    let mut observer = Observer::connect(&node).await;
    let mut last = 0;
    for _ in 0..3 {
        let at = observer
            .find(|notice| match notice {
                ServerMessage::Update { at_us, .. } | ServerMessage::Snapshot { at_us, .. } => Some(at_us),
                _ => None,
            })
            .await;
        assert!(at > last);
        last = at;
    }
}

#[tokio::test]
#[ignore = "second tier"]
async fn slow_observer_gets_count_of_dropped_trace_records() {
    let node = node("busy").start().await.expect("start");
    let mut observer = Observer::connect(&node).await;
    observer.next().await;
    // Fill the socket buffers with large values, then overflow the observer's queue.
    for count in 0..300 {
        node.set(&format!("large/{count}"), "x".repeat(60_000)).await.expect("set");
    }
    // Stop the clock, or a slow machine could reach the node's write timeout before the observer reads again.
    tokio::time::pause();
    for count in 0..2 * OBSERVED_MAX {
        node.set("hot", count).await.expect("set");
    }
    tokio::time::resume();
    let dropped = observer
        .find(|notice| match notice {
            ServerMessage::Trace { dropped, .. } if dropped > 0 => Some(dropped),
            _ => None,
        })
        .await;
    assert!(dropped >= OBSERVED_MAX as u64, "{dropped}");
    // The latest state is still delivered.
    node.set("last", true).await.expect("set");
    observer
        .find(|notice| match notice {
            ServerMessage::Update { entries, .. } => entries.into_iter().find(|entry| entry.key == "last"),
            _ => None,
        })
        .await;
}

#[tokio::test]
async fn observer_is_notified_of_shutdown() {
    let node = node("ending").start().await.expect("start");
    let mut observer = Observer::connect(&node).await;
    observer.next().await;
    let stop = tokio::spawn(async move { node.shutdown().await });
    let reason = observer
        .find(|notice| match notice {
            ServerMessage::Goodbye { reason, .. } => Some(reason),
            _ => None,
        })
        .await;
    assert_eq!(reason, "the node is stopping");
    assert_eq!(observer.0.closed().await.0, 1001);
    stop.await.expect("the node stops");
}

#[tokio::test]
async fn tracing_ends_with_the_last_observer() {
    let nodes = cluster(2, |builder| builder).await;
    let mut observer = Observer::connect(&nodes[0]).await;
    observer.trace_where(|record| matches!(&record.event, TraceEvent::Node(Event::Sent { .. }))).await;
    observer.0.send(Message::Close(None)).await;
    drop(observer);
    // Rounds still send messages, but these are no longer traced. Fetching the trace re-enables message
    // tracing, so fetch it only once.
    let rounds = async || nodes[0].status().await.expect("the node is running").totals.rounds;
    let before = rounds().await;
    until("forty rounds", async || (rounds().await >= before + 40).then_some(())).await;
    let recent = nodes[0].trace().await.expect("the node is running");
    let mut newest = recent.iter().rev().take(20);
    assert!(
        newest.all(|record| matches!(&record.event, TraceEvent::Node(Event::Round { .. }))),
        "{recent:?}"
    );
    assert!(metric(&nodes[0], "rumormill_messages_total{direction=\"sent\",kind=\"summary\"}").await > 0);
}

#[tokio::test]
async fn past_query_returns_members_and_full_trace() {
    let nodes = cluster(3, |builder| builder).await;
    let mut observer = Observer::connect(&nodes[0]).await;
    let here = nodes[0].id().clone();
    let there = nodes[2].id().clone();
    let past = async |observer: &mut Observer, id, at: &NodeId| -> PastView {
        match observer.request(id, Command::Query { at: at.clone(), query: PeerQuery::Past }).await {
            Reply::Shown(value) => serde_json::from_value(value).expect("a past"),
            other => panic!("{at}: {other:?}"),
        }
    };
    // The first query enables message tracing.
    past(&mut observer, 1, &there).await;
    nodes[0].set("remembered", 1).await.expect("set");
    all_read(&nodes, "remembered", &json!(1)).await;
    for node in [&nodes[0], &nodes[2]] {
        until("some rounds", async || {
            (node.status().await.expect("the node is running").totals.rounds > 2).then_some(())
        })
        .await;
    }
    for (id, at) in [(2, &here), (3, &there)] {
        let past = past(&mut observer, id, at).await;
        assert_eq!(past.members.len(), 3);
        assert!(past.members.iter().filter(|member| member.is_self).any(|member| member.id == *at));
        assert!(
            past.records.iter().all(|record| record.node.as_ref() == Some(at)),
            "the records belong to the queried node"
        );
        assert!(past.records.is_sorted_by_key(|record| record.at));
        let has = |wanted: fn(&Event) -> bool| {
            past.records
                .iter()
                .any(|record| matches!(&record.event, TraceEvent::Node(event) if wanted(event)))
        };
        assert!(matches!(past.records[0].event, TraceEvent::Started { .. }), "{:?}", past.records[0]);
        assert!(has(|event| matches!(event, Event::Round { .. })), "rounds");
        assert!(has(|event| matches!(event, Event::Received { .. })), "messages");
        assert!(has(|event| matches!(event, Event::Changed { key, .. } if key.as_str() == "remembered")));
        let ahead_us = past.ahead_us.expect("the node reports its time");
        // Both nodes use the same system clock, which each follows in steps.
        assert!(ahead_us.unsigned_abs() <= past.within_us + 100_000, "{ahead_us} within {}", past.within_us);
        assert_eq!(past.within_us == 0, at == &here, "a remote clock is read over a round trip");
    }
}

#[tokio::test(start_paused = true)]
async fn trace_request_enables_message_tracing_for_ten_seconds() {
    let cluster = simulated(2, |builder| builder).await;
    let nodes = cluster.nodes();
    nodes[0].trace().await.expect("the node is running");
    let clock = async || nodes[0].status().await.expect("the node is running").at_us;
    let asked_us = clock().await;
    // Do not fetch the trace in the meantime, because that would restart the ten seconds.
    until("twelve seconds later", async || (clock().await > asked_us + 12_000_000).then_some(())).await;
    let recent = nodes[0].trace().await.expect("the node is running");
    let last_us = |wanted: fn(&Event) -> bool| {
        let is_wanted =
            |record: &&TraceRecord| matches!(&record.event, TraceEvent::Node(event) if wanted(event));
        recent.iter().rfind(is_wanted).map(|record| record.at.as_micros() - asked_us)
    };
    let message_us = last_us(|event| matches!(event, Event::Sent { .. } | Event::Received { .. }));
    let round_us = last_us(|event| matches!(event, Event::Round { .. })).expect("rounds continue");
    assert!(message_us.is_some_and(|us| (9_800_000..=10_100_000).contains(&us)), "{message_us:?}");
    assert!(round_us > 11_000_000, "{round_us}");
}

/// Returns the facts in the reply to a `past` query.
async fn facts_at(observer: &mut Observer, at: &NodeHandle) -> Vec<Fact> {
    let reply = observer.request(1, Command::Query { at: at.id().clone(), query: PeerQuery::Past }).await;
    let Reply::Shown(past) = reply else { panic!("{reply:?}") };
    let facts: FactList = serde_json::from_str(&past["facts"].to_string()).expect("the reply has facts");
    facts.records.into_iter().map(|record| record.fact).collect()
}

#[tokio::test]
async fn facts_distinguish_writes_deletes_and_expiries() {
    let nodes = cluster(2, |builder| builder).await;
    let has = async |key: &str| nodes[1].get(key).await.expect("the node runs").is_some();
    nodes[0].set("kept", 1).await.expect("set");
    until("the write to arrive", async || has("kept").await.then_some(())).await;
    nodes[0].delete("kept").await.expect("delete");
    until("the delete to arrive", async || (!has("kept").await).then_some(())).await;
    nodes[0].set_for("short", 1, Duration::from_secs(2)).await.expect("set");
    until("the write to arrive", async || has("short").await.then_some(())).await;
    until("the value to expire", async || (!has("short").await).then_some(())).await;

    let mut observer = Observer::connect(&nodes[0]).await;
    let mut changes = Vec::new();
    let mut applied = Vec::new();
    for fact in facts_at(&mut observer, &nodes[1]).await {
        match fact {
            Fact::Changed { key, cause, write, from, .. } => {
                assert_eq!(write.as_ref().map(|(writer, _)| &writer.node), from.as_ref());
                changes.push((key.to_string(), cause, write.map(|(_, sequence)| sequence)));
            }
            Fact::Applied { writer, first, last, from } => {
                assert_eq!((&writer.node, from.as_ref()), (nodes[0].id(), Some(nodes[0].id())));
                applied.extend(first..=last);
            }
            other => panic!("{other:?}"),
        }
    }
    let expected = [
        ("kept", ChangeCause::Write, Some(1)),
        ("kept", ChangeCause::Delete, Some(2)),
        ("short", ChangeCause::Write, Some(3)),
        ("short", ChangeCause::Expiry, None),
    ];
    assert_eq!(changes, expected.map(|(key, cause, sequence)| (key.to_owned(), cause, sequence)));
    assert_eq!(applied, [1, 2, 3]);
}

#[tokio::test]
async fn repair_reports_superseded_writes_as_one_applied_range() {
    let first = node("first").start().await;
    let late = node("late").start().await;
    let first = first.expect("the node starts");
    let late = late.expect("the node starts");
    for value in 1..=50 {
        first.set("key", value).await.expect("set");
    }
    late.join(&first.url()).await.expect("the address is valid");
    let mut observer = Observer::connect(&late).await;
    let ranges = timeout(LIMIT, async {
        loop {
            let ranges = facts_at(&mut observer, &late).await.into_iter().filter_map(|fact| match fact {
                Fact::Applied { first, last, .. } => Some((first, last)),
                _ => None,
            });
            let ranges: Vec<_> = ranges.collect();
            if !ranges.is_empty() {
                break ranges;
            }
        }
    });
    assert_eq!(ranges.await.expect("the repair completes"), [(1, 50)]);
}

#[tokio::test]
async fn arrival_request_finds_a_write_by_its_identity() {
    let nodes = cluster(2, |builder| builder).await;
    nodes[0].set("color", "red").await.expect("set");
    all_read(&nodes, "color", &json!("red")).await;
    let mut observer = Observer::connect(&nodes[0]).await;
    let facts = facts_at(&mut observer, &nodes[0]).await;
    let Some(Fact::Changed { write: Some((writer, 1)), .. }) = facts.first() else { panic!("{facts:?}") };
    for (member, sequence, expected) in
        [(0, 1, (true, None)), (1, 1, (true, Some(nodes[0].id().clone()))), (1, 2, (false, None))]
    {
        let request = ArrivalRequest::new(2, nodes[member].id().clone(), writer.clone(), sequence);
        observer.0.text(&serde_json::to_string(&request).expect("encodes")).await;
        let Reply::Shown(arrival) = observer.reply_to(2).await else { panic!("the request is rejected") };
        let arrival: ArrivalView = serde_json::from_value(arrival).expect("an arrival");
        assert_eq!((arrival.at_us.is_some(), arrival.from), expected, "{member}, {sequence}");
    }
}

#[tokio::test]
async fn observer_receives_facts_in_trace_messages() {
    let nodes = cluster(1, |builder| builder).await;
    let mut observer = Observer::connect(&nodes[0]).await;
    observer.next().await;
    nodes[0].set("color", "red").await.expect("set");
    let message =
        observer.0.json_where(|message| message["trace"].get("facts").map(|_| message.clone())).await;
    assert_eq!(message["trace"]["facts"]["records"][0]["fact"]["changed"]["key"], "color");
    assert_eq!((&message["trace"]["records"], &message["trace"]["dropped"]), (&json!([]), &json!(0)));
}

#[tokio::test]
async fn leave_request_is_forwarded_to_the_member() {
    let nodes = cluster(2, |builder| builder).await;
    let path = format!("/api/v1/members/{}/leave", nodes[1].id());
    let response = request(&nodes[0], "POST", &path, &[], "").await;
    assert_eq!((response.status, &response.json()["status"]), (200, &json!("left")), "{response:?}");
    assert_eq!(nodes[0].status().await.expect("the node runs").status, Status::Alive);
    assert_eq!(request(&nodes[0], "POST", "/api/v1/members/unknown/leave", &[], "").await.status, 502);
}
