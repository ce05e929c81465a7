//! Invalid input closes the link with a code and a reason, is counted, and leaves the engine's state
//! unchanged.

use crate::net::{address, id};
use proptest::prelude::*;
use rumormill_core::id::NODE_ID_BYTES_MAX;
use rumormill_core::store::{Delta, Key, SyncRequest};
use rumormill_core::wire::{self, FRAME_BYTES_MAX, Frame, Hello, Message};
use rumormill_core::{
    CloseCode, Codec, Engine, EngineConfig, Generation, Incarnation, Input, Instant, LimiterConfig, LinkId,
    MessageKind, Output, Store, Tuning, Value,
};

const NOW: Instant = Instant::from_micros(5_000_000);
const LINK: LinkId = LinkId::Accepted(1);

/// The feature bits that every engine of 0.8.0 sets, whatever its role, state and codec.
const FEATURES_OF_0_8: [u64; 10] = [1, 4, 32, 64, 512, 1_024, 2_048, 8_192, 16_384, 65_536];

fn engine() -> Engine<Store> {
    let mut engine =
        Engine::new(EngineConfig::new("test", id("a")), Store::new(id("a"), Generation(1)), 1, NOW)
            .expect("valid");
    engine
        .set(&Key::new("kept").expect("valid"), Value::text("v").expect("the value is valid"), None, NOW)
        .expect("the write succeeds");
    engine
}

fn hello() -> Hello {
    Hello {
        version: wire::VERSION,
        cluster: "test".into(),
        oldest: wire::VERSION_OLDEST,
        features: wire::REQUIRED_FEATURES,
        node: id("b"),
        incarnation: Incarnation(1),
        generation: Generation(1),
        address: Some(address("b")),
        to: None,
    }
}

fn link_up(engine: &mut Engine<Store>, codec: Codec) {
    engine.handle(Input::LinkUp { link: LINK, codec }, NOW);
}

fn hand(engine: &mut Engine<Store>, frame: impl Into<bytes::Bytes>) {
    engine.handle(Input::Received { link: LINK, frame: frame.into() }, NOW);
}

/// Returns the code and the reason with which the engine closed the link, if it did.
fn closed(engine: &mut Engine<Store>) -> Option<(CloseCode, String)> {
    std::iter::from_fn(|| engine.poll()).find_map(|output| match output {
        Output::Close { refusal, .. } => Some((refusal.code, refusal.reason.into_owned())),
        _ => None,
    })
}

/// Sends `frames` to a new engine on a new link, and checks that the engine closes the link.
fn refuses(codec: Codec, frames: &[Vec<u8>], code: CloseCode, words: &str) {
    let mut engine = engine();
    link_up(&mut engine, codec);
    for frame in frames {
        hand(&mut engine, frame.clone());
    }
    let (got, reason) = closed(&mut engine).expect("the link is closed");
    assert_eq!(got, code, "{reason}");
    assert!(reason.contains(words), "{reason}");
    assert!(reason.len() <= 123, "fits a close frame");
    assert_eq!(engine.stats().closed(code), 1);
    assert_eq!(engine.state().len(), 1, "the state is unchanged");
    assert_eq!(engine.link_count(), 0);
    link_up(&mut engine, Codec::Postcard);
    hand(&mut engine, wire::encode_hello(&hello(), Codec::Postcard));
    assert_eq!(engine.linked_peers().len(), 1, "the node still accepts links");
}

#[test]
fn invalid_hello_is_rejected() {
    for codec in Codec::ALL {
        let encode = |hello: &Hello| wire::encode_hello(hello, codec).to_vec();
        refuses(
            codec,
            &[b"\xff\xff\xff\xff garbage".to_vec()],
            CloseCode::Malformed,
            "not a Rumormill handshake",
        );
        refuses(codec, &[Vec::new()], CloseCode::Malformed, "not a Rumormill handshake");
        let good = encode(&hello());
        refuses(codec, &[good[..good.len() - 2].to_vec()], CloseCode::Malformed, "not a Rumormill handshake");
        refuses(codec, &[vec![b' '; FRAME_BYTES_MAX + 1]], CloseCode::TooLarge, "bytes");
        let later = Hello { version: 9, oldest: 8, ..hello() };
        refuses(codec, &[encode(&later)], CloseCode::Version, "version 8 is not supported yet");
        let other = Hello { cluster: "other".into(), ..hello() };
        refuses(codec, &[encode(&other)], CloseCode::Cluster, "this is cluster 'test', not 'other'");
        let long = Hello { cluster: "x".repeat(500), ..hello() };
        refuses(codec, &[encode(&long)], CloseCode::Cluster, "this is cluster 'test'");
        let twin = Hello { node: id("a"), generation: Generation(2), ..hello() };
        refuses(codec, &[encode(&twin)], CloseCode::NameTaken, "--name");
        let mirror = Hello { node: id("a"), address: None, ..hello() };
        refuses(codec, &[encode(&mirror)], CloseCode::Myself, "dialled itself");
    }
}

