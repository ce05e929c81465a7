//! The order in which a node's work runs.

use tokio::task::{JoinHandle, spawn_blocking};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Scheduling {
    /// The driver selects among its ready inputs at random, and blocking work runs on other threads.
    #[default]
    Fair,
    /// The driver takes its inputs in a fixed order, and no work leaves the runtime's thread. A test then repeats exactly.
    #[cfg_attr(not(feature = "testing"), expect(dead_code, reason = "only a test cluster uses it"))]
    Deterministic,
}

impl Scheduling {
    pub(crate) fn spawn_blocking<T: Send + 'static>(
        self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> JoinHandle<T> {
        match self {
            Self::Fair => spawn_blocking(work),
            Self::Deterministic => tokio::spawn(async move { work() }),
        }
    }
}

/// Like `tokio::select!`, which is biased if the scheduling is deterministic.
macro_rules! select_by {
    ($scheduling:expr, { $($branches:tt)* }) => {
        match $scheduling {
            Scheduling::Fair => tokio::select! { $($branches)* },
            Scheduling::Deterministic => tokio::select! { biased; $($branches)* },
        }
    };
}

pub(super) use select_by;
