use crate::live::fixtures::{id, snapshot, status};
use crate::live::model::incidents::{GONE, is_instant};
use crate::live::model::remembered::{Remembered, Source};
use crate::live::model::state::View;
use rumormill_api::IncidentView;
use rumormill_core::Generation;

/// Returns an incident in which `node` is in `state` for the given span of seconds, and then changes to
/// `then`. If `then` is empty, the incident is ongoing.
fn member(node: &str, state: &str, (since_s, until_s): (u64, u64), then: &str) -> IncidentView {
    IncidentView {
        node: id(node),
        generation: Generation(1),
        service: None,
        state: state.into(),
        reason: String::new(),
        since_us: since_s * 1_000_000,
        began_earlier: false,
        until_us: (!then.is_empty()).then_some(until_s * 1_000_000),
        then: (!then.is_empty()).then(|| then.into()),
    }
}

fn down(node: &str, span: (u64, u64), then: &str) -> IncidentView {
    member(node, "down", span, then)
}

/// Returns an incident in which the service `db` on node `c` is down.
fn db(span: (u64, u64), then: &str) -> IncidentView {
    IncidentView { service: Some("db".into()), ..down("c", span, then) }
}

fn late(incident: IncidentView) -> IncidentView {
    IncidentView { began_earlier: true, ..incident }
}

/// Combines the incident records of the observed node `a` and the members `b` and `w`, in that order.
fn told_by(testimonies: &[&[IncidentView]]) -> Remembered {
    let mut remembered = Remembered::default();
    let sources = [(Source::Observed, "a"), (Source::Oldest, "b"), (Source::SecondOldest, "w")];
    for ((source, witness), incidents) in sources.into_iter().zip(testimonies) {
        remembered.note_incidents(source, id(witness), incidents.to_vec());
    }
    remembered
}

/// Asserts that the incident list contains the `expected` sentences at the 60-second mark.
#[track_caller]
fn check(testimonies: &[&[IncidentView]], expected: &[&str]) {
    let said: Vec<_> = told_by(testimonies).troubles.iter().map(|it| it.sentence(60_000_000)).collect();
    assert_eq!(said, expected);
}

/// Returns incidents of node `c` and its service, for two generations and with every kind of start and end.
fn records() -> Vec<IncidentView> {
    let mut records = vec![down("c", (50, 50), "restarted")];
    for span in [(0, 8), (2, 30), (20, 29), (29, 31), (45, 58)] {
        records.extend(["", "up", "restarted", GONE].map(|then| db(span, then)));
        for state in ["suspect", "down", "left"] {
            records.extend(["", "alive", "restarted"].map(|then| member("c", state, span, then)));
        }
    }
    let next_run = |it: &IncidentView| IncidentView { generation: Generation(2), ..it.clone() };
    let others = records.iter().flat_map(|it| [late(it.clone()), next_run(it)]);
    others.chain(records.clone()).collect()
}

#[test]
fn any_two_records_are_shown_unchanged_without_loss_or_duplication() {
    let records = records();
    for pair @ [ours, theirs] in records.iter().flat_map(|a| records.iter().map(move |b| [a, b])) {
        let remembered = told_by(&pair.map(std::slice::from_ref));
        let shown: Vec<&IncidentView> = remembered.troubles.iter().flat_map(|it| &it.incidents).collect();
        for trouble in remembered.troubles.iter() {
            assert_eq!(trouble.first(), pair[usize::from(trouble.witness == id("b"))], "{pair:?}");
        }
        let lasting: Vec<_> = shown.iter().filter(|it| it.then.is_none()).map(|it| &it.state).collect();
        assert_eq!(lasting, Vec::from_iter(ours.then.is_none().then_some(&ours.state)), "{pair:?}");
        let is_same_run = (ours.generation, &ours.service) == (theirs.generation, &theirs.service);
        let is_one_end = pair.iter().all(|it| it.then.as_deref() == Some("restarted"))
            && ((ours.state == "left") == (theirs.state == "left") || pair.into_iter().any(is_instant));
        for over in pair.into_iter().filter(|it| it.service.is_none() && it.state != "suspect") {
            let latest_us = over.until_us.map_or(u64::MAX, |until_us| until_us + 5_000_000);
            let tells_its_end =
                |it: &&IncidentView| it.until_us.is_some_and(|until_us| until_us <= latest_us);
            assert!(
                over.then.is_none() || shown.iter().any(tells_its_end),
                "the displayed incident ends too late: {pair:?}"
            );
        }
        let is_before = |a: &IncidentView, b: &IncidentView| {
            a.until_us.is_some_and(|until_us| until_us + 5_000_000 < b.since_us)
        };
        if ours == theirs || (is_same_run && is_one_end) {
            // A graceful leave that was noticed late may be shown too, because it adds information to
            // the restart.
            let is_late_goodbye = |it: &&IncidentView| it.state == "left" && it.until_us > Some(55_000_000);
            assert!(
                shown.len() == 1 || shown.iter().any(is_late_goodbye),
                "the incident is duplicated: {pair:?}"
            );
        } else if theirs.then.is_some()
            && (!is_same_run || is_before(ours, theirs) || is_before(theirs, ours))
        {
            assert_eq!(shown.len(), 2, "an incident is missing: {pair:?}");
        }
    }
}

