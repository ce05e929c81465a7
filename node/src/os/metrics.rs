//! The standard `process_*` metrics, which exist only on Linux.
//!
//! The collector of the Prometheus library would add five crates to the build to read the same files.

use prometheus::Registry;

#[cfg(target_os = "linux")]
pub(crate) fn register_process_metrics(registry: &Registry) -> prometheus::Result<()> {
    linux::register(registry)
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn register_process_metrics(_registry: &Registry) -> prometheus::Result<()> {
    Ok(())
}

#[cfg(target_os = "linux")]
mod linux {
    use prometheus::core::{Collector, Desc};
    use prometheus::proto::MetricFamily;
    use prometheus::{Gauge, IntCounter, Registry};
    use rustix::param::{clock_ticks_per_second, page_size};
    use rustix::process::{Resource, getrlimit};
    use std::collections::HashMap;
    use std::fs;
    use std::sync::LazyLock;

    // The field numbers of `/proc/self/stat`, from proc_pid_stat(5).
    const STATE: usize = 3;
    const USER_TICKS: usize = 14;
    const SYSTEM_TICKS: usize = 15;
    const THREADS: usize = 20;
    const START_TICKS: usize = 22;
    const VIRTUAL_BYTES: usize = 23;
    const RESIDENT_PAGES: usize = 24;

    /// Read once, because a clock step changes the boot time, which would look like a restart.
    static START_TIME_S: LazyLock<Option<u64>> = LazyLock::new(start_time_s);

    pub(super) fn register(registry: &Registry) -> prometheus::Result<()> {
        LazyLock::force(&START_TIME_S);
        let add = |name: &str, help: &str, read: fn() -> Option<u64>| {
            let description = Desc::new(name.to_owned(), help.to_owned(), Vec::new(), HashMap::new())?;
            registry.register(Box::new(ProcessMetric { description, read }))
        };
        add("process_cpu_seconds_total", "User and system CPU time, in seconds.", cpu_time_s)?;
        add("process_open_fds", "Number of open file descriptors.", open_files)?;
        add("process_max_fds", "Limit on open file descriptors.", || getrlimit(Resource::Nofile).current)?;
        add("process_virtual_memory_bytes", "Virtual memory, in bytes.", || stat(VIRTUAL_BYTES))?;
        add("process_resident_memory_bytes", "Resident memory, in bytes.", resident_bytes)?;
        add("process_start_time_seconds", "Start of the process, in Unix time.", || *START_TIME_S)?;
        add("process_threads", "Number of threads.", || stat(THREADS))
    }

    /// A metric that is read for each request, and omitted if it cannot be read.
    struct ProcessMetric {
        description: Desc,
        read: fn() -> Option<u64>,
    }

    impl Collector for ProcessMetric {
        fn desc(&self) -> Vec<&Desc> {
            vec![&self.description]
        }

        fn collect(&self) -> Vec<MetricFamily> {
            let Some(value) = (self.read)() else { return Vec::new() };
            let Desc { fq_name, help, .. } = &self.description;
            if fq_name.ends_with("_total") {
                let counter = IntCounter::new(fq_name, help).expect("the description was validated");
                counter.inc_by(value);
                counter.collect()
            } else {
                let gauge = Gauge::new(fq_name, help).expect("the description was validated");
                gauge.set(value as f64);
                gauge.collect()
            }
        }
    }

    fn cpu_time_s() -> Option<u64> {
        let ticks = stat(USER_TICKS)? + stat(SYSTEM_TICKS)?;
        ticks.checked_div(clock_ticks_per_second())
    }

    fn open_files() -> Option<u64> {
        // Since Linux 6.2, the size of the directory is its number of entries.
        match fs::metadata("/proc/self/fd").ok()?.len() {
            0 => Some(fs::read_dir("/proc/self/fd").ok()?.count() as u64),
            count => Some(count),
        }
    }

    fn resident_bytes() -> Option<u64> {
        Some(stat(RESIDENT_PAGES)? * page_size() as u64)
    }

    fn start_time_s() -> Option<u64> {
        let system = fs::read_to_string("/proc/stat").ok()?;
        let boot_time_s: u64 = system.lines().find_map(|line| line.strip_prefix("btime "))?.parse().ok()?;
        Some(boot_time_s + stat(START_TICKS)?.checked_div(clock_ticks_per_second())?)
    }

    fn stat(field: usize) -> Option<u64> {
        let line = fs::read("/proc/self/stat").ok()?;
        parse_stat(&String::from_utf8_lossy(&line), field)
    }

    fn parse_stat(line: &str, field: usize) -> Option<u64> {
        // The program's name precedes the state, and may contain spaces and parentheses.
        let (_, fields) = line.rsplit_once(')')?;
        fields.split_whitespace().nth(field - STATE)?.parse().ok()
    }

    #[test]
    fn stat_fields_are_counted_from_the_end_of_the_program_name() {
        let line = "7 (a) b) S 1 7 7 0 -1 4194304 90 0 0 0 31 12 0 0 20 0 3 0 5000 8192000 250 0\n";
        let fields = [USER_TICKS, SYSTEM_TICKS, THREADS, START_TICKS, VIRTUAL_BYTES, RESIDENT_PAGES];
        let values = fields.map(|field| parse_stat(line, field));
        assert_eq!(values, [31, 12, 3, 5_000, 8_192_000, 250].map(Some));
        assert_eq!(parse_stat("7 (a) S 1", THREADS), None);
    }
}