#[test]
fn peer_without_a_required_feature_is_rejected() {
    let name = "x".repeat(NODE_ID_BYTES_MAX);
    let advice = format!("'{name}' lacks a required feature; upgrade it to 0.8.0 first");
    for codec in Codec::ALL {
        for bit in FEATURES_OF_0_8 {
            let old = Hello { node: id(&name), features: wire::REQUIRED_FEATURES & !bit, ..hello() };
            refuses(codec, &[wire::encode_hello(&old, codec).to_vec()], CloseCode::Version, &advice);
        }
    }
}

#[test]
fn features_of_0_8_are_announced_and_sufficient() {
    let features = FEATURES_OF_0_8.iter().sum();
    for codec in Codec::ALL {
        let mut engine = engine();
        link_up(&mut engine, codec);
        let Some(Output::Send { frame, .. }) =
            std::iter::from_fn(|| engine.poll()).find(|output| matches!(output, Output::Send { .. }))
        else {
            panic!("the engine sends its handshake")
        };
        let sent = wire::decode_hello(&frame, codec, "test").expect("a valid handshake");
        assert_eq!(sent.features & features, features);
        hand(&mut engine, wire::encode_hello(&Hello { features, ..hello() }, codec));
        assert_eq!(engine.linked_peers().len(), 1);
    }
}

/// A running node sends its `Hello` immediately, but a leaving node waits for the peer's. The transition must
/// not send it twice.
#[test]
fn leaving_during_a_handshake_sends_one_hello() {
    let mut engine = engine();
    link_up(&mut engine, Codec::Postcard);
    hand(&mut engine, wire::encode_hello(&hello(), Codec::Postcard));
    let second = LinkId::Accepted(2);
    engine.handle(Input::LinkUp { link: second, codec: Codec::Postcard }, NOW);
    engine.leave(NOW).expect("the node is running");
    let other = Hello { node: id("c"), address: Some(address("c")), ..hello() };
    let frame = wire::encode_hello(&other, Codec::Postcard);
    engine.handle(Input::Received { link: second, frame }, NOW);
    assert_eq!(engine.linked_peers().len(), 2);
    assert_eq!(engine.stats().sent(MessageKind::Hello).messages, 2, "one on each link");
}

/// The `Hello` of protocol version 1 had no range of versions.
#[test]
fn version_1_hello_is_rejected_as_too_old() {
    let postcard = b"\x01\x04test\x01b\x01\x01\x01\x0dws://b/gossip".to_vec();
    refuses(Codec::Postcard, &[postcard], CloseCode::Version, "version 1 is too old here; upgrade that node");
    let json =
        br#"{"version":1,"cluster":"test","node":"b","incarnation":1,"generation":1,"address":"ws://b/gossip"}"#;
    refuses(
        Codec::Json,
        &[json.to_vec()],
        CloseCode::Version,
        "version 1 is too old here; upgrade that node",
    );
}

#[test]
fn later_version_is_recognised_regardless_of_other_fields() {
    refuses(Codec::Postcard, &[vec![9, 0, 8, 1, 2, 3]], CloseCode::Version, "version 8");
    let future = br#"{"version":9,"oldest":8,"anything":[1,2,3]}"#.to_vec();
    refuses(Codec::Json, &[future], CloseCode::Version, "version 8");
}

/// The peer also supports a later version and sends unknown fields and messages.
#[test]
fn unknown_fields_and_messages_are_skipped() {
    let mut engine = engine();
    link_up(&mut engine, Codec::Postcard);
    let newer =
        Hello { version: 9, features: wire::REQUIRED_FEATURES | 1 << 31, to: Some(id("a")), ..hello() };
    let greeting = [wire::encode_hello(&newer, Codec::Postcard).to_vec(), b"more".to_vec()].concat();
    hand(&mut engine, greeting);
    assert_eq!(engine.linked_peers().len(), 1);
    // Frame 1 has the unknown type 99 and four bytes. It is followed by a status request with an additional
    // field.
    hand(&mut engine, b"\x01\x63\x04what".to_vec());
    let survey =
        wire::encode(&Frame::<SyncRequest, Delta> { number: 2, message: Message::Survey }, Codec::Postcard);
    let [number, kind, 0] = survey[..] else { panic!("a message without a body") };
    hand(&mut engine, vec![number, kind, 3, 7, 7, 7]);
    assert_eq!(engine.stats().sent(MessageKind::Report).messages, 1);
    assert_eq!(closed(&mut engine), None);
}

