use super::*;
use crate::live::fixtures::{changed, id, snapshot, status};
use crate::live::model::sources::incidents::is_instant;
use crate::live::model::state::View;
use rumormill_api::IncidentView;
use rumormill_api::causes::NODE_LOST;
use rumormill_core::Generation;

/// Returns an incident in which `node` is in `state` for the given span of seconds, and then changes to
/// `then`. If `then` is empty, the incident is ongoing.
fn member(node: &str, state: &str, (since_s, until_s): (u64, u64), then: &str) -> IncidentView {
    let mut incident = IncidentView::new(id(node), Generation(1), state.into(), since_s * 1_000_000);
    incident.until_us = (!then.is_empty()).then_some(until_s * 1_000_000);
    incident.then = (!then.is_empty()).then(|| then.into());
    incident
}

fn down(node: &str, span: (u64, u64), then: &str) -> IncidentView {
    member(node, "down", span, then)
}

/// Returns an incident in which the service `db` on node `c` is down.
fn db(span: (u64, u64), then: &str) -> IncidentView {
    let mut incident = down("c", span, then);
    incident.service = Some("db".into());
    incident
}

fn late(incident: IncidentView) -> IncidentView {
    let mut incident = incident;
    incident.began_earlier = true;
    incident
}

/// Combines the incident records of the connected node `a` and the members `b` and `w`, in that order.
fn combined(responses: &[&[IncidentView]]) -> IncidentLog {
    let mut log = IncidentLog::default();
    let sources = [(Source::Connected, "a"), (Source::Oldest, "b"), (Source::SecondOldest, "w")];
    for ((source, witness), incidents) in sources.into_iter().zip(responses) {
        log.record(source, id(witness), incidents.to_vec());
    }
    log
}

/// Formats the witness, the node, the event, the duration and the outcome of an incident.
fn describe(incident: &Record) -> String {
    let Record { view, witness, .. } = incident;
    let seconds = (view.until_us.unwrap_or(60_000_000) - view.since_us) / 1_000_000;
    let subject = if view.service.is_some() { "Instance" } else { "Node" };
    let bound = if view.began_earlier { "at least " } else { "" };
    let then = view.then.as_ref().map(|then| format!(", {then}")).unwrap_or_default();
    format!("{witness} saw {}: {subject} {}, {bound}{seconds} s{then}", view.node, view.state)
}

/// Asserts that the incident list contains the `expected` rows at the 60-second mark, in any order.
#[track_caller]
fn check(responses: &[&[IncidentView]], expected: &[&str]) {
    let mut rows: Vec<_> = combined(responses).all.iter().map(describe).collect();
    let mut expected = expected.to_vec();
    rows.sort();
    expected.sort();
    assert_eq!(rows, expected);
}

/// Returns incidents of node `c` and its service, for two generations and with every kind of start and end.
fn records() -> Vec<IncidentView> {
    let mut records = vec![down("c", (50, 50), "restarted")];
    for span in [(0, 8), (2, 30), (20, 29), (29, 31), (45, 58)] {
        records.extend(["", "up", "restarted", NODE_LOST].map(|then| db(span, then)));
        for state in ["suspect", "down", "left"] {
            records.extend(["", "alive", "restarted"].map(|then| member("c", state, span, then)));
        }
    }
    let next_generation =
        |record: &IncidentView| changed(record.clone(), |view| view.generation = Generation(2));
    let others = records.iter().flat_map(|record| [late(record.clone()), next_generation(record)]);
    others.chain(records.clone()).collect()
}

