//! The worker pool that executes a queue. The owning component forwards worker messages to it.

use super::plan::Plan;
use super::queue::Queue;
use crate::browser::{Background, Job};
use crate::lab::wire::protocol::{self, Report};
use yew::Callback;

/// A worker's index and its report or error.
pub type Heard = (usize, Result<Vec<u8>, String>);

/// A component's workers and their queue.
#[derive(Debug)]
pub struct Workers {
    queue: Queue,
    all: Vec<Background>,
    on_heard: Callback<Heard>,
}

impl Workers {
    /// Creates an empty pool. Worker messages go to `on_heard`, which must call [`Workers::hear`].
    pub fn new(on_heard: Callback<Heard>) -> Self {
        Self { queue: Queue::default(), all: Vec::new(), on_heard }
    }

    /// Returns the queue and its outcomes.
    pub fn queue(&self) -> &Queue {
        &self.queue
    }

    /// Schedules plans like [`Queue::aim_at`]. Returns `true` if they changed.
    pub fn aim_at(&mut self, plans: Vec<Plan>, seeds: u64) -> bool {
        let are_others = self.queue.aim_at(plans, seeds);
        if are_others {
            self.end();
        }
        are_others
    }

    /// Assigns work to up to `most` workers, and terminates them when the queue is done to free their memory.
    ///
    /// # Errors
    /// Returns the browser's message if a worker cannot be started. All workers are then terminated.
    pub fn go_on(&mut self, most: usize) -> Result<(), String> {
        if self.queue.is_done() {
            self.end();
            return Ok(());
        }
        while self.all.len() < most {
            let number = self.all.len();
            let (heard, failed) = (self.on_heard.clone(), self.on_heard.clone());
            let worker = Background::spawn(
                Job::Simulate,
                move |bytes| heard.emit((number, Ok(bytes))),
                move |why| failed.emit((number, Err(why))),
            );
            match worker {
                Ok(worker) => self.all.push(worker),
                Err(error) => {
                    self.end();
                    return Err(error.0);
                }
            }
        }
        for (worker, command) in self.queue.next(self.all.len()) {
            self.all[worker].send(&protocol::encode(&command));
        }
        Ok(())
    }

    /// Handles a worker's message. Returns `true` if it completes a run.
    ///
    /// # Errors
    /// Returns a description of the failure. All workers are then terminated.
    pub fn hear(&mut self, (worker, said): Heard) -> Result<bool, String> {
        let heard = match said.and_then(|bytes| protocol::decode(&bytes)) {
            Ok(Report::Frame(frame)) => Ok(self.queue.take(worker, *frame)),
            Ok(Report::NotStarted(why)) | Err(why) => Err(why),
            Ok(_) => Ok(false),
        };
        if heard.is_err() {
            self.end();
        }
        heard
    }

    /// Terminates all workers and requeues their runs.
    pub fn end(&mut self) {
        self.all.clear();
        self.queue.lose_workers();
    }
}
