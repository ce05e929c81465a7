//! The run on the screen, in the form in which the browser tab keeps it during a reload.

use crate::lab::link;
use crate::packed::unpack;
use crate::protocol::TimedOperation;
use crate::setup::Setup;
use serde::{Deserialize, Serialize};

/// Maximum size of a saved run before compression. Browsers give a tab about 5 MB of storage.
pub(super) const BYTES_MAX: usize = 3_000_000;

/// The current branch of a run, its origin and its playback position.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SavedRun {
    /// The parameters of the link from which the run was opened, or an empty string.
    pub(super) link: String,
    pub(super) preset: String,
    pub(super) own_name: String,
    pub(super) origin_script: Vec<TimedOperation>,
    pub(super) origin_script_is_exact: bool,
    pub(super) initial: Setup,
    pub(super) has_changed_settings: bool,
    pub(super) script: Vec<TimedOperation>,
    pub(super) at_us: u64,
    pub(super) event: Option<u64>,
    pub(super) speed: f64,
    /// The visualisation and the selection, as a URL query.
    pub(super) view: String,
}

impl SavedRun {
    /// Decodes the result of `Simulation::save`. Returns `None` if it is invalid, or if the URL `query` has a link to another run.
    pub fn read(text: &str, query: &str) -> Option<Self> {
        let saved: Self = unpack(text, BYTES_MAX)?;
        let link = link::run_parameters(query);
        (link.is_empty() || link == saved.link).then_some(saved)
    }
}
