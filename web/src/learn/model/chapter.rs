//! The parts of a chapter.

use super::run::Run;
use rumormill_api::demo::gossip::Topic;

/// The random seed of the run that plays unasked. With some others, the first figure's writer begins by choosing crashed peers.
pub(crate) const FIRST_SEED: u64 = 6;

pub(crate) struct Chapter {
    /// The name in links.
    pub name: &'static str,
    pub title: &'static str,
    pub question: &'static str,
    /// The paragraph before the figure.
    pub explanation: &'static str,
    /// The experiments that the figure offers. The first one plays unasked, and shows the chapter's claim.
    pub experiments: &'static [Experiment],
    /// The paragraph after the figure.
    pub conclusion: &'static str,
    /// The name of the nearest prepared question on the page Experiments.
    pub follow_up: &'static str,
    /// How real nodes differ from the figure.
    pub difference: &'static str,
    /// The nearest topic of Live's Gossip tab, and the command that starts nodes for it.
    pub topic: Topic,
    pub command: &'static str,
}

pub(crate) struct Experiment {
    pub label: &'static str,
    /// Starts the experiment with a random seed.
    pub start: fn(u64) -> Run,
}
