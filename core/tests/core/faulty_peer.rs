//! Tests with a faulty member that completes the handshake and uses the protocol, but sends messages that no
//! correct node would send. Other nodes may accept a plausible false claim, but they must recover from it,
//! and its cost must be bounded.
//!
//! Known limitations:
//!
//! - A forged repair batch can remove values with a TTL from one node, because the content hash does not
//!   cover them.
//! - Forged writers totalling 8 MB make the causal context too large for a frame, so no peer can repair from
//!   that node.
//! - A node that claims an existing name with an earlier generation takes over that name.

use crate::net::{End, Net, address, config, id};
use rumormill_core::id::NODE_ID_BYTES_MAX;
use rumormill_core::membership::member::AHEAD_MAX;
use rumormill_core::state::State;
use rumormill_core::store::{Delta, Key, Reading, SEQUENCE_MAX, SyncRequest};
use rumormill_core::wire::{self, Frame, Hello, Message};
use rumormill_core::{
    Address, Codec, Duration, Generation, Health, Incarnation, Input, Service, Status, Tuning, Value,
};
use serde_json::json;

pub(crate) type StoreMessage = Message<SyncRequest, Delta>;

/// The faulty member's link to one node.
pub(crate) struct FaultyPeer {
    end: End,
    number: u64,
}

impl FaultyPeer {
    /// Connects to the node `with` and asserts that the handshake is accepted.
    fn link(net: &mut Net, with: &str) -> Self {
        let end = net.socket(with);
        let faulty = Self::handshake(net, end, "mad", None);
        assert!(net.engine(with).linked_peers().contains(&id("mad")), "it has a link");
        assert_eq!(net.engine(with).members().status(&id("mad")), Some(Status::Alive), "it is a member");
        faulty
    }

    /// Sends a handshake, without checking whether it is accepted.
    pub(crate) fn handshake(net: &mut Net, end: End, name: &str, address: Option<Address>) -> Self {
        let hello = Hello {
            version: wire::VERSION,
            cluster: "test".into(),
            oldest: wire::VERSION_OLDEST,
            features: wire::REQUIRED_FEATURES,
            node: id(name),
            incarnation: Incarnation(1),
            generation: Generation(1),
            address,
            to: None,
        };
        let frame = wire::encode_hello(&hello, Codec::Postcard);
        net.hand(end.0.as_str(), Input::Received { link: end.1, frame });
        Self { end, number: 0 }
    }

    /// Sends a message and returns its encoded size in bytes.
    pub(crate) fn send(&mut self, net: &mut Net, message: serde_json::Value) -> usize {
        self.number += 1;
        let message: StoreMessage = serde_json::from_value(message).expect("a message");
        let frame = wire::encode(&Frame { number: self.number, message }, Codec::Postcard);
        let bytes = frame.len();
        net.hand(self.end.0.as_str(), Input::Received { link: self.end.1, frame });
        bytes
    }

    /// Returns `true` if the link is still open.
    pub(crate) fn is_linked(&self, net: &Net) -> bool {
        net.heard.contains_key(&self.end)
    }

    /// Makes the node send a sync request, and returns that request.
    fn question(&mut self, net: &mut Net) -> SyncRequest {
        self.send(net, json!({"summary": {"store": 0, "members": 0, "mode": "push-pull"}}));
        let questions = self.heard(net).filter_map(|message| match message {
            Message::Digest { digest, .. } => Some(digest),
            _ => None,
        });
        questions.last().expect("the node sends a sync request")
    }

    /// Returns the messages that the node has sent since its handshake.
    pub(crate) fn heard(&self, net: &Net) -> impl Iterator<Item = StoreMessage> {
        let frames = net.heard[&self.end].iter().skip(1);
        let received =
            frames.filter_map(|frame| wire::decode_frame(frame, Codec::Postcard).expect("a frame"));
        received.map(|frame: Frame<SyncRequest, Delta>| frame.message)
    }

    /// Responds to a sync request from the node with a repair batch that is empty except for `fields`.
    pub(crate) fn answer(&mut self, net: &mut Net, writers: serde_json::Value, fields: serde_json::Value) {
        let mut asked = serde_json::to_value(self.question(net)).expect("it encodes");
        let mut page = json!({"asker": asked["asker"].take(), "number": asked["number"], "end": null,
            "skips": false, "mends": false, "len": 0, "context": [], "entries": [], "others": null});
        let serde_json::Value::Object(fields) = fields else { panic!("no fields") };
        page.as_object_mut().expect("an object").extend(fields);
        let mut delta = json!({"rumors": []});
        delta["writers"] = writers;
        delta["page"] = page;
        let mut message = json!({"delta": {"digest": null}});
        message["delta"]["delta"] = delta;
        self.send(net, message);
    }
}

