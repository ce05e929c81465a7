//! Measures the CPU time of the programs that a step runs. Steps run concurrently, so each thread has its own counter.
//!
//! Only Linux is supported. A program's time includes that of its descendants, unless they have outlived their parents.

use std::{
    cell::Cell,
    io,
    process::{Child, ExitStatus},
    time::Duration,
};

/// Whether this system reports CPU times. Elsewhere, all times are zero.
pub(crate) const IS_MEASURED: bool = cfg!(target_os = "linux");

thread_local! {
    /// The CPU time of the programs that this thread has waited for.
    static USED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// The result of some work, and the CPU time of the programs that it ran.
pub(crate) struct Measured<T> {
    pub(crate) result: T,
    pub(crate) cpu_time: Duration,
}

impl<T> Measured<T> {
    /// Returns the result of another thread's work, and counts its time towards the current thread.
    pub(crate) fn adopt(self) -> T {
        USED.set(USED.get() + self.cpu_time);
        self.result
    }
}

/// Runs `work`, and measures the programs for which it calls [`wait`].
pub(crate) fn measure<T>(work: impl FnOnce() -> T) -> Measured<T> {
    let before = USED.get();
    let result = work();
    Measured { result, cpu_time: USED.get() - before }
}

/// Waits for a child, and counts its CPU time towards the current thread.
pub(crate) fn wait(child: &mut Child) -> io::Result<ExitStatus> {
    USED.set(USED.get() + os::wait_without_reaping(child)?);
    child.wait()
}

/// Returns the time for which the machine's cores have been busy since it started.
pub(crate) fn of_machine() -> Duration {
    os::busy_time().unwrap_or_default()
}

#[cfg(target_os = "linux")]
mod os {
    use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};
    use std::{fs, io, process::Child, time::Duration};

    /// Waits until the child has exited, and returns its CPU time, which `/proc` shows until the child is reaped.
    pub(super) fn wait_without_reaping(child: &Child) -> io::Result<Duration> {
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        rustix::io::retry_on_intr(|| waitid(WaitId::Pid(Pid::from_child(child)), options))?;
        // Without `/proc`, the command must still work.
        let stat = fs::read_to_string(format!("/proc/{}/stat", child.id())).unwrap_or_default();
        // The program's name is the second field, and can contain any character. The times are the fields 14 to 17.
        let (_, from_third_field) = stat.rsplit_once(") ").unwrap_or_default();
        Ok(sum_ticks(from_third_field.split(' ').skip(11).take(4)))
    }

    pub(super) fn busy_time() -> io::Result<Duration> {
        let stat = fs::read_to_string("/proc/stat")?;
        // The first line starts with `cpu`, and the times in user mode, at low priority, and in the kernel.
        Ok(sum_ticks(stat.split_whitespace().skip(1).take(3)))
    }

    fn sum_ticks<'a>(fields: impl Iterator<Item = &'a str>) -> Duration {
        let ticks: u64 = fields.filter_map(|field| field.parse::<u64>().ok()).sum();
        Duration::from_millis(ticks * 1_000 / rustix::param::clock_ticks_per_second())
    }
}

#[cfg(not(target_os = "linux"))]
mod os {
    use std::{io, process::Child, time::Duration};

    pub(super) fn wait_without_reaping(_child: &Child) -> io::Result<Duration> {
        Ok(Duration::ZERO)
    }

    pub(super) fn busy_time() -> io::Result<Duration> {
        Ok(Duration::ZERO)
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use std::{process::Command, thread};

    /// The kernel kills the inner shell when it has used one second of CPU time.
    const USE_ONE_SECOND: &str = "sh -c 'ulimit -t 1; while :; do :; done' 2>/dev/null; exit 3";

    fn run(script: &str) -> Option<i32> {
        let mut child = Command::new("sh").args(["-c", script]).spawn().unwrap();
        wait(&mut child).unwrap().code()
    }

    #[test]
    fn time_includes_descendants_but_not_sleep_or_other_threads() {
        let busy = thread::spawn(|| measure(|| run(USE_ONE_SECOND)));
        let idle = measure(|| run("sleep 2"));
        assert!(idle.cpu_time < Duration::from_millis(500), "{:?}", idle.cpu_time);

        let adopted = measure(|| busy.join().unwrap().adopt());
        assert_eq!(adopted.result, Some(3));
        assert!((500..2_000).contains(&adopted.cpu_time.as_millis()), "{:?}", adopted.cpu_time);
    }
}
