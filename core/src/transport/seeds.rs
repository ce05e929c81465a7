//! The seed list: the addresses through which this node joins, the node that responded at each, and the retry
//! backoff. The engine decides whether a seed needs to be dialled.

use crate::config::Tuning;
use crate::hash;
use crate::id::{Address, NodeId};
use crate::rng::Rng;
use crate::time::{Duration, Instant};
use crate::wire::CloseCode;
use alloc::vec::Vec;

/// Maximum delay between two attempts to dial a seed.
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Time without a further refusal after which a seed no longer counts as refusing. It is dialled several times in that period.
const REFUSAL_TTL: Duration = Duration::from_secs(20);

/// Number of immediate redials of a seed that has led to this node itself. A load balancer then chooses another node, before this
/// one assumes that it is alone.
const SELF_REDIALS: u32 = 3;

#[derive(Debug, Clone, Default)]
pub(crate) struct Seeds {
    /// The seeds, in the order in which they were added.
    list: Vec<Seed>,
    /// Whether one of them is a name that the driver could not resolve to its addresses.
    pub(crate) has_unresolved_name: bool,
}

/// A join address.
#[derive(Debug, Clone)]
pub(crate) struct Seed {
    pub(crate) address: Address,
    /// The node that last responded at this address.
    pub(crate) last_responder: Option<NodeId>,
    failures: u32,
    retry_at: Instant,
    /// Whether the address has led only to this node itself. A load balancer may still lead to another.
    pub(crate) is_self: bool,
    /// The number of times that it has led to this node.
    self_responses: u32,
    /// When a node of another cluster last refused this node at the address.
    refused_at: Option<Instant>,
    /// Whether an operator has added the address to a running node.
    pub(crate) is_requested: bool,
    /// Whether the address is only a contact that an earlier generation has saved.
    is_contact: bool,
    /// The number of dials that led to a node that was already connected.
    duplicate_links: u32,
    /// When the address may be dialled again although its last responder is connected.
    pub(crate) next_duplicate_dial_at: Instant,
}

impl Seed {
    /// Returns the URL of a seed whose name has been resolved, and whether the IP address in its fragment is IPv6.
    fn pinned_family(&self) -> Option<(&str, bool)> {
        let (url, number) = self.address.as_str().split_once('#')?;
        Some((url, number.contains(':')))
    }
}

impl Seeds {
    pub(crate) fn add(&mut self, address: Address) {
        if let Some(seed) = self.find_mut(&address) {
            seed.is_contact = false;
        } else {
            self.list.push(Seed {
                address,
                last_responder: None,
                failures: 0,
                retry_at: Instant::ZERO,
                is_self: false,
                self_responses: 0,
                refused_at: None,
                is_requested: false,
                is_contact: false,
                duplicate_links: 0,
                next_duplicate_dial_at: Instant::ZERO,
            });
        }
    }

    pub(crate) fn contains(&self, address: &Address) -> bool {
        self.list.iter().any(|seed| seed.address == *address)
    }

    pub(crate) fn remove(&mut self, address: &Address) {
        self.list.retain(|seed| seed.address != *address);
    }

    /// Removes the address unless it is a configured seed.
    pub(crate) fn remove_unless_configured(&mut self, address: &Address) {
        self.list.retain(|seed| seed.address != *address || !(seed.is_contact || seed.is_requested));
    }

    /// Returns the seeds that are not in backoff.
    pub(crate) fn due_for_dial(&self, now: Instant) -> impl Iterator<Item = &Seed> {
        self.list.iter().filter(move |seed| now >= seed.retry_at)
    }

    /// Returns the seeds that are configured, or that an operator has added.
    pub(crate) fn given(&self) -> impl Iterator<Item = &Seed> {
        self.list.iter().filter(|seed| !seed.is_contact)
    }

    pub(crate) fn on_refused(&mut self, address: &Address, now: Instant) {
        if let Some(seed) = self.find_mut(address) {
            seed.refused_at = Some(now);
        }
    }

    /// Returns a configured seed at which another cluster has recently refused this node.
    pub(crate) fn refusing(&self, now: Instant) -> Option<&Address> {
        let mut configured = self.given().filter(|seed| !seed.is_requested);
        configured
            .find(|seed| seed.refused_at.is_some_and(|at| now < at + REFUSAL_TTL))
            .map(|seed| &seed.address)
    }

    /// Records a failed attempt and schedules the next one with exponential backoff.
    pub(crate) fn on_dial_failed(&mut self, address: &Address, tuning: &Tuning, rng: &mut Rng, now: Instant) {
        if let Some(seed) = self.find_mut(address) {
            seed.failures += 1;
            let pause = tuning.interval_us * (1 << seed.failures.min(10));
            seed.retry_at = now + rng.jitter(pause.min(PAUSE_MAX), tuning.jitter_percent);
        }
    }

