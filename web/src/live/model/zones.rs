//! The members by zone, and how far each zone is from the observed node. Pure.

use crate::draw::zones::Zones;
use crate::format::{nodes, span};
use crate::live::model::state::View;
use rumormill_api::MemberView;
use rumormill_core::{NodeId, sort::sort};

/// Until the node has said which tag it goes by.
const TAG: &str = "zone";

fn zone<'a>(member: &'a MemberView, view: &View) -> &'a str {
    member.tags.get(view.around.zone_tag.as_deref().unwrap_or(TAG)).map_or("", String::as_str)
}

fn members(view: &View) -> impl Iterator<Item = &MemberView> {
    view.members.values().map(|member| &member.view)
}

pub fn names(view: &View) -> Vec<&str> {
    let mut names: Vec<&str> = members(view).map(|member| zone(member, view)).collect();
    sort(&mut names);
    names.dedup();
    names
}

/// To whom the round trip into a zone is measured.
fn measured_in<'a>(name: &str, view: &'a View) -> Option<&'a NodeId> {
    view.alive_peers().find(|member| zone(member, view) == name).map(|member| &member.id)
}

/// One such member for each zone that has one.
pub fn measured(view: &View) -> impl Iterator<Item = &NodeId> {
    names(view).into_iter().filter_map(|name| measured_in(name, view))
}

pub fn groups(view: &View) -> Zones {
    let names = names(view);
    let title = |name: &&str| {
        let count = nodes(members(view).filter(|member| zone(member, view) == *name).count() as u32);
        let round_trip = measured_in(name, view).and_then(|id| view.around.round_trips_us.get(id));
        let name = if name.is_empty() { "no zone" } else { name };
        [
            format!("{name}, {count}"),
            round_trip.map(|us| format!("round trip {}", span(*us))).unwrap_or_default(),
        ]
    };
    let zones = members(view).map(|member| names.partition_point(|name| *name < zone(member, view)));
    Zones { titles: names.iter().map(title).collect(), of_nodes: zones.collect(), outliers: Vec::new() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{id, member, own, snapshot, status};
    use crate::live::picture::input::tree_of_strategy;
    use rumormill_core::Status;

    #[test]
    fn a_zone_tells_the_round_trip_to_one_of_its_living_members() {
        let far =
            |name, status| MemberView { tags: [(TAG.into(), "us".into())].into(), ..member(name, status) };
        let mut view = View::default();
        view.apply(
            snapshot(1, status("a", 1), vec![own("a"), far("b", Status::Down), far("c", Status::Alive)]),
            0,
        );
        assert!(measured(&view).eq([&id("c")]));
        view.around.round_trips_us.insert(id("c"), 80_000);
        let Zones { titles, of_nodes: zones, .. } = groups(&view);
        assert_eq!(titles, [["no zone, 1 node", ""], ["us, 2 nodes", "round trip 80.0 ms"]]);
        assert_eq!(zones, [0, 1, 1]);
        assert_eq!(tree_of_strategy(&view), None);
        view.around.zone_tag = Some("region".into());
        assert_eq!(groups(&view).of_nodes, [0, 0, 0]);
        assert!(tree_of_strategy(&view).is_some());
    }
}