#[test]
fn any_two_records_are_shown_unchanged_without_loss_or_duplication() {
    let records = records();
    for pair @ [ours, theirs] in records.iter().flat_map(|a| records.iter().map(move |b| [a, b])) {
        let log = combined(&pair.map(std::slice::from_ref));
        let shown: Vec<&IncidentView> = log.all.iter().map(|record| &record.view).collect();
        for incident in &log.all {
            assert_eq!(&incident.view, pair[usize::from(incident.witness == id("b"))], "{pair:?}");
        }
        let lasting: Vec<_> =
            shown.iter().filter(|record| record.then.is_none()).map(|record| &record.state).collect();
        assert_eq!(lasting, Vec::from_iter(ours.then.is_none().then_some(&ours.state)), "{pair:?}");
        let is_same_subject = (ours.generation, &ours.service) == (theirs.generation, &theirs.service);
        let is_one_end = pair.iter().all(|record| record.then.as_deref() == Some("restarted"))
            && ((ours.state == "left") == (theirs.state == "left") || pair.into_iter().any(is_instant));
        for over in pair.into_iter().filter(|record| record.service.is_none() && record.state != "suspect") {
            let latest_us = over.until_us.map_or(u64::MAX, |until_us| until_us + 5_000_000);
            let ends_in_time =
                |record: &&IncidentView| record.until_us.is_some_and(|until_us| until_us <= latest_us);
            assert!(
                over.then.is_none() || shown.iter().any(ends_in_time),
                "the displayed incident ends too late: {pair:?}"
            );
        }
        let is_before = |a: &IncidentView, b: &IncidentView| {
            a.until_us.is_some_and(|until_us| until_us + 5_000_000 < b.since_us)
        };
        if ours == theirs || (is_same_subject && is_one_end) {
            // A graceful leave that was noticed late may be shown too, because it adds information to
            // the restart.
            let is_late_leave =
                |record: &&IncidentView| record.state == "left" && record.until_us > Some(55_000_000);
            assert!(
                shown.len() == 1 || shown.iter().any(is_late_leave),
                "the incident is duplicated: {pair:?}"
            );
        } else if theirs.then.is_some()
            && (!is_same_subject || is_before(ours, theirs) || is_before(theirs, ours))
        {
            assert_eq!(shown.len(), 2, "an incident is missing: {pair:?}");
        }
    }
}

#[test]
fn both_sides_of_a_partition_are_listed() {
    let [a, b] = ["a", "b"].map(|node| [down(node, (10, 30), "alive")]);
    check(&[&b, &a, &b], &["b saw a: Node down, 20 s, alive", "a saw b: Node down, 20 s, alive"]);
}

#[test]
fn one_returned_member_is_queried_for_each_outage() {
    let own = [
        down("c", (1, 9), "alive"),
        down("d", (3, 9), "alive"),
        down("e", (20, 25), "restarted"),
        down("f", (30, 35), "alive"),
    ];
    let mut log = combined(&[&own]);
    assert_eq!(log.reconnected_members(&["c", "d", "e", "f"].map(id).each_ref()), ["c", "f"].map(id));
    assert_eq!(log.reconnected_members(&[&id("d")]), [id("d")]);
    log.record(Source::Returned, id("c"), vec![down("a", (2, 9), "alive")]);
    assert_eq!(log.all.len(), own.len());
    assert_eq!(log.for_another_node().reconnections.len(), 4);
}

#[test]
fn most_complete_record_of_an_incident_is_shown() {
    let c = |span| [down("c", span, "alive")];
    let cut = |witness, s| format!("{witness} saw c: Node down, {s} s, alive");
    check(&[&c((35, 36)), &c((10, 36))], &[&cut("b", 26)]);
    check(&[&c((12, 36)), &c((10, 36))], &[&cut("a", 24)]);
    check(&[&c((29, 60)), &c((10, 30))], &[&cut("a", 31), &cut("b", 20)]);
    check(&[&[member("c", "suspect", (12, 14), "alive")], &c((10, 36))], &[&cut("b", 26)]);
}

#[test]
fn frozen_witness_does_not_lengthen_an_outage() {
    let [frozen, awake] = [37, 17].map(|until_s| [down("c", (10, until_s), "restarted")]);
    check(&[&frozen, &awake], &["b saw c: Node down, 7 s, restarted"]);
    check(&[&awake, &frozen], &["a saw c: Node down, 7 s, restarted"]);
}

#[test]
fn service_outage_ends_at_the_earliest_recorded_recovery() {
    check(&[&[db((10, 27), "up")], &[db((10, 13), "up")]], &["b saw c: Instance down, 3 s, up"]);
}

#[test]
fn separate_incidents_from_one_witness_stay_separate() {
    let twice = [db((10, 11), "up"), db((12, 14), "up")];
    let expected = ["a saw c: Instance down, 1 s, up", "a saw c: Instance down, 2 s, up"];
    check(&[&twice, &twice], &expected);
    let mut log = combined(&[&twice]);
    log.record(Source::Oldest, id("a"), twice.to_vec());
    assert_eq!(log.all.len(), 2, "records from the same node in two roles are deduplicated");
}

