//! One node's view of one rate limit.

use super::segment::{self, SLOTS_MAX, Slot};
use crate::LOG_TARGET;
use crate::agent::Agent;
use crate::keys::write::is_active_member;
use rumormill_core::store::{Key, RATE_PREFIX, Reading, Value};
use rumormill_core::{Duration, Instant, NodeId, Store};
use std::collections::{BTreeMap, VecDeque};
use std::mem;
use tracing::warn;

/// The usage of the store's limits from which counts no longer grow it. It is below the level of the first warning.
const STORE_USAGE_MAX: f64 = 0.7;

/// How long a segment outlives its window, so that a node with a slow clock still counts it.
const TTL_MARGIN: Duration = Duration::from_secs(60);

/// The outcome of a request to a rate limit.
#[non_exhaustive]
#[must_use]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RateDecision {
    /// The request is within the limit, and has been counted.
    #[non_exhaustive]
    Allowed {
        /// The number of further requests that the user can make in this window.
        remaining: u32,
    },
    /// The user has reached the limit. The request has not been counted.
    #[non_exhaustive]
    Denied {
        /// The time until the next window.
        retry_after: std::time::Duration,
    },
    /// This window already has the maximum number of users, so the request cannot be counted.
    #[non_exhaustive]
    TooManyUsers {
        /// The time until the next window.
        retry_after: std::time::Duration,
    },
}

impl RateDecision {
    /// Returns `true` if the request is within the limit.
    pub fn is_allowed(self) -> bool {
        matches!(self, Self::Allowed { .. })
    }

    /// Returns the time until the next window, or `None` if the request is allowed.
    pub fn retry_after(self) -> Option<std::time::Duration> {
        match self {
            Self::Allowed { .. } => None,
            Self::Denied { retry_after } | Self::TooManyUsers { retry_after } => Some(retry_after),
        }
    }
}

/// Identifies a user. All nodes must compute it in the same way.
#[derive(Debug, Clone, Copy)]
pub struct UserHash(pub u64);

#[derive(Debug)]
pub struct RateTable {
    /// The start of the keys of all nodes' segments.
    prefix: String,
    /// The start of the keys of this node's segments, which the segment's number follows.
    own_prefix: String,
    window_length: Duration,
    users_max: usize,
    /// The latest segments of other nodes, of any window. The store shares their bytes.
    remote_segments: BTreeMap<Key, Value>,
    window: Window,
}

/// The counts of one window.
#[derive(Debug, Default)]
struct Window {
    /// The number of whole windows since the Unix epoch.
    number: u64,
    users: BTreeMap<u64, UserCount>,
    own_segments: Vec<OwnSegment>,
    /// All earlier segments are full.
    first_open_segment: usize,
    /// The segments with counts that are not in the store, oldest first.
    unpublished_segments: VecDeque<usize>,
    /// Whether the store has lacked the space for a segment.
    has_withheld_counts: bool,
}

#[derive(Debug, Default)]
struct UserCount {
    /// The sum over all nodes.
    total: u32,
    /// The segment with this node's count, if it has admitted a request.
    own_segment: Option<u32>,
}

#[derive(Debug, Default)]
struct OwnSegment {
    slots: Vec<Slot>,
    is_unpublished: bool,
}

impl RateTable {
    /// Creates the table from the segments in `store`, including those of this node's earlier starts.
    pub fn new(name: &str, window_length: Duration, users_max: u32, store: &Store, unix: Instant) -> Self {
        let prefix = format!("{RATE_PREFIX}{name}:{}:", window_length.as_millis());
        let own_id: &NodeId = &store.writer().node;
        let mut table = Self {
            own_prefix: format!("{prefix}{own_id}:"),
            prefix: prefix.clone(),
            window_length,
            users_max: users_max as usize,
            remote_segments: BTreeMap::new(),
            window: Window::default(),
        };
        table.select_window(unix);
        for entry in store.iter_from(&prefix).take_while(|entry| entry.key.as_str().starts_with(&prefix)) {
            let Reading::Register { value, .. } = entry.reading else { continue };
            match table.own_segment_number(&entry.key) {
                Some(number) if number < table.segments_max() => {
                    table.window.adopt_own_segment(number, value)
                }
                Some(_) => {}
                None => table.on_key_changed(&entry.key, store),
            }
        }
        table
    }

    pub fn key_prefix(&self) -> &str {
        &self.prefix
    }

    /// Counts a request if the user has made fewer than `limit` in the window at `unix`.
    pub fn check(&mut self, user: UserHash, limit: u32, unix: Instant) -> RateDecision {
        self.select_window(unix);
        let retry_after = std::time::Duration::from_micros(self.window_end().since(unix).as_micros());
        let total = self.window.users.get(&user.0).map(|count| count.total);
        if total.unwrap_or(0) >= limit {
            return RateDecision::Denied { retry_after };
        }
        let has_capacity = total.is_some() || self.window.users.len() < self.users_max;
        if !has_capacity || !self.window.count_request(user.0, self.segments_max()) {
            return RateDecision::TooManyUsers { retry_after };
        }
        RateDecision::Allowed { remaining: limit - total.unwrap_or(0) - 1 }
    }

    /// Reads a key under the [prefix](Self::key_prefix) again.
    pub fn on_key_changed(&mut self, key: &Key, store: &Store) {
        if self.own_segment_number(key).is_some() {
            return;
        }
        let (previous, slots) = match store.register(key) {
            Some(segment) => {
                let previous = self.remote_segments.insert(key.clone(), segment.clone());
                let slots = segment::decode(segment, self.window.number);
                // A node whose clock is ahead reuses the segment early. Its earlier counts still apply here.
                if slots.is_empty() {
                    return;
                }
                (previous, slots)
            }
            None => (self.remote_segments.remove(key), Vec::new()),
        };
        if let Some(previous) = previous {
            self.window.subtract(&segment::decode(&previous, self.window.number));
        }
        self.window.add(&slots);
    }

