//! Tests for queries to other members.

use super::*;
use crate::draw::nodes::WriteState;
use crate::live::fixtures::{id, member, own, snapshot, status};
use rumormill_api::{MemberView, QUERY_RECORDS_MAX};
use rumormill_core::{Event, Instant, Kind, TraceEvent};
use serde_json::json;

fn answered(value: Value) -> Reply {
    Reply::Shown(value.into())
}

fn view() -> View {
    let mut view = View::default();
    let members = vec![own("a"), member("b", Status::Alive), member("d", Status::Down)];
    view.apply(snapshot(5_000_000, status("a", 1), members), 1_000);
    view
}

fn asks(requests: &[Request]) -> Vec<(&str, PeerQuery)> {
    let ask = |request: &Request| match &request.command {
        Command::Query { at, query } => (at.as_str().to_owned(), query.clone()),
        other => panic!("{other:?}"),
    };
    requests.iter().map(ask).map(|(at, view_kind)| (&*at.leak(), view_kind)).collect()
}

#[test]
fn only_displayed_data_is_queried_and_queries_are_rate_limited() {
    let (view, mut around) = (view(), Around::default());
    assert_eq!(asks(&around.due(&view, Wants::default(), 1_000)), [("a", PeerQuery::Services)]);
    assert!(around.due(&view, Wants::default(), 2_500).is_empty(), "a pending query is not repeated");
    let wants = Wants { beliefs: true, events: true, ..Wants::default() };
    let due = around.due(&view, wants, 3_000);
    let (members, trace) = (PeerQuery::Members, PeerQuery::Trace { after_us: 7_000_000 });
    assert_eq!(asks(&due), [("a", members.clone()), ("b", trace), ("b", members)]);
    assert!(around.due(&view, wants, 3_100).is_empty());
    let again = around.due(&view, wants, 1_000 + PATIENCE_MS);
    assert_eq!(
        asks(&again),
        [("a", PeerQuery::Services)],
        "an unanswered query is retried after the timeout"
    );
}

#[test]
fn responses_are_stored_and_failed_queries_keep_previous_data() {
    let (view, mut around) = (view(), Around::default());
    let wants = Wants { beliefs: true, events: true, ..Wants::default() };
    let ids: Vec<u64> = around.due(&view, wants, 1_000).iter().map(|request| request.id).collect();
    let services =
        json!({ "services": [{ "node": "b", "name": "web", "health": "down", "reason": "", "tags": {} }] });
    around.answer(ids[0], answered(services), 1_100);
    assert_eq!(around.services.as_ref().map(|services| services.len()), Some(1));
    let members = serde_json::to_value(MemberList { members: vec![member("b", Status::Suspect)] }).unwrap();
    around.answer(ids[1], answered(members), 1_200);
    assert_eq!(around.beliefs[&id("a")].of[&id("b")], Status::Suspect);
    let record = TraceRecord {
        at: Instant::from_micros(9_000_000),
        node: Some(id("b")),
        event: TraceEvent::Node(Event::Stopped),
    };
    let shown = answered(serde_json::to_value([&record]).unwrap());
    let told = around.answer(ids[2], shown, 1_200);
    assert_eq!((told.records, told.is_here), (vec![record], false), "timestamps stay on the member's clock");
    let due = around.due(&view, wants, 4_000);
    assert!(
        asks(&due).contains(&("b", PeerQuery::Trace { after_us: 9_000_000 })),
        "the next query resumes after the last record"
    );
    let beliefs =
        due.iter().find(|request| asks(&[(*request).clone()])[0] == ("a", PeerQuery::Members)).unwrap();
    around.answer(beliefs.id, Reply::Refused("too slow".to_owned()), 4_100);
    let belief = &around.beliefs[&id("a")];
    assert_eq!((belief.of.len(), belief.error.as_deref()), (1, Some("too slow")));
    assert!(
        around.answer(ids[0], answered(Value::Null), 5_000).records.is_empty(),
        "a duplicate response is ignored"
    );
}

#[test]
fn unchanged_member_list_is_shared_with_history() {
    let (view, mut around) = (view(), Around::default());
    let mut tell = |status, linked, now_ms| {
        let wants = Wants { beliefs: true, ..Wants::default() };
        let due = around.due(&view, wants, now_ms);
        let asked =
            due.iter().find(|request| asks(&[(*request).clone()])[0] == ("b", PeerQuery::Members)).unwrap();
        let members = vec![MemberView { linked, ..member("d", status) }];
        let told = serde_json::to_value(MemberList { members }).unwrap();
        around.answer(asked.id, answered(told), now_ms);
        around.beliefs[&id("b")].clone()
    };
    let first = tell(Status::Alive, true, 1_000);
    let again = tell(Status::Alive, true, 3_000);
    assert!(Rc::ptr_eq(&first.of, &again.of) && Rc::ptr_eq(&first.linked, &again.linked));
    assert_eq!(again.at_ms, 3_000);
    let down = tell(Status::Down, true, 5_000);
    assert!(!Rc::ptr_eq(&first.of, &down.of) && Rc::ptr_eq(&first.linked, &down.linked));
    assert_eq!(down.of[&id("d")], Status::Down);
}