#[test]
fn graceful_leave_is_separate_from_the_preceding_suspicion() {
    let left = |since_s| member("c", "left", (since_s, 0), "");
    check(
        &[&[member("c", "suspect", (10, 40), "left"), late(left(40))], &[left(30)]],
        &["b saw c: Node left, 30 s", "a saw c: Node suspect, 30 s, left"],
    );
    check(
        &[&[late(member("c", "left", (40, 50), "restarted"))]],
        &["a saw c: Node left, at least 10 s, restarted"],
    );
}

#[test]
fn service_outage_is_one_line_even_if_a_witness_repeatedly_lost_contact() {
    let own = [db((10, 20), NODE_LOST), late(db((30, 40), NODE_LOST)), late(db((50, 0), ""))];
    check(&[&own, &[db((10, 0), "")]], &["b saw c: Instance down, 50 s"]);
}

#[test]
fn outage_before_a_restart_does_not_replace_the_outage_after_it() {
    let mut after = late(db((30, 54), "up"));
    after.generation = Generation(2);
    check(
        &[&[after], &[db((26, 31), "restarted")]],
        &["b saw c: Instance down, 5 s, restarted", "a saw c: Instance down, at least 24 s, up"],
    );
}

#[test]
fn restart_is_one_line_even_if_one_witness_never_suspected_the_member() {
    let missed = [member("e", "suspect", (36, 37), "restarted")];
    for noticed_s in [38, 59] {
        let noticed = [down("e", (noticed_s, noticed_s), "restarted")];
        check(&[&missed, &noticed], &["a saw e: Node suspect, 1 s, restarted"]);
        check(&[&noticed, &missed], &["b saw e: Node suspect, 1 s, restarted"]);
    }
}

#[test]
fn witness_that_missed_a_graceful_leave_adds_no_second_restart() {
    let noticed = [down("e", (40, 40), "restarted")];
    check(&[&noticed], &["a saw e: Node down, 0 s, restarted"]);
    check(
        &[&noticed, &[member("e", "left", (25, 28), "restarted")]],
        &["b saw e: Node left, 3 s, restarted"],
    );
}

#[test]
fn only_closed_incidents_outlive_their_witness() {
    let own = [down("c", (50, 0), "")];
    let mut log = combined(&[&own, &[down("c", (5, 0), ""), down("d", (10, 20), "alive")]]);
    for witness in ["b", "w"] {
        log.record(Source::Oldest, id(witness), Vec::new());
        let rows: Vec<_> = log.all.iter().map(describe).collect();
        assert_eq!(rows, ["a saw c: Node down, 10 s", "b saw d: Node down, 10 s, alive"]);
    }
    let mut view = View::default();
    view.apply(snapshot(0, status("a", 1), vec![]), 0);
    view.queries.incidents = log;
    view.apply(snapshot(0, status("w", 1), vec![]), 0);
    view.queries.incidents.record(Source::Connected, id("w"), Vec::new());
    let rows: Vec<_> = view.queries.incidents.all.iter().map(describe).collect();
    assert_eq!(rows, ["b saw d: Node down, 10 s, alive"], "the closed incident survives a failover");
}

#[test]
fn unreachable_service_shows_its_last_known_state() {
    check(&[&[db((10, 46), NODE_LOST)]], &["a saw c: Instance down, 36 s, gone with its node"]);
    check(
        &[&[down("c", (9, 0), ""), db((10, 0), "")]],
        &["a saw c: Node down, 51 s", "a saw c: Instance down, 50 s"],
    );
}

#[test]
fn oldest_members_supply_incidents_from_before_the_observed_node_started() {
    let own = [late(down("c", (40, 0), "")), down("d", (45, 55), "restarted")];
    let d = "a saw d: Node down, 10 s, restarted";
    check(&[&own], &["a saw c: Node down, at least 20 s", d]);
    let oldest = [
        down("c", (5, 0), ""),
        down("a", (25, 40), "restarted"),
        down("d", (46, 0), ""),
        down("e", (50, 0), ""),
    ];
    let next = [down("b", (10, 20), "restarted"), down("a", (26, 40), "restarted")];
    let expected = [
        "b saw c: Node down, 55 s",
        d,
        "w saw b: Node down, 10 s, restarted",
        "b saw a: Node down, 15 s, restarted",
    ];
    check(&[&own, &oldest, &next], &expected);
    let log = combined(&[&own, &oldest]);
    assert_eq!(log.of_member(&id("c")), Some(&Record::new(oldest[0].clone(), id("b"))));
}