#[test]
fn both_sides_of_a_partition_are_listed() {
    let [a, b] = ["a", "b"].map(|node| [down(node, (10, 30), "alive")]);
    check(
        &[&b, &a, &b],
        &[
            "b could not reach a for 20 s: a cut or a freeze",
            "a could not reach b for 20 s: a cut or a freeze",
        ],
    );
}

#[test]
fn simultaneous_incidents_are_grouped() {
    let service = |name: &str, node| IncidentView {
        service: Some(name.into()),
        reason: "since 2030-01-01T00:00:10Z: full".into(),
        ..down(node, (50, 0), "")
    };
    let members = [("c", (10, 30)), ("b", (12, 30)), ("d", (11, 50))];
    let mut told = members.map(|(node, span)| down(node, span, "restarted")).to_vec();
    told.extend([service("web", "f"), service("web", "e"), service("db", "e")]);
    let expected = [
        "db and web on e have been down for 10 s (last reason: full)",
        "web on f has been down for 10 s (last reason: full)",
        "a could not reach d for 39 s, then it had restarted",
        "a could not reach b and c for 18 s to 20 s, then they had restarted",
    ];
    check(&[&told], &expected);
    assert_eq!(told_by(&[&told]).troubles[3].first().since_us, 10_000_000);
}

#[test]
fn most_complete_record_of_an_incident_is_shown() {
    let c = |span| [down("c", span, "alive")];
    let cut = |witness, s| format!("{witness} could not reach c for {s} s: a cut or a freeze");
    check(&[&c((35, 36)), &c((10, 36))], &[&cut("b", 26)]);
    check(&[&c((12, 36)), &c((10, 36))], &[&cut("a", 24)]);
    check(&[&c((29, 60)), &c((10, 30))], &[&cut("a", 31), &cut("b", 20)]);
    check(&[&[member("c", "suspect", (12, 14), "alive")], &c((10, 36))], &[&cut("b", 26)]);
}

#[test]
fn frozen_witness_does_not_lengthen_an_outage() {
    let [frozen, awake] = [37, 17].map(|until_s| [down("c", (10, until_s), "restarted")]);
    check(&[&frozen, &awake], &["b could not reach c for 7.0 s, then it had restarted"]);
    check(&[&awake, &frozen], &["a could not reach c for 7.0 s, then it had restarted"]);
}

#[test]
fn service_outage_ends_at_the_earliest_recorded_recovery() {
    check(&[&[db((10, 27), "up")], &[db((10, 13), "up")]], &["b saw db on c down for 3.0 s, then up"]);
}

#[test]
fn separate_incidents_from_one_witness_stay_separate() {
    let twice = [db((10, 11), "up"), db((12, 14), "up")];
    let expected = ["a saw db on c down for 2.0 s, then up", "a saw db on c down for 1.0 s, then up"];
    check(&[&twice, &twice], &expected);
    let mut remembered = told_by(&[&twice]);
    remembered.note_incidents(Source::Oldest, id("a"), twice.to_vec());
    assert_eq!(remembered.troubles.len(), 2, "records from the same node in two roles are deduplicated");
}

#[test]
fn graceful_leave_is_separate_from_the_preceding_suspicion() {
    let left = |since_s| member("c", "left", (since_s, 0), "");
    check(
        &[&[member("c", "suspect", (10, 40), "left"), late(left(40))], &[left(30)]],
        &["c left 30 s ago", "a suspected c for 30 s, then it had left or been given up"],
    );
    check(
        &[&[late(member("c", "left", (40, 50), "restarted"))]],
        &["c had left earlier, and a saw it back after at least 10 s"],
    );
}

