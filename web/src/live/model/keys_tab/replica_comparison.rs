//! Compares the members' versions of the selected key with the connected node's.

use crate::live::model::sources::replicas::{Replica, Replicas, Versions};
use crate::live::model::state::View;
use rumormill_api::MemberView;
use rumormill_core::Status;

impl Replicas {
    /// Compares the member's copy of the key with the connected node's.
    pub fn of(&self, view: &View, member: &MemberView) -> Replica {
        let own: Versions =
            view.entries_of(&self.key).map(|entry| (entry.kind, entry.version.clone())).collect();
        // Expiry does not change the store hash, so a response takes precedence over equal hashes.
        match self.responses.get(&member.id) {
            _ if member.is_self => Replica::Same,
            _ if !matches!(member.status, Status::Alive | Status::Joining) => Replica::Unknown,
            Some((_, versions)) if *versions == own => Replica::Same,
            Some((at_ms, versions)) if *at_ms >= self.changed_ms && versions.is_empty() => Replica::Missing,
            Some((at_ms, _)) if *at_ms >= self.changed_ms => Replica::Different,
            _ if view.has_same_writes(member) => Replica::Same,
            _ => Replica::Unknown,
        }
    }

    /// Summarises how many active members have the connected node's version.
    pub fn summary(&self, view: &View) -> String {
        let active = || view.members().filter(|member| member.status.is_active());
        let same = active().filter(|member| self.of(view, member) == Replica::Same).count();
        let is_unchecked =
            |member: &&MemberView| member.address.is_none() && self.of(view, member) == Replica::Unknown;
        let unchecked = active().filter(is_unchecked).count();
        let all = active().count() - unchecked;
        let what = if view.entries_of(&self.key).next().is_some() { "this version" } else { "no value" };
        let verb = if same == 1 { "has" } else { "have" };
        if unchecked > 0 {
            return format!("{same} of {all} checked nodes {verb} {what}; {unchecked} cannot be queried");
        }
        format!("{same} of {all} active nodes {verb} {what}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{id, member, own, reported, snapshot, status};
    use crate::live::model::sources::replicas::VALID_FOR_MS;
    use rumormill_core::Kind;

    /// Returns a view with the key `k`, whose version is an empty string. Only `b` has seen the same writes.
    fn view() -> View {
        let mut view = View::default();
        let members = vec![own("a"), reported("b", 5, 0), reported("c", 4, 0), member("d", Status::Suspect)];
        view.apply(snapshot(1, status("a", 5), members), 1_000);
        view
    }

    fn version(version: &str) -> Option<Versions> {
        Some(Versions::from([(Kind::Register, version.to_owned())]))
    }

    fn of(replicas: &Replicas, name: &str) -> Replica {
        let view = view();
        replicas.of(&view, &view.members[&id(name)].view)
    }

    #[test]
    fn member_is_compared_by_its_response_or_by_its_store_hash() {
        use Replica::{Different, Missing, Same, Unknown};
        let mut replicas = Replicas::new("k".to_owned());
        assert_eq!(["a", "b", "c", "d"].map(|name| of(&replicas, name)), [Same, Same, Unknown, Unknown]);
        replicas.record(id("c"), version(""), 3_000);
        assert_eq!(replicas.summary(&view()), "3 of 4 active nodes have this version");
        replicas.record(id("b"), Some(Versions::new()), 3_000);
        replicas.record(id("c"), version("other"), 3_000);
        replicas.record(id("d"), version(""), 3_000);
        assert_eq!(["b", "c", "d"].map(|name| of(&replicas, name)), [Missing, Different, Unknown]);
    }

    #[test]
    fn member_without_an_address_or_a_report_is_not_counted_as_missing_the_key() {
        let mut view = View::default();
        let mut site = member("b", Status::Alive);
        site.address = None;
        view.apply(snapshot(1, status("a", 5), vec![own("a"), site]), 1_000);
        let summary = Replicas::new("k".to_owned()).summary(&view);
        assert_eq!(summary, "1 of 1 checked nodes has this version; 1 cannot be queried");
    }

    #[test]
    fn response_from_before_a_change_is_ignored() {
        let mut replicas = Replicas::new("k".to_owned());
        replicas.record(id("c"), version("old"), 3_000);
        replicas.changed_ms = 4_000;
        assert_eq!(of(&replicas, "c"), Replica::Unknown);
    }

    #[test]
    fn response_stays_valid_briefly_after_a_rejected_query() {
        let mut replicas = Replicas::new("k".to_owned());
        replicas.record(id("c"), Some(Versions::new()), 3_000);
        replicas.record(id("c"), None, 4_000);
        assert_eq!(of(&replicas, "c"), Replica::Missing);
        replicas.record(id("c"), None, 3_000 + VALID_FOR_MS + 1);
        assert_eq!(of(&replicas, "c"), Replica::Unknown);
    }

    #[test]
    fn deleted_key_differs_on_members_that_still_have_a_value() {
        let mut replicas = Replicas::new("deleted".to_owned());
        replicas.record(id("c"), version("old"), 3_000);
        assert_eq!(of(&replicas, "c"), Replica::Different);
        assert_eq!(replicas.summary(&view()), "2 of 4 active nodes have no value");
    }
}
