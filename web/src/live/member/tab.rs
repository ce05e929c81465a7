//! The page's end of the tab's member: starts its worker, hands on orders, keeps what it last said. What the member
//! does is the machine's business.

use super::super::dial::pass;
use super::protocol::{Change, End, Join, Order, Reads, Report, Standing};
use crate::browser::{Background, Job, Listener, page};
use crate::live::model::values::value_from;
use rumormill_api::exact::{Command, EntryView, Reply};
use rumormill_core::NodeId;
use std::{cell::RefCell, rc::Rc};
use yew::Callback;

/// Where the tab's badge is stored while the page is loaded again. Not while it is used: a tab that is duplicated takes
/// what is stored along, and would be a second member of the same name.
const BADGE_KEY: &str = "rumormill.member.badge";

/// Where the cluster is stored in which the tab was a member when the page was left.
const CLUSTER_KEY: &str = "rumormill.member.cluster";

/// What the worker said.
#[derive(Debug)]
pub enum Word {
    /// An encoded [`Report`].
    Bytes(Vec<u8>),
    /// It could not be loaded, or ended.
    Failed(String),
}

/// What the next page in this tab must know to go on as this one.
#[derive(Debug)]
struct Kept {
    /// The badge of the member that the tab is, or was.
    badge: Option<String>,
    /// The cluster that it is a member of.
    cluster: Option<String>,
}

/// The tab's member, or its absence.
#[derive(Debug)]
pub(in crate::live) struct Tab {
    on_word: Callback<(u64, Word)>,
    /// Counts workers, so that a late word of an earlier one is not taken for the present one's.
    turn: u64,
    worker: Option<Background>,
    join: Option<Join>,
    standing: Option<Standing>,
    failure: Option<String>,
    /// The name that was given up because another member has it.
    renamed_from: Option<NodeId>,
    kept: Rc<RefCell<Kept>>,
    /// Stores what is kept when the page is left. A message to the place would be too late: while the page has much to do
    /// they wait for a moment that does not come any more.
    _leave: Listener,
}

impl Tab {
    /// No member yet. What the worker says goes to `on_word`, which must hand it to [`Tab::hear`].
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

    /// Was this tab a member of this cluster when the page was left? Asked once.
    pub(in crate::live) fn was_member_of(&mut self, cluster: &str) -> bool {
        self.kept.borrow_mut().cluster.take().is_some_and(|kept| kept == cluster)
    }

    /// Becomes a member. `at` are gossip addresses, the one to try first in front.
    pub(in crate::live) fn join(&mut self, cluster: String, at: Vec<String>, tuning: rumormill_core::Tuning) {
        self.renamed_from = None;
        // Without one the worker says why there is no member.
        let badge = self.kept.borrow().badge.clone().or_else(pass::badge).unwrap_or_default();
        let passes = at.iter().filter_map(|url| Some((url.clone(), pass::for_socket(url)?))).collect();
        self.start(Join { cluster, badge, at, tuning, passes });
    }

    /// Says goodbye. The worker ends once it is said.
    pub(in crate::live) fn leave(&mut self) {
        if self.standing.as_ref().is_none_or(|standing| standing.linked.is_empty()) {
            // Nobody would hear it.
            self.stop();
            return;
        }
        self.order(&Order::Leave);
    }

    /// Writes as the member. False if there is none.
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

    /// Takes in a word of the present worker. The answer to a write, if it is one.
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

    /// How the member stands; none if there is none.
    pub(in crate::live) fn standing(&self) -> Option<&Standing> {
        self.standing.as_ref()
    }

    /// Why there is none, if it failed.
    pub(in crate::live) fn failure(&self) -> Option<&str> {
        self.failure.as_deref()
    }

    /// The name that it had to give up.
    pub(in crate::live) fn renamed_from(&self) -> Option<&NodeId> {
        self.renamed_from.as_ref()
    }

    /// Is there a worker that carries a member, or is about to?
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
        worker.send(&postcard::to_allocvec(order).expect("an order is plain data"));
        true
    }
}

impl Kept {
    /// What the page before this one had stored.
    fn take() -> Self {
        Self { badge: page::take_from_tab(BADGE_KEY), cluster: page::take_from_tab(CLUSTER_KEY) }
    }

    /// Where storage is denied, the next page will be a new member.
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
