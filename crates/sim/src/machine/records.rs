//! A log of what happened on the machines, for the checkers.

use rumormill_core::store::{Key, Value};
use rumormill_core::{Generation, Hlc, Instant, NodeId};
use rumormill_rollout::{Plan, RolloutId, ValueVersion};

#[derive(Debug, Clone)]
pub(crate) struct MachineRecord {
    pub(crate) at: Instant,
    pub(crate) node: u32,
    /// The time on the node's clock, which measures the soak.
    pub(crate) node_time: Instant,
    pub(crate) event: MachineEvent,
}

#[derive(Debug, Clone)]
pub(crate) enum MachineEvent {
    /// An operator started a rollout on a node that had the plan `known`.
    Planned {
        plan: Box<Plan>,
        value: Value,
        known: Option<RolloutId>,
    },
    /// A client changed a key on a node that had the plan `known`. A delete has no version.
    ClientWrote {
        key: Key,
        version: Option<ValueVersion>,
        known: Option<RolloutId>,
    },
    /// The node staged a value while these consumers of its key were connected.
    Staged {
        id: RolloutId,
        consumers: Vec<u32>,
        generation: Generation,
        data_since: Generation,
        /// The members that the node listed as neither down nor left.
        running_members: Vec<NodeId>,
    },
    /// The node sent a staged value to a consumer while reads of the key returned `current`.
    Served {
        id: RolloutId,
        current: Option<ValueVersion>,
    },
    /// The node wrote a plan, a report or a commit.
    ProtocolWrote,
    /// The node committed a value, which superseded the values with these timestamps.
    Committed {
        id: RolloutId,
        write_id: Option<u64>,
        superseded: Vec<Hlc>,
        /// The members that the node listed as neither down nor left.
        running_members: Vec<NodeId>,
    },
    /// The service now uses this value from a consumer. `rollout` is set if the value is staged.
    Loaded {
        consumer: u32,
        value: Option<Value>,
        rollout: Option<RolloutId>,
    },
    /// The consumer killed the command of a restore, to apply the value of a repair.
    RestoreInterrupted {
        consumer: u32,
        repair: RolloutId,
    },
    /// The value from this consumer broke the service.
    Broke {
        consumer: u32,
    },
    /// A check has failed. Its start is on the node's clock, and `threshold` failures must fail a participant.
    CheckFailed {
        started_at: Instant,
        threshold: u32,
    },
    ConsumerStopped {
        consumer: u32,
    },
    /// A consumer started, and found the staged value of `rollout` in use.
    ConsumerStarted {
        consumer: u32,
        rollout: Option<RolloutId>,
    },
}