#[test]
fn invalid_frame_is_rejected() {
    type StoreFrame = Frame<SyncRequest, Delta>;
    for codec in Codec::ALL {
        let greeting = wire::encode_hello(&hello(), codec).to_vec();
        let frame = |message| wire::encode(&StoreFrame { number: 1, message }, codec).to_vec();
        let refuses = |bad: Vec<u8>, code, words| refuses(codec, &[greeting.clone(), bad], code, words);
        refuses(vec![0xff; 40], CloseCode::Malformed, "");
        refuses(Vec::new(), CloseCode::Malformed, "");
        refuses(greeting.clone(), CloseCode::Malformed, "");
        refuses(vec![b' '; FRAME_BYTES_MAX + 1], CloseCode::TooLarge, "are allowed");
        let good = frame(Message::InSync);
        refuses([good.clone(), good.clone()].concat(), CloseCode::Malformed, "");
        let unnamed: Delta =
            serde_json::from_value(serde_json::json!({"writers": [], "page": null, "rumors": [{
                "place": "k\u{0}0", "passed": [], "replaced": [], "only_whole": false, "writes": [
                    {"dot": {"writer": 0, "sequence": 1}, "stamp": 0, "left": null, "content": "Deleted"}
                ]
            }]}))
            .expect("well-formed");
        refuses(frame(Message::Rumor { delta: unnamed }), CloseCode::Malformed, "not in the table");
    }
    let names = br#"{"number":1,"message":{"members":{"records":[{"member":{"id":"no spaces","incarnation":1,"status":"alive","generation":1,"address":null,"host":null,"accusers":[],"metadata":{"version":0,"generation":0,"tags":{},"services":[]}},"gone_s":0}],"compare":null}}}"#;
    let greeting = wire::encode_hello(&hello(), Codec::Json).to_vec();
    refuses(Codec::Json, &[greeting, names.to_vec()], CloseCode::Malformed, "letters, digits");
}

#[test]
fn huge_declared_length_is_rejected_without_allocation() {
    // Nine bytes declare a list of 2^40 entries. Decoding fails when the input ends.
    let mut bytes = vec![1, 4];
    bytes.extend([0x80, 0x80, 0x80, 0x80, 0x80, 0x20]);
    let error = wire::decode_frame::<SyncRequest, Delta>(&bytes, Codec::Postcard).expect_err("garbage");
    assert_eq!(error.code, CloseCode::Malformed);
}

proptest! {
    #[test]
    fn arbitrary_bytes_do_not_panic(bytes: Vec<u8>, greeted: bool, json: bool) {
        let codec = if json { Codec::Json } else { Codec::Postcard };
        let mut engine = engine();
        link_up(&mut engine, codec);
        if greeted {
            hand(&mut engine, wire::encode_hello(&hello(), codec));
        }
        hand(&mut engine, bytes);
        prop_assert!(!engine.state().is_empty());
    }

    #[test]
    fn corrupted_hello_does_not_affect_the_local_member(at in 0usize..40, bit in 0u8..8) {
        let mut bytes = wire::encode_hello(&hello(), Codec::Postcard).to_vec();
        let at = at % bytes.len();
        bytes[at] ^= 1 << bit;
        let mut engine = engine();
        link_up(&mut engine, Codec::Postcard);
        hand(&mut engine, bytes);
        prop_assert!(engine.linked_peers().len() <= 1);
        prop_assert_eq!(engine.members().status(&id("a")), Some(rumormill_core::Status::Alive));
    }
}

/// Users and scripts depend on these names: fields are in snake case with the unit last, and values are in
/// kebab case.
#[test]
fn tuning_serializes_with_the_documented_names() {
    let written = serde_json::to_value(Tuning::default()).expect("encodes");
    let expected = serde_json::json!({
        "strategy": "hybrid", "mode": "push-pull", "fanout": 1, "interval_us": 1_000_000, "jitter_percent": 10,
        "arity": 2, "cycles": true,
        "limiter": {"bucket": {"capacity": 256, "refill_per_s": 128, "reserve": 32}},
        "probe_us": 1_000_000, "indirect_probes": 3, "suspicion_mult": 4, "suspicion_max_mult": 6,
        "local_health_max": 8, "forget_us": 86_400_000_000_u64, "link_idle_us": 10_000_000, "links_max": 64
    });
    assert_eq!(written, expected);
    let partial: Tuning = serde_json::from_str(r#"{"limiter": "unlimited", "fanout": 3}"#).expect("decodes");
    assert_eq!((partial.fanout, partial.limiter), (3, LimiterConfig::Unlimited));
    let unknown = serde_json::from_str::<Tuning>(r#"{"fan_out": 3}"#).expect_err("an unknown field");
    assert!(unknown.to_string().contains("fan_out"), "{unknown}");
}
