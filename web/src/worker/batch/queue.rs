//! Assigns runs to workers and collects their results, without I/O. Each worker has at most one run.

use crate::protocol::{Point, ReportOptions, Request, SimCommand};
use rumormill_sim::experiment::Spread;
use std::collections::VecDeque;

/// One run: an index into the queue's points, and one into its seeds.
type Job = (usize, usize);

/// Runs each of several points once with each of several seeds.
#[derive(Debug, Default)]
pub struct Queue {
    points: Vec<Point>,
    seeds: Vec<u64>,
    waiting: VecDeque<Job>,
    /// The run of each worker.
    running: Vec<Option<Job>>,
    /// For each point and seed, the result of the run once it has finished.
    spreads: Vec<Vec<Option<Spread>>>,
}

impl Queue {
    /// Schedules `points` with `seeds`. Returns `true` if this differs from the current schedule. Earlier results are then
    /// discarded, and the caller must terminate the workers.
    pub fn schedule(&mut self, points: Vec<Point>, seeds: Vec<u64>) -> bool {
        if self.points == points && self.seeds == seeds {
            return false;
        }
        // Every point has one run before any has two, and small clusters go first, so that a chart takes shape early.
        let mut order: Vec<usize> = (0..points.len()).collect();
        rumormill_core::sort::sort_by(&mut order, |a, b| points[*a].nodes().cmp(&points[*b].nodes()));
        let waiting =
            (0..seeds.len()).flat_map(|seed| order.iter().map(move |point| (*point, seed))).collect();
        let spreads = vec![vec![None; seeds.len()]; points.len()];
        *self = Self { points, seeds, waiting, running: Vec::new(), spreads };
        true
    }

    /// Returns the finished runs of a point, in the order of their seeds.
    pub fn spreads(&self, point: usize) -> Vec<&Spread> {
        self.spreads.get(point).into_iter().flatten().flatten().collect()
    }

    /// Returns the numbers of finished runs and of all runs.
    pub fn progress(&self) -> (usize, usize) {
        let all = self.points.len() * self.seeds.len();
        (all - self.waiting.len() - self.running.iter().flatten().count(), all)
    }

    pub fn is_done(&self) -> bool {
        let (done, all) = self.progress();
        done == all
    }

    /// Puts the unfinished runs back in the queue. Call this after the workers have been terminated.
    pub fn lose_workers(&mut self) {
        for job in self.running.drain(..).flatten() {
            self.waiting.push_front(job);
        }
    }

    /// Returns the next request for each idle worker.
    pub fn next(&mut self, workers: usize) -> Vec<(usize, Request)> {
        self.running.resize(workers.max(self.running.len()), None);
        let mut requests = Vec::new();
        for (worker, slot) in self.running.iter_mut().enumerate().filter(|(_, slot)| slot.is_none()) {
            let Some((point, seed)) = self.waiting.pop_front() else { break };
            *slot = Some((point, seed));
            let command =
                SimCommand::Measure { point: Box::new(self.points[point].clone()), seed: self.seeds[seed] };
            requests.push((worker, Request::new(command, ReportOptions::default())));
        }
        requests
    }

    /// Records the result of a worker's run.
    pub fn take(&mut self, worker: usize, spread: Spread) {
        if let Some((point, seed)) = self.running.get_mut(worker).and_then(Option::take) {
            self.spreads[point][seed] = Some(spread);
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::protocol::{Report, decode, encode};
    use crate::worker::simulation::worker::SimWorker;
    use rumormill_sim::experiment::Conditions;

    fn point(nodes: u32) -> Point {
        Point::Experiment(Conditions { nodes, ..Conditions::default() })
    }

    /// Runs the whole queue, with encoded messages. The workers finish in reverse order.
    pub(crate) fn work(queue: &mut Queue, workers: usize) {
        while !queue.is_done() {
            for (worker, request) in queue.next(workers).into_iter().rev() {
                let report = decode(&SimWorker::new(|| 0.0).respond(&encode(&request)));
                let Ok(Report::Measured(spread)) = report else { panic!("{report:?}") };
                queue.take(worker, *spread);
            }
        }
    }

    #[test]
    fn results_are_independent_of_the_number_of_workers() {
        let [one, three] = [1, 3].map(|workers| {
            let mut queue = Queue::default();
            queue.schedule(vec![point(5)], (1..=7).collect());
            work(&mut queue, workers);
            assert_eq!(queue.progress(), (7, 7));
            queue.spreads(0).into_iter().cloned().collect::<Vec<_>>()
        });
        assert_eq!(one, three);
        assert!(one.iter().map(|spread| spread.seed).eq(1..=7));
    }

    #[test]
    fn every_point_has_one_run_before_any_has_two() {
        let mut queue = Queue::default();
        queue.schedule(vec![point(9), point(3)], vec![1, 2]);
        assert_eq!(queue.waiting, [(1, 0), (0, 0), (1, 1), (0, 1)]);
    }

    #[test]
    fn new_schedule_discards_results_and_lost_runs_are_requeued() {
        let mut queue = Queue::default();
        queue.schedule(vec![point(3)], vec![1, 2, 3]);
        assert_eq!(queue.next(2).len(), 2);
        assert_eq!(queue.next(2).len(), 0, "both workers are busy");
        queue.lose_workers();
        work(&mut queue, 2);
        assert_eq!(queue.spreads(0).len(), 3);
        assert!(!queue.schedule(vec![point(3)], vec![1, 2, 3]));
        assert!(queue.schedule(vec![point(4)], vec![1, 2, 3]));
        assert!(queue.spreads(0).is_empty());
    }
}