    /// Ends the backoff of the latest failure no later than `at`. A backoff that is cut short does not double the next one,
    /// unless the link was refused, which is likely to recur.
    pub(crate) fn limit_backoff(&mut self, address: &Address, refusal: Option<CloseCode>, at: Instant) {
        if let Some(seed) = self.find_mut(address)
            && at < seed.retry_at
        {
            seed.retry_at = at;
            if refusal.is_none() {
                seed.failures = seed.failures.saturating_sub(1);
            }
        }
    }

    /// Schedules the next attempt for `until`.
    pub(crate) fn postpone(&mut self, address: &Address, until: Instant) {
        if let Some(seed) = self.find_mut(address) {
            seed.retry_at = until;
        }
    }

    /// Records that a node of this cluster responded at the address.
    pub(crate) fn on_node_responded(&mut self, address: &Address, node: &NodeId) {
        if let Some(seed) = self.find_mut(address) {
            seed.failures = 0;
            seed.is_self = false;
            seed.last_responder = Some(node.clone());
        }
    }

    /// Records that the address led to a connected node again. The backoff grows to half an hour, because a load balancer may
    /// always choose that node.
    pub(crate) fn on_duplicate_link(&mut self, address: &Address, now: Instant) {
        if let Some(seed) = self.find_mut(address) {
            seed.duplicate_links = (seed.duplicate_links + 1).min(27);
            // With equal pauses, two sites would alternate at a round-robin balancer, and each would keep getting its first hub.
            let pause_ms_max = 4_000 << (seed.duplicate_links / 3);
            let pause_ms = hash::part(address.as_str(), &[now.as_micros()]) % pause_ms_max;
            seed.next_duplicate_dial_at = now + Duration::from_millis(pause_ms);
        }
    }

    /// Ends the backoff of [`Self::on_duplicate_link`].
    pub(crate) fn forget_duplicate_links(&mut self) {
        for seed in &mut self.list {
            seed.duplicate_links = 0;
            seed.next_duplicate_dial_at = Instant::ZERO;
        }
    }

    pub(crate) fn mark_as_contact(&mut self, address: &Address) {
        if let Some(seed) = self.find_mut(address) {
            seed.is_contact = true;
        }
    }

    /// Like [`Self::other_addresses`], without the saved contacts.
    pub(crate) fn configured_addresses(&self) -> impl Iterator<Item = &Address> {
        self.list.iter().filter(|seed| !seed.is_self && !seed.is_contact).map(|seed| &seed.address)
    }

    /// Returns the seeds from which the node can expect a response. These exclude itself and its saved contacts.
    pub(crate) fn expected(&self) -> impl Iterator<Item = &Seed> {
        self.list.iter().filter(|seed| !seed.is_self && !seed.is_contact && !self.is_in_unused_family(seed))
    }

    /// Returns `true` if the seed has not responded, but all addresses of its name in the other IP family have. Nodes often listen on
    /// only one of the families of a name such as `localhost`.
    fn is_in_unused_family(&self, seed: &Seed) -> bool {
        let (None, Some((url, is_ipv6))) = (&seed.last_responder, seed.pinned_family()) else { return false };
        let mut others =
            self.list.iter().filter(|other| other.pinned_family() == Some((url, !is_ipv6))).peekable();
        others.peek().is_some() && others.all(|other| other.is_self || other.last_responder.is_some())
    }

    pub(crate) fn mark_as_requested(&mut self, address: &Address) {
        if let Some(seed) = self.find_mut(address) {
            seed.is_requested = true;
        }
    }

    /// Returns `true` if no node has responded yet at one of the addresses with which this node started.
    pub(crate) fn has_unanswered_from_startup(&self) -> bool {
        self.list.iter().any(|seed| !seed.is_requested && !seed.is_self && seed.last_responder.is_none())
    }

    /// Records that the address has led to this node itself.
    pub(crate) fn mark_as_own_address(&mut self, address: &Address) {
        if let Some(seed) = self.find_mut(address) {
            seed.is_self = seed.last_responder.is_none();
            seed.self_responses = seed.self_responses.saturating_add(1);
        }
    }

    /// Returns `true` if the address, which has just led to this node, is worth another dial without a backoff.
    pub(crate) fn allows_immediate_redial(&self, address: &Address) -> bool {
        let is_early =
            |seed: &Seed| seed.address == *address && (1..=SELF_REDIALS).contains(&seed.self_responses);
        self.given().all(|seed| seed.is_self) && self.list.iter().any(is_early)
    }

