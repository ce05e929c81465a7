//! Safety and liveness properties that a cluster must satisfy under any faults.
//!
//! Each checker has its own file, observes the cluster from outside and describes any violation that it
//! finds. The checkers share a record of all writes and of the nodes that have seen them (`ledger`), and the
//! deadlines for liveness properties ([`bounds`]). Checking never changes the course of a run.

pub mod agreement;
pub mod bounds;
pub mod limit;
mod bits;
mod fault_history;
mod ledger;
mod met_members;
mod expected;
mod acknowledged;
mod backwards;
mod bounded;
mod broadcast;
mod convergence;
mod counters;
mod dead;
mod dead_links;
mod deleted;
mod down_members;
mod false_positives;
mod forgotten;
mod hashes;
mod left;
mod live;
pub(crate) mod rollouts;
mod rolling_restart;
mod run;
mod services;
mod survived;
mod synced;

pub use bounds::Bounds;
pub use run::{Checked, check, check_on, check_until_settled};
#[doc(hidden)]
pub use run::{TracedRun, check_and_trace};

use crate::machine::MachineRecord;
use crate::scenario::Act;
use crate::sim::Sim;
use expected::Mismatch;
use fault_history::FaultHistory;
use ledger::WriteLedger;
use rumormill_core::Duration;
use rumormill_core::event::TraceRecord;
use rumormill_core::store::Key;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A property that the simulator checks, named after its checker. G1 to G8 are the guarantees of staged rollouts.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Property {
    /// No acknowledged write is lost.
    Acknowledged,
    /// No node forgets a write that it has seen, or returns to an older sequence number or member record.
    Backwards,
    /// Queues, tables and lists stay within their limits.
    Bounded,
    /// On a quiet network without loss, a write reaches every responsive node as a rumor, within the hop limit.
    Broadcast,
    /// All replicas converge.
    Convergence,
    /// A counter equals the sum of its increments.
    Counters,
    /// Every node detects a stopped member within a bounded time.
    Dead,
    /// No node keeps a link that silently drops its probes.
    DeadLinks,
    /// Deleted data does not reappear.
    Deleted,
    /// All nodes agree about the members that are down, and about their instances.
    DownMembers,
    /// No running member is marked as down by a node that could always reach it.
    Falsely,
    /// A node that reports `synced` has every write that its source had when the transfer began.
    FirstSync,
    /// Members that are down or have left are eventually removed, and do not reappear.
    Forgotten,
    /// Stores with equal hashes have equal contents.
    Hashes,
    /// A member that left gracefully is marked as left, not as down.
    Left,
    /// No node exceeds its rate limit.
    Limit,
    /// All running members are eventually considered active.
    Live,
    /// No node sends messages or fires a timer in an endless loop.
    Loops,
    /// An idle cluster sends only the traffic of its gossip rounds.
    Quiet,
    /// A rolling restart loses no write that all nodes had.
    RollingRestart,
    /// G1: a wave receives a value only after all earlier waves have soaked it.
    RolloutWaves,
    /// G2: a value is committed only after every participant has passed.
    RolloutCommit,
    /// G3: a machine uses an uncommitted value until the deadline at most.
    RolloutDeadline,
    /// G4: a node tries each rollout at most once.
    RolloutAttempts,
    /// G5: a commit never overrides a write that knew of the rollout.
    RolloutOverrides,
    /// G6: after the faults end, all machines settle on one value.
    RolloutSettling,
    /// G7: without faults, a good rollout commits.
    RolloutProgress,
    /// G8: a rollout does not advance while an earlier participant is down.
    RolloutParticipants,
    /// Service records converge, and the services of stopped members are down.
    Services,
    /// A node that leaves gracefully hands off its data or reports it as unreplicated.
    Survived,
}