pub(crate) fn key(name: &str) -> Key {
    Key::new(name).expect("a valid key")
}

pub(crate) fn text(value: &str) -> Value {
    Value::text(value).expect("a short value")
}

/// Returns a cluster of two nodes that have both written keys of every kind.
pub(crate) fn two_nodes() -> Net {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    for n in 0..20 {
        let node = if n % 2 == 0 { "a" } else { "b" };
        net.command(node, |engine, now| engine.set(&key(&format!("r{n}")), text("v"), None, now))
            .expect("a valid write");
        net.command(node, |engine, now| engine.set_multi_value(&key(&format!("m{n}")), text("v"), None, now))
            .expect("a valid write");
        net.command(node, |engine, now| engine.add(&key("set"), &text(&format!("{n}")), None, now))
            .expect("a valid write");
    }
    for node in ["a", "b"] {
        net.command(node, |engine, now| engine.increment(&key("count"), 5, None, now)).expect("in range");
    }
    net.run_until("both nodes converge", Net::agree);
    net
}

/// Returns the keys and values of a node, formatted as strings.
pub(crate) fn readings(net: &Net, node: &str) -> Vec<String> {
    let read = |reading: Reading| match reading {
        Reading::Register { value, .. } => format!("{value:?}"),
        Reading::MultiValue { values } => {
            format!("{:?}", values.iter().map(|(value, _)| value).collect::<Vec<_>>())
        }
        other => format!("{other:?}"),
    };
    net.engine(node).state().iter().map(|item| format!("{} {}", item.key, read(item.reading))).collect()
}

/// Asserts that the cluster generates only idle traffic for one minute.
#[track_caller]
pub(crate) fn assert_quiet(net: &mut Net) {
    let sent =
        |net: &Net| -> u64 { net.engines.values().map(|engine| engine.stats().sent_total().bytes).sum() };
    let before = sent(net);
    net.run(Duration::from_secs(60));
    let bytes = sent(net) - before;
    assert!(bytes < 20_000, "{bytes} bytes in an idle minute");
}

#[test]
fn store_recovers_from_forged_batch_that_deletes_everything() {
    let mut net = two_nodes();
    let before = readings(&net, "a");
    // Claim to have seen the same writes as the node, and that none of them is still live.
    FaultyPeer::link(&mut net, "a").answer(&mut net, json!([]), json!({"others": []}));
    assert!(net.engine("a").state().is_empty(), "the forged batch was accepted");
    net.run_until("a and b agree", Net::agree);
    assert_eq!(readings(&net, "a"), before);
    net.start(config("c", &["a"], Tuning::default()), 1);
    net.run_until("all agree", Net::agree);
    assert_eq!(readings(&net, "c"), before, "a joining node has the same values");
    assert_quiet(&mut net);
    for node in ["a", "b", "c"] {
        net.command(node, |engine, now| engine.increment(&key("count"), -1, None, now)).expect("in range");
    }
    net.run_until("all agree again", Net::agree);
    assert!(["a", "b", "c"].iter().all(|at| net.engine(at).state().counter(&key("count")) == Some(7)));
}

