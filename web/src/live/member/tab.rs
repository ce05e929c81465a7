//! The page's handle to this tab's member. It starts the worker, forwards commands and stores the latest
//! status report. The member's logic is in `machine`.

use super::super::dial::pass;
use super::protocol::{Change, End, Join, Order, Reads, Report, Standing};
use crate::browser::{Background, Job, Listener, page};
use crate::live::model::values::value_from;
use rumormill_api::exact::{Command, EntryView, Reply};
use rumormill_core::NodeId;
use std::{cell::RefCell, rc::Rc};
use yew::Callback;

/// Session storage key of the tab's badge (its member credential). The badge is stored only across a reload,
/// because a duplicated tab inherits the storage and would join with the same name.
const BADGE_KEY: &str = "rumormill.member.badge";

/// Session storage key of the name of the cluster that the tab was a member of when the page was unloaded.
const CLUSTER_KEY: &str = "rumormill.member.cluster";

/// An event from the member's worker.
#[derive(Debug)]
pub enum Word {
    /// An encoded [`Report`].
    Bytes(Vec<u8>),
    /// The worker failed to load or crashed.
    Failed(String),
}

/// The state that the tab needs in order to rejoin after a reload.
#[derive(Debug)]
struct Kept {
    /// The credential of the tab's current or most recent member.
    badge: Option<String>,
    /// The name of the cluster that the tab is a member of.
    cluster: Option<String>,
}

/// Manages this tab's member, if it has one.
#[derive(Debug)]
pub(in crate::live) struct Tab {
    on_word: Callback<(u64, Word)>,
    /// Sequence number of the current worker, used to discard late messages from earlier workers.
    turn: u64,
    worker: Option<Background>,
    join: Option<Join>,
    standing: Option<Standing>,
    failure: Option<String>,
    /// The member's previous name, if a name conflict forced it to change.
    renamed_from: Option<NodeId>,
    kept: Rc<RefCell<Kept>>,
    /// Stores `kept` when the page is unloaded. The listener does so directly, because a busy page might
    /// never process a message queued for the component.
    _leave: Listener,
}

impl Tab {
    /// Creates a handle without a member. The worker's events go to `on_word`, which must pass them
    /// to [`Tab::hear`].
    pub(in crate::live) fn new(on_word: Callback<(u64, Word)>) -> Self {
        let kept = Rc::new(RefCell::new(Kept::take()));
        let kept_then = Rc::clone(&kept);
        Self {
            on_word,
            turn: 0,
            worker: None,
            join: None,
            standing: None,
            failure: None,
            renamed_from: None,
            kept,
            _leave: page::on_leave(move || kept_then.borrow().store()),
        }
    }

    /// Returns `true` if this tab was a member of `cluster` before the page was reloaded. The call clears the
    /// stored cluster name.
    pub(in crate::live) fn was_member_of(&mut self, cluster: &str) -> bool {
        self.kept.borrow_mut().cluster.take().is_some_and(|kept| kept == cluster)
    }

    /// Joins `cluster`. `at` lists the seed nodes' gossip addresses in order of preference.
    pub(in crate::live) fn join(&mut self, cluster: String, at: Vec<String>, tuning: rumormill_core::Tuning) {
        self.renamed_from = None;
        // If there is no badge, pass an empty one; the worker then reports why it cannot join.
        let badge = self.kept.borrow().badge.clone().or_else(pass::badge).unwrap_or_default();
        let passes = at.iter().filter_map(|url| Some((url.clone(), pass::for_socket(url)?))).collect();
        self.start(Join { cluster, badge, at, tuning, passes });
    }

    /// Leaves the cluster gracefully. The worker is stopped once the leave has completed.
    pub(in crate::live) fn leave(&mut self) {
        if self.standing.as_ref().is_none_or(|standing| standing.linked.is_empty()) {
            // Without a link, no peer could receive the leave message.
            self.stop();
            return;
        }
        self.order(&Order::Leave);
    }

    /// Sends a write to this tab's member. Returns `false` if the tab is not a member or the command is not
    /// a write.
    pub(in crate::live) fn write(&self, id: u64, ask: &Command, ttl_ms: Option<u64>) -> bool {
        let key = ask.key().to_owned();
        let change = match ask {
            Command::Set { value, .. } => Change::Set(value.0.to_string(), ttl_ms),
            Command::Put { value, .. } => Change::Put(value.0.to_string()),
            Command::Add { element, .. } => Change::Add(element.0.to_string()),
            Command::Remove { element, .. } => Change::Remove(element.0.to_string()),
            Command::Delete { .. } => Change::Delete,
            Command::Increment { by, .. } => Change::Increment(*by),
            Command::Query { .. } | Command::Configure { .. } => return false,
        };
        self.is_member() && self.order(&Order::Write { id, key, change })
    }

