//! Runs the benchmarks and writes `docs/benchmarks.md`.
//!
//! Criterion measures the hot paths (`core/benches`) and the simulator (`sim/benches`), and `rumormill bench spread`
//! and the examples `compare` and `busy_node` measure real nodes. The figures for other gossip libraries were measured
//! separately and are constants here.

use crate::{process, project::Project};
use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;
use std::{
    ffi::OsStr,
    fmt::Write as _,
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// Path of the generated benchmark document, relative to the project root.
const PAGE: &str = "docs/benchmarks.md";

/// Per-message overhead of IP, TCP and WebSocket, in bytes. It ranges from 54 to 66, depending on TCP
/// timestamps and WebSocket masking. It is added to Rumormill's traffic so that the result can be compared
/// with measurements of other gossip libraries, which include headers.
const HEADER_BYTES: f64 = 60.0;

/// Packages that contain Criterion benchmarks.
const PACKAGES: [&str; 2] = ["rumormill-core", "rumormill-sim"];

/// Listen address of the first node. The other nodes use the ports that follow.
const LISTEN: &str = "127.0.0.1:8600";

/// One configuration in the propagation table.
struct Row {
    nodes: u32,
    /// Whether each node runs in its own process.
    processes: bool,
    /// Whether all nodes write the same key, instead of one key each.
    one_key: bool,
    /// Time between gossip rounds.
    interval_ms: u32,
}

const fn row(nodes: u32, processes: bool, interval_ms: u32) -> Row {
    Row { nodes, processes, one_key: false, interval_ms }
}

const SPREADS: [Row; 7] = [
    row(10, true, 1_000),
    row(50, true, 1_000),
    row(100, true, 1_000),
    Row { one_key: true, ..row(100, true, 1_000) },
    row(100, false, 1_000),
    row(100, false, 100),
    row(1_000, false, 1_000),
];

/// Results of other gossip libraries, for 100 nodes in one process on two cores. Each library used its
/// defaults, except for the gossip interval.
const PEERS: &str = "\
| chitchat 0.13, 1 s | 1478 / 2096 | 29,198 | 1,314 | 987 | 20 of 20 |
| chitchat 0.13, 1 s, V1 digest | 1613 / 2093 | 4,168 | 1,843 | 990 | 20 of 20 |
| foca 2.0, 1 s | 2188 / 2914 | 141 | 116 | 59 | 19 of 20 |
| memberlist 0.8 (Rust), 1 s | 1389 / 1645 | 208 | 380 | 229 | 20 of 20 |
| chitchat 0.13, 100 ms | 152 / 232 | 291,895 | 11,485 | 988 | 200 of 200 |
| foca 2.0, 100 ms | 331 / 503 | 141 | 248 | 58 | 198 of 200 |
| memberlist 0.8 (Rust), 100 ms | 296 / 449 | 208 | 797 | 228 | 200 of 200 |
";

/// The opening text of `docs/benchmarks.md`.
const INTRODUCTION: &str = "\
# Benchmarks

`cargo xtask bench` generates this page, except for [Recorded measurements](#recorded-measurements). No test asserts these
figures. [Simulation results](simulations.md) covers larger clusters and network faults.

";

/// Start of the section with the Criterion results.
const PATHS: &str = "
## Hot paths and simulator

Mean times, measured with Criterion.

| Benchmark | Time | Per second |
| --- | --- | --- |
";

/// Start of the propagation section.
const SPREAD: &str = "
## Propagation to all nodes

Real nodes over WebSocket on loopback, with default settings except for the interval. Separate processes have a cluster key
and use TLS, and nodes in one process do not. Bytes exclude all headers. Writes are made one at a time on random nodes. Idle
figures are per node and are taken before the first write. *Resident* memory includes the binary, which all processes share;
*private* memory is the cost of one more node.

| Nodes | Interval | Cluster formed | p50 | p99 | Lost | Messages per write | Bytes per write | Idle messages/s | Idle B/s | Idle CPU µs/s | Resident KiB | Private KiB |
| --- | --- | --- | --- | --- | --- | --- | --- | --- | --- | --- | --- | --- |
";

/// Start of the comparison with other libraries.
const LIBRARIES: &str = "
## Comparison with gossip libraries

100 nodes in one process on loopback, on two cores. The other libraries were measured in a separate run on the same type of
machine, with a harness that is not in this repository. Latency and CPU time differ by up to a factor of three between such
machines, even for the same binary, so compare only their orders of magnitude.

| System, interval | Latency p50 / p99, ms | Idle B/s | Idle CPU µs/s | Resident KiB | Writes that reached all nodes |
| --- | --- | --- | --- | --- | --- |
";

/// The opening text of the section that measures a node under load.
const BUSY: &str = "
## A busy node

Response times of `/healthz` on a single-threaded node that also serves ten dashboards and continuous `GET /api/v1/keys`
requests.

";

/// Notes on the comparison with other libraries.
const REMARKS: &str = "\
Latency is the time from a write until the last node has it. Each node writes its own key, because chitchat requires that.
When all nodes write the same key, each message also identifies up to three earlier writes, which explains the extra bytes
in the *one key* row above. Rumormill broadcasts a write immediately, so the interval has little effect on its latency.

Idle traffic in this table includes headers: IP and UDP for the other libraries, and 60 bytes per message for Rumormill's
IP, TCP and WebSocket. foca's idle traffic is the same at both intervals. Rumormill's grows with the round rate, because
every round compares stores to detect lost updates; foca lost some updates, and Rumormill lost none. At 1 s, Rumormill sends
slightly more than foca and less than the others. At 100 ms it sends ten times as much, and more than foca and memberlist.

Measured on the network interface, including all headers and TCP acknowledgements, an idle node in a cluster of 100 uses
350 bytes per second, or 565 with TLS. The published figures for kinship, with encryption, are 303 at 100 nodes and 1,304
at 1,000 (bytevader/kinship, `docs/results/digest.md`).

foca and memberlist use less idle CPU time and memory than Rumormill. A Rumormill node in a cluster of 100 keeps connections
open to 18 peers for broadcast, each with buffers and a task at both ends. It also serves the HTTP API, metrics and
dashboard, and keeps a trace of recent events. These costs were not measured individually.
";

/// The opening text of the comparison with etcd and Consul.
const SERVERS: &str = "
## Comparison with etcd and Consul

Three nodes of each system on loopback, with data directories, measured in turn in one run. Rumormill has a cluster key, so
its nodes use TLS and its clients present a token. The client uses HTTP/1.1 without TLS and 16 connections, and writes
10,000 keys of 16 bytes with values of 32 bytes to the leader. Each figure is the median of three rounds. To repeat the
run, put `etcd` and `consul` on `PATH` and run `cargo xtask bench servers`.

**The guarantees differ.** A write to etcd or Consul is linearizable and is on two disks. With `durable=true&acks=1`, a
Rumormill write is on one disk and in a second node's memory, and a default write is in one node's memory. etcd is driven
through its JSON gateway, which is slower than gRPC. Reads go to a follower and may be stale in all systems.

";

/// A generated section of the page.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Section {
    /// Throughput and latency beside etcd and Consul, and the memory of a large store
    Servers,
    /// Hot paths and the simulator
    Paths,
    /// Propagation to all nodes, and the comparison with gossip libraries
    Spread,
    /// A busy node
    Busy,
}

/// The sections in page order, each with its opening text.
const SECTIONS: [(Section, &str); 4] =
    [(Section::Servers, SERVERS), (Section::Paths, PATHS), (Section::Spread, SPREAD), (Section::Busy, BUSY)];

/// Heading of the last section, which is maintained by hand.
const RECORDED: &str = "\n## Recorded measurements\n";

/// Measures the `selected` sections, or all if none is selected, and rewrites them in `docs/benchmarks.md`.
/// With `quick`, runs a reduced set and prints the result instead.
pub(crate) fn run(project: &Project, selected: &[Section], quick: bool) -> Result<()> {
    let path = project.root().join(PAGE);
    let previous = fs::read_to_string(&path).with_context(|| format!("failed to read {PAGE}"))?;
    let previous = split(&previous)?;
    let mut page = String::from(INTRODUCTION);
    machine(&mut page);
    for ((section, _), previous) in SECTIONS.into_iter().zip(&previous) {
        match section {
            _ if !selected.is_empty() && !selected.contains(&section) => {
                page += if quick { "" } else { previous }
            }
            Section::Servers => servers(project, quick, &mut page)?,
            Section::Paths => paths(project, quick, &mut page)?,
            Section::Spread => spreads(project, quick, &mut page)?,
            Section::Busy => busy(project, quick, &mut page)?,
        }
    }
    if quick {
        println!("{page}");
        return Ok(());
    }
    fs::write(path, page + previous[SECTIONS.len()]).with_context(|| format!("failed to write {PAGE}"))?;
    println!("wrote {PAGE}");
    Ok(())
}

/// Returns the text of each of [`SECTIONS`], followed by that of the recorded measurements.
fn split(page: &str) -> Result<Vec<&str>> {
    let openings = SECTIONS.iter().map(|(_, opening)| *opening).chain([RECORDED]);
    let start = |opening: &str| {
        let heading = opening.trim_start().lines().next().unwrap_or_default();
        page.find(&format!("\n{heading}\n")).with_context(|| format!("{PAGE} has no heading '{heading}'"))
    };
    let starts = openings.map(start).chain([Ok(page.len())]).collect::<Result<Vec<usize>>>()?;
    ensure!(starts.is_sorted(), "the sections of {PAGE} are out of order");
    Ok(starts.windows(2).map(|pair| &page[pair[0]..pair[1]]).collect())
}

/// Builds the release binary and returns its path.
fn release_binary(project: &Project) -> Result<PathBuf> {
    process::open(project.cargo().args(["build", "--locked", "--release", "--package", "rumormill-node"]))?;
    Ok(project.target().join("release").join("rumormill"))
}

/// Runs an example of `rumormill-node` in a release build, and returns its output.
fn example(project: &Project, name: &str, arguments: &[&OsStr]) -> Result<String> {
    let mut command = project.cargo();
    command.args(["run", "--locked", "--release", "--package", "rumormill-node", "--example", name, "--"]);
    let output = command.args(arguments).stderr(Stdio::inherit()).output()?;
    ensure!(output.status.success(), "the {name} example failed ({})", output.status);
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Measures Rumormill, and etcd and Consul if they are on `PATH`.
fn servers(project: &Project, quick: bool, page: &mut String) -> Result<()> {
    let program = release_binary(project)?;
    let arguments: Vec<_> =
        [program.as_os_str()].into_iter().chain(quick.then_some("--quick".as_ref())).collect();
    page.push_str(SERVERS);
    page.push_str(&example(project, "compare", &arguments)?);
    Ok(())
}

fn machine(page: &mut String) {
    let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
    let after = |text: &str, name: &str| {
        let line = text.lines().find(|line| line.starts_with(name));
        line.and_then(|line| line.split_once(':'))
            .map_or("unknown".to_owned(), |(_, value)| value.trim().to_owned())
    };
    let cores = std::thread::available_parallelism().map_or(0, usize::from);
    let _ = writeln!(
        page,
        "Machine: {} with {cores} cores, {} of memory, Linux {}. Compiled with `--release`.",
        after(&read("/proc/cpuinfo"), "model name"),
        after(&read("/proc/meminfo"), "MemTotal"),
        read("/proc/sys/kernel/osrelease").trim(),
    );
}

/// Runs the Criterion benchmarks and appends a table of their estimates.
fn paths(project: &Project, quick: bool, page: &mut String) -> Result<()> {
    let left = project.target().join("criterion");
    if left.exists() {
        fs::remove_dir_all(&left).context("failed to remove the previous Criterion results")?;
    }
    for package in PACKAGES {
        let mut command = project.cargo();
        command.args(["bench", "--locked", "--package", package, "--benches", "--", "--noplot"]);
        command.args(if quick {
            &["--quick"][..]
        } else {
            &["--warm-up-time", "1", "--measurement-time", "3"]
        });
        process::open(&mut command)?;
    }
    let mut rows = Vec::new();
    collect(&left, &mut rows)?;
    if rows.is_empty() {
        bail!("Criterion wrote no estimates to {}", left.display());
    }
    rows.sort();
    page.push_str(PATHS);
    for (name, nanos, elements) in rows {
        let each = elements.unwrap_or(1) as f64;
        let unit = if elements.is_some() { "events" } else { "times" };
        let rate = each * 1e9 / nanos as f64;
        let _ = writeln!(page, "| {name} | {} | {rate:.0} {unit} |", time(nanos));
    }
    Ok(())
}

/// Collects the name, mean time in nanoseconds and elements per iteration of every benchmark under a directory.
fn collect(folder: &Path, rows: &mut Vec<(String, u64, Option<u64>)>) -> Result<()> {
    let json = |name: &str| -> Option<Value> {
        serde_json::from_slice(&fs::read(folder.join("new").join(name)).ok()?).ok()
    };
    if let Some((about, estimates)) = json("benchmark.json").zip(json("estimates.json")) {
        let name = about["full_id"].as_str().unwrap_or("unnamed").to_owned();
        let mean =
            estimates["mean"]["point_estimate"].as_f64().context("criterion's estimates have no mean")?;
        rows.push((name, mean.max(1.0) as u64, about["throughput"]["Elements"].as_u64()));
        return Ok(());
    }
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            collect(&path, rows)?;
        }
    }
    Ok(())
}