/// The batch claims that all future writes of these writers have been seen and deleted. Any member may delete
/// existing data, but later writes must survive.
#[test]
fn forged_context_does_not_suppress_later_writes() {
    let mut net = two_nodes();
    let mut faulty = FaultyPeer::link(&mut net, "a");
    let writer = |node: &str, generation: u64| json!({"node": node, "generation": generation});
    let all = json!({"all": [[1, SEQUENCE_MAX - 1]], "from": []});
    let writers = json!([writer("a", 1), writer("b", 1), writer("b", 2)]);
    let context = json!([[0, all, SEQUENCE_MAX], [1, all, SEQUENCE_MAX], [2, all, SEQUENCE_MAX]]);
    faulty.answer(&mut net, writers, json!({"context": context, "others": []}));
    assert!(net.engine("a").state().is_empty(), "the forged batch was accepted");
    net.run_until("a and b agree", Net::agree);
    for node in ["a", "b"] {
        net.command(node, |engine, now| engine.set(&key(node), text("new"), None, now))
            .expect("a valid write");
    }
    net.start(config("c", &["a"], Tuning::default()), 1);
    net.run_until("all agree", Net::agree);
    for node in ["a", "b", "c"] {
        assert_eq!(readings(&net, node), [r#"a "new""#, r#"b "new""#], "at {node}");
    }
    assert_quiet(&mut net);
}

/// Builds a forged member record for `name`. Its status is down unless `fields` overrides it.
pub(crate) fn claim(name: &str, fields: &serde_json::Value) -> serde_json::Value {
    let mut entry = json!({"gone_s": 0, "member": {"id": name, "incarnation": 2, "status": "down", "generation": 1,
        "address": null, "relay": null, "accusers": [], "metadata": {"version": 0, "generation": 0, "tags": {}, "services": []}}});
    for (field, value) in fields.as_object().expect("fields") {
        let of = if field == "gone_s" { &mut entry } else { &mut entry["member"] };
        of[field] = value.clone();
    }
    json!({"members": {"records": [entry], "compare": null}})
}

/// Returns `true` if the message fails to decode.
fn is_unreadable(message: serde_json::Value) -> bool {
    serde_json::from_value::<StoreMessage>(message).is_err()
}

/// Returns the highest incarnation, generation or version that a node currently accepts.
fn greatest(net: &Net) -> u64 {
    net.now.as_micros() / 1_000 + AHEAD_MAX
}

#[test]
fn impossible_member_record_is_rejected() {
    let mut net = Net::joined(&["a", "b", "c"], Tuning::default());
    let accusers: Vec<String> = (0..100_000).map(|n| format!("x{n}")).collect();
    for fields in [
        json!({"incarnation": u64::MAX}),
        json!({"generation": u64::MAX}),
        json!({"metadata": {"version": u64::MAX, "generation": 1, "tags": {}, "services": []}}),
        json!({"metadata": {"version": 1, "generation": u64::MAX, "tags": {}, "services": []}}),
    ] {
        let mut faulty = FaultyPeer::link(&mut net, "a");
        faulty.send(&mut net, claim("b", &fields));
        assert!(!faulty.is_linked(&net));
        assert_eq!(net.engine("a").members().status(&id("b")), Some(Status::Alive));
    }
    assert!(is_unreadable(claim("b", &json!({"status": "suspect", "accusers": accusers}))));
}

/// A message may contain only a limited number of member records, because inserting each one shifts all later
/// records in the member list.
#[test]
fn message_with_too_many_member_records_is_rejected() {
    let mut net = Net::joined(&["a"], Tuning::default());
    let mut faulty = FaultyPeer::link(&mut net, "a");
    let record = claim("x", &json!({}))["members"]["records"][0].clone();
    faulty.send(&mut net, json!({"members": {"records": vec![record; 2_000], "compare": null}}));
    assert!(!faulty.is_linked(&net));
}

#[test]
fn live_node_refutes_any_forged_record() {
    let three_nodes = || Net::joined(&["a", "b", "c"], Tuning::default());
    let most = greatest(&three_nodes());
    let service = json!([{"name": "web", "health": "down", "reason": "a lie"}]);
    for fields in [
        json!({"incarnation": most}),
        json!({"incarnation": most + 1}),
        json!({"incarnation": most, "status": "left", "generation": most}),
        json!({"incarnation": most, "status": "leaving", "address": "ws://nowhere"}),
        json!({"incarnation": most, "status": "suspect", "accusers": ["a", "c"]}),
        json!({"incarnation": most, "status": "alive", "address": "ws://nowhere", "generation": most}),
        json!({"incarnation": most, "gone_s": u32::MAX}),
        json!({"metadata": {"version": most, "generation": 1, "tags": {}, "services": service}}),
    ] {
        let mut net = three_nodes();
        net.command("b", |engine, now| engine.register(Service::new("web").into(), now))
            .expect("below the service limit");
        FaultyPeer::link(&mut net, "a").send(&mut net, claim("b", &fields));
        net.run(Duration::from_secs(20));
        let is_healthy = |net: &Net| {
            ["a", "b", "c"].iter().all(|at| {
                let b = net.engine(at).members().member(&id("b")).expect("it is known");
                let serves = b.services().iter().any(|service| service.health == Health::Up);
                b.status == Status::Alive && b.address == Some(address("b")) && serves
            })
        };
        net.run_until(&format!("all nodes see b as healthy after {fields}"), is_healthy);
        net.kill("b");
        net.start(config("b", &["a"], Tuning::default()), 2);
        net.run_until("b is alive after a restart", |net| {
            ["a", "c"].iter().all(|at| net.engine(at).members().status(&id("b")) == Some(Status::Alive))
        });
    }
}

#[test]
fn cluster_recovers_when_all_peers_are_falsely_reported_down() {
    let mut net = Net::joined(&["a", "b", "c"], Tuning::default());
    for (at, others) in [("a", ["b", "c"]), ("b", ["a", "c"]), ("c", ["a", "b"])] {
        let mut faulty = FaultyPeer::link(&mut net, at);
        for other in others {
            let fields = json!({"incarnation": greatest(&net)});
            faulty.send(&mut net, claim(other, &fields));
        }
    }
    net.command("b", |engine, now| engine.set(&key("k"), text("v"), None, now)).expect("a valid write");
    let has_it = |net: &Net| net.engines.values().all(|engine| engine.state().register(&key("k")).is_some());
    net.run_until("the write is everywhere", has_it);
}

#[test]
fn idle_connections_do_not_block_joins_in_either_direction() {
    let mut net = Net::joined(&["a"], Tuning::default());
    let links_max = 2 * Tuning::default().links_max;
    (0..links_max).for_each(|_| drop(net.socket("a")));
    assert_eq!(net.engine("a").link_count(), links_max, "the idle connections are accepted");
    net.run(Duration::from_secs(2));
    net.start(config("b", &["a"], Tuning::default()), 1);
    assert!(net.engine("a").members().is_active(&id("b")), "b joined without delay");
    net.start(config("c", &[], Tuning::default()), 1);
    net.socket("a");
    net.command("a", |engine, now| engine.join(address("c"), now));
    assert!(net.engine("c").members().is_active(&id("a")), "a reached c without delay");
    assert!(net.engine("a").link_count() <= links_max);
}

/// Builds a rumor that deletes the key `k` and marks the writes in `passed` as superseded.
pub(crate) fn rumor(writer: usize, passed: impl Iterator<Item = (usize, usize)>) -> serde_json::Value {
    let passed: Vec<_> =
        passed.map(|(writer, sequence)| json!({"writer": writer, "sequence": sequence})).collect();
    let write =
        json!({"dot": {"writer": writer, "sequence": 1}, "stamp": 0, "left": null, "content": "Deleted"});
    json!({"place": "k\u{0}0", "passed": passed, "replaced": [], "only_whole": false, "writes": [write]})
}

pub(crate) fn news(writers: &[String], rumor: serde_json::Value) -> serde_json::Value {
    let table: Vec<_> = writers.iter().map(|name| json!({"node": name, "generation": 1})).collect();
    json!({"rumor": {"delta": {"writers": table, "rumors": [rumor], "page": null}}})
}

/// A rumor may contain only a limited number of writes. They are applied one by one, and each gap in their
/// sequence numbers slows down all later insertions.
#[test]
fn message_with_too_many_writes_is_rejected() {
    let rumors = |writes| news(&["x".into()], rumor(0, (2..writes).rev().map(|n| (0, 2 * n))));
    assert!(is_unreadable(rumors(5_000)));
    assert!(!is_unreadable(rumors(4_000)));
    let mut net = two_nodes();
    for message in ["announce", "graft"] {
        let mut faulty = FaultyPeer::link(&mut net, "a");
        faulty.send(&mut net, json!({message: {"writes": (0..4_000).collect::<Vec<u64>>()}}));
        assert!(!faulty.is_linked(&net), "{message}");
    }
}

/// Many rumors each cover a few thousand alternate sequence numbers of one writer.
#[test]
#[ignore = "second tier"]
fn context_gaps_from_rumors_are_bounded() {
    let mut net = two_nodes();
    let mut faulty = FaultyPeer::link(&mut net, "a");
    for round in (0..40).rev() {
        let passed = (1..4_096).rev().map(|n| (0, 2 * (round * 4_096 + n)));
        faulty.send(&mut net, news(&["x".into()], rumor(0, passed)));
    }
    assert!(faulty.is_linked(&net));
    let seen = net.engine("a").state().version().writes;
    assert!(seen < 40_000, "{seen} of 160,000");
    net.run_until("a and b agree", Net::agree);
    assert_quiet(&mut net);
    net.start(config("c", &["a"], Tuning::default()), 1);
    assert_eq!(readings(&net, "c"), readings(&net, "a"));
}

/// This test takes minutes if any step is quadratic in the size of a frame.
#[test]
#[ignore = "second tier"]
fn frame_with_many_writes_to_one_entry_is_merged() {
    const MANY: u32 = 16_000;
    let mut net = two_nodes();
    let mut faulty = FaultyPeer::link(&mut net, "a");
    let missed = |sequence: u32, content: serde_json::Value| {
        let dot = json!({"writer": 0, "sequence": sequence});
        json!({"Missed": {"dot": dot, "stamp": 0, "left": null, "content": content}})
    };
    let runs: Vec<_> = (0..MANY).rev().map(|n| json!({"start": n, "last": n, "total": 1})).collect();
    let totals = (1..MANY).map(|n| missed(n, json!({"Total": {"start": n, "total": 1}})));
    let shares: Vec<_> = totals.chain([missed(MANY, json!({"Taken": runs}))]).collect();
    let values: Vec<_> = (MANY + 1..2 * MANY).map(|n| missed(n, json!({"Value": {"json": 1}}))).collect();
    let context = json!([[0, {"all": [[1, 2 * MANY]], "from": []}, 0]]);
    let entries = json!([["counter\u{0}1x", shares], ["k\u{0}0", values]]);
    faulty.answer(
        &mut net,
        json!([{"node": "x", "generation": 1}]),
        json!({"context": context, "entries": entries}),
    );
    assert!(net.engine("a").state().register(&key("k")).is_some(), "the frame was merged");
    let replaced: Vec<_> = (MANY + 1..2 * MANY).map(|n| json!({"writer": 1, "sequence": n})).collect();
    let mut delete = rumor(0, [].into_iter());
    delete["replaced"] = json!(replaced);
    faulty.send(&mut net, news(&["y".into(), "x".into()], delete));
    assert!(net.engine("a").state().register(&key("k")).is_none(), "the frame was merged");
    net.run_until("a and b agree", Net::agree);
    assert_quiet(&mut net);
}

/// Sends a repair batch that introduces 60,000 forged writers.
fn send_forged_writers(net: &mut Net, at: &str, name: &str) {
    let mut faulty = FaultyPeer::link(net, at);
    let writers: Vec<_> = (0..60_000).map(|n| json!({"node": name, "generation": u64::MAX - n})).collect();
    let context: Vec<_> = (0..60_000).map(|n| json!([n, {"all": [[1, 0]], "from": []}, 0])).collect();
    faulty.answer(net, json!(writers), json!({"context": context}));
    assert!(faulty.is_linked(net), "the forged batch was accepted");
}

#[test]
#[ignore = "second tier"]
fn joining_node_syncs_despite_many_forged_writers() {
    let mut net = two_nodes();
    send_forged_writers(&mut net, "a", "x");
    send_forged_writers(&mut net, "b", "y");
    net.run_until("a and b agree", Net::agree);
    net.start(config("c", &["a"], Tuning::default()), 1);
    assert_eq!(readings(&net, "c"), readings(&net, "a"));
    net.run_until("all agree", Net::agree);
    assert_quiet(&mut net);
}

/// A probe response must not confirm that the stores are equal. A joining node would otherwise become ready
/// with an empty store.
#[test]
fn probe_response_does_not_claim_to_be_in_sync() {
    let mut net = Net::joined(&["a"], Tuning::default());
    let mut faulty = FaultyPeer::link(&mut net, "a");
    faulty.send(&mut net, json!({"summary": {"store": null, "members": 0, "mode": "push-pull"}}));
    let received: Vec<_> = faulty.heard(&net).collect();
    assert!(received.iter().any(|message| matches!(message, Message::Deferred)), "{received:?}");
    assert!(!received.iter().any(|message| matches!(message, Message::InSync)), "{received:?}");
}

/// The combined causal context of the two nodes no longer fits in a frame.
#[test]
#[ignore = "second tier"]
fn oversized_response_is_not_requested_again_immediately() {
    let mut net = two_nodes();
    send_forged_writers(&mut net, "a", &"x".repeat(NODE_ID_BYTES_MAX));
    send_forged_writers(&mut net, "b", &"y".repeat(NODE_ID_BYTES_MAX));
    let sent =
        |net: &Net| -> u64 { net.engines.values().map(|engine| engine.stats().sent_total().messages).sum() };
    let before = sent(&net);
    net.run(Duration::from_secs(3));
    let messages = sent(&net) - before;
    assert!(!net.agree(), "{messages} messages in three seconds");
    assert!(messages < 60, "{messages} messages in three seconds");
    assert!(net.engine("b").members().is_active(&id("a")), "a responsive peer stays alive");
}
