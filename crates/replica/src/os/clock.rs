//! A monotonic clock that advances during system suspend.

pub use system::since_boot;

#[cfg(any(target_os = "linux", target_os = "macos"))]
mod system {
    use rustix::time::{ClockId, clock_gettime};
    use std::time::Duration;

    #[cfg(target_os = "linux")]
    const CLOCK: ClockId = ClockId::Boottime;
    /// Unlike the clock of `Instant`, this one advances while a Mac sleeps.
    #[cfg(target_os = "macos")]
    const CLOCK: ClockId = ClockId::Monotonic;

    /// Returns the time since boot, including time in suspend.
    pub fn since_boot() -> Duration {
        let read = clock_gettime(CLOCK);
        Duration::new(read.tv_sec.unsigned_abs(), u32::try_from(read.tv_nsec).unwrap_or_default())
    }
}

#[cfg(not(any(target_os = "linux", target_os = "macos")))]
mod system {
    use std::sync::LazyLock;
    use std::time::{Duration, Instant};

    static BEGINNING: LazyLock<Instant> = LazyLock::new(Instant::now);

    /// Returns the time since the first call. Windows includes time in suspend, but other systems may not.
    pub fn since_boot() -> Duration {
        BEGINNING.elapsed()
    }
}
