//! Assigns simulation runs to workers and collects their outcomes, without I/O. Each worker has at most one
//! outstanding command.

use super::outcome::{Outcome, Progress};
use super::plan::Plan;
use crate::protocol::{Frame, PlaybackCommand, ReportOptions, Request, SimCommand};

/// The simulated time by which a worker advances between checks of whether the write has reached all nodes.
const STRIDE_US: u64 = 2_000_000;

/// One simulation run: an index into the queue's plans, and a random seed.
type Job = (usize, u64);

/// The simulation run that is assigned to one worker, and its progress.
#[derive(Debug, Default)]
struct Slot {
    job: Option<Job>,
    progress: Progress,
    /// Whether the worker has yet to respond to its last command.
    is_busy: bool,
}

/// A queue of simulation runs. Each plan is run once with each random seed from 1 to `seeds`.
#[derive(Debug, Default)]
pub struct Queue {
    plans: Vec<Plan>,
    seeds: u64,
    slots: Vec<Slot>,
    /// The ID of the most recently started simulation run. IDs are unique across workers, so late reports
    /// from a cancelled run can be ignored.
    run: u32,
    /// For each plan, the outcomes of its finished simulation runs.
    outcomes: Vec<Vec<Outcome>>,
}

impl Queue {
    /// Schedules each of `plans` with the random seeds 1 to `seeds`. Returns `true` if this differs from the
    /// current schedule. Earlier outcomes are then discarded, and the caller must terminate the workers.
    pub fn schedule(&mut self, plans: Vec<Plan>, seeds: u64) -> bool {
        if self.plans == plans && self.seeds == seeds {
            return false;
        }
        let outcomes = vec![Vec::new(); plans.len()];
        *self = Self { plans, seeds, outcomes, run: self.run + 1, slots: Vec::new() };
        true
    }

    /// Returns the results of a simulation plan, one for each random seed whose run has finished.
    pub fn outcomes(&self, plan: usize) -> &[Outcome] {
        self.outcomes.get(plan).map_or(&[], Vec::as_slice)
    }

    /// Returns the number of finished simulation runs and the total number of scheduled runs.
    pub fn progress(&self) -> (u64, u64) {
        let done = self.outcomes.iter().map(|outcomes| outcomes.len() as u64).sum();
        (done, self.plans.len() as u64 * self.seeds)
    }

    pub fn is_done(&self) -> bool {
        let (done, all) = self.progress();
        done >= all
    }

    /// Puts the unfinished simulation runs back in the queue. Call this after the workers have been
    /// terminated.
    pub fn lose_workers(&mut self) {
        self.slots.clear();
    }

    /// Returns the next simulation command to send to each idle worker.
    pub fn next(&mut self, workers: usize) -> Vec<(usize, Request)> {
        self.slots.resize_with(workers, Slot::default);
        let mut commands = Vec::new();
        for index in 0..workers {
            if self.slots[index].is_busy {
                continue;
            }
            let command = match self.slots[index].job {
                Some((plan, _)) => {
                    let now_us = self.slots[index].progress.frame.now_us;
                    let to_us = (now_us + STRIDE_US).min(self.plans[plan].end_us());
                    Request::new(PlaybackCommand::Advance { to_us }, ReportOptions::default())
                }
                None => {
                    let Some(job) = self.next_job() else { continue };
                    self.run += 1;
                    let (scenario, script) = self.plans[job.0].run(job.1);
                    self.slots[index] = Slot { job: Some(job), ..Slot::default() };
                    self.slots[index].progress.frame.run = self.run;
                    Request::new(
                        SimCommand::Start {
                            run: self.run,
                            scenario: Box::new(scenario),
                            script,
                            is_seekable: false,
                        },
                        ReportOptions::default(),
                    )
                }
            };
            self.slots[index].is_busy = true;
            commands.push((index, command));
        }
        commands
    }

    /// Returns the next simulation run to start, as a plan index and a random seed. Every plan runs with one
    /// seed before any plan starts the next seed, so that all plans have preliminary results early.
    fn next_job(&self) -> Option<Job> {
        let is_done = |(plan, seed): Job| self.outcomes[plan].iter().any(|outcome| outcome.seed == seed);
        let is_new = |job: &Job| !is_done(*job) && !self.slots.iter().any(|slot| slot.job == Some(*job));
        (1..=self.seeds).flat_map(|seed| (0..self.plans.len()).map(move |plan| (plan, seed))).find(is_new)
    }

