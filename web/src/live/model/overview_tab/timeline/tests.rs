use super::*;
use crate::live::fixtures::{id, instance, member, own, snapshot, status};
use crate::live::model::overview_tab::summary::groups;
use crate::live::model::sources::incident_log::Source;
use rumormill_api::IncidentView;
use rumormill_api::incidents::KEPT_MAX;
use rumormill_core::{Generation, Health, Status};
use std::ops::Range;

const SECOND_US: u64 = 1_000_000;
const NOW_US: u64 = 4_000 * SECOND_US;

/// Returns a resolved failure of `shop` on a node. The period is in seconds.
fn failure(node: &str, period: Range<u64>, was_down: bool) -> IncidentView {
    let mut view = IncidentView::new(id(node), Generation(3), "down".to_owned(), period.start * SECOND_US);
    view.service = Some("shop".to_owned());
    view.until_us = Some(period.end * SECOND_US);
    view.then = Some("up".to_owned());
    view.down_services.extend(was_down.then(|| "shop".to_owned()));
    view
}

fn lanes_of(health: [Health; 2], incidents: Option<Vec<IncidentView>>) -> Vec<Lane> {
    let mut view = View::default();
    view.apply(snapshot(1, status("a", 1), vec![own("a"), member("b", Status::Alive)]), 0);
    view.queries.instances = Some(vec![instance("a", "shop", health[0]), instance("b", "shop", health[1])]);
    if let Some(incidents) = incidents {
        view.queries.incidents.record(Source::Connected, id("a"), incidents);
    }
    lanes(&view, &groups(&view), NOW_US)
}

fn describe(lane: &Lane) -> Vec<String> {
    let describe = |bar: &Bar| {
        format!("{}..{} {} {}", bar.since_us / SECOND_US, bar.until_us / SECOND_US, bar.level, bar.text)
    };
    lane.bars.iter().map(describe).collect()
}

#[test]
fn outage_fills_the_lane_only_while_every_instance_fails() {
    let incidents =
        vec![failure("a", 100..300, true), failure("b", 200..250, true), failure("b", 305..308, false)];
    let expected = [
        "100..200 50 shop failing on 1 instance",
        "200..250 100 shop down",
        "250..300 50 shop failing on 1 instance",
        "305..308 50 shop failing on 1 instance",
    ];
    assert_eq!(describe(&lanes_of([Health::Up; 2], Some(incidents))[0]), expected);
}

#[test]
fn failure_without_a_record_has_an_unknown_past() {
    let lanes = lanes_of([Health::Down; 2], Some(Vec::new()));
    assert_eq!(describe(&lanes[0]), ["4000..4000 100 shop down"]);
    assert_eq!(lanes[0].known_since_us, NOW_US);
    assert!(lanes[1].known_since_us < SECOND_US, "the nodes have a record");
}

#[test]
fn past_is_unknown_without_records_and_before_evicted_ones() {
    assert_eq!(lanes_of([Health::Up; 2], None)[0].known_since_us, u64::MAX);
    let full = (0..KEPT_MAX as u64).map(|index| failure("a", 500 + 2 * index..501 + 2 * index, false));
    let lanes = lanes_of([Health::Up; 2], Some(full.collect()));
    assert_eq!(lanes[0].known_since_us, 500 * SECOND_US);
}

#[test]
fn span_fits_the_failures_of_the_last_hour() {
    for (since, span) in [(3_980, 60), (3_900, 150), (1_000, 3_600), (10, 3_600)] {
        let lanes = lanes_of([Health::Up; 2], Some(vec![failure("a", since..since + 5, false)]));
        assert_eq!(Window::fitting(&lanes, &[], NOW_US).span_us(), span * SECOND_US, "{since}");
    }
}

#[test]
fn overlapping_pins_are_counted_in_the_newest() {
    let pin = |second: u64, key: &str| Pin {
        at_us: second * SECOND_US,
        kind: PinKind::Change,
        key: key.to_owned(),
        count: 1,
    };
    let pins = vec![pin(100, "outside"), pin(3_000, "a"), pin(3_010, "b"), pin(3_500, "c")];
    let visible = visible_pins(pins, Window::last(SPAN_MAX_US, NOW_US));
    assert_eq!(visible.iter().map(Pin::label).collect::<Vec<_>>(), ["c", "b +1"]);
    let window = Window::last(SPAN_MAX_US, NOW_US);
    assert_eq!(label_rows::<1>(&visible, window), [Some(0), None]);
    assert_eq!(label_rows::<2>(&visible, window), [Some(0), Some(1)]);
}

#[test]
fn window_without_events_fits_the_recorded_time() {
    for (uptime, span) in [(5, 60), (300, 300), (3_900, 3_600)] {
        let lane = node_lane(&[], NOW_US - uptime * SECOND_US, NOW_US);
        assert_eq!(Window::fitting(&[lane], &[], NOW_US).span_us(), span * SECOND_US, "{uptime}");
    }
}

#[test]
fn trimmed_window_starts_with_the_nodes_unless_a_change_is_older() {
    let minute = Window::last(MINUTE_US, NOW_US);
    for (uptime, change_age, span) in [(10, 5, 10), (1, 0, 3), (300, 5, 60), (10, 20, 60), (10, 90, 10)] {
        let at_us = NOW_US - change_age * SECOND_US;
        let pin = Pin { at_us, kind: PinKind::Change, key: "a".to_owned(), count: 1 };
        let trimmed = minute.trimmed(NOW_US - uptime * SECOND_US, &[], &[pin]);
        assert_eq!(trimmed.span_us(), span * SECOND_US, "up for {uptime} s, changed {change_age} s ago");
    }
}
