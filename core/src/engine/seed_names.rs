//! Decides which addresses of a seed's name the engine joins.
//!
//! A name may resolve to many nodes, including this one. Its records change, and a new name may be incomplete at first,
//! which would otherwise leave early nodes isolated permanently. The driver therefore resolves it for as long as the node runs.

use super::Engine;
use crate::id::Address;
use crate::state::State;
use crate::time::Instant;
use alloc::collections::BTreeSet;
use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

/// Resolution interval while the node is not ready or has no active peers. Service records typically have a TTL of 5 to 30 s.
pub const LOOKUP_INTERVAL: Duration = Duration::from_secs(5);

/// Resolution interval at other times, as a multiple of [`LOOKUP_INTERVAL`].
const LOOKUP_INTERVAL_FACTOR: u64 = 4;

/// A join address whose host is a name, and those of its addresses that the engine has as seeds.
#[derive(Debug, Clone)]
pub struct SeedName {
    address: Address,
    seeds: Vec<Address>,
}

impl SeedName {
    /// Records the first lookup. A name that does not resolve yet is a seed itself.
    pub fn new(address: Address, found: Vec<Address>) -> Self {
        let seeds = if found.is_empty() { vec![address.clone()] } else { found };
        Self { address, seeds }
    }

    pub fn seeds(&self) -> &[Address] {
        &self.seeds
    }

    /// Joins the new addresses of a lookup, and drops those that have disappeared. Returns the new ones. A failed lookup changes nothing.
    ///
    /// `endpoint` returns equal values for two addresses of the same socket.
    pub fn update<E: Ord>(
        &mut self,
        found: Vec<Address>,
        endpoint: fn(&Address) -> Option<E>,
        engine: &mut Engine<impl State>,
        now: Instant,
    ) -> &[Address] {
        if found.is_empty() {
            return &[];
        }
        for gone in self.seeds.extract_if(.., |seed| !found.contains(seed)) {
            engine.forget_seed(&gone);
        }
        let active = engine.members().iter().filter(|member| member.status.is_active());
        let members: BTreeSet<E> = active.filter_map(|member| endpoint(member.address.as_ref()?)).collect();
        let kept_count = self.seeds.len();
        for address in found {
            let is_member = endpoint(&address).is_some_and(|endpoint| members.contains(&endpoint));
            if !is_member && !self.seeds.contains(&address) {
                engine.join(address.clone(), now);
                self.seeds.push(address);
            }
        }
        &self.seeds[kept_count..]
    }
}

/// Reports to the engine whether one of the names has never resolved, and so may have further addresses.
pub fn report_unresolved<'a>(names: impl IntoIterator<Item = &'a SeedName>, engine: &mut Engine<impl State>) {
    let is_unresolved = names.into_iter().any(|name| name.seeds.contains(&name.address));
    engine.set_has_unresolved_seed(is_unresolved);
}

/// Returns `true` if the names must be resolved after this number of [`LOOKUP_INTERVAL`]s.
pub fn is_lookup_due(interval_count: u64, engine: &Engine<impl State>) -> bool {
    let mut others = engine.members().iter().filter(|member| member.id != *engine.id());
    let needs_seeds = !engine.sync_status().is_ready || !others.any(|member| member.status.is_active());
    needs_seeds || interval_count.is_multiple_of(LOOKUP_INTERVAL_FACTOR)
}
