//! Measures the detection of failures, and counts the members that were wrongly marked as down.

use crate::scenario::ACTS_MAX;
use crate::sim::{FailureKind, Sim};
use rumormill_core::{Duration, Instant, Status};
use serde::Serialize;
use std::collections::BTreeSet;

/// Maximum number of measured failures. Only churn and harmful values can cause more.
const FAILURES_MAX: usize = ACTS_MAX;

/// How a failure was detected. The *survivors* are all other nodes that are running and not paused.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FailureReport {
    /// Time of the failure, since the start of the run.
    pub at_us: Duration,
    /// The kind of failure.
    pub kind: FailureKind,
    /// The failed nodes, in ascending order. In a partition, these are the running nodes outside the largest group.
    pub nodes: Vec<u32>,
    /// Time until a survivor first suspected a failed node or marked it as down, or `None` if none did.
    pub suspected_after_us: Option<Duration>,
    /// Time until all survivors had marked all failed nodes as down, or `None` if that did not happen.
    pub down_after_us: Option<Duration>,
    /// Time until the failure ended, if that came before its detection.
    pub ended_after_us: Option<Duration>,
    /// Number of survivors that had marked all failed nodes as down at the detection, or else when the failure or the run ended.
    pub detected_by: u32,
    /// Number of survivors at the same time.
    pub survivors: u32,
}

/// The cases in which a node marked a member as down that was running, not paused, and not cut off from it.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct FalseDeaths {
    /// The members that were marked as down.
    pub nodes: BTreeSet<u32>,
    /// Number of times that a node marked one of them.
    pub verdicts: u64,
    /// Time of the first case, since the start of the run.
    pub first_at_us: Option<Duration>,
}

#[derive(Debug, Default)]
pub(super) struct FailureMeter {
    reports: Vec<FailureReport>,
    undetected: Vec<Undetected>,
    omitted_count: u64,
    false_deaths: FalseDeaths,
}

/// A failure that continues, and that some survivor has not detected.
#[derive(Debug)]
struct Undetected {
    /// Index into the reports.
    index: usize,
    /// One such survivor. The others need not be examined until it has detected the failure. `None` while there is no survivor.
    waiting_for: Option<u32>,
}

impl FailureMeter {
    pub(super) fn on_failure(&mut self, kind: FailureKind, mut nodes: Vec<u32>, sim: &Sim) {
        match kind {
            // A partition replaces the previous one.
            FailureKind::Partition => self.end_failures(sim, |report| report.kind == kind),
            FailureKind::Pause => self.check_failures_waiting_for(nodes[0], sim),
            _ => {}
        }
        if kind.is_cut() {
            nodes.retain(|node| sim.node(*node).up);
        }
        if nodes.is_empty() {
            return;
        }
        if self.reports.len() == FAILURES_MAX {
            self.omitted_count += 1;
            return;
        }
        self.undetected.push(Undetected { index: self.reports.len(), waiting_for: None });
        self.reports.push(FailureReport {
            at_us: sim.now().since(Instant::ZERO),
            kind,
            nodes,
            suspected_after_us: None,
            down_after_us: None,
            ended_after_us: None,
            detected_by: 0,
            survivors: 0,
        });
        self.check_failures_waiting_for(0, sim);
    }

    /// Handles a change of `member`'s status in the member list of `observer`.
    pub(super) fn on_status(
        &mut self,
        observer: u32,
        member: u32,
        status: Status,
        was: Option<Status>,
        sim: &Sim,
    ) {
        if status == Status::Alive {
            return;
        }
        for failure in &self.undetected {
            let report = &mut self.reports[failure.index];
            if report.suspected_after_us.is_none() && report.includes(member) && !report.includes(observer) {
                report.suspected_after_us = Some(report.age(sim));
            }
        }
        if !status.is_active() {
            self.check_failures_waiting_for(observer, sim);
        }
        if status == Status::Down && was.is_some_and(Status::is_active) && is_alive(member, observer, sim) {
            self.false_deaths.nodes.insert(member);
            self.false_deaths.verdicts += 1;
            self.false_deaths.first_at_us.get_or_insert(sim.now().since(Instant::ZERO));
        }
    }

    /// Completes the failures whose detection has waited only for `node`.
    pub(super) fn check_failures_waiting_for(&mut self, node: u32, sim: &Sim) {
        self.undetected.retain_mut(|failure| {
            if failure.waiting_for.is_some_and(|survivor| survivor != node) {
                return true;
            }
            let report = &mut self.reports[failure.index];
            let mut survivors = (node..sim.nodes()).chain(0..node).filter(|other| report.spares(*other, sim));
            failure.waiting_for = survivors.find(|other| !report.is_detected_by(*other, sim));
            if failure.waiting_for.is_some() {
                return true;
            }
            report.count_survivors(sim);
            if report.survivors == 0 {
                return true;
            }
            report.down_after_us = Some(report.age(sim));
            false
        });
    }

    /// Ends the crash, halt or pause of a node.
    pub(super) fn end_failure_of(&mut self, node: u32, sim: &Sim) {
        self.end_failures(sim, |report| !report.kind.is_cut() && report.includes(node));
    }

    pub(super) fn on_healed(&mut self, sim: &Sim) {
        self.end_failures(sim, |report| report.kind.is_cut());
    }

    /// Returns the measured failures, the number of omitted ones, and the false deaths.
    pub(super) fn finish(mut self, sim: &Sim) -> (Vec<FailureReport>, u64, FalseDeaths) {
        for failure in &self.undetected {
            self.reports[failure.index].count_survivors(sim);
        }
        (self.reports, self.omitted_count, self.false_deaths)
    }

    fn end_failures(&mut self, sim: &Sim, has_ended: impl Fn(&FailureReport) -> bool) {
        self.undetected.retain(|failure| {
            let report = &mut self.reports[failure.index];
            if !has_ended(report) {
                return true;
            }
            report.ended_after_us = Some(report.age(sim));
            report.count_survivors(sim);
            false
        });
    }
}

impl FailureReport {
    fn includes(&self, node: u32) -> bool {
        self.nodes.binary_search(&node).is_ok()
    }

    /// Returns `true` if `node` is a survivor.
    fn spares(&self, node: u32, sim: &Sim) -> bool {
        is_responsive(node, sim) && !self.includes(node)
    }

    fn is_detected_by(&self, survivor: u32, sim: &Sim) -> bool {
        let Some(engine) = sim.node(survivor).engine else { return false };
        let mut statuses = self.nodes.iter().map(|node| engine.members().status(sim.node(*node).id));
        statuses.all(|status| status.is_some_and(|status| !status.is_active()))
    }

    fn count_survivors(&mut self, sim: &Sim) {
        let survivors: Vec<u32> = (0..sim.nodes()).filter(|node| self.spares(*node, sim)).collect();
        self.detected_by = survivors.iter().filter(|node| self.is_detected_by(**node, sim)).count() as u32;
        self.survivors = survivors.len() as u32;
    }

    fn age(&self, sim: &Sim) -> Duration {
        sim.now().since(Instant::ZERO + self.at_us)
    }
}

fn is_responsive(node: u32, sim: &Sim) -> bool {
    let node = sim.node(node);
    node.up && !node.paused
}

/// Returns `true` if the generation of `member` that `observer` lists could respond to it.
fn is_alive(member: u32, observer: u32, sim: &Sim) -> bool {
    let Some(engine) = sim.node(observer).engine else { return false };
    let Some(record) = engine.members().member(sim.node(member).id) else { return false };
    record.generation == sim.node(member).generation
        && is_responsive(member, sim)
        && !sim.is_cut(member, observer)
}
