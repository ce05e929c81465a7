//! Tracks the user's write requests and their outcomes. A write is not shown as successful until the node
//! acknowledges it.

use crate::live::model::values::parts;
use rumormill_api::exact::{Command, EntryView, Reply, Request};
use std::collections::VecDeque;

/// Maximum number of requests that are kept. The oldest are evicted first.
pub const REQUESTS_MAX: usize = 20;

/// A write request and its outcome.
#[derive(Debug, Clone, PartialEq)]
pub struct Asked {
    /// The request ID, which the node's response repeats.
    pub id: u64,
    pub ask: Command,
    /// Time of the request, in milliseconds on the browser's clock.
    pub at_ms: u64,
    pub fate: Fate,
}

impl Asked {
    pub fn is_done(&self) -> bool {
        matches!(self.fate, Fate::Done { .. } | Fate::Gone { .. })
    }
}

#[derive(Debug, Clone, PartialEq)]
pub enum Fate {
    Pending,
    /// The write succeeded. `entry` is the resulting entry on the node.
    Done {
        entry: EntryView,
        /// Time from the request to its response, in milliseconds.
        took_ms: u64,
    },
    /// The request succeeded, and the key now has no value.
    Gone {
        changed: bool,
        /// Time from the request to its response, in milliseconds.
        took_ms: u64,
    },
    /// The write was rejected or had no effect, for the given reason.
    Refused(String),
    /// The connection was lost before the response arrived, so the write may or may not have been applied.
    Unknown,
}

/// The most recent write requests, newest first.
#[derive(Debug, Clone, Default)]
pub struct Requests {
    asked: VecDeque<Asked>,
    next_id: u64,
}

impl Requests {
    /// Records a pending request, assigns its ID, and returns the request to send.
    pub fn ask(&mut self, ask: Command, now_ms: u64) -> Request {
        self.next_id += 1;
        let id = self.next_id;
        self.asked.truncate(REQUESTS_MAX - 1);
        self.asked.push_front(Asked { id, ask: ask.clone(), at_ms: now_ms, fate: Fate::Pending });
        Request { id, command: ask }
    }

    /// Applies a response. It is ignored unless a request with this ID is pending.
    pub fn answer(&mut self, id: u64, outcome: Reply, now_ms: u64) {
        let waiting = self.asked.iter_mut().find(|asked| asked.id == id && asked.fate == Fate::Pending);
        if let Some(asked) = waiting {
            let took_ms = now_ms.saturating_sub(asked.at_ms);
            asked.fate = match outcome {
                Reply::Done(entry) if matches!(&asked.ask, Command::Remove { element, .. } if parts(&entry.value).contains(element)) => {
                    Fate::Refused("it is still there".to_owned())
                }
                Reply::Done(entry) => Fate::Done { entry, took_ms },
                Reply::Gone { changed } => Fate::Gone { changed, took_ms },
                Reply::Shown(_) => Fate::Refused("the node answered something else".to_owned()),
                Reply::Refused(reason) => Fate::Refused(reason),
            };
        }
    }

    /// Marks the outcome of every pending request as unknown, because the connection was lost.
    pub fn interrupt(&mut self) {
        for asked in self.asked.iter_mut().filter(|asked| asked.fate == Fate::Pending) {
            asked.fate = Fate::Unknown;
        }
    }

    /// Removes the requests that succeeded.
    pub fn forget_done(&mut self) {
        self.asked.retain(|asked| !asked.is_done());
    }

    /// Returns the retained requests, newest first.
    pub fn iter(&self) -> impl Iterator<Item = &Asked> {
        self.asked.iter()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::Kind;
    use serde_json::json;

    fn increment() -> Command {
        Command::Increment { key: "visits".to_owned(), by: 1 }
    }

    fn entry() -> EntryView {
        EntryView {
            key: "visits".to_owned(),
            kind: Kind::Counter,
            value: json!(1).into(),
            author: None,
            stamp_us: None,
            expires_us: None,
            version: String::new(),
        }
    }

    #[test]
    fn responses_are_matched_to_requests_by_id() {
        let mut requests = Requests::default();
        let first = requests.ask(increment(), 100).id;
        let second = requests.ask(increment(), 110).id;
        requests.answer(second, Reply::Refused("no".to_owned()), 120);
        requests.answer(99, Reply::Done(entry()), 120);
        assert!(requests.iter().any(|asked| asked.fate == Fate::Pending));
        requests.answer(first, Reply::Done(entry()), 130);
        let fates: Vec<_> = requests.iter().map(|asked| asked.fate.clone()).collect();
        assert_eq!(fates, [Fate::Refused("no".to_owned()), Fate::Done { entry: entry(), took_ms: 30 }]);
    }

    #[test]
    fn outcome_stays_unknown_after_a_disconnect_despite_a_late_response() {
        let mut requests = Requests::default();
        let id = requests.ask(increment(), 0).id;
        requests.interrupt();
        requests.answer(id, Reply::Done(entry()), 5);
        assert_eq!(requests.iter().next().map(|asked| &asked.fate), Some(&Fate::Unknown));
    }

    #[test]
    fn removal_is_reported_as_failed_if_the_element_remains() {
        let mut requests = Requests::default();
        let set = EntryView { kind: Kind::Set, value: json!(["tea"]).into(), ..entry() };
        let id = requests.ask(Command::Remove { key: set.key.clone(), element: json!("tea").into() }, 0).id;
        requests.answer(id, Reply::Done(set), 1);
        assert!(requests.iter().all(|asked| matches!(asked.fate, Fate::Refused(_))));
    }

    #[test]
    fn only_the_newest_requests_are_kept() {
        let mut requests = Requests::default();
        for at in 0..50 {
            requests.ask(increment(), at);
        }
        assert_eq!(requests.iter().count(), REQUESTS_MAX);
        assert_eq!(requests.iter().next().map(|asked| asked.id), Some(50));
    }
}