fn time(nanos: u64) -> String {
    match nanos {
        0..10_000 => format!("{nanos} ns"),
        10_000..10_000_000 => format!("{:.1} µs", nanos as f64 / 1e3),
        _ => format!("{:.1} ms", nanos as f64 / 1e6),
    }
}

/// Measures propagation between real nodes on loopback, and appends the results and the library comparison.
fn spreads(project: &Project, quick: bool, page: &mut String) -> Result<()> {
    let program = release_binary(project)?;
    let key_file = project.target().join("bench.key");
    let _ = fs::remove_file(&key_file);
    process::open(Command::new(&program).args(["keygen", "--key-file"]).arg(&key_file))?;
    page.push_str(SPREAD);
    let (mut ours, mut failed) = (String::new(), String::new());
    for row in SPREADS {
        let Row { nodes, processes, one_key, interval_ms: interval } = row;
        if quick && nodes > 10 {
            continue;
        }
        let updates = if quick { 20 } else { 100 };
        eprintln!("\n== {nodes} nodes, interval {interval} ms");
        let place = match (processes, one_key) {
            (true, false) => "processes",
            (true, true) => "processes, one key",
            (false, _) => "in one process",
        };
        let found = match spread(&program, &key_file, &row, updates)? {
            Ok(found) => found,
            Err(why) => {
                let _ = writeln!(failed, "\nNot measured with {nodes} nodes ({place}): {why}");
                continue;
            }
        };
        let number = |name: &str| found[name].as_f64();
        let cell = |name: &str, factor: f64| {
            number(name).map_or("-".to_owned(), |value| format!("{:.1}", value * factor))
        };
        let (p50, p99) = (cell("median_ms", 1.0), cell("p99_ms", 1.0));
        let (bytes, cpu) =
            (cell("idle_bytes_per_second_per_node", 1.0), cell("cpu_seconds_per_second_per_node_idle", 1e6));
        let rss = cell("rss_bytes_per_node", 1.0 / 1_024.0);
        let _ = writeln!(
            page,
            "| {nodes} {place} | {interval} ms | {} ms | {p50} ms | {p99} ms | {} of {updates} | {} | {} | {} | {bytes} | {cpu} | {rss} | {} |",
            cell("joined_ms", 1.0),
            found["lost"],
            cell("messages_per_update", 1.0),
            cell("bytes_per_update", 1.0),
            cell("idle_messages_per_second_per_node", 1.0),
            cell("own_bytes_per_node", 1.0 / 1_024.0),
        );
        if nodes == 100 && !processes {
            let reached = updates - found["lost"].as_u64().unwrap_or(updates);
            let headers = number("idle_messages_per_second_per_node").unwrap_or_default() * HEADER_BYTES;
            let whole = number("idle_bytes_per_second_per_node").unwrap_or_default() + headers;
            let _ = writeln!(
                ours,
                "| **rumormill**, {interval} ms | {p50} / {p99} | {whole:.0} | {cpu} | {rss} | {reached} of {updates} |"
            );
        }
    }
    page.push_str(&failed);
    if !ours.is_empty() {
        let _ = write!(page, "{LIBRARIES}{ours}{PEERS}\n{REMARKS}");
    }
    Ok(())
}

