//! Members that were purged while they were down, and when to dial each of them again.
//!
//! If a partition outlasts `forget_us`, the two sides purge each other from their member lists. This list
//! lets them reconnect without a live seed. Members that left, or that an operator removed, are not in it.

use super::member::{Member, Status};
use crate::config::Tuning;
use crate::id::NodeId;
use crate::rng::Rng;
use crate::time::{Duration, Instant};
use alloc::vec::Vec;

/// Maximum number of entries. A partition heals as long as one node remembers one member of the other side.
const REDIALS_MAX: usize = 64;

/// Maximum delay between two attempts to dial a purged member in a small cluster. The backoff for seeds has
/// the same maximum.
const BACKOFF_MAX: Duration = Duration::from_secs(30);

/// The redial list, in the order in which the members were purged.
#[derive(Debug, Clone, Default)]
pub(crate) struct Redials(Vec<Redial>);

#[derive(Debug, Clone)]
struct Redial {
    /// The member's last record, without tags and services.
    member: Member,
    attempts: u32,
    retry_at: Instant,
}

impl Redials {
    /// Adds a purged member if it was down and has an address. Evicts the oldest entry if the list is full.
    pub(super) fn add(&mut self, member: &Member) {
        if member.status != Status::Down || member.is_client() {
            return;
        }
        if self.0.len() == REDIALS_MAX {
            self.0.remove(0);
        }
        let member = Member { metadata: Default::default(), ..member.clone() };
        self.0.push(Redial { member, attempts: 0, retry_at: Instant::ZERO });
    }

    pub(crate) fn remove(&mut self, id: &NodeId) {
        self.0.retain(|redial| redial.member.id != *id);
    }

    pub(crate) fn get(&self, id: &NodeId) -> Option<&Member> {
        self.iter().find(|member| member.id == *id)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Member> {
        self.0.iter().map(|redial| &redial.member)
    }

    /// Returns the member whose attempt is most overdue, and schedules its next attempt.
    ///
    /// The delay doubles up to `BACKOFF_MAX`, or up to one round per `active` member if that is longer. A
    /// large cluster as a whole therefore dials a dead address about once per round.
    pub(crate) fn take_due(
        &mut self,
        tuning: &Tuning,
        active: u32,
        rng: &mut Rng,
        now: Instant,
    ) -> Option<Member> {
        let next = self.0.iter_mut().min_by_key(|redial| redial.retry_at);
        let redial = next.filter(|redial| redial.retry_at <= now)?;
        redial.attempts = (redial.attempts + 1).min(16);
        let longest = BACKOFF_MAX.max(tuning.interval_us * u64::from(active));
        let delay = longest.min(tuning.interval_us * (1 << redial.attempts));
        redial.retry_at = now + rng.jitter(delay, tuning.jitter_percent);
        Some(redial.member.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{Address, Generation};

    #[test]
    fn full_list_evicts_the_oldest_entry() {
        let id = |number: usize| NodeId::new(&alloc::format!("n{number}")).expect("valid");
        let address = Address::new("ws://somewhere/gossip").expect("valid");
        let mut redials = Redials::default();
        for number in 0..=REDIALS_MAX {
            redials.add(&Member::new(id(number), Generation(1), Status::Down, Some(address.clone())));
        }
        assert_eq!(redials.iter().count(), REDIALS_MAX);
        assert!(redials.get(&id(0)).is_none());
        assert!(redials.get(&id(REDIALS_MAX)).is_some());
    }
}