    pub fn has_unpublished_segments(&self) -> bool {
        !self.window.unpublished_segments.is_empty()
    }

    /// Writes at most `segments_max` changed segments to the store. Counts must never make ordinary writes fail, so those that would
    /// grow a nearly full store stay on this node.
    pub fn publish(&mut self, agent: &mut Agent, segments_max: usize, now: Instant) {
        let unix = agent.engine.state().unix(now);
        let ttl = self.window_end().since(unix).min(self.window_length) + TTL_MARGIN;
        for _ in 0..segments_max {
            let Some(number) = self.window.unpublished_segments.pop_front() else { return };
            let own_segment = &mut self.window.own_segments[number];
            own_segment.is_unpublished = false;
            if !is_active_member(&agent.engine) {
                continue;
            }
            let key = Key::new(&format!("{}{number}", self.own_prefix)).expect("the names are short");
            let value = segment::encode(self.window.number, &own_segment.slots);
            let store = agent.engine.state();
            let (usage, setting) = agent.capacity.highest_usage_and_setting(store);
            if usage < STORE_USAGE_MAX
                || store.register(&key).is_some_and(|stored| stored.len() >= value.len())
            {
                // The key is reserved, so it cannot contain another kind of value.
                let _ = agent.engine_mut(now).set(&key, value, Some(ttl), now);
            } else if !mem::replace(&mut self.window.has_withheld_counts, true) {
                warn!(target: LOG_TARGET, node = %agent.engine.id(), limit = setting, "the store is too full to share the counts of further users, so each node limits them alone; raise the store's limit");
            }
        }
    }

    /// Starts another window if `unix` is outside the current one.
    fn select_window(&mut self, unix: Instant) {
        let number = unix.as_micros() / self.window_length.as_micros();
        // A small step of the clock must not reopen the previous window, but a corrected clock must not block users for days.
        if number == self.window.number || number + 1 == self.window.number {
            return;
        }
        self.window = Window { number, ..Window::default() };
        for remote_segment in self.remote_segments.values() {
            self.window.add(&segment::decode(remote_segment, number));
        }
    }

    fn window_end(&self) -> Instant {
        Instant::from_micros((self.window.number + 1) * self.window_length.as_micros())
    }

    fn own_segment_number(&self, key: &Key) -> Option<usize> {
        key.as_str().strip_prefix(&self.own_prefix)?.parse().ok()
    }

    fn segments_max(&self) -> usize {
        self.users_max.div_ceil(SLOTS_MAX)
    }
}

impl Window {
    /// Increments the user's count. Returns `false` if that needs a slot, and all of this node's segments are full.
    fn count_request(&mut self, user: u64, segments_max: usize) -> bool {
        let known_segment = self.users.get(&user).and_then(|count| count.own_segment);
        let known_segment = known_segment.map(|number| number as usize);
        let Some(number) = known_segment.or_else(|| self.allocate_slot(user, segments_max)) else {
            return false;
        };
        let count = self.users.entry(user).or_default();
        count.total += 1;
        count.own_segment = Some(number as u32);
        let own_segment = &mut self.own_segments[number];
        let slot = own_segment.slots.iter_mut().find(|slot| slot.user == user).expect("the user has a slot");
        slot.count += 1;
        if !own_segment.is_unpublished {
            own_segment.is_unpublished = true;
            self.unpublished_segments.push_back(number);
        }
        true
    }

    /// Adds an empty slot, and returns the number of its segment.
    fn allocate_slot(&mut self, user: u64, segments_max: usize) -> Option<usize> {
        while self
            .own_segments
            .get(self.first_open_segment)
            .is_some_and(|segment| segment.slots.len() == SLOTS_MAX)
        {
            self.first_open_segment += 1;
        }
        if self.first_open_segment >= segments_max {
            return None;
        }
        if self.first_open_segment == self.own_segments.len() {
            self.own_segments.push(OwnSegment::default());
        }
        self.own_segments[self.first_open_segment].slots.push(Slot { user, count: 0 });
        Some(self.first_open_segment)
    }

    fn adopt_own_segment(&mut self, number: usize, segment: &Value) {
        let slots = segment::decode(segment, self.number);
        self.add(&slots);
        for slot in &slots {
            self.users.entry(slot.user).or_default().own_segment = Some(number as u32);
        }
        if self.own_segments.len() <= number {
            self.own_segments.resize_with(number + 1, OwnSegment::default);
        }
        self.own_segments[number].slots = slots;
    }

    fn add(&mut self, slots: &[Slot]) {
        for slot in slots {
            let count = self.users.entry(slot.user).or_default();
            count.total = count.total.saturating_add(slot.count);
        }
    }

    fn subtract(&mut self, slots: &[Slot]) {
        for slot in slots {
            let count = self.users.entry(slot.user).or_default();
            count.total = count.total.saturating_sub(slot.count);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::Generation;

    #[test]
    fn step_of_the_clock_into_the_previous_window_keeps_the_counts() {
        let at = |seconds| Instant::ZERO + Duration::from_secs(seconds);
        let store = Store::new(NodeId::new("a").expect("a valid name"), Generation(1));
        let mut table = RateTable::new("api", Duration::from_secs(60), 10, &store, at(6_000));
        let allowed =
            [6_000, 5_999, 6_001, 600].map(|time| table.check(UserHash(1), 1, at(time)).is_allowed());
        assert_eq!(allowed, [true, false, false, true]);
    }
}
