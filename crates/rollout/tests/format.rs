//! The stored format of plans and reports. Later versions must read these bytes.

use rumormill_core::store::{Key, Store, Value};
use rumormill_core::{Duration, Generation, Hlc, Instant, NodeId};
use rumormill_rollout::{
    Cause, Circumstance, Failure, Options, Plan, Report, RolloutId, Starter, Status, ValueVersion,
};

const PLAN: &[u8] = b"\x05\x07\x01k\x03\x08\x05\x09\x01s\x01\x01\x01a\x0a\x14\x01\x01t";

fn node() -> NodeId {
    NodeId::new("a").unwrap()
}

/// Reads a rollout from the bytes that follow [`PLAN`] in its register, and from the report of its participant.
fn read(suffix: &[u8], report: &[u8]) -> Option<Status> {
    let mut store = Store::new(node(), Generation(1));
    let record = [PLAN, suffix].concat();
    for (register, bytes) in [("plan:k", record.as_slice()), ("report:5-00000007:a", report)] {
        let key = Key::new(&format!("rumormill:rollout:{register}")).unwrap();
        store.set(&key, Value::bytes(bytes).unwrap(), None, Instant::ZERO).unwrap();
    }
    Status::read(&store, &Key::new("k").unwrap())
}

#[test]
fn open_plan_is_read() {
    let status = read(b"\x01\x00\x03\"v\"", b"\x01").unwrap();
    let expected = Plan {
        id: RolloutId { stamp: Hlc(5), origin: 7 },
        key: Key::new("k").unwrap(),
        base: ValueVersion { stamp: Hlc(3), fingerprint: 8 },
        target: ValueVersion { stamp: Hlc(5), fingerprint: 9 },
        service: "s".to_owned(),
        waves: vec![vec![node()]],
        soak: Duration::from_micros(10),
        deadline: Duration::from_micros(20),
        allows_unchecked: true,
        token: "t".to_owned(),
        options: Options::default(),
    };
    assert_eq!(status.plan, expected);
    assert_eq!(status.value, Value::text("v").ok());
    assert_eq!(status.reports.get(&node()), Some(&Report::Passed));
}

#[test]
fn closed_plan_is_read_with_each_cause() {
    use Cause::{Abort, Check, Command, Consumer, Deadline, Disk, Restart, Write};
    for (code, cause) in (0..).zip([Check, Command, Consumer, Restart, Disk, Deadline, Abort, Write]) {
        let failure: &[u8] = &[code, 1, 1, b'a', 1, b'x', 29];
        let status = read(&[&[0, 1, 30, 1], failure].concat(), &[&[2], failure].concat()).unwrap();
        let expected = Failure {
            cause,
            node: Some(node()),
            output: "x".to_owned(),
            at: Instant::from_micros(29),
            circumstance: None,
        };
        assert_eq!(status.committed_at, Some(Instant::from_micros(30)));
        assert_eq!(status.failure.as_ref(), Some(&expected));
        assert_eq!(status.reports.get(&node()), Some(&Report::Failed(expected)));
    }
}

#[test]
fn unknown_report_is_not_a_pass_and_unknown_plan_does_not_run() {
    assert_eq!(read(b"\x01\x00\x011", b"\x63").unwrap().first_pending(), Some(&node()));
    assert!(read(b"\x01\x63", b"\x01").is_none());
}

#[test]
fn options_and_circumstance_follow_the_outcome() {
    use Circumstance::{ConcurrentRollout, ParticipantLost, TokenRevoked};
    let outcome: &[u8] = &[0, 0, 1, 6, 0, 0, 29];
    let options: &[u8] = b"\x09\x02\x02id\x01\x07\x01\x01\x09";
    let expected = Options {
        starter: Starter::Token("id".to_owned()),
        warm_up: Some(Duration::from_micros(7)),
        repairs: true,
        known_purge_us: Some(9),
    };
    for (code, circumstance) in (0..).zip([ParticipantLost, TokenRevoked, ConcurrentRollout]) {
        let status = read(&[outcome, options, &[1, code]].concat(), b"\x01").unwrap();
        assert_eq!(status.plan.options, expected);
        assert_eq!(status.failure.unwrap().circumstance, Some(circumstance));
    }
}
