//! Reads the memory use, the CPU time, the disk writes and the children of a process from Linux's `/proc`.

use anyhow::{Context, Result};
use rustix::io::Errno;
use rustix::process::Pid;
use std::fs;
use std::time::Duration;

/// The unit of the times in `/proc/PID/stat`.
const TICK: Duration = Duration::from_millis(10);

/// Returns the resident memory of a process in bytes.
pub fn resident_bytes(pid: u32) -> Result<u64> {
    memory_bytes(pid, "VmRSS:")
}

/// Returns the resident memory of a process in bytes, with each shared page divided among the processes that share it.
pub fn proportional_bytes(pid: u32) -> Result<u64> {
    size_in_file(&format!("/proc/{pid}/smaps_rollup"), "Pss:")
}

/// Returns a size from `/proc/PID/status` in bytes. `field` includes the colon.
pub fn memory_bytes(pid: u32, field: &str) -> Result<u64> {
    size_in_file(&format!("/proc/{pid}/status"), field)
}

fn size_in_file(path: &str, field: &str) -> Result<u64> {
    let text = fs::read_to_string(path)?;
    let size = text.lines().find_map(|line| line.strip_prefix(field));
    let size = size.with_context(|| format!("the process has no {field}"))?;
    let kib: u64 = size.trim().trim_end_matches(" kB").parse()?;
    Ok(kib * 1_024)
}

/// Returns the user and system time of a process.
///
/// The kernel offers two lower bounds, and this returns the greater one. The total of the process is rounded down
/// to ticks, and the exact times of its threads omit those that have exited.
pub fn cpu_time(pid: u32) -> Result<Duration> {
    Ok(rounded_process_time(pid)?.max(live_thread_time(pid)?))
}

/// Returns the number of bytes that a process has caused to be written to disk. It excludes writes to sockets.
pub fn disk_bytes_written(pid: u32) -> Result<u64> {
    let counters = fs::read_to_string(format!("/proc/{pid}/io"))?;
    let bytes = counters.lines().find_map(|line| line.strip_prefix("write_bytes: "));
    Ok(bytes.context("the process has no count of written bytes")?.parse()?)
}

/// Returns the processes whose parent is `pid`.
pub fn children(pid: u32) -> Result<Vec<Pid>> {
    let parent_line = format!("PPid:\t{pid}\n");
    let mut children = Vec::new();
    for entry in fs::read_dir("/proc")? {
        let Ok(other) = entry?.file_name().to_string_lossy().parse::<i32>() else { continue };
        // The process may have exited since it was listed.
        let Ok(status) = fs::read_to_string(format!("/proc/{other}/status")) else { continue };
        if status.contains(&parent_line) {
            children.extend(Pid::from_raw(other));
        }
    }
    Ok(children)
}

fn rounded_process_time(pid: u32) -> Result<Duration> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    let (_, fields) = stat.rsplit_once(')').context("the process has no name")?;
    let mut total = Duration::ZERO;
    for ticks in fields.split_whitespace().skip(11).take(2) {
        total += TICK * ticks.parse::<u32>()?;
    }
    Ok(total)
}

fn live_thread_time(pid: u32) -> Result<Duration> {
    let mut total = Duration::ZERO;
    for thread in fs::read_dir(format!("/proc/{pid}/task"))? {
        let statistics = match fs::read_to_string(thread?.path().join("schedstat")) {
            Ok(statistics) => statistics,
            // The thread has exited since it was listed.
            Err(error) if matches!(Errno::from_io_error(&error), Some(Errno::NOENT | Errno::SRCH)) => {
                continue;
            }
            Err(error) => return Err(error.into()),
        };
        let (nanoseconds, _) = statistics.split_once(' ').context("the thread has no run time")?;
        total += Duration::from_nanos(nanoseconds.parse()?);
    }
    Ok(total)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use std::{process, thread};

    #[test]
    fn cpu_time_is_readable_while_threads_exit() {
        for _ in 0..300 {
            thread::scope(|scope| {
                for _ in 0..8 {
                    scope.spawn(|| cpu_time(process::id()).unwrap());
                }
            });
        }
    }

    #[test]
    fn cpu_time_includes_threads_that_have_exited() {
        let target = cpu_time(process::id()).unwrap() + 10 * TICK;
        let busy = thread::spawn(move || while rounded_process_time(process::id()).unwrap() < target {});
        busy.join().unwrap();
        assert!(cpu_time(process::id()).unwrap() >= target);
    }

    #[test]
    fn cpu_time_of_a_missing_process_is_an_error() {
        assert!(cpu_time(u32::MAX).is_err());
    }
}
