use super::*;
use crate::live::fixtures::{entry, id, member, own, record, snapshot, status, update};
use crate::live::model::sources::requests::Outcome;
use rumormill_api::Totals;
use rumormill_api::exact::Command;
use rumormill_core::{Generation, MessageKind};

fn live() -> View {
    let mut view = View::default();
    view.apply(snapshot(5_000_000, status("a", 1), vec![own("a"), member("b", Status::Alive)]), 1_000);
    view
}

fn sending(messages: u64) -> StatusView {
    let mut totals = Totals::default();
    totals.sent_messages = messages;
    let mut view = status("a", 1);
    view.totals = totals;
    view
}

#[test]
fn update_changes_only_the_listed_members_and_entries() {
    let mut view = live();
    let before = view.entries_revision;
    view.apply(update(5_500_000, status("a", 1), vec![member("b", Status::Down)]), 1_500);
    assert_eq!(view.members[&id("b")].view.status, Status::Down);
    assert_eq!(view.members[&id("b")].updated_us, 5_500_000);
    assert_eq!(view.members[&id("a")].updated_us, 5_000_000);
    assert_eq!(view.entries_revision, before);

    let entries = vec![entry("k", 2), entry("new", 3)];
    let status = Box::new(status("a", 2));
    view.apply(
        ServerMessage::Update { at_us: 6_000_000, status, members: vec![], entries, gone: vec![] },
        2_000,
    );
    let read = &view.entries[&("k".to_owned(), Kind::Register)];
    assert_eq!(read.value.0.get(), "2");
    assert_eq!(view.entries.len(), 2);
}

#[test]
fn removed_entry_disappears_from_the_view() {
    let mut view = live();
    let before = view.entries_revision;
    let gone = vec![Gone { key: "k".to_owned(), kind: Kind::Register }];
    let status = Box::new(status("a", 2));
    view.apply(
        ServerMessage::Update { at_us: 6_000_000, status, members: vec![], entries: vec![], gone },
        2_000,
    );
    assert!(view.entries.is_empty());
    assert!(view.entries_revision > before);
}

#[test]
fn write_response_updates_the_entry_immediately() {
    let mut view = live();
    let id =
        view.requests.add(Command::Set { key: "k".to_owned(), value: serde_json::json!(9).into() }, 1_100).id;
    view.apply(ServerMessage::Answer { id, reply: Reply::Done(entry("k", 9)) }, 1_110);
    assert_eq!(view.entries[&("k".to_owned(), Kind::Register)].value.0.get(), "9");
}

#[test]
fn disconnect_keeps_the_data_and_marks_it_stale() {
    let mut view = live();
    let request = view.requests.add(Command::Increment { key: "c".to_owned(), by: 1 }, 1_100);
    assert_eq!(view.age_ms(1_250), Some(250));
    view.interrupt();
    view.interrupt();
    assert!(!view.is_current());
    assert_eq!((view.members.len(), view.entries.len()), (2, 1));
    assert_eq!(view.age_ms(61_000), Some(60_000));
    view.apply(ServerMessage::Answer { id: request.id, reply: Reply::Refused(String::new()) }, 2_000);
    assert!(view.requests.iter().map(|request| &request.outcome).eq([&Outcome::Unknown]));
}

#[test]
fn disconnect_leaves_a_gap_in_the_rates() {
    let mut view = live();
    view.apply(update(6_000_000, sending(10), vec![]), 2_000);
    view.interrupt();
    view.apply(snapshot(9_000_000, sending(400), vec![own("a")]), 5_000);
    view.apply(update(10_000_000, sending(410), vec![]), 6_000);
    let shown: Vec<_> = view.rates.seconds().map(|r| r.map(|r| r.sent_messages.round() as u64)).collect();
    assert_eq!(shown, [Some(10), None, None, None, Some(10), None]);
}

#[test]
fn switching_nodes_resets_the_view_and_logs_an_event() {
    let mut view = live();
    view.apply(update(6_000_000, sending(10), vec![]), 2_000);
    view.apply(snapshot(99_000_000, status("b", 4), vec![own("b")]), 3_000);
    assert_eq!(view.node(), Some(&id("b")));
    assert_eq!(view.members.len(), 1, "the member list is the new node's");
    assert_eq!(view.rates.seconds().flatten().count(), 0);
    assert_eq!(view.events.newest(1, &|_| true)[0].event, "Dashboard connected");
}

#[test]
fn node_restart_leaves_a_rate_gap_and_abandons_pending_requests() {
    let mut view = live();
    view.requests.add(Command::Increment { key: "c".to_owned(), by: 1 }, 1_100);
    let mut reborn = sending(1_000);
    reborn.generation = Generation(8);
    view.apply(snapshot(6_000_000, reborn, vec![own("a")]), 2_000);
    assert!(view.requests.iter().map(|request| &request.outcome).eq([&Outcome::Unknown]));
    assert_eq!(view.rates.seconds().flatten().count(), 0);
}

#[test]
fn only_snapshots_and_updates_set_the_node_clock() {
    let mut view = live();
    assert_eq!(view.node_clock_us(1_700), 5_700_000);
    view.apply(ServerMessage::Trace { facts: None, records: vec![], dropped: 0 }, 1_700);
    assert_eq!(view.node_clock_us(1_900), 5_900_000);
    assert_eq!(view.age_ms(1_900), Some(200));
    view.apply(update(5_950_000, status("a", 1), vec![]), 1_900);
    assert_eq!((view.node_clock_us(1_900), view.updated_us()), (5_950_000, 5_950_000));
}

#[test]
fn writes_that_the_connected_node_receives_are_not_animated_as_a_star() {
    for (kind, animated) in [(MessageKind::Delta, 0), (MessageKind::Summary, 1)] {
        let mut view = live();
        let event = Event::Received { from: id("b"), number: 1, kind, bytes: 9, news: true };
        view.apply(ServerMessage::Trace { facts: None, records: vec![record(0, event)], dropped: 0 }, 2_000);
        assert_eq!(view.flashes.len(), animated, "{kind:?}");
        assert_eq!(view.changed_ms, 1_000, "messages alone leave the view idle");
    }
}
