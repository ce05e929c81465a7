//! The order in which a node's work runs.

use tokio::task::{JoinHandle, spawn_blocking};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Scheduling {
    /// The driver selects among its ready inputs at random, and blocking work runs on other threads.
    #[default]
    Fair,
    /// The driver takes its inputs in a fixed order, and no work leaves the runtime's thread. A test then repeats exactly.
    Deterministic,
}

impl Scheduling {
    pub fn spawn_blocking<T: Send + 'static>(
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
#[doc(hidden)]
#[macro_export]
macro_rules! __select_by {
    ($scheduling:expr, { $($branches:tt)* }) => {
        match $scheduling {
            Scheduling::Fair => tokio::select! { $($branches)* },
            Scheduling::Deterministic => tokio::select! { biased; $($branches)* },
        }
    };
}

pub use __select_by as select_by;