    /// Handles a progress report from a worker. Returns `true` if the worker's simulation run has finished.
    pub fn take(&mut self, worker: usize, frame: Frame) -> bool {
        let Some(slot) = self.slots.get_mut(worker).filter(|slot| slot.progress.frame.run == frame.run)
        else {
            return false;
        };
        let Some((plan, seed)) = slot.job else { return false };
        slot.is_busy = false;
        slot.progress.take(frame, self.plans[plan].write_us());
        let now_us = slot.progress.frame.now_us;
        let of = &self.plans[plan];
        let is_over = slot.progress.is_complete() && now_us >= of.script_end_us();
        if !is_over && now_us < of.end_us() {
            return false;
        }
        slot.job = None;
        self.outcomes[plan].push(slot.progress.outcome(seed));
        true
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::draw::chart::DataPoint;
    use crate::protocol::TimedOperation;
    use crate::protocol::{Operation, Report};
    use crate::setup::{Field, Setup, Variation};
    use crate::worker::batch::band::{WorstRun, band};
    use crate::worker::simulation::worker::SimWorker;
    use rumormill_core::Strategy;
    use rumormill_sim::Scenario;

    fn plan(strategy: Strategy, loss_ppm: u32) -> Plan {
        let mut scenario = Scenario::new(20);
        scenario.tuning.strategy = strategy;
        scenario.network.loss_ppm = loss_ppm;
        Plan::new(&scenario, &[])
    }

    pub(crate) fn work(queue: &mut Queue, workers: usize) {
        let mut machines: Vec<SimWorker> = (0..workers).map(|_| SimWorker::new(|| 0.0)).collect();
        loop {
            let commands = queue.next(workers);
            if commands.is_empty() {
                break;
            }
            for (worker, command) in commands {
                let Report::Frame(frame) = machines[worker].execute(command) else { panic!("no frame") };
                queue.take(worker, *frame);
            }
        }
    }

    /// The curve must end at 100% even if the last samples were dropped to limit the number of samples.
    #[test]
    fn curve_reaches_full_coverage_after_short_propagation() {
        let setup = Setup { variation: Variation::LongTail, ..Setup::default() };
        let setup = setup.with(Field::Nodes, "5").with(Field::Latency, "0.10");
        let scenario = setup.scenario().expect("a valid setup");
        let write = Operation::Write { node: 0, key: "rumor".to_owned(), value: "true".to_owned() };
        let mut queue = Queue::default();
        queue.schedule(vec![Plan::new(&scenario, &[TimedOperation::new(5_000_000, write)])], 20);
        work(&mut queue, 2);
        for outcome in queue.outcomes(0) {
            let took_us = outcome.took_us.expect("the run is complete");
            assert!((50..1_000).contains(&took_us), "{outcome:?}");
            assert_eq!(outcome.steps.last(), Some(&DataPoint::new(took_us, 1.0)));
            assert!(outcome.steps.is_sorted());
        }
        let band = band(queue.outcomes(0)).expect("at least one run");
        assert_eq!(band.points.last().map(|point| point.percentiles), Some([1.0; 3]));
    }

    #[test]
    fn outcomes_are_independent_of_worker_count() {
        let bands = [1, 3].map(|workers| {
            let mut queue = Queue::default();
            assert!(queue.schedule(vec![plan(Strategy::Random, 0)], 100));
            work(&mut queue, workers);
            assert!(queue.is_done());
            assert!(queue.progress() == (100, 100));
            band(queue.outcomes(0)).expect("at least one run")
        });
        assert_eq!(bands[0], bands[1]);
        assert_eq!(bands[0].complete_runs, 100);
        let [low, _, high] = bands[0].took_us.expect("all runs are complete");
        assert!(low < high, "seeds differ: {low} {high}");
        let WorstRun { seed, took_us } = bands[0].worst_run;
        assert!(took_us >= Some(high));
        assert!((1..=100).contains(&seed));
    }

    #[test]
    fn plans_are_interleaved_by_seed() {
        let mut queue = Queue::default();
        queue.schedule(vec![plan(Strategy::Hybrid, 0), plan(Strategy::Tree, 0)], 3);
        let mut machine = SimWorker::new(|| 0.0);
        while queue.progress().0 < 2 {
            for (worker, command) in queue.next(1) {
                let Report::Frame(frame) = machine.execute(command) else { panic!("no frame") };
                queue.take(worker, *frame);
            }
        }
        assert_eq!((queue.outcomes(0).len(), queue.outcomes(1).len()), (1, 1));
        assert_eq!((queue.progress(), queue.is_done()), ((2, 6), false));
    }

    #[test]
    fn new_plan_resets_outcomes_and_lost_runs_are_requeued() {
        let mut queue = Queue::default();
        queue.schedule(vec![plan(Strategy::Hybrid, 0)], 9);
        assert_eq!(queue.next(2).len(), 2);
        assert_eq!(queue.next(2).len(), 0, "both workers are busy");
        queue.lose_workers();
        work(&mut queue, 2);
        assert_eq!(queue.outcomes(0).len(), 9);
        assert!(!queue.schedule(vec![plan(Strategy::Hybrid, 0)], 9));
        assert!(queue.schedule(vec![plan(Strategy::Hybrid, 1)], 9));
        assert!(queue.outcomes(0).is_empty());
    }
}
