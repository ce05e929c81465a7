//! Runs a request of the agent without a runtime. The request leaves conditions in its session, and the cluster polls it
//! again when one of them holds.

use super::host::Process;
use rumormill_agent::keys::write::to_engine_duration;
use rumormill_agent::request::Session;
use rumormill_agent::services::InstanceError;
use rumormill_agent::tasks::commit::{DISK_WAIT_MAX, wait_timed_out};
use rumormill_agent::{Agent, FlushError};
use rumormill_api::stopped::Stopped;
use rumormill_core::engine::AckId;
use rumormill_core::{Engine, Instant, Store};
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, mpsc};
use std::task::Poll;
use std::time::Duration;

/// Receives the engine's time, and returns `true` if the request can continue.
type Condition = Box<dyn FnMut(&mut Process, Instant) -> bool + Send>;

#[derive(Clone, Default)]
pub(super) struct SimSession {
    pub(super) token_name: Option<Arc<str>>,
    pub(super) has_disk: bool,
    conditions: Arc<Mutex<Vec<Condition>>>,
}

impl SimSession {
    /// Returns `true` if the request should be polled. The condition may have called the agent.
    pub(super) fn try_resume(&self, process: &mut Process, now: Instant) -> bool {
        let mut conditions = self.conditions();
        let count = conditions.len();
        conditions.retain_mut(|condition| !condition(process, now));
        count == 0 || conditions.len() < count
    }

    fn conditions(&self) -> MutexGuard<'_, Vec<Condition>> {
        self.conditions.lock().expect("a panic ends the run")
    }

    async fn until<T: Send + 'static>(
        &self,
        mut check: impl FnMut(&mut Process, Instant) -> Option<T> + Send + 'static,
    ) -> T {
        let (sender, receiver) = mpsc::sync_channel(1);
        self.conditions().push(Box::new(move |process, now| {
            check(process, now).is_some_and(|result| sender.send(result).is_ok())
        }));
        poll_fn(move |_| receiver.try_recv().map_or(Poll::Pending, Poll::Ready)).await
    }

    /// Waits until `check` has a result. Returns `None` after `limit`.
    async fn until_or_timeout<T: Send + 'static>(
        &self,
        check: impl Fn(&Process) -> Option<T> + Send + 'static,
        limit: Duration,
    ) -> Option<T> {
        let mut deadline = None;
        let outcome = self.until(move |process, now| {
            if let Some(result) = check(process) {
                return Some(Some(result));
            }
            let deadline = *deadline.get_or_insert(now + to_engine_duration(limit));
            if now >= deadline {
                return Some(None);
            }
            process.tasks.wakeups.insert(deadline);
            None
        });
        outcome.await
    }
}

impl Session for SimSession {
    fn token_name(&self) -> Option<Arc<str>> {
        self.token_name.clone()
    }

    fn is_durable(&self) -> bool {
        // Writes that are lost with their node are the harder case. A `ConfirmedWrite` requests durability itself.
        false
    }

    fn has_disk(&self) -> bool {
        self.has_disk
    }

    fn check_unreserved(&self, _instance_id: &str) -> Result<(), InstanceError> {
        // Simulated nodes have no configuration file.
        Ok(())
    }

    async fn with_agent<T, F>(&self, step: F) -> Result<T, Stopped>
    where
        T: Send + 'static,
        F: FnOnce(&mut Agent, Instant) -> T + Send + 'static,
    {
        let mut step = Some(step);
        Ok(self.until(move |process, now| Some(step.take()?(&mut process.agent, now))).await)
    }

    async fn run_to_end<F>(&self, work: F) -> Result<F::Output, Stopped>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        // Only the end of its process cancels a simulated request.
        Ok(work.await)
    }

    async fn sleep(&self, duration: Duration) {
        self.until_or_timeout(|_| None::<()>, duration).await;
    }

    async fn wait_for_data(&self, limit: Duration) -> Result<bool, Stopped> {
        Ok(self.until_or_timeout(|process| process.agent.has_data().then_some(()), limit).await.is_some())
    }

    async fn wait_for_acks(
        &self,
        start: impl FnOnce(&mut Engine<Store>, Instant) -> AckId + Send + 'static,
    ) -> Result<u32, Stopped> {
        let id = self.with_agent(move |agent, now| start(agent.engine_mut(now), now)).await?;
        let finished = self.until(move |process, _| {
            process.tasks.finished_acks.extract_if(.., |(other, _)| *other == id).next()
        });
        let (_, acks) = finished.await;
        Ok(acks)
    }

    async fn flush(&self) -> Result<(), FlushError> {
        if !self.has_disk {
            return Err(FlushError::NoDisk);
        }
        let batch = self.until(|process, _| Some(process.tasks.batch_count + 1)).await;
        let result =
            self.until_or_timeout(move |process| process.tasks.progress.flush_result(batch), DISK_WAIT_MAX);
        result.await.unwrap_or_else(|| Err(wait_timed_out()))
    }

    async fn wait_for_history_rewrite(&self, removal_count: u64) -> Result<(), FlushError> {
        if !self.has_disk {
            return Ok(());
        }
        self.until(move |process, _| {
            (process.tasks.last_rewrite.included_removal_count >= removal_count).then_some(Ok(()))
        })
        .await
    }
}
