//! Tests for queries to the members.

use super::*;
use crate::live::fixtures::{change, id, member, own, snapshot, status};
use crate::live::model::state::View;
use rumormill_api::FactList;
use rumormill_api::exact::ServerMessage;
use rumormill_core::store::ChangeCause;
use serde_json::json;

const REPORTS: Demand<'_> = Demand { reports: true, propagation: false, key: None, gossip: None };

fn view(others: impl IntoIterator<Item = MemberView>) -> View {
    let mut view = View::default();
    view.apply(snapshot(5_000_000, status("a", 1), others.into_iter().chain([own("a")]).collect()), 1_000);
    view
}

fn small() -> View {
    view([member("b", Status::Alive), member("d", Status::Down)])
}

/// Returns the due queries of the kinds that `name` selects, as pairs of request ID and member.
fn due(view: &mut View, demand: Demand<'_>, now_ms: u64, name: &str) -> Vec<(u64, String)> {
    let describe = |request| match request {
        Outgoing::Command(Request { id, command: Command::Query { at, query }, .. }) => {
            (id, at, format!("{query:?}"))
        }
        Outgoing::Arrival(request) => (request.id, request.at, "Arrival".to_owned()),
        other => panic!("{other:?}"),
    };
    let requests = view.due_queries(demand, now_ms).into_iter().map(describe);
    requests.filter(|(.., query)| query.starts_with(name)).map(|(id, at, _)| (id, at.to_string())).collect()
}

fn members(due: &[(u64, String)]) -> Vec<&str> {
    due.iter().map(|(_, member)| member.as_str()).collect()
}

fn reply(view: &mut View, id: u64, value: Value, now_ms: u64) {
    view.apply(ServerMessage::Answer { id, reply: Reply::Shown(value.into()) }, now_ms);
}

#[test]
fn only_displayed_data_is_queried_and_pending_queries_are_not_repeated() {
    let view = &mut small();
    assert_eq!(due(view, Demand::default(), 1_000, "Members"), []);
    assert_eq!(members(&due(view, REPORTS, 3_000, "Members")), ["a", "b"]);
    assert_eq!(due(view, REPORTS, 6_000, ""), []);
    assert_eq!(members(&due(view, REPORTS, 3_000 + TIMEOUT_MS, "Members")), ["a", "b"]);
}

#[test]
fn query_rate_does_not_grow_with_the_cluster_and_every_member_is_reached() {
    let view = &mut view((0..99).map(|at| member(&format!("n{at}"), Status::Alive)));
    let mut queried = Vec::new();
    for now_ms in (1_000..61_000).step_by(100) {
        let pending: Vec<u64> = view.queries.pending.keys().copied().collect();
        pending.into_iter().for_each(|id| reply(view, id, Value::Null, now_ms));
        queried.extend(due(view, REPORTS, now_ms, "Members"));
        assert!(view.queries.pending.len() <= PENDING_MAX);
    }
    let forwarded = members(&queried).into_iter().filter(|member| *member != "a").count();
    assert!(forwarded as u64 <= 60_000 / PER_MEMBER_MS, "{forwarded}");
    assert_eq!(members(&queried).into_iter().collect::<Set<_>>().len(), 100);
}

#[test]
fn failed_query_keeps_the_previous_report() {
    let view = &mut small();
    let request = due(view, REPORTS, 1_000, "Members")[1].0;
    reply(view, request, json!({ "members": [member("d", Status::Suspect)] }), 1_200);
    let request = due(view, REPORTS, 4_000, "Members")[0].0;
    view.apply(ServerMessage::Answer { id: request, reply: Reply::Refused("too slow".to_owned()) }, 4_100);
    let report = &view.queries.reports[&id("b")];
    assert_eq!((report.statuses[&id("d")], report.error.as_deref()), (Status::Suspect, Some("too slow")));
}

#[test]
fn versions_of_the_selected_key_are_queried() {
    let view = &mut small();
    let demand = |key| Demand { key: Some(key), ..Demand::default() };
    let first = due(view, demand("k"), 1_000, "Versions");
    assert_eq!(members(&first), ["b"]);
    assert_eq!(
        members(&due(view, demand("other"), 1_001, "Versions")),
        ["b"],
        "a new key is queried immediately"
    );
    let before = view.queries.replicas.clone();
    reply(view, first[0].0, json!({ "register": "" }), 1_100);
    assert_eq!(view.queries.replicas, before, "the response for the previous key is ignored");
}

#[test]
fn latest_write_is_tracked_for_a_minimum_time() {
    let view = &mut small();
    let demand = Demand { propagation: true, ..Demand::default() };
    let mut write = |sequence, now_ms| {
        view.apply_facts(&FactList::new(
            vec![change(u64::from(sequence), "k", ChangeCause::Write, "a", sequence)],
            None,
        ));
        let queried = due(view, demand, now_ms, "Arrival").len();
        (view.queries.propagation.as_ref().map(|propagation| propagation.write.sequence), queried)
    };
    assert_eq!(
        [write(1, 1_000), write(2, 1_100), write(3, 1_000 + REPORT_MS)],
        [(Some(1), 2), (Some(1), 0), (Some(3), 2)]
    );
}

#[test]
fn events_from_before_a_reconnect_are_fetched_once() {
    let view = &mut small();
    assert_eq!(due(view, Demand::default(), 1_000, "Trace { after_us: 0 }").len(), 1);
    view.interrupt();
    view.apply(snapshot(9_000_000, status("a", 1), vec![own("a")]), 5_000);
    assert_eq!(due(view, Demand::default(), 5_000, "Trace { after_us: 5000000 }").len(), 1);
    assert_eq!(due(view, Demand::default(), 50_000, "Trace"), []);
}

#[test]
fn disconnect_leaves_configuration_change_outcome_unknown() {
    let view = &mut small();
    let requests = view.queries.configure(vec![id("a"), id("b")], &serde_json::Map::new(), 1_000);
    let Outgoing::Command(first) = &requests[0] else { panic!("{requests:?}") };
    reply(view, first.id, json!({}), 1_100);
    view.interrupt();
    assert_eq!(view.queries.config_results[&id("a")], Some(Ok(())));
    assert!(
        matches!(&view.queries.config_results[&id("b")], Some(Err(why)) if why.contains("may or may not"))
    );
}
