//! Selects the member to fail over to when the connected node is unresponsive. The caller supplies the
//! candidates and the time, and makes the connection.

use rumormill_core::{NodeId, ordered::Set};

/// Time without a message after which the next member is tried, in milliseconds. A node sends at least one
/// message per second.
const TIMEOUT_MS: u64 = 3_000;

/// The state of the search for a responsive member.
#[derive(Debug, Default)]
pub(in crate::live) struct Failover {
    /// Whether a node has responded since the user chose an address. Until then there is no failover, so that
    /// a mistyped address produces an error.
    was_live: bool,
    silent_since_ms: Option<u64>,
    /// The node that became unresponsive, kept until a node responds.
    unresponsive_node: Option<NodeId>,
    tried_members: Set<NodeId>,
}

impl Failover {
    /// Resets the failover state, because the user chose an address.
    pub(in crate::live) fn reset(&mut self) {
        *self = Self::default();
    }

    /// Records that the connected node is responsive. If this completes a failover, returns the node that
    /// it replaced.
    pub(in crate::live) fn on_message(&mut self, node: &NodeId) -> Option<NodeId> {
        let lost = self.unresponsive_node.take().filter(|lost| lost != node);
        *self = Self { was_live: true, ..Self::default() };
        lost
    }

    /// Extends the timeout by `for_ms`, the time for which the tab was suspended.
    pub(in crate::live) fn on_suspended(&mut self, for_ms: u64) {
        self.silent_since_ms = self.silent_since_ms.map(|since_ms| since_ms + for_ms);
    }

    /// Records that no message has arrived for `silent_ms` milliseconds. Once the timeout expires, returns
    /// the next member to try. The members are tried in turn, and the unresponsive node is retried after
    /// all others.
    pub(in crate::live) fn on_timeout<'a>(
        &mut self,
        observed: &NodeId,
        mut members: impl Iterator<Item = &'a NodeId>,
        silent_ms: u64,
        now_ms: u64,
    ) -> Option<&'a NodeId> {
        let since_ms = *self.silent_since_ms.get_or_insert(now_ms.saturating_sub(silent_ms));
        if !self.was_live || now_ms.saturating_sub(since_ms) < TIMEOUT_MS {
            return None;
        }
        self.silent_since_ms = Some(now_ms);
        if self.unresponsive_node.is_none() {
            self.unresponsive_node = Some(observed.clone());
            self.tried_members.insert(observed.clone());
        }
        let next = members.find(|member| !self.tried_members.contains(*member));
        match next {
            Some(member) => _ = self.tried_members.insert(member.clone()),
            None => self.tried_members = Set::new(),
        }
        next
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failover_tries_each_other_member_and_then_the_original_node() {
        let members = ["a", "b", "c"].map(|name| NodeId::new(name).expect("a valid name"));
        let mut failover = Failover::default();
        let mut at = |now_ms| {
            let next = failover.on_timeout(&members[0], members.iter(), 0, now_ms);
            next.map(|id| id.as_str().to_owned())
        };
        assert_eq!([0, 9_000].map(&mut at), [None, None], "there is no failover before the first response");
        assert_eq!(failover.on_message(&members[0]), None);
        let mut at = |now_ms| {
            let next = failover.on_timeout(&members[0], members.iter(), 0, now_ms);
            next.map(|id| id.as_str().to_owned())
        };
        let tried_members = [10_000, 12_999, 13_000, 15_000, 16_000, 19_000, 22_000].map(&mut at);
        assert_eq!(tried_members.map(|name| name.unwrap_or_default()), ["", "", "b", "", "c", "", "a"]);
        assert_eq!(failover.on_message(&members[2]).as_ref(), Some(&members[0]), "c replaces a");
        assert_eq!(failover.on_message(&members[2]), None, "the failover is reported only once");
    }

    #[test]
    fn tab_suspension_does_not_trigger_failover() {
        let members = ["a", "b"].map(|name| NodeId::new(name).expect("a valid name"));
        let mut failover = Failover::default();
        failover.on_message(&members[0]);
        assert_eq!(failover.on_timeout(&members[0], members.iter(), 0, 10_000), None);
        failover.on_suspended(60_000);
        assert_eq!(failover.on_timeout(&members[0], members.iter(), 0, 72_999), None);
        assert_eq!(failover.on_timeout(&members[0], members.iter(), 0, 73_000), Some(&members[1]));
    }
}
