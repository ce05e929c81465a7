//! Prints the duration of each test, and measures stalls of the machine. A test that fails during a stall may
//! not indicate a bug.

use std::{
    io::{Write, stderr},
    sync::{
        Once,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

/// Interval at which stalls are measured.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

static LONGEST_STALL_MS: AtomicU64 = AtomicU64::new(0);

/// A running test, which ends when its thread exits. Each test has its own thread unless the tests run
/// serially.
struct Test {
    name: String,
    started: Instant,
}

thread_local! {
    static TEST: Test = Test {
        name: thread::current().name().unwrap_or("unnamed").to_owned(),
        started: Instant::now(),
    };
}

/// Starts timing the test on this thread, unless it is already being timed.
pub(crate) fn start() {
    static WATCH: Once = Once::new();
    WATCH.call_once(|| drop(thread::spawn(measure_stalls)));
    TEST.with(|_| ());
}

/// Returns the longest scheduling delay since the first test started, in milliseconds.
pub(crate) fn longest_stall_ms() -> u64 {
    LONGEST_STALL_MS.load(Ordering::Relaxed)
}

fn measure_stalls() {
    loop {
        let before = Instant::now();
        thread::sleep(POLL_INTERVAL);
        let stall = before.elapsed().saturating_sub(POLL_INTERVAL);
        LONGEST_STALL_MS.fetch_max(u64::try_from(stall.as_millis()).unwrap_or(u64::MAX), Ordering::Relaxed);
    }
}

impl Drop for Test {
    fn drop(&mut self) {
        // Bypasses the test harness, which shows captured output only for failed tests.
        let _ = writeln!(stderr(), "{:6.1} s  {}", self.started.elapsed().as_secs_f64(), self.name);
    }
}
