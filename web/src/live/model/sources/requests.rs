//! Tracks the user's write requests and their outcomes. A write is not shown as successful until the node
//! acknowledges it.

use crate::live::model::values::array_elements;
use rumormill_api::exact::{Command, EntryView, Reply, Request};
use std::collections::VecDeque;

/// Maximum number of requests that are kept. The oldest are evicted first.
pub const REQUESTS_MAX: usize = 20;

/// A write request and its outcome.
#[derive(Debug, Clone, PartialEq)]
pub struct WriteRequest {
    /// The request ID, which the node's response repeats.
    pub id: u64,
    pub command: Command,
    /// Time of the request, in milliseconds on the browser's clock.
    pub at_ms: u64,
    pub outcome: Outcome,
    /// Whether the request has set a register that has had another value since.
    pub is_superseded: bool,
}

impl WriteRequest {
    pub fn is_pending(&self) -> bool {
        self.outcome == Outcome::Pending
    }

    pub fn is_done(&self) -> bool {
        matches!(self.outcome, Outcome::Done { .. } | Outcome::NoValue { .. })
    }
}

#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    Pending,
    /// The write succeeded. `entry` is the resulting entry on the node.
    Done {
        entry: EntryView,
        /// Time from the request to its response, in milliseconds.
        took_ms: u64,
    },
    /// The request succeeded, and the key now has no value.
    NoValue {
        changed: bool,
        /// Time from the request to its response, in milliseconds.
        took_ms: u64,
    },
    /// The write was rejected or had no effect, for the given reason.
    Rejected(String),
    /// The connection was lost before the response arrived, so the write may or may not have been applied.
    Unknown,
}

/// The most recent write requests, newest first.
#[derive(Debug, Clone, Default)]
pub struct Requests {
    requests: VecDeque<WriteRequest>,
    next_id: u64,
}

impl Requests {
    /// Records a pending request, assigns its ID, and returns the request to send.
    pub fn add(&mut self, command: Command, now_ms: u64) -> Request {
        self.next_id += 1;
        let id = self.next_id;
        self.requests.truncate(REQUESTS_MAX - 1);
        self.requests.push_front(WriteRequest {
            id,
            command: command.clone(),
            at_ms: now_ms,
            outcome: Outcome::Pending,
            is_superseded: false,
        });
        Request::new(id, command)
    }

    /// Applies a response. It is ignored unless a request with this ID is pending.
    pub fn on_reply(&mut self, id: u64, reply: Reply, now_ms: u64) {
        let waiting =
            self.requests.iter_mut().find(|request| request.id == id && request.outcome == Outcome::Pending);
        if let Some(request) = waiting {
            let took_ms = now_ms.saturating_sub(request.at_ms);
            request.outcome = match reply {
                Reply::Done(entry) if matches!(&request.command, Command::Remove { element, .. } if array_elements(&entry.value).contains(element)) => {
                    Outcome::Rejected("the element is still in the set".to_owned())
                }
                Reply::Done(entry) => Outcome::Done { entry, took_ms },
                Reply::Gone { changed } => Outcome::NoValue { changed, took_ms },
                Reply::Shown(_) => Outcome::Rejected("unexpected response".to_owned()),
                Reply::Refused(reason) => Outcome::Rejected(reason),
            };
        }
    }

    /// Notes a new value on the connected node.
    pub fn on_value(&mut self, entry: &EntryView) {
        for request in &mut self.requests {
            if let (Command::Set { key, .. }, Outcome::Done { entry: written, .. }) =
                (&request.command, &request.outcome)
                && *key == entry.key
            {
                request.is_superseded = written.value != entry.value;
            }
        }
    }

    /// Returns the key that the request with this ID modifies.
    pub fn key_of(&self, id: u64) -> Option<String> {
        self.requests.iter().find(|request| request.id == id).map(|request| request.command.key().to_owned())
    }

    /// Marks the outcome of every pending request as unknown, because the connection was lost.
    pub fn interrupt(&mut self) {
        for request in self.requests.iter_mut().filter(|request| request.outcome == Outcome::Pending) {
            request.outcome = Outcome::Unknown;
        }
    }

    /// Removes the requests that succeeded.
    pub fn remove_succeeded(&mut self) {
        self.requests.retain(|request| !request.is_done());
    }

    /// Returns the retained requests, newest first.
    pub fn iter(&self) -> impl Iterator<Item = &WriteRequest> {
        self.requests.iter()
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
        EntryView::new("visits".to_owned(), Kind::Counter, json!(1).into())
    }

    #[test]
    fn responses_are_matched_to_requests_by_id() {
        let mut requests = Requests::default();
        let first = requests.add(increment(), 100).id;
        let second = requests.add(increment(), 110).id;
        requests.on_reply(second, Reply::Refused("no".to_owned()), 120);
        requests.on_reply(99, Reply::Done(entry()), 120);
        assert!(requests.iter().any(|request| request.outcome == Outcome::Pending));
        requests.on_reply(first, Reply::Done(entry()), 130);
        let fates: Vec<_> = requests.iter().map(|request| request.outcome.clone()).collect();
        assert_eq!(
            fates,
            [Outcome::Rejected("no".to_owned()), Outcome::Done { entry: entry(), took_ms: 30 }]
        );
    }

    #[test]
    fn outcome_stays_unknown_after_a_disconnect_despite_a_late_response() {
        let mut requests = Requests::default();
        let id = requests.add(increment(), 0).id;
        requests.interrupt();
        requests.on_reply(id, Reply::Done(entry()), 5);
        assert_eq!(requests.iter().next().map(|request| &request.outcome), Some(&Outcome::Unknown));
    }

    #[test]
    fn removal_is_reported_as_failed_if_the_element_remains() {
        let mut requests = Requests::default();
        let mut set = entry();
        set.kind = Kind::Set;
        set.value = json!(["tea"]).into();
        let id = requests.add(Command::Remove { key: set.key.clone(), element: json!("tea").into() }, 0).id;
        requests.on_reply(id, Reply::Done(set), 1);
        assert!(requests.iter().all(|request| matches!(request.outcome, Outcome::Rejected(_))));
    }

    #[test]
    fn only_the_newest_requests_are_kept() {
        let mut requests = Requests::default();
        for at in 0..50 {
            requests.add(increment(), at);
        }
        assert_eq!(requests.iter().count(), REQUESTS_MAX);
        assert_eq!(requests.iter().next().map(|request| request.id), Some(50));
    }
}
