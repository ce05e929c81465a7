//! The page's handle to this tab's member. It starts the worker, forwards commands and stores the latest
//! status report. The member's logic is in `machine`.

use super::super::dial::credentials;
use super::protocol::{
    Change, CurrentValue, End, Instruction, Join, MemberStatus, NodeToken, Report, WriteResult,
};
use crate::browser::stash::Stash;
use crate::browser::{Background, Job, page};
use crate::live::model::values::value_from;
use rumormill_api::exact::{Command, EntryView, Reply};
use rumormill_core::NodeId;
use std::{cell::RefCell, rc::Rc};
use yew::Callback;

/// Session storage key of the tab's badge (its member credential).
const BADGE_KEY: &str = "rumormill.member.badge";

/// Session storage key of the name of the cluster that the tab was a member of when the page was unloaded.
const CLUSTER_KEY: &str = "rumormill.member.cluster";

/// An event from the member's worker.
#[derive(Debug)]
pub enum WorkerEvent {
    /// An encoded [`Report`].
    Bytes(Vec<u8>),
    /// The worker failed to load or crashed.
    Failed(String),
}

/// The state that the tab needs in order to rejoin after a reload.
#[derive(Debug)]
struct Saved {
    /// The credential of the tab's current or most recent member.
    badge: Option<String>,
    /// The name of the cluster that the tab is a member of.
    cluster: Option<String>,
}

/// Manages this tab's member, if it has one.
#[derive(Debug)]
pub(in crate::live) struct BrowserNode {
    on_event: Callback<(u64, WorkerEvent)>,
    /// Sequence number of the current worker, used to discard late messages from earlier workers.
    generation: u64,
    worker: Option<Background>,
    join: Option<Join>,
    status: Option<MemberStatus>,
    failure: Option<String>,
    /// The member's previous name, if a name conflict forced it to change.
    renamed_from: Option<NodeId>,
    saved: Rc<RefCell<Saved>>,
    _stashes: [Stash; 2],
}

impl BrowserNode {
    /// Creates a handle without a member. The worker's events go to `on_event`, which must pass them
    /// to [`BrowserNode::on_event`].
    pub(in crate::live) fn new(on_event: Callback<(u64, WorkerEvent)>) -> Self {
        let saved = Rc::new(RefCell::new(Saved::take()));
        let stash = |key, read: fn(&Saved) -> Option<String>| {
            let saved = Rc::clone(&saved);
            Stash::new(key, move || read(&saved.borrow()))
        };
        let _stashes = [
            stash(BADGE_KEY, |saved| saved.badge.clone()),
            stash(CLUSTER_KEY, |saved| saved.cluster.clone()),
        ];
        Self {
            on_event,
            generation: 0,
            worker: None,
            join: None,
            status: None,
            failure: None,
            renamed_from: None,
            saved,
            _stashes,
        }
    }

    /// Returns `true` if this tab was a member of `cluster` before the page was reloaded. The call clears the
    /// stored cluster name.
    pub(in crate::live) fn was_member_of(&mut self, cluster: &str) -> bool {
        self.saved.borrow_mut().cluster.take().is_some_and(|saved| saved == cluster)
    }

    /// Joins `cluster`. `at` lists the seed nodes' gossip addresses in order of preference.
    pub(in crate::live) fn join(&mut self, cluster: String, at: Vec<String>, tuning: rumormill_core::Tuning) {
        self.renamed_from = None;
        // If there is no badge, pass an empty one; the worker then reports why it cannot join.
        let badge = self.badge().or_else(credentials::badge).unwrap_or_default();
        let tokens = at
            .iter()
            .filter_map(|url| Some(NodeToken { url: url.clone(), token: credentials::get(url)? }))
            .collect();
        self.start(Join { cluster, badge, seed_urls: at, tuning, tokens });
    }

    /// Leaves the cluster gracefully. The worker is stopped once the leave has completed.
    pub(in crate::live) fn leave(&mut self) {
        if self.status.as_ref().is_none_or(|status| status.linked.is_empty()) {
            // Without a link, no peer could receive the leave message.
            self.stop();
            return;
        }
        self.instruction(&Instruction::Leave);
    }