#[test]
fn service_outage_is_one_line_even_if_a_witness_repeatedly_lost_contact() {
    let own = [db((10, 20), GONE), late(db((30, 40), GONE)), late(db((50, 0), ""))];
    check(&[&own, &[db((10, 0), "")]], &["db on c has been down for 50 s"]);
}

#[test]
fn outage_before_a_restart_does_not_replace_the_outage_after_it() {
    let after = IncidentView { generation: Generation(2), ..late(db((30, 54), "up")) };
    check(
        &[&[after], &[db((26, 31), "restarted")]],
        &[
            "a saw db on c down for at least 24 s, then up",
            "b saw db on c down for 5.0 s, until c had restarted",
        ],
    );
}

#[test]
fn restart_is_one_line_even_if_one_witness_never_suspected_the_member() {
    let missed = [member("e", "suspect", (36, 37), "restarted")];
    for heard_s in [38, 59] {
        let heard = [down("e", (heard_s, heard_s), "restarted")];
        check(&[&missed, &heard], &["a suspected e for 1.0 s, then it had restarted"]);
        check(&[&heard, &missed], &["b suspected e for 1.0 s, then it had restarted"]);
    }
}

#[test]
fn witness_that_missed_a_graceful_leave_adds_no_second_restart() {
    let heard = [down("e", (40, 40), "restarted")];
    check(&[&heard], &["a noticed that e had restarted"]);
    check(
        &[&heard, &[member("e", "left", (25, 28), "restarted")]],
        &["e left, and b saw it back after 3.0 s"],
    );
}

#[test]
fn only_closed_incidents_outlive_their_witness() {
    let own = [down("c", (50, 0), "")];
    let mut remembered = told_by(&[&own, &[down("c", (5, 0), ""), down("d", (10, 20), "alive")]]);
    for witness in ["b", "w"] {
        remembered.note_incidents(Source::Oldest, id(witness), Vec::new());
        let said: Vec<_> = remembered.troubles.iter().map(|it| it.sentence(60_000_000)).collect();
        assert_eq!(
            said,
            ["c is down, missed by a for 10 s", "b could not reach d for 10 s: a cut or a freeze"]
        );
    }
    assert_eq!(remembered.witnesses(), Some(vec!["a", "b", "w"]));
    let mut view = View::default();
    view.apply(snapshot(0, status("a", 1), vec![]), 0);
    view.around.remembered = remembered;
    view.apply(snapshot(0, status("w", 1), vec![]), 0);
    view.around.remembered.note_incidents(Source::Observed, id("w"), Vec::new());
    let said: Vec<_> = view.around.remembered.troubles.iter().map(|it| it.sentence(60_000_000)).collect();
    assert_eq!(
        said,
        ["b could not reach d for 10 s: a cut or a freeze"],
        "the closed incident survives a failover"
    );
}

#[test]
fn unreachable_service_shows_its_last_known_state() {
    check(&[&[db((10, 46), GONE)]], &["db on c: down when a lost touch with c"]);
    check(
        &[&[down("c", (9, 0), ""), db((10, 0), "")]],
        &["db on c: down when c was last heard", "c is down, missed by a for 51 s"],
    );
}

#[test]
fn oldest_members_supply_incidents_from_before_the_observed_node_started() {
    let own = [late(down("c", (40, 0), "")), down("d", (45, 55), "restarted")];
    let d = "a could not reach d for 10 s, then it had restarted";
    check(&[&own], &["c is down, missed by a for at least 20 s", d]);
    let oldest = [
        down("c", (5, 0), ""),
        down("a", (25, 40), "restarted"),
        down("d", (46, 0), ""),
        down("e", (50, 0), ""),
    ];
    let next = [down("b", (10, 20), "restarted"), down("a", (26, 40), "restarted")];
    let expected = [
        "c is down, missed by b for 55 s",
        d,
        "b could not reach a for 15 s, then it had restarted",
        "w could not reach b for 10 s, then it had restarted",
    ];
    check(&[&own, &oldest, &next], &expected);
    let remembered = told_by(&[&own, &oldest]);
    assert_eq!(remembered.of_member(&id("c")), Some((&oldest[0], &id("b"))));
}
