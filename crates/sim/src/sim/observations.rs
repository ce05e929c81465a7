//! The facts from which `report` measures a run. They are not part of the trace, and are only kept on request.

use super::Sim;
use rumormill_core::event::Event;
use rumormill_core::store::EntryKey;
use rumormill_core::{Engine, Status, Store, Writer};
use serde::Serialize;
use std::collections::VecDeque;

/// A way in which nodes become unreachable.
#[doc(hidden)]
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureKind {
    Crash,
    Halt,
    PowerCut,
    Pause,
    Partition,
    CutZone,
}

/// Something that has happened in the latest event or action.
#[derive(Debug, Clone)]
pub(crate) enum Observation {
    Sent { from: u32, to: u32, bytes: u64 },
    Wrote { node: u32, key: String, id: WriteId },
    ReceivedWrites { node: u32 },
    Member { observer: u32, member: u32, status: Status, was: Option<Status> },
    Started { node: u32 },
    Stopped { node: u32 },
    Failed { kind: FailureKind, nodes: Vec<u32> },
    Resumed { node: u32 },
    Healed,
}

/// Identifies a write in all stores.
#[derive(Debug, Clone)]
pub(crate) struct WriteId {
    pub(super) writer: Writer,
    pub(super) sequence: u32,
    pub(super) entry_key: Option<EntryKey>,
}

impl FailureKind {
    /// Returns the name that JSON uses.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Crash => "crash",
            Self::Halt => "halt",
            Self::PowerCut => "power-cut",
            Self::Pause => "pause",
            Self::Partition => "partition",
            Self::CutZone => "cut-zone",
        }
    }

    /// Returns `true` if the network has failed, and not a node.
    pub(crate) fn is_cut(self) -> bool {
        matches!(self, Self::Partition | Self::CutZone)
    }
}

impl WriteId {
    pub(crate) fn is_seen_by(&self, engine: &Engine<Store>) -> bool {
        let Some(entry_key) = &self.entry_key else { return false };
        engine.state().has_seen(&self.writer, self.sequence, entry_key)
    }
}

impl Sim {
    /// Starts to keep observations, which the caller must take after each event and action.
    pub(crate) fn keep_observations(&mut self) {
        self.observations = Some(VecDeque::new());
    }

    pub(crate) fn take_observation(&mut self) -> Option<Observation> {
        self.observations.as_mut()?.pop_front()
    }

    /// Keeps the observation that `create` returns, if the run is being measured.
    pub(super) fn observe(&mut self, create: impl FnOnce(&Self) -> Option<Observation>) {
        if self.observations.is_none() {
            return;
        }
        let observation = create(self);
        if let Some(observations) = &mut self.observations {
            observations.extend(observation);
        }
    }

    pub(super) fn observe_failure(&mut self, kind: FailureKind, node: u32) {
        self.observe(|_| Some(Observation::Failed { kind, nodes: vec![node] }));
    }

    pub(super) fn observe_event(&mut self, observer: u32, event: &Event) {
        if let Event::Member { id, status, was, .. } = event {
            self.observe(|sim| {
                Some(Observation::Member { observer, member: sim.index_of(id)?, status: *status, was: *was })
            });
        }
    }

    pub(super) fn observe_latest_write(&mut self) {
        self.observe(|sim| {
            let watch = sim.latest()?;
            let writer = watch.writer.clone();
            let id = WriteId { writer, sequence: watch.sequence, entry_key: watch.place.clone() };
            Some(Observation::Wrote { node: watch.node, key: watch.key.clone(), id })
        });
    }
}
