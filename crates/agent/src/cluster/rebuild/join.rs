//! An operator's `join`, whose links follow other rules than those to configured seeds.

use crate::cluster::identity::Refusal;
use rumormill_core::identity::Intent;
use rumormill_core::{Address, Duration, Engine, Instant, LinkId, Store};

/// Time for which the links of an operator's `join` count as deliberate. The command waits for less.
const JOIN_DURATION: Duration = Duration::from_secs(15);

#[derive(Debug)]
pub(crate) struct DeliberateJoin {
    addresses: Vec<Address>,
    pub(super) intent: Intent,
    pub(super) refusal: Option<Refusal>,
    pub(super) until: Instant,
}

impl DeliberateJoin {
    pub(crate) fn new(addresses: Vec<Address>, is_merge: bool, now: Instant) -> Self {
        let intent = if is_merge { Intent::Merge } else { Intent::Join };
        Self { addresses, intent, refusal: None, until: now + JOIN_DURATION }
    }

    /// Returns the refusal that has ended this join, if it is the join of `addresses`.
    pub(crate) fn refusal_at(&self, addresses: &[Address]) -> Option<&Refusal> {
        self.refusal.as_ref().filter(|_| self.addresses == addresses)
    }

    pub(super) fn has_dialled(&self, link: LinkId, engine: &Engine<Store>) -> bool {
        engine.dialled_seed(link).is_some_and(|seed| self.addresses.contains(seed))
    }
}