impl Property {
    /// Returns a one-line description of the property.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Acknowledged => "no acknowledged write is lost",
            Self::Backwards => "seen writes, sequence numbers and member records never regress",
            Self::Bounded => "queues, tables and lists stay within their limits",
            Self::Broadcast => "a write reaches every responsive node by broadcast",
            Self::Convergence => "all replicas converge",
            Self::Counters => "a counter is the sum of its increments",
            Self::Dead => "every stopped member is detected within the time bound",
            Self::DeadLinks => "no node keeps a dead link",
            Self::Deleted => "deleted data does not reappear",
            Self::DownMembers => "all nodes agree about the members that are down",
            Self::Falsely => "no running member is marked as down by a node that could always reach it",
            Self::FirstSync => "a synced node has every write of its source",
            Self::Forgotten => "stopped members are eventually removed and do not reappear",
            Self::Left => "a member that left gracefully is marked as left",
            Self::Hashes => "stores with equal hashes have equal contents",
            Self::Limit => "no node exceeds its rate limit",
            Self::Quiet => "an idle cluster sends only the traffic of its gossip rounds",
            Self::Live => "all running members are eventually considered active",
            Self::Loops => "no node sends messages or fires a timer in an endless loop",
            Self::RollingRestart => "a rolling restart loses no write",
            Self::RolloutWaves => "a wave receives a value only after all earlier waves have soaked it",
            Self::RolloutCommit => "a value is committed only after every participant has passed",
            Self::RolloutDeadline => "a machine uses an uncommitted value until the deadline at most",
            Self::RolloutAttempts => "a node tries each rollout at most once",
            Self::RolloutOverrides => "a commit never overrides a write that knew of the rollout",
            Self::RolloutSettling => "after the faults end, all machines settle on one value",
            Self::RolloutProgress => "without faults, a good rollout commits",
            Self::RolloutParticipants => "a rollout does not advance while an earlier participant is down",
            Self::Services => "service records converge, and services of stopped members are down",
            Self::Survived => "a node that leaves gracefully hands off its data",
        }
    }
}

impl fmt::Display for Property {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// A violation of a property.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// The violated property.
    pub property: Property,
    /// Time at which the violation was detected, in microseconds since the start of the simulation.
    pub at_us: Duration,
    /// Description of the observed behaviour.
    pub what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "property violated at {}: {}: {}", self.at_us, self.property, self.what)
    }
}

/// The state that a checker can inspect.
struct CheckContext<'a> {
    sim: &'a Sim,
    ledger: &'a WriteLedger,
    fault_history: &'a FaultHistory,
    /// Stored values that differ from the expected ones, each with the index of its node and its key.
    model_mismatches: &'a [(u32, Key, Mismatch)],
    /// Whether checkers treat all convergence deadlines as passed. This is used to test whether the cluster
    /// has converged ahead of those deadlines.
    assumes_deadlines_passed: bool,
}

impl CheckContext<'_> {
    /// Returns an error that describes the first mismatch selected by `wanted`, if there is one.
    fn fail_on_mismatch(&self, wanted: impl Fn(&Mismatch) -> Option<&String>) -> Result<(), String> {
        let mut found = self.model_mismatches.iter();
        let found = found.find_map(|(node, key, mismatch)| Some((*node, key, wanted(mismatch)?)));
        found.map_or(Ok(()), |(node, key, what)| Err(format!("'{key}' on {} {what}", self.sim.node(node).id)))
    }

    /// Returns `true` if the cluster has been undisturbed for at least the bound selected by `bound`.
    fn has_deadline_passed(&self, bound: impl Fn(&Bounds) -> Duration) -> bool {
        let deadlines = self.fault_history.convergence_deadlines(self.sim);
        self.assumes_deadlines_passed
            || deadlines.is_some_and(|(since, bounds)| self.sim.now().since(since) >= bound(&bounds))
    }
}

/// Checks one property. Each hook returns an error that describes the violation.
trait Checker {
    fn property(&self) -> Property;

    /// Called for each trace record, in order.
    fn on_trace_record(&mut self, _record: &TraceRecord) -> Result<(), String> {
        Ok(())
    }

    /// Called for each event on the modelled machines, in order.
    fn on_machine_record(
        &mut self,
        _record: &MachineRecord,
        _context: &CheckContext<'_>,
    ) -> Result<(), String> {
        Ok(())
    }

    /// Called after each batch of trace records, once all records up to the current simulated time have been
    /// passed to `on_trace_record`.
    fn after_trace_batch(&mut self, _context: &CheckContext<'_>) -> Result<(), String> {
        Ok(())
    }

    /// Called after a node has left the cluster and stopped.
    fn on_node_left(&mut self, _node: u32, _context: &CheckContext<'_>) -> Result<(), String> {
        Ok(())
    }

    /// Called once per simulated second and at the end of the scenario.
    fn on_periodic_check(&mut self, _context: &CheckContext<'_>) -> Result<(), String> {
        Ok(())
    }

    /// Called after an action has been applied, before the resulting trace records are processed.
    fn on_act(&mut self, _act: &Act, _context: &CheckContext<'_>) {}
}