#[test]
fn successful_write_starts_propagation_measurement() {
    let (view, mut around) = (view(), Around::default());
    let write = |id, by| Request { id, command: Command::Increment { key: "c".to_owned(), by } };
    around.prepare(&write(1, 1), &id("a"), 4_000_000, 1_000);
    assert!(!around.written(1, &Reply::Refused("no".to_owned()), &view.members));
    assert!(around.measured.is_none());
    around.prepare(&write(2, 2), &id("a"), 4_100_000, 1_100);
    assert!(
        !around.written(1, &Reply::Gone { changed: true }, &view.members),
        "a response to an older write is ignored"
    );
    assert!(around.written(2, &Reply::Gone { changed: true }, &view.members));
    // After a switch to another node, the measurement stays readable. Polling stops, because the new node has
    // a different clock.
    let mut other = Around { measured: around.measured.clone(), ..Around::default() };
    other.end_measure(1_100);
    assert!(other.measured.is_some());
    assert_eq!(asks(&other.due(&view, Wants::default(), 1_100)), [("a", PeerQuery::Services)]);
    let arrival = |after_us| PeerQuery::Arrival { key: "c".to_owned(), after_us };
    let due = around.due(&view, Wants::default(), 1_100);
    assert_eq!(asks(&due), [("a", PeerQuery::Services), ("a", arrival(4_100_000))]);
    let told = json!({ "at_us": 4_100_500, "from": null, "ahead_us": 0, "within_us": 0 });
    around.answer(due[1].id, answered(told), 1_150);
    let due = around.due(&view, Wants::default(), 1_400);
    assert_eq!(asks(&due), [("b", arrival(4_100_500))]);
    let told = json!({ "at_us": 4_101_500, "from": "a", "ahead_us": 0, "within_us": 9 });
    around.answer(due[0].id, answered(told), 1_500);
    let measure = around.measured.as_ref().expect("the write should be measured");
    assert_eq!((measure.after(), measure.informed()), (vec![1_000], (2, 2)));
}

#[test]
fn members_are_queried_for_versions_of_the_tracked_key() {
    let (mut view, mut around) = (view(), Around::default());
    assert!(around.seek(Some("k")) && !around.seek(Some("k")));
    let due = around.due(&view, Wants::default(), 1_000);
    let versions = PeerQuery::Versions { key: "k".to_owned() };
    assert_eq!(asks(&due), [("a", PeerQuery::Services), ("b", versions)]);
    // The fixture's entry has an empty version string.
    let told = answered(json!({ "register": "" }));
    around.answer(due[1].id, told, 1_100);
    view.around = around;
    let sought = view.around.sought.clone().expect("the key should be tracked");
    assert_eq!(sought.has(&view, &view.members[&id("b")]), WriteState::Has);
    assert!(view.around.seek(None) && view.around.sought.is_none());
}

#[test]
fn versions_query_is_not_repeated_if_the_node_does_not_support_it() {
    let (mut view, mut around) = (view(), Around::default());
    around.seek(Some("k"));
    let is_asked = |due: &[Request]| {
        asks(due)
            .iter()
            .any(|(_, view_kind)| matches!(view_kind, PeerQuery::Versions { .. }))
            .then(|| due[1].id)
    };
    let due = around.due(&view, Wants::default(), 1_000);
    let id = is_asked(&due).expect("a versions query should be due");
    around.answer(id, Reply::Refused("not a request: unknown variant `versions`".to_owned()), 1_100);
    assert_eq!(is_asked(&around.due(&view, Wants::default(), 9_000)), None);
    around.seek(Some("l"));
    assert_eq!(
        is_asked(&around.due(&view, Wants::default(), 10_000)),
        None,
        "other keys are not queried either"
    );
    view.around = around.kept();
    let sought = view.around.sought.clone().expect("the key should be tracked");
    assert!(sought.words(&view).contains("a is too old to ask b"), "{}", sought.words(&view));
    around.interrupt();
    assert!(
        is_asked(&around.due(&view, Wants::default(), 19_000)).is_some(),
        "the node may have been upgraded before the reconnect"
    );
}

