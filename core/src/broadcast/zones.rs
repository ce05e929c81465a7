//! Zone-aware broadcast.
//!
//! A member tag assigns each member to a zone, and each zone forms its own ring. The writer sends a write
//! once to a gateway in every other zone, which then broadcasts it within that zone. Members without the tag
//! form one zone. If the gateway links do not fit in `links_max`, zones with adjacent names share a ring.

use super::ranges::{self, Ring};
use crate::hash::StateHash;
use crate::id::NodeId;
use crate::membership::{Member, Members, Status};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

/// The members grouped into rings by zone. There are no rings if all members would be on the same one.
#[derive(Debug, Clone, Default)]
pub(crate) struct Zones {
    /// The name of the zone tag. An empty name disables zones.
    zone_tag_name: String,
    built_from: Option<RingInputs>,
    /// The index in `rings` of each zone.
    ring_index_by_zone: BTreeMap<String, usize>,
    /// The broadcast members of each ring, sorted by name.
    rings: Vec<Vec<NodeId>>,
}

/// The values that determine the rings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct RingInputs {
    members_hash: StateHash,
    links_max: u32,
}

impl Zones {
    pub(crate) fn new(zone_tag_name: &str) -> Self {
        Self { zone_tag_name: zone_tag_name.into(), ..Self::default() }
    }

    /// Rebuilds the rings if the member list or the link limit has changed.
    pub(crate) fn rebuild_if_changed(&mut self, members: &Members, links_max: u32) {
        let inputs = RingInputs { members_hash: members.hash(), links_max };
        if self.built_from == Some(inputs) {
            return;
        }
        self.built_from = Some(inputs);
        self.ring_index_by_zone.clear();
        self.rings.clear();
        if self.zone_tag_name.is_empty() || !members.has_tags() {
            return;
        }
        let all = || (0..members.tree_count()).filter_map(|at| members.tree_at(at));
        for member in all() {
            if self.ring_index_of(member).is_none() {
                self.ring_index_by_zone.insert(self.zone(member).into(), 0);
            }
        }
        let zones = self.ring_index_by_zone.len();
        let count = zones.min(ranges::gateways_max(members.tree_count(), links_max) as usize + 1);
        if count <= 1 {
            return self.ring_index_by_zone.clear();
        }
        self.ring_index_by_zone.values_mut().enumerate().for_each(|(at, index)| *index = at * count / zones);
        self.rings.resize(count, Vec::new());
        for member in all() {
            let index = self.ring_index_by_zone[self.zone(member)];
            self.rings[index].push(member.id.clone());
        }
    }

