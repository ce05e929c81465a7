//! Groups members by zone, and computes the round-trip time from the connected node to each zone.

use crate::draw::zones::Zones;
use crate::format::{nodes, span};
use crate::live::model::nodes_tab::lab_copy::round_trips;
use crate::live::model::nodes_tab::members::{MemberRow, zone};
use crate::live::model::state::View;
use crate::worker::batch::band::median;
use rumormill_api::causes::is_browser_tab;
use rumormill_core::sort::sort;

/// Number of recent round trips to a zone from which the displayed median is computed.
const TRIPS_MAX: usize = 15;

pub fn are_several(view: &View) -> bool {
    let mut zones = view.members().filter(|member| !is_browser_tab(member)).map(|member| zone(member, view));
    zones.next().is_some_and(|first| zones.any(|other| other != first))
}

fn names(rows: &[MemberRow]) -> Vec<&str> {
    let mut names: Vec<&str> = rows.iter().map(|row| row.zone.as_str()).collect();
    sort(&mut names);
    names.dedup();
    names
}

/// Returns the zones of `rows`, for the graph.
pub fn groups(view: &View, rows: &[MemberRow]) -> Zones {
    let names = names(rows);
    let trips = view.node().map(|own| round_trips(view.events.messages(), own)).unwrap_or_default();
    let title = |name: &&str| {
        let count = nodes(rows.iter().filter(|row| row.zone == *name).count() as u32);
        let there: Vec<_> =
            view.queryable().filter(|member| zone(member, view) == *name).map(|member| &member.id).collect();
        let trips = trips.iter().rev().filter(|(id, _)| there.binary_search(id).is_ok());
        let round_trip = median(&mut trips.take(TRIPS_MAX).map(|(_, us)| *us).collect::<Vec<_>>());
        let caption = match *name {
            "" if names.len() == 1 => count,
            "" => format!("no zone, {count}"),
            name => format!("{name}, {count}"),
        };
        [caption, round_trip.map(|us| format!("round trip {}", span(us))).unwrap_or_default()]
    };
    let zones = rows.iter().map(|row| names.partition_point(|name| *name < row.zone.as_str()));
    Zones { titles: names.iter().map(title).collect(), of_nodes: zones.collect(), outliers: Vec::new() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{changed, id, member, own, snapshot, status};
    use crate::live::graph::input::tree_of_strategy;
    use crate::live::model::nodes_tab::members::rows;
    use rumormill_core::{Cause, Event, Instant, MessageKind, Status, TraceEvent, TraceRecord};

    #[test]
    fn zone_round_trip_time_uses_only_alive_members() {
        let far = |name, status| {
            changed(member(name, status), |view| view.tags = [("zone".into(), "us".into())].into())
        };
        let mut view = View::default();
        view.apply(
            snapshot(1, status("a", 1), vec![own("a"), far("b", Status::Down), far("c", Status::Alive)]),
            0,
        );
        for (name, took_us) in [("b", 900_000), ("c", 80_000)] {
            let number = 1;
            let bytes = 3;
            let cause = Cause::Answer;
            let events = [
                (
                    0,
                    Event::Sent {
                        to: Some(id(name)),
                        number,
                        kind: MessageKind::Survey,
                        bytes,
                        writes: 0,
                        cause,
                    },
                ),
                (
                    took_us,
                    Event::Received { from: id(name), number, kind: MessageKind::Report, bytes, news: false },
                ),
            ];
            let record = |(us, event)| TraceRecord {
                at: Instant::from_micros(us),
                node: Some(id("a")),
                event: TraceEvent::Node(event),
            };
            view.events.add_records(events.map(record).into());
        }
        let Zones { titles, of_nodes: zones, .. } = groups(&view, &rows(&view, 0));
        assert_eq!(titles, [["no zone, 1 node", ""], ["us, 2 nodes", "round trip 80.0 ms"]]);
        assert_eq!(zones, [0, 1, 1]);
        assert_eq!(tree_of_strategy(&view), None);
        view.queries.zone_tag = Some("region".into());
        assert_eq!(groups(&view, &rows(&view, 0)).of_nodes, [0, 0, 0]);
        assert!(tree_of_strategy(&view).is_some());
    }
}