#[test]
fn message_timestamps_are_converted_to_the_observed_nodes_clock() {
    let (view, mut around) = (view(), Around::default());
    let wants = Wants { events: true, talk: true, ..Wants::default() };
    let asked_of_b = |around: &mut Around, now_ms| {
        let due = around.due(&view, wants, now_ms);
        due.into_iter()
            .find(|request| asks(std::slice::from_ref(request))[0].0 == "b")
            .expect("a query to b should be due")
    };
    let view_kind = |request: &Request| asks(std::slice::from_ref(request))[0].1.clone();
    let asked = asked_of_b(&mut around, 1_000);
    assert_eq!(view_kind(&asked), PeerQuery::Recent { after_us: 5_000_000 });
    let key = rumormill_core::store::Key::new("k").expect("a valid key");
    let event = TraceEvent::Node(Event::Changed { key, kind: Kind::Register, from: None });
    let record = TraceRecord { at: Instant::from_micros(9_000_000), node: Some(id("b")), event };
    let past = PastView { members: vec![], records: vec![record], ahead_us: Some(1_000_000), within_us: 5 };
    let told = around.answer(asked.id, answered(serde_json::to_value(past).unwrap()), 1_100);
    assert_eq!((told.records[0].at.as_micros(), told.is_here), (8_000_000, true));
    let asked = asked_of_b(&mut around, 4_000);
    assert_eq!(
        view_kind(&asked),
        PeerQuery::Recent { after_us: 9_000_000 },
        "the query uses the member's clock"
    );
    around.answer(asked.id, Reply::Refused("not a request: unknown variant".to_owned()), 4_100);
    let asked = asked_of_b(&mut around, 8_000);
    assert_eq!(
        view_kind(&asked),
        PeerQuery::Trace { after_us: 9_000_000 },
        "an older node is queried without messages"
    );
}

#[test]
fn gapless_interval_ends_where_messages_may_be_missing() {
    let (view, mut around) = (view(), Around::default());
    let mut tell = |talk: bool, now_ms, events: Vec<TraceEvent>| {
        let wants = Wants { events: true, talk, ..Wants::default() };
        let due = around.due(&view, wants, now_ms);
        let asked = due
            .into_iter()
            .find(|request| asks(std::slice::from_ref(request))[0].0 == "b")
            .expect("a query to b should be due");
        let record = |event| TraceRecord { at: Instant::from_micros(now_ms), node: Some(id("b")), event };
        let records: Vec<_> = events.into_iter().map(record).collect();
        let told = match talk {
            true => {
                serde_json::to_value(PastView { members: vec![], records, ahead_us: Some(0), within_us: 5 })
            }
            false => serde_json::to_value(records),
        };
        let account = around.answer(asked.id, answered(told.unwrap()), now_ms + 100);
        (account.stretch, account.untold.is_some())
    };
    let one = || vec![TraceEvent::Node(Event::Round { number: 1 })];
    let many = || vec![TraceEvent::Node(Event::Round { number: 1 }); QUERY_RECORDS_MAX];
    assert_eq!(
        tell(true, 1_000, one()),
        (None, false),
        "messages may not have been recorded before the first query"
    );
    assert_eq!(tell(true, 3_000, one()), (Some(1), false));
    assert_eq!(tell(true, 12_900, one()), (Some(1), false), "polled just before recording stops");
    assert_eq!(tell(true, 23_000, one()), (None, false), "recording stopped between the polls");
    assert_eq!(tell(true, 25_000, one()), (Some(2), false));
    assert_eq!(tell(true, 27_000, many()), (Some(3), true), "the response was truncated");
    assert_eq!(tell(true, 29_000, one()), (Some(3), false));
    assert_eq!(tell(false, 31_000, one()), (None, false), "the query excludes messages");
    assert_eq!(tell(false, 33_000, many()), (None, true));
    assert_eq!(tell(true, 33_000, one()), (None, false), "earlier messages were skipped");
    assert_eq!(tell(true, 35_000, one()), (Some(4), false));
    assert_eq!(
        tell(true, 37_000, vec![TraceEvent::Skipped(9)]),
        (Some(5), false),
        "the member discarded some records"
    );
    let started = vec![TraceEvent::Started { generation: rumormill_core::Generation(2) }];
    assert_eq!(
        tell(true, 39_000, started),
        (None, false),
        "a restarted member records no messages until it is queried"
    );
}

#[test]
fn disconnect_leaves_configuration_change_outcome_unknown() {
    let mut around = Around::default();
    let requests = around.tune(vec![id("a"), id("b")], &serde_json::Map::new(), 1_000);
    around.answer(requests[0].id, answered(json!({})), 1_100);
    around.interrupt();
    assert_eq!(around.tuned[&id("a")], Some(Ok(())));
    assert!(matches!(&around.tuned[&id("b")], Some(Err(why)) if why.contains("may or may not")));
}

#[test]
fn unqueried_members_are_reported_with_the_reason() {
    let said = |addressless: &[&str], too_many| unasked_words(addressless, too_many).unwrap_or_default();
    assert_eq!(unasked_words(&[], 0), None);
    assert_eq!(said(&["tab-1"], 0), "tab-1 is not asked: it has no address.");
    assert_eq!(said(&["x", "y"], 0), "2 members are not asked: they have no address.");
    assert_eq!(said(&[], 1), "1 member is not asked: 24 is the most.");
    let both = "tab-1 is not asked: it has no address. 3 members are not asked: 24 is the most.";
    assert_eq!(said(&["tab-1"], 3), both);
}
