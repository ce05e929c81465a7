//! A pool of Web Workers that executes a queue of simulation runs. The component that owns the pool forwards
//! the workers' messages to it.

use super::queue::Queue;
use crate::browser::{Background, Job};
use crate::protocol::{self, Point, Report};
use yew::Callback;

/// A message from a Web Worker: the worker's index in the pool, and its result or error.
pub type WorkerEvent = (usize, Result<Vec<u8>, String>);

/// A pool of Web Workers and the queue of simulation runs that they execute.
#[derive(Debug)]
pub struct Workers {
    queue: Queue,
    all: Vec<Background>,
    on_event: Callback<WorkerEvent>,
}

impl Workers {
    /// Creates an empty pool. Worker messages go to `on_event`, which must call [`Workers::handle`].
    pub fn new(on_event: Callback<WorkerEvent>) -> Self {
        Self { queue: Queue::default(), all: Vec::new(), on_event }
    }

    /// Returns the queue of simulation runs, which also contains the outcomes of finished runs.
    pub fn queue(&self) -> &Queue {
        &self.queue
    }

    /// Schedules simulation runs like [`Queue::schedule`]. If the schedule changed, terminates the workers
    /// and returns `true`.
    pub fn schedule(&mut self, points: Vec<Point>, seeds: Vec<u64>) -> bool {
        let are_others = self.queue.schedule(points, seeds);
        if are_others {
            self.terminate_all();
        }
        are_others
    }

    /// Assigns simulation runs to up to `most` workers. Once all runs have finished, terminates the workers
    /// to free their memory.
    pub fn assign_work(&mut self, most: usize) -> Result<(), String> {
        if self.queue.is_done() {
            self.terminate_all();
            return Ok(());
        }
        while self.all.len() < most {
            let number = self.all.len();
            let event = self.on_event.clone();
            let failed = self.on_event.clone();
            let worker = Background::spawn(
                Job::Simulate,
                move |bytes| event.emit((number, Ok(bytes))),
                move |why| failed.emit((number, Err(why))),
            );
            match worker {
                Ok(worker) => self.all.push(worker),
                Err(error) => {
                    self.terminate_all();
                    return Err(error.0);
                }
            }
        }
        for (worker, command) in self.queue.next(self.all.len()) {
            self.all[worker].send(&protocol::encode(&command));
        }
        Ok(())
    }

    /// Records the result of a worker's run.
    ///
    /// # Errors
    /// Returns a description of the failure. All workers are then terminated.
    pub fn handle(&mut self, (worker, result): WorkerEvent) -> Result<(), String> {
        let why = match result.and_then(|bytes| protocol::decode(&bytes)) {
            Ok(Report::Measured(spread)) => {
                self.queue.take(worker, *spread);
                return Ok(());
            }
            Ok(Report::Rejected(why)) | Err(why) => why,
            Ok(_) => "the worker sent an unexpected response".to_owned(),
        };
        self.terminate_all();
        Err(why)
    }

    /// Terminates all workers and puts their unfinished simulation runs back in the queue.
    pub fn terminate_all(&mut self) {
        self.all.clear();
        self.queue.lose_workers();
    }
}
