//! Zone-aware broadcast.
//!
//! A member tag assigns each member to a zone, and each zone forms its own ring. The writer sends a write
//! once to a gateway in every other zone, which then broadcasts it within that zone. Members without the tag
//! form one zone.

use super::ranges::Ring;
use crate::hash::StateHash;
use crate::id::NodeId;
use crate::membership::{Member, Members};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

/// The members grouped by zone. There are no groups if all members are in the same zone.
#[derive(Debug, Clone, Default)]
pub(crate) struct Zones {
    /// The name of the zone tag. An empty name disables zones.
    tag: String,
    /// The hash of the member list from which `rings` was built.
    of: Option<StateHash>,
    /// The broadcast members of each zone, sorted by name.
    rings: BTreeMap<String, Vec<NodeId>>,
}

impl Zones {
    /// Sets the name of the zone tag. It takes effect on the next call to `follow`.
    pub(crate) fn set_tag(&mut self, tag: &str) {
        (self.tag, self.of) = (tag.into(), None);
    }

    /// Rebuilds the rings if the member list or the tag has changed.
    pub(crate) fn follow(&mut self, members: &Members) {
        if self.of.replace(members.hash()) == Some(members.hash()) {
            return;
        }
        self.rings.clear();
        if self.tag.is_empty() || !members.has_tags() {
            return;
        }
        for member in (0..members.tree_count()).filter_map(|at| members.tree_at(at)) {
            let zone = self.zone(member);
            match self.rings.get_mut(zone) {
                Some(ring) => ring.push(member.id.clone()),
                None => drop(self.rings.insert(zone.into(), alloc::vec![member.id.clone()])),
            }
        }
        if self.rings.len() == 1 {
            self.rings.clear();
        }
    }

    /// Returns the zone of `member`. After a restart, its previous tags apply until it publishes new ones.
    fn zone<'a>(&self, member: &'a Member) -> &'a str {
        member.metadata.tags.get(&self.tag).map_or("", String::as_str)
    }

    /// Returns the ring of the zone that contains `of`, or the ring of all members if there are no zones.
    pub(crate) fn ring<'a>(&'a self, of: &NodeId, members: &'a Members) -> &'a dyn Ring {
        let ring = members.member(of).and_then(|member| self.rings.get(self.zone(member)));
        ring.map_or(members, |ring| ring)
    }

    /// Returns the gateway that `of` uses in each other zone.
    ///
    /// A member that is already linked is preferred. Otherwise the gateway is the member at the same relative
    /// position in its zone as `of`, which spreads the load across gateways.
    pub(crate) fn gateways(
        &self,
        of: &NodeId,
        members: &Members,
        linked: impl Fn(&NodeId) -> bool,
    ) -> Vec<NodeId> {
        let Some(own) = members.member(of).map(|member| self.zone(member)) else { return Vec::new() };
        let Some((at, count)) = self.rings.get(own).and_then(|ring| Some((ring.position(of)?, ring.count())))
        else {
            return Vec::new();
        };
        let others = self.rings.iter().filter(|(zone, _)| *zone != own).map(|(_, ring)| ring);
        let partner = |ring: &Vec<NodeId>| {
            let there = (u64::from(at) * u64::from(ring.count()) / u64::from(count)) as usize;
            let from_there = ring[there..].iter().chain(&ring[..there]);
            from_there.clone().find(|id| linked(id)).unwrap_or(&ring[there]).clone()
        };
        others.map(partner).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{Address, Generation};
    use crate::membership::{Metadata, Status, Tags};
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
        let mut zones = Zones::default();
        zones.set_tag("zone");
        zones.follow(&members);
        assert_eq!(["a", "b", "c", "d"].map(|of| ring(&zones, of, &members)), ["ae", "bd", "c", "bd"]);
        assert_eq!(
            ["a", "b", "c", "d"].map(|of| gateways(&zones, of, &members, "")),
            ["bc", "ac", "ba", "ec"]
        );
        assert_eq!(gateways(&zones, "a", &members, "d"), "dc", "an existing link is preferred");
        zones.set_tag("");
        zones.follow(&members);
        assert_eq!(
            (ring(&zones, "a", &members).as_str(), gateways(&zones, "a", &members, "")),
            ("abcde", String::new())
        );
    }

    #[test]
    fn single_zone_uses_one_ring_and_no_gateways() {
        for zone in [None, Some("eu")] {
            let members = list(&[("a", zone), ("b", zone), ("c", zone)]);
            let mut zones = Zones::default();
            zones.set_tag("zone");
            zones.follow(&members);
            assert_eq!(
                (ring(&zones, "a", &members).as_str(), gateways(&zones, "a", &members, "")),
                ("abc", String::new())
            );
        }
    }
}