    /// Returns the zone of `member`. After a restart, its previous tags apply until it publishes new ones.
    fn zone<'a>(&self, member: &'a Member) -> &'a str {
        member.metadata.tags.get(&self.zone_tag_name).map_or("", String::as_str)
    }

    fn ring_index_of(&self, member: &Member) -> Option<usize> {
        self.ring_index_by_zone.get(self.zone(member)).copied()
    }

    /// Returns the ring that contains `of`, or the ring of all members if there are no zones.
    pub(crate) fn ring<'a>(&'a self, of: &NodeId, members: &'a Members) -> &'a dyn Ring {
        let ring = members.member(of).and_then(|member| self.rings.get(self.ring_index_of(member)?));
        ring.map_or(members, |ring| ring)
    }

    /// Returns the number of gateways that each node uses.
    pub(crate) fn gateway_count(&self) -> u32 {
        self.rings.len().saturating_sub(1) as u32
    }

    /// Returns the gateway that `of` uses on each other ring.
    ///
    /// Suspects are skipped, and a member that is already linked is preferred. Otherwise the gateway is the
    /// member at the same relative position on its ring as `of`, which spreads the load across gateways.
    pub(crate) fn gateways(
        &self,
        of: &NodeId,
        members: &Members,
        linked: impl Fn(&NodeId) -> bool,
    ) -> Vec<NodeId> {
        let Some(own) = members.member(of).and_then(|member| self.ring_index_of(member)) else {
            return Vec::new();
        };
        let Some(at) = self.rings[own].position(of) else { return Vec::new() };
        let is_trusted = |id: &&NodeId| members.status(id) != Some(Status::Suspect);
        let gateway = |(_, ring): (usize, &Vec<NodeId>)| {
            let there = at as usize * ring.len() / self.rings[own].len();
            let mut from_there = ring[there..].iter().chain(&ring[..there]);
            let best = from_there.clone().filter(|id| linked(id)).find(is_trusted);
            best.or_else(|| from_there.find(is_trusted)).unwrap_or(&ring[there]).clone()
        };
        self.rings.iter().enumerate().filter(|(index, _)| *index != own).map(gateway).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{Address, Generation};
    use crate::membership::{Metadata, Tags};
    use alloc::sync::Arc;

    /// Builds a member list from pairs of a one-letter name and an optional zone.
    fn list(members: &[(&str, Option<&str>)]) -> Members {
        let address = Some(Address::new("ws://somewhere/gossip").expect("valid"));
        let member = |(name, zone): &(&str, Option<&str>)| {
            let tags: Tags = zone.iter().map(|zone| ("zone".into(), (*zone).into())).collect();
            let metadata = Metadata { tags: Arc::new(tags), ..Metadata::default() };
            let id = NodeId::new(name).expect("valid");
            Member { metadata, ..Member::new(id, Generation(1), Status::Alive, address.clone()) }
        };
        members.iter().map(member).collect()
    }

    fn ring(zones: &Zones, of: &str, members: &Members) -> String {
        let ring = zones.ring(&NodeId::new(of).expect("valid"), members);
        (0..ring.count()).filter_map(|at| ring.at(at)).map(NodeId::as_str).collect()
    }

    fn gateways(zones: &Zones, of: &str, members: &Members, linked: &str) -> String {
        let is_linked = |id: &NodeId| linked.contains(id.as_str());
        let partners = zones.gateways(&NodeId::new(of).expect("valid"), members, is_linked);
        partners.iter().map(NodeId::as_str).collect()
    }

    #[test]
    fn untagged_members_form_one_zone() {
        let members =
            list(&[("a", Some("eu")), ("b", None), ("c", Some("us")), ("d", None), ("e", Some("eu"))]);
        let mut zones = Zones::new("zone");
        zones.rebuild_if_changed(&members, 64);
        assert_eq!(["a", "b", "c", "d"].map(|of| ring(&zones, of, &members)), ["ae", "bd", "c", "bd"]);
        assert_eq!(
            ["a", "b", "c", "d"].map(|of| gateways(&zones, of, &members, "")),
            ["bc", "ac", "ba", "ec"]
        );
        assert_eq!(gateways(&zones, "a", &members, "d"), "dc", "an existing link is preferred");
        let mut zones = Zones::new("");
        zones.rebuild_if_changed(&members, 64);
        assert_eq!(
            (ring(&zones, "a", &members).as_str(), gateways(&zones, "a", &members, "")),
            ("abcde", String::new())
        );
    }

    #[test]
    fn suspect_is_a_gateway_only_if_its_whole_zone_is_suspected() {
        let all = list(&[("a", Some("eu")), ("b", Some("us")), ("c", Some("us"))]);
        for (suspects, expected) in [("", "b"), ("b", "c"), ("bc", "b")] {
            let status =
                |id: &NodeId| if suspects.contains(id.as_str()) { Status::Suspect } else { Status::Alive };
            let members =
                all.iter().map(|member| Member { status: status(&member.id), ..member.clone() }).collect();
            let mut zones = Zones::new("zone");
            zones.rebuild_if_changed(&members, 64);
            assert_eq!(gateways(&zones, "a", &members, "b"), expected, "suspects: {suspects}");
        }
    }

    #[test]
    fn zones_share_rings_if_their_gateways_do_not_fit() {
        let members = list(&["a", "b", "c", "d", "e", "f"].map(|name| (name, Some(name))));
        let mut zones = Zones::new("zone");
        for (links_max, own, others) in [(16, "a", "bcdef"), (8, "ab", "ce"), (4, "abcdef", "")] {
            zones.rebuild_if_changed(&members, links_max);
            assert_eq!(ring(&zones, "a", &members), own);
            assert_eq!(gateways(&zones, "a", &members, ""), others);
        }
    }

    #[test]
    fn single_zone_uses_one_ring_and_no_gateways() {
        for zone in [None, Some("eu")] {
            let members = list(&[("a", zone), ("b", zone), ("c", zone)]);
            let mut zones = Zones::new("zone");
            zones.rebuild_if_changed(&members, 64);
            assert_eq!(
                (ring(&zones, "a", &members).as_str(), gateways(&zones, "a", &members, "")),
                ("abc", String::new())
            );
        }
    }
}
