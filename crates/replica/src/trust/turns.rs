//! Shares a listener's thread between TLS handshakes and all other work.
//!
//! A handshake costs about 0.25 ms of CPU time, and unauthenticated clients can start thousands per second. Handshakes
//! therefore compute one at a time, and all other tasks run in between. A blocking thread would make each handshake wait for
//! the scheduler twice, which starves a seed on an overloaded machine.
//!
//! On a busy node, the other tasks can take so long that a short queue outlasts the time limit of a handshake. Overdue
//! handshakes therefore compute in batches.

use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::yield_now;
use tokio::time::sleep;

/// The time after which a handshake is overdue. An idle node serves a full queue of unauthenticated connections sooner.
const OVERDUE_AFTER: Duration = Duration::from_millis(500);

/// Maximum number of overdue handshakes between two runs of the other tasks. They take about 4 ms together.
const OVERDUE_BATCH_MAX: usize = 16;

pub(crate) struct HandshakeTurns {
    regular: Semaphore,
    overdue: Semaphore,
}

impl HandshakeTurns {
    pub(crate) fn new() -> Self {
        Self { regular: Semaphore::new(1), overdue: Semaphore::new(OVERDUE_BATCH_MAX) }
    }

    /// Waits until a handshake may compute. Its turn ends when the permit is dropped.
    pub(super) async fn wait(&self) -> SemaphorePermit<'_> {
        let overdue_turn = async {
            sleep(OVERDUE_AFTER).await;
            self.overdue.acquire().await
        };
        let turn = tokio::select! {
            biased;
            turn = self.regular.acquire() => turn,
            turn = overdue_turn => turn,
        };
        yield_now().await;
        turn.expect("the semaphores are never closed")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use tokio::task::JoinSet;
    use tokio::time::advance;

    /// Returns how often another task runs, for `work` each time, until the 32 connections of a restore have had their turns.
    async fn count_runs_of_other_task(work: Duration) -> u32 {
        let turns = Arc::new(HandshakeTurns::new());
        let mut handshakes = JoinSet::new();
        for _ in 0..32 {
            let turns = Arc::clone(&turns);
            handshakes.spawn(async move { drop(turns.wait().await) });
        }
        let mut run_count = 0;
        while !handshakes.is_empty() {
            advance(work).await;
            run_count += 1;
            while handshakes.try_join_next().is_some() {}
        }
        run_count
    }

    #[tokio::test(start_paused = true)]
    async fn other_tasks_run_between_any_two_handshakes() {
        let run_count = count_runs_of_other_task(Duration::from_millis(1)).await;
        assert!(run_count >= 32, "{run_count}");
    }

    #[tokio::test(start_paused = true)]
    async fn slow_tasks_do_not_starve_the_handshakes() {
        let run_count = count_runs_of_other_task(Duration::from_millis(250)).await;
        assert!(run_count <= 8, "{run_count}");
    }
}