    /// Processes an event from the current worker. If it is the result of a write, returns the request ID and
    /// the response.
    pub(in crate::live) fn hear(&mut self, turn: u64, word: Word) -> Option<(u64, Reply)> {
        if turn != self.turn {
            return None;
        }
        let report = match word {
            Word::Bytes(bytes) => postcard::from_bytes(&bytes).map_err(|error| error.to_string()),
            Word::Failed(why) => Err(why),
        };
        match report {
            Ok(Report::Standing(standing)) => {
                self.on_standing(*standing);
                None
            }
            Ok(Report::Wrote { id, outcome }) => {
                let key = String::new();
                Some((id, outcome.map_or_else(Reply::Refused, |reads| outcome_of(key, reads))))
            }
            Ok(Report::Impossible(why)) | Err(why) => {
                self.stop();
                self.failure = Some(why);
                None
            }
        }
    }

    /// Returns the member's latest status report, or `None` if there is no member.
    pub(in crate::live) fn standing(&self) -> Option<&Standing> {
        self.standing.as_ref()
    }

    /// Returns the error that stopped the member or prevented it from starting.
    pub(in crate::live) fn failure(&self) -> Option<&str> {
        self.failure.as_deref()
    }

    /// Returns the member's previous name, if a name conflict forced it to change.
    pub(in crate::live) fn renamed_from(&self) -> Option<&NodeId> {
        self.renamed_from.as_ref()
    }

    /// Returns `true` if a worker is running, even if its member has not joined yet.
    pub(in crate::live) fn is_wanted(&self) -> bool {
        self.worker.is_some()
    }

    pub(in crate::live) fn is_member(&self) -> bool {
        self.standing.as_ref().is_some_and(|standing| standing.end.is_none() && standing.status.is_active())
    }

    fn on_standing(&mut self, standing: Standing) {
        match standing.end {
            None => self.standing = Some(standing),
            Some(End::Left) => self.stop(),
            Some(End::NameTaken) => match (self.join.clone(), pass::badge()) {
                (Some(join), Some(badge)) if badge != join.badge => {
                    self.start(Join { badge, ..join });
                    self.renamed_from = Some(standing.name);
                }
                _ => {
                    self.stop();
                    self.failure = standing.trouble;
                }
            },
        }
    }

    fn start(&mut self, join: Join) {
        self.stop();
        let turn = self.turn;
        let (on_bytes, on_error) = (self.on_word.clone(), self.on_word.clone());
        let worker = Background::spawn(
            Job::Join,
            move |bytes| on_bytes.emit((turn, Word::Bytes(bytes))),
            move |why| on_error.emit((turn, Word::Failed(why))),
        );
        match worker {
            Ok(worker) => {
                self.worker = Some(worker);
                self.order(&Order::Join(Box::new(join.clone())));
                *self.kept.borrow_mut() =
                    Kept { badge: Some(join.badge.clone()), cluster: Some(join.cluster.clone()) };
                self.join = Some(join);
            }
            Err(error) => self.failure = Some(error.0),
        }
    }

    fn stop(&mut self) {
        self.turn += 1;
        (self.worker, self.standing, self.failure) = (None, None, None);
        self.kept.borrow_mut().cluster = None;
    }

    fn order(&self, order: &Order) -> bool {
        let Some(worker) = &self.worker else { return false };
        worker.send(&postcard::to_allocvec(order).expect("serialising a command should not fail"));
        true
    }
}

impl Kept {
    /// Loads the state that was stored before the reload, and removes it from session storage.
    fn take() -> Self {
        Self { badge: page::take_from_tab(BADGE_KEY), cluster: page::take_from_tab(CLUSTER_KEY) }
    }

    /// Saves the state in session storage. If the browser denies storage, the reloaded page joins as a
    /// new member.
    fn store(&self) {
        for (key, text) in [(BADGE_KEY, &self.badge), (CLUSTER_KEY, &self.cluster)] {
            if let Some(text) = text {
                page::store_in_tab(key, text);
            }
        }
    }
}

fn outcome_of(key: String, reads: Reads) -> Reply {
    let Some((kind, text)) = reads.now else { return Reply::Gone { changed: reads.changed } };
    let value = value_from(&text);
    let (author, stamp_us, expires_us, version) = (None, None, None, String::new());
    Reply::Done(EntryView { key, kind, value, author, stamp_us, expires_us, version })
}
