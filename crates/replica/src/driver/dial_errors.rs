//! The latest error for each address that a node has failed to connect to, which explains why the node is alone.

use crate::net::address::split_pinned_ip;
use rumormill_api::DialErrorView;
use rumormill_core::{Address, Duration, Engine, Instant, State};
use std::collections::VecDeque;

/// Maximum number of addresses. A node rarely has more than a few seeds.
const ADDRESSES_MAX: usize = 16;

/// Age from which an error is omitted. A seed that is still needed is dialled several times in that period.
const AGE_MAX: Duration = Duration::from_secs(120);

#[derive(Debug, Default)]
pub struct DialErrors {
    /// The errors, with the most recent first.
    recent: VecDeque<FailedDial>,
    /// The latest address that has rejected this node's credentials or cluster name, and the reason.
    rejection: Option<(Address, String)>,
    ignores_rejection: bool,
}

#[derive(Debug)]
struct FailedDial {
    address: Address,
    reason: String,
    failed_at: Instant,
}

impl DialErrors {
    /// Records the failure of an outgoing link. An ordinary node that has peers records only those of its seeds.
    pub fn record<S: State>(&mut self, engine: &Engine<S>, address: &Address, reason: &str, now: Instant) {
        if !engine.is_seed(address) && !engine.is_outbound_only() && !engine.linked_peers().is_empty() {
            return;
        }
        self.remove(address);
        if self.recent.len() == ADDRESSES_MAX {
            let oldest_member = self.recent.iter().rposition(|failed| !engine.is_seed(&failed.address));
            self.recent.remove(oldest_member.unwrap_or(ADDRESSES_MAX - 1));
        }
        let reason = reason.replace(char::is_control, " ");
        self.recent.push_front(FailedDial { address: address.clone(), reason, failed_at: now });
    }

    pub(crate) fn record_rejection(&mut self, address: &Address, reason: &str) {
        self.rejection = Some((address.clone(), reason.to_owned()));
    }

    /// Makes [`rejection`](Self::rejection) return `None` from now on.
    pub(crate) fn ignore_rejections(&mut self) {
        self.ignores_rejection = true;
    }

    /// Returns the latest rejection of this node's credentials, unless any peer has accepted them.
    pub fn rejection(&self) -> Option<&(Address, String)> {
        if self.ignores_rejection { None } else { self.rejection.as_ref() }
    }

    /// Returns the latest rejection if it is from a seed for which the first sync is waiting.
    pub(crate) fn rejection_by_awaited_seed<S: State>(
        &self,
        engine: &Engine<S>,
    ) -> Option<&(Address, String)> {
        self.rejection.as_ref().filter(|(seed, _)| engine.awaited_seeds().contains(seed))
    }

    pub fn remove(&mut self, address: &Address) {
        self.recent.retain(|failed| failed.address != *address);
    }

    /// Returns the recent errors, except those of the members that have connected to this node since.
    pub fn views<S: State>(&self, engine: &Engine<S>, now: Instant) -> Vec<DialErrorView> {
        let mut views = Vec::new();
        for failed in &self.recent {
            let (url, _) = split_pinned_ip(failed.address.as_str());
            let peers = engine.linked_peers();
            let mut addresses =
                peers.iter().filter_map(|peer| engine.members().member(peer)?.address.as_ref());
            let age = now.since(failed.failed_at);
            if age < AGE_MAX && !addresses.any(|address| address.as_str() == url) {
                let mut view = DialErrorView::default();
                view.address = failed.address.to_string();
                view.error.clone_from(&failed.reason);
                view.age_ms = age.as_millis();
                views.push(view);
            }
        }
        views.sort_by(|a, b| a.address.cmp(&b.address));
        views
    }
}
