//! Derives what the Gossip tab shows of each member from the samples.

use crate::draw::nodes::WriteState;
use crate::draw::shapes::Color;
use crate::live::model::nodes_tab::members::{Health, MemberRow};
use crate::live::model::sources::gossip::GossipState;
use crate::live::model::values::{is_sensitive, summary_text};
use rumormill_api::sample::{Sample, SampledEntry, SampledValue};
use rumormill_core::{LimiterConfig, NodeId, Status};

/// Maximum length of a value that is drawn inside its node.
const LABEL_CHARS_MAX: usize = 5;

/// The most important fact about a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    Running,
    /// The member's rate limiter has just deferred sends.
    Throttled,
    /// The member responds to queries, but the connected node has marked it as down.
    CutOff,
    Suspect,
    Down,
    /// The member is not queried, or has not responded.
    Unknown,
}

impl Condition {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Throttled => "throttled",
            Self::CutOff => "cut off",
            Self::Suspect => "suspect",
            Self::Down => "down",
            Self::Unknown => "unknown",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bucket {
    pub tokens: u32,
    pub capacity: u32,
}

#[derive(Debug, Clone, PartialEq)]
pub struct SampledNode {
    pub id: NodeId,
    pub condition: Condition,
    /// Whether the member has the latest of the sampled values.
    pub write: WriteState,
    /// The colour of the node, which shows its health if no key is selected.
    pub fill: Option<Color>,
    /// The value if it is short and not secret, or else an empty string.
    pub label: String,
    pub sample: Option<Sample>,
    /// The subject, and its status in this member's list.
    pub opinion: Option<(NodeId, Status)>,
}

impl SampledNode {
    pub fn new(row: &MemberRow, state: &GossipState, now_ms: u64) -> Self {
        let reading = state.reading(&row.id);
        let condition = match (row.health, reading) {
            (Health::Down, Some(_)) => Condition::CutOff,
            (Health::Down, None) => Condition::Down,
            (Health::Suspect, _) => Condition::Suspect,
            (_, None) => Condition::Unknown,
            (_, Some(reading)) if reading.is_throttled(now_ms) => Condition::Throttled,
            (_, Some(_)) => Condition::Running,
        };
        let sample = reading.map(|reading| &reading.sample);
        let entry = sample.and_then(|sample| sample.entry.as_ref());
        let write = match sample {
            Some(_) => entry.is_some_and(|entry| is_latest(entry, state)).into(),
            None => WriteState::Unknown,
        };
        let fill = match state.key {
            Some(_) => (write == WriteState::Has).then_some(Color::Fresh),
            None => matches!(condition, Condition::Running | Condition::Throttled).then_some(Color::Healthy),
        };
        let label =
            entry.zip(state.key.as_deref()).and_then(|(entry, key)| label(entry, key)).unwrap_or_default();
        let subject = state.subject.clone().filter(|subject| *subject != row.id);
        let opinion = subject.zip(sample.and_then(|sample| sample.subject_status));
        Self { id: row.id.clone(), condition, write, fill, label, sample: sample.cloned(), opinion }
    }

    /// Returns `None` if the member has no rate limit, or has not responded.
    pub fn bucket(&self) -> Option<Bucket> {
        let sample = self.sample.as_ref()?;
        let (LimiterConfig::Bucket { capacity, .. } | LimiterConfig::Window { tokens: capacity, .. }) =
            sample.limiter
        else {
            return None;
        };
        Some(Bucket { tokens: sample.tokens?, capacity })
    }
}

/// Returns `true` if no sampled member can have a newer value. Only registers are ordered, so other kinds must be equal.
fn is_latest(entry: &SampledEntry, state: &GossipState) -> bool {
    let mut others = state.readings.values().flatten().filter_map(|reading| reading.sample.entry.as_ref());
    others.all(|other| other.version == entry.version || other.stamp_us < entry.stamp_us)
}

fn label(entry: &SampledEntry, key: &str) -> Option<String> {
    let SampledValue::Json(value) = &entry.value else { return None };
    let text = summary_text(value);
    (!is_sensitive(key) && text.chars().count() <= LABEL_CHARS_MAX).then_some(text)
}
