//! The state and messages of the Lab's share dialog.

use crate::browser::Background;
use crate::protocol::Record;
use crate::ui::share::{Copied, Intent};
use crate::viewer::export;
use std::rc::Rc;
use yew::AttrValue;

/// The state of the share dialog while it is open.
#[derive(Debug, Default)]
pub(super) struct Sharing {
    pub(super) has_requested_record: bool,
    pub(super) record: Option<Rc<Record>>,
    pub(super) link: AttrValue,
    pub(super) link_error: Option<AttrValue>,
    pub(super) hash: Option<Result<u64, AttrValue>>,
    /// Whether the cluster is too large to be simulated again only for its hash.
    pub(super) omits_hash: bool,
    pub(super) tracing: bool,
    /// The error message, if the last attempt to download an exported file failed.
    pub(super) download_error: Option<AttrValue>,
    /// The result of the latest copy to the clipboard.
    pub(super) last_copy: Option<Copied>,
    /// The worker that replays the simulation to compute its event trace and the hash of that trace. It is
    /// terminated when the share dialog closes.
    pub(super) background: Option<Background>,
}

impl Sharing {
    pub(super) fn unavailable_reason(&self) -> Option<&'static str> {
        export::unavailable(self.record.as_deref())
    }

    /// Records that the simulation could not be replayed for export. A hash of its event trace that was
    /// computed earlier is kept.
    pub(super) fn replay_failed(&mut self, why: impl Into<AttrValue>) {
        let why = why.into();
        if std::mem::take(&mut self.tracing) {
            self.download_error = Some(format!("Failed to create the recording: {why}").into());
        }
        if !matches!(self.hash, Some(Ok(_))) {
            self.hash = Some(Err(why));
        }
        self.background = None;
    }
}

#[derive(Debug)]
pub enum ShareMsg {
    Intent(Intent),
    /// Downloads the gossip settings as a node's configuration file.
    SaveConfig,
    /// The background worker finished replaying the simulation for export. The bytes are its encoded report.
    Replayed(Vec<u8>),
    /// The background worker that replays the simulation for export failed with this error.
    Failed(String),
    /// A clipboard copy succeeded or failed.
    Copied(Copied),
}
