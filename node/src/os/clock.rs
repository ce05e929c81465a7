//! A monotonic clock that advances during system suspend.

pub(crate) use system::since_boot;

#[cfg(target_os = "linux")]
mod system {
    use rustix::time::{ClockId, clock_gettime};
    use std::time::Duration;

    /// Returns the time since boot, including time in suspend.
    pub(crate) fn since_boot() -> Duration {
        let read = clock_gettime(ClockId::Boottime);
        Duration::new(read.tv_sec.unsigned_abs(), u32::try_from(read.tv_nsec).unwrap_or_default())
    }
}

#[cfg(not(target_os = "linux"))]
mod system {
    use std::sync::LazyLock;
    use std::time::{Duration, Instant};

    static BEGINNING: LazyLock<Instant> = LazyLock::new(Instant::now);

    /// Returns the time since the first call. On some systems this excludes time in suspend.
    pub(crate) fn since_boot() -> Duration {
        BEGINNING.elapsed()
    }
}
