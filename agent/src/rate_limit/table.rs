//! One node's view of one rate limit.

use super::page::{self, SLOTS_MAX, Slot};
use crate::write::is_active_member;
use rumormill_core::store::{Key, Reading, Value};
use rumormill_core::{Duration, Engine, Instant, NodeId, Store};
use std::collections::{BTreeMap, VecDeque};

/// The start of the keys of all pages. Listings and watches omit them.
pub const RATE_PREFIX: &str = "rumormill:rate:";

/// How long a page outlives its window, so that a node with a slow clock still counts it.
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
    /// The start of the keys of all nodes' pages.
    prefix: String,
    /// The start of the keys of this node's pages, which the page's number follows.
    own_prefix: String,
    window_length: Duration,
    users_max: usize,
    /// The latest pages of other nodes, of any window. The store shares their bytes.
    remote_pages: BTreeMap<Key, Value>,
    window: Window,
}

/// The counts of one window.
#[derive(Debug, Default)]
struct Window {
    /// The number of whole windows since the Unix epoch.
    number: u64,
    users: BTreeMap<u64, UserCount>,
    own_pages: Vec<OwnPage>,
    /// All earlier pages are full.
    first_open_page: usize,
    /// The pages with counts that are not in the store, oldest first.
    unpublished_pages: VecDeque<usize>,
}

#[derive(Debug, Default)]
struct UserCount {
    /// The sum over all nodes.
    total: u32,
    /// The page with this node's count, if it has admitted a request.
    own_page: Option<u32>,
}

#[derive(Debug, Default)]
struct OwnPage {
    slots: Vec<Slot>,
    is_unpublished: bool,
}

impl RateTable {
    /// Creates the table from the pages in `store`, including those of this node's earlier starts.
    pub fn new(name: &str, window_length: Duration, users_max: u32, store: &Store, unix: Instant) -> Self {
        let prefix = format!("{RATE_PREFIX}{name}:{}:", window_length.as_millis());
        let own_id: &NodeId = &store.writer().node;
        let mut table = Self {
            own_prefix: format!("{prefix}{own_id}:"),
            prefix: prefix.clone(),
            window_length,
            users_max: users_max as usize,
            remote_pages: BTreeMap::new(),
            window: Window::default(),
        };
        table.select_window(unix);
        for entry in store.iter_from(&prefix).take_while(|entry| entry.key.as_str().starts_with(&prefix)) {
            let Reading::Register { value, .. } = entry.reading else { continue };
            match table.own_page_number(&entry.key) {
                Some(number) if number < table.pages_max() => table.window.adopt_own_page(number, value),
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
        if !has_capacity || !self.window.count_request(user.0, self.pages_max()) {
            return RateDecision::TooManyUsers { retry_after };
        }
        RateDecision::Allowed { remaining: limit - total.unwrap_or(0) - 1 }
    }

    /// Reads a key under the [prefix](Self::key_prefix) again.
    pub fn on_key_changed(&mut self, key: &Key, store: &Store) {
        if self.own_page_number(key).is_some() {
            return;
        }
        let Some(page) = store.register(key) else {
            self.remote_pages.remove(key);
            return;
        };
        let previous = self.remote_pages.insert(key.clone(), page.clone());
        let slots = page::decode(page, self.window.number);
        // A node whose clock is ahead reuses the page early. Its earlier counts still apply here.
        if slots.is_empty() {
            return;
        }
        if let Some(previous) = previous {
            self.window.subtract(&page::decode(&previous, self.window.number));
        }
        self.window.add(&slots);
    }

    pub fn has_unpublished_pages(&self) -> bool {
        !self.window.unpublished_pages.is_empty()
    }

    /// Writes at most `pages_max` changed pages to the store.
    pub fn publish(&mut self, engine: &mut Engine<Store>, pages_max: usize, now: Instant) {
        let ttl = self.window_end().since(engine.state().unix(now)).min(self.window_length) + TTL_MARGIN;
        let is_member = is_active_member(engine);
        for _ in 0..pages_max {
            let Some(number) = self.window.unpublished_pages.pop_front() else { return };
            let own_page = &mut self.window.own_pages[number];
            own_page.is_unpublished = false;
            if !is_member {
                continue;
            }
            let key = Key::new(&format!("{}{number}", self.own_prefix)).expect("the names are short");
            let value = page::encode(self.window.number, &own_page.slots);
            // The key is reserved, so it cannot hold another kind of value.
            let _ = engine.set(&key, value, Some(ttl), now);
        }
    }

    /// Starts another window if `unix` is outside the current one. The clock may also have moved backwards.
    fn select_window(&mut self, unix: Instant) {
        let number = unix.as_micros() / self.window_length.as_micros();
        if number == self.window.number {
            return;
        }
        self.window = Window { number, ..Window::default() };
        for remote_page in self.remote_pages.values() {
            self.window.add(&page::decode(remote_page, number));
        }
    }

    fn window_end(&self) -> Instant {
        Instant::from_micros((self.window.number + 1) * self.window_length.as_micros())
    }

    fn own_page_number(&self, key: &Key) -> Option<usize> {
        key.as_str().strip_prefix(&self.own_prefix)?.parse().ok()
    }

    fn pages_max(&self) -> usize {
        self.users_max.div_ceil(SLOTS_MAX)
    }
}

impl Window {
    /// Returns `false` if the user needs a slot, and all of this node's pages are full.
    fn count_request(&mut self, user: u64, pages_max: usize) -> bool {
        let known_page = self.users.get(&user).and_then(|count| count.own_page);
        let known_page = known_page.map(|number| number as usize);
        let Some(number) = known_page.or_else(|| self.allocate_slot(user, pages_max)) else { return false };
        let count = self.users.entry(user).or_default();
        count.total += 1;
        count.own_page = Some(number as u32);
        let own_page = &mut self.own_pages[number];
        let slot = own_page.slots.iter_mut().find(|slot| slot.user == user).expect("the user has a slot");
        slot.count += 1;
        if !own_page.is_unpublished {
            own_page.is_unpublished = true;
            self.unpublished_pages.push_back(number);
        }
        true
    }

    /// Adds an empty slot, and returns the number of its page.
    fn allocate_slot(&mut self, user: u64, pages_max: usize) -> Option<usize> {
        while self.own_pages.get(self.first_open_page).is_some_and(|page| page.slots.len() == SLOTS_MAX) {
            self.first_open_page += 1;
        }
        if self.first_open_page >= pages_max {
            return None;
        }
        if self.first_open_page == self.own_pages.len() {
            self.own_pages.push(OwnPage::default());
        }
        self.own_pages[self.first_open_page].slots.push(Slot { user, count: 0 });
        Some(self.first_open_page)
    }

    fn adopt_own_page(&mut self, number: usize, page: &Value) {
        let slots = page::decode(page, self.number);
        self.add(&slots);
        for slot in &slots {
            self.users.entry(slot.user).or_default().own_page = Some(number as u32);
        }
        if self.own_pages.len() <= number {
            self.own_pages.resize_with(number + 1, OwnPage::default);
        }
        self.own_pages[number].slots = slots;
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
