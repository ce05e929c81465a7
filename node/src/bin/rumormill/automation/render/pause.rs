//! Suspends the tasks that update the data of templates, while a render runs on another thread.

use std::pin::pin;
use tokio::sync::watch;

/// Controls a group of tasks. They must run on the thread that pauses them, so that none is in the middle of a step.
#[derive(Default)]
pub(super) struct PauseSwitch {
    is_paused: watch::Sender<bool>,
}

/// Resumes the tasks when it is dropped.
#[must_use]
pub(crate) struct Paused<'a>(&'a PauseSwitch);

impl PauseSwitch {
    pub(super) fn pause(&self) -> Paused<'_> {
        self.is_paused.send_replace(true);
        Paused(self)
    }

    /// Returns a future that performs `work`, but makes no progress during a pause.
    pub(super) fn control<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        // The future owns a sender, so its waits cannot fail.
        let sender = self.is_paused.clone();
        async move {
            let mut receiver = sender.subscribe();
            let mut work = pin!(work);
            loop {
                let is_paused = *receiver.borrow_and_update();
                tokio::select! {
                    biased;
                    _ = receiver.changed() => {}
                    output = &mut work, if !is_paused => return output,
                }
            }
        }
    }
}

impl Drop for Paused<'_> {
    fn drop(&mut self) {
        self.0.is_paused.send_replace(false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use tokio::sync::oneshot;

    #[test]
    fn input_that_precedes_a_pause_is_handled_after_it() {
        let switch = PauseSwitch::default();
        let (sender, receiver) = oneshot::channel();
        let mut task = pin!(switch.control(receiver));
        assert_eq!(task.as_mut().now_or_never(), None);
        sender.send(1).unwrap();
        let paused = switch.pause();
        assert_eq!(task.as_mut().now_or_never(), None);
        drop(paused);
        assert_eq!(task.now_or_never(), Some(Ok(1)));
    }
}