/// Measures the `/healthz` latency of a node under load.
fn busy(project: &Project, quick: bool, page: &mut String) -> Result<()> {
    let text = example(project, "busy_node", &[if quick { "100000" } else { "1000000" }.as_ref()])?;
    let figures = text.lines().filter(|line| !line.starts_with(' ')).map(|line| format!("- {line}\n"));
    page.push_str(BUSY);
    page.extend(figures);
    Ok(())
}

/// Runs `rumormill bench spread` once. Returns its JSON summary, or its error message if it failed.
fn spread(program: &Path, key_file: &Path, row: &Row, updates: u64) -> Result<Result<Value, String>> {
    let Row { nodes, processes, one_key, interval_ms } = row;
    let mut command = Command::new(program);
    command.args(["bench", "spread", "--json", "--listen", LISTEN, "--idle-s", "10"]);
    command.args(["--nodes", &nodes.to_string(), "--updates", &updates.to_string()]);
    command.args(["--interval-ms", &interval_ms.to_string()]);
    for (flag, _) in [("--processes", processes), ("--one-key", one_key)].into_iter().filter(|(_, is)| **is) {
        command.arg(flag);
    }
    if *processes {
        command.arg("--key-file").arg(key_file);
    }
    let output = command.stderr(Stdio::piped()).output().context("failed to run the release binary")?;
    let said = String::from_utf8_lossy(&output.stderr);
    eprint!("{said}");
    if !output.status.success() {
        let why = said.lines().rfind(|line| line.starts_with("error")).unwrap_or("no error message");
        return Ok(Err(format!("{} ({})", why.trim_start_matches("error: "), output.status)));
    }
    let text = String::from_utf8(output.stdout).context("the benchmark output is not UTF-8")?;
    let last = text.lines().last().context("the benchmark printed no summary")?;
    serde_json::from_str(last).map(Ok).context("the summary is not JSON")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_contains_the_fixed_text_and_the_recorded_section() {
        let page = fs::read_to_string(Project::find().unwrap().root().join(PAGE)).unwrap();
        let sections = split(&page).unwrap();
        assert!(page.ends_with(&sections.concat()));
        let generated = page.strip_suffix(sections[SECTIONS.len()]).unwrap();
        for text in [INTRODUCTION, SERVERS, PATHS, SPREAD, LIBRARIES, PEERS, REMARKS, BUSY] {
            assert!(generated.contains(text), "{PAGE} does not contain:\n{text}");
        }
        assert!(split(generated).is_err());
    }

    #[test]
    fn time_uses_a_readable_unit() {
        assert_eq!(time(950), "950 ns");
        assert_eq!(time(12_340), "12.3 µs");
        assert_eq!(time(25_000_000), "25.0 ms");
    }
}
