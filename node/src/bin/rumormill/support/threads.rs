//! A startup check that the process can create the threads that it needs.
//!
//! The async runtime and the log writer panic if the system refuses a thread, for example under a low
//! `RLIMIT_NPROC` or a container's PID limit. The check turns that into an error.

use anyhow::Context;
use std::num::NonZero;
use std::sync::RwLock;
use std::thread;

/// The threads that every command may need: the log writer, and one for blocking calls.
const BASE: usize = 2;

/// Returns the number of worker threads for commands that use all cores.
pub(crate) fn worker_count() -> usize {
    thread::available_parallelism().map_or(1, NonZero::get)
}

/// Checks that the process can run `workers` worker threads in addition to those that every command needs.
pub(crate) fn check_thread_limit(workers: usize) -> anyhow::Result<()> {
    let count = BASE + workers;
    let barrier = RwLock::new(());
    thread::scope(|scope| {
        // The threads block on the lock until all of them exist.
        let held = barrier.write();
        let start = |_| thread::Builder::new().spawn_scoped(scope, || drop(barrier.read()));
        let threads = (0..count).map(start).collect::<Result<Vec<_>, _>>();
        drop(held);
        // Unlike the end of the scope, a join waits until the system has ended the thread.
        threads.map(|threads| threads.into_iter().for_each(|thread| drop(thread.join())))
    })
    .with_context(|| {
        format!("failed to start {count} threads in addition to the main thread; raise the process limit (`ulimit -u`, `TasksMax` or the container's PID limit)")
    })
}