    /// Sends a write to this tab's member. Returns `false` if the tab is not a member or the command is not
    /// a write.
    pub(in crate::live) fn write(&self, id: u64, command: &Command, ttl_ms: Option<u64>) -> bool {
        let key = command.key().to_owned();
        let change = match command {
            Command::Set { value, .. } => Change::Set(value.0.to_string(), ttl_ms),
            Command::Put { value, .. } => Change::Put(value.0.to_string()),
            Command::Add { element, .. } => Change::Add(element.0.to_string()),
            Command::Remove { element, .. } => Change::Remove(element.0.to_string()),
            Command::Delete { .. } => Change::Delete,
            Command::Increment { by, .. } => Change::Increment(*by),
            Command::Query { .. } | Command::Configure { .. } => return false,
        };
        self.is_member() && self.instruction(&Instruction::Write { id, key, change })
    }

    /// Processes an event from the current worker. If it is the result of a write, returns the request ID and
    /// the response.
    pub(in crate::live) fn on_event(&mut self, generation: u64, event: WorkerEvent) -> Option<(u64, Reply)> {
        if generation != self.generation {
            return None;
        }
        let report = match event {
            WorkerEvent::Bytes(bytes) => postcard::from_bytes(&bytes).map_err(|error| error.to_string()),
            WorkerEvent::Failed(why) => Err(why),
        };
        match report {
            Ok(Report::Status(status)) => {
                self.on_status(*status);
                None
            }
            Ok(Report::Wrote { id, outcome }) => {
                let key = String::new();
                Some((id, outcome.map_or_else(Reply::Refused, |result| outcome_of(key, result))))
            }
            Ok(Report::Failed(why)) | Err(why) => {
                self.stop();
                self.failure = Some(why);
                None
            }
        }
    }

    /// Returns the member's latest status report, or `None` if there is no member.
    pub(in crate::live) fn status(&self) -> Option<&MemberStatus> {
        self.status.as_ref()
    }

    /// Returns the credential with which this tab has joined last, also before a reload.
    pub(in crate::live) fn badge(&self) -> Option<String> {
        self.saved.borrow().badge.clone()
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
    pub(in crate::live) fn is_running(&self) -> bool {
        self.worker.is_some()
    }

    pub(in crate::live) fn is_member(&self) -> bool {
        self.status.as_ref().is_some_and(|status| status.end.is_none() && status.status.is_active())
    }

    fn on_status(&mut self, status: MemberStatus) {
        match status.end {
            None => self.status = Some(status),
            Some(End::Left) => self.stop(),
            Some(End::NameTaken) => match (self.join.clone(), credentials::badge()) {
                (Some(join), Some(badge)) if badge != join.badge => {
                    self.start(Join { badge, ..join });
                    self.renamed_from = Some(status.name);
                }
                _ => {
                    self.stop();
                    self.failure = status.error;
                }
            },
        }
    }

    fn start(&mut self, join: Join) {
        self.stop();
        let generation = self.generation;
        let on_bytes = self.on_event.clone();
        let on_error = self.on_event.clone();
        let worker = Background::spawn(
            Job::Join,
            move |bytes| on_bytes.emit((generation, WorkerEvent::Bytes(bytes))),
            move |why| on_error.emit((generation, WorkerEvent::Failed(why))),
        );
        match worker {
            Ok(worker) => {
                self.worker = Some(worker);
                self.instruction(&Instruction::Join(Box::new(join.clone())));
                *self.saved.borrow_mut() =
                    Saved { badge: Some(join.badge.clone()), cluster: Some(join.cluster.clone()) };
                self.join = Some(join);
            }
            Err(error) => self.failure = Some(error.0),
        }
    }

    fn stop(&mut self) {
        self.generation += 1;
        self.worker = None;
        self.status = None;
        self.failure = None;
        self.saved.borrow_mut().cluster = None;
    }

    fn instruction(&self, instruction: &Instruction) -> bool {
        let Some(worker) = &self.worker else { return false };
        worker.send(&postcard::to_vec(instruction).expect("serialising a command should not fail"));
        true
    }
}

impl Saved {
    /// Loads the state that was stored before the reload, and removes it from session storage.
    fn take() -> Self {
        Self { badge: page::take_from_tab(BADGE_KEY), cluster: page::take_from_tab(CLUSTER_KEY) }
    }
}

fn outcome_of(key: String, result: WriteResult) -> Reply {
    let Some(CurrentValue { kind, json }) = result.current else {
        return Reply::Gone { changed: result.changed };
    };
    Reply::Done(EntryView::new(key, kind, value_from(&json)))
}