    /// Returns the node that last responded at the address.
    pub(crate) fn last_responder_at<'a>(&'a self, address: &Address, own: &'a NodeId) -> Option<&'a NodeId> {
        let seed = self.list.iter().find(|seed| seed.address == *address)?;
        if seed.is_self { Some(own) } else { seed.last_responder.as_ref() }
    }

    /// Returns the addresses that are not known to lead to this node itself.
    pub(crate) fn other_addresses(&self) -> impl Iterator<Item = &Address> {
        self.list.iter().filter(|seed| !seed.is_self).map(|seed| &seed.address)
    }

    /// Returns the addresses at which no node has responded yet.
    pub(crate) fn unanswered(&self) -> impl Iterator<Item = &Address> {
        self.list
            .iter()
            .filter(|seed| !seed.is_self && seed.last_responder.is_none())
            .map(|seed| &seed.address)
    }

    /// Returns `true` if every seed leads to this node itself.
    pub(crate) fn are_all_self(&self) -> bool {
        self.list.iter().all(|seed| seed.is_self)
    }

    pub(crate) fn contains_self(&self) -> bool {
        self.list.iter().any(|seed| seed.is_self)
    }

    /// Returns `true` if another node has responded at one of the addresses.
    pub(crate) fn has_any_responded(&self) -> bool {
        self.list.iter().any(|seed| seed.last_responder.is_some())
    }

    fn find_mut(&mut self, address: &Address) -> Option<&mut Seed> {
        self.list.iter_mut().find(|seed| seed.address == *address)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempts_without_a_backoff_do_not_delay_later_ones() {
        let mut seeds = Seeds::default();
        let mut rng = Rng::new(1);
        let tuning = Tuning { jitter_percent: 0, ..Tuning::default() };
        let address = Address::new("ws://a:1/").expect("valid");
        seeds.add(address.clone());
        for _ in 0..10 {
            seeds.on_dial_failed(&address, &tuning, &mut rng, Instant::ZERO);
            seeds.limit_backoff(&address, None, Instant::ZERO);
        }
        seeds.on_dial_failed(&address, &tuning, &mut rng, Instant::ZERO);
        assert_eq!(seeds.due_for_dial(Instant::ZERO + Duration::from_secs(2)).count(), 1);
    }

    #[test]
    fn name_needs_responses_in_only_one_ip_family() {
        let address = |number: &str| Address::new(&alloc::format!("ws://nodes:1/#{number}")).expect("valid");
        let mut seeds = Seeds::default();
        for number in ["10.0.0.1", "10.0.0.2", "fd00::1", "fd00::2"] {
            seeds.add(address(number));
        }
        seeds.mark_as_own_address(&address("10.0.0.1"));
        assert_eq!(seeds.expected().count(), 3);
        seeds.on_node_responded(&address("10.0.0.2"), &NodeId::new("b").expect("valid"));
        assert_eq!(seeds.expected().map(|seed| &seed.address).collect::<Vec<_>>(), [&address("10.0.0.2")]);
    }

    #[test]
    fn seed_backoff_grows_until_a_node_responds() {
        let mut seeds = Seeds::default();
        let mut rng = Rng::new(1);
        let tuning = Tuning { jitter_percent: 0, ..Tuning::default() };
        let address = Address::new("ws://a:1/").expect("valid");
        seeds.add(address.clone());
        seeds.add(address.clone());
        let due = |seeds: &Seeds, s| seeds.due_for_dial(Instant::ZERO + Duration::from_secs(s)).count();
        assert_eq!(due(&seeds, 0), 1, "duplicates are ignored");
        for pause in [2, 4, 8, 16, 30, 30] {
            seeds.on_dial_failed(&address, &tuning, &mut rng, Instant::ZERO);
            assert_eq!((due(&seeds, pause - 1), due(&seeds, pause)), (0, 1));
        }
        seeds.on_node_responded(&address, &NodeId::new("a").expect("valid"));
        seeds.on_dial_failed(&address, &tuning, &mut rng, Instant::ZERO);
        assert_eq!(due(&seeds, 2), 1);
    }

    #[test]
    fn seed_is_the_node_itself_only_until_it_leads_to_another() {
        let mut seeds = Seeds::default();
        let address = Address::new("ws://balancer:1/").expect("valid");
        let [own, other] = ["own", "other"].map(|name| NodeId::new(name).expect("valid"));
        seeds.add(address.clone());
        seeds.mark_as_own_address(&address);
        assert_eq!(seeds.last_responder_at(&address, &own), Some(&own));
        assert!(seeds.are_all_self() && seeds.allows_immediate_redial(&address));
        seeds.on_node_responded(&address, &other);
        seeds.mark_as_own_address(&address);
        assert_eq!(seeds.last_responder_at(&address, &own), Some(&other));
        assert!(!seeds.are_all_self());
    }
}
