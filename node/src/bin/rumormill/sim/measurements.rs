//! Formats the measurements of a single run. Long lists are summarised, and only the JSON output has all entries.

use crate::support::output::table;
use rumormill_core::Duration;
use rumormill_sim::report::{FailureReport, FalseDeaths, Report, TrafficReport, WriteReport, ZoneTraffic};
use rumormill_sim::{Act, Scenario};
use std::collections::BTreeMap;

/// Maximum number of rows in a table.
const ROWS_MAX: usize = 15;

const HEADERS_NOTE: &str = "Bytes exclude TCP, TLS and WebSocket headers.\n";
const LOSS_NOTE: &str =
    "The loss is message loss, whereas TCP retransmits and so turns packet loss into delay.\n";

/// Returns the sections on writes, failures and traffic, each followed by an empty line.
pub(super) fn format(report: &Report, scenario: &Scenario) -> String {
    let mut text = String::new();
    if !report.writes.is_empty() {
        text += &format_writes(&report.writes);
        text += "\n";
    }
    if !report.failures.is_empty() {
        text += &format_failures(&report.failures);
    }
    if report.omitted_failures > 0 {
        text += &format!("Later failures that were not measured: {}\n", report.omitted_failures);
    }
    text += &format_false_deaths(&report.false_deaths);
    text += "\n";
    text += &format_traffic(&report.traffic);
    text += HEADERS_NOTE;
    if has_loss(scenario) {
        text += LOSS_NOTE;
    }
    text + "\n"
}

fn format_writes(writes: &[WriteReport]) -> String {
    if writes.len() > ROWS_MAX {
        return summarise_writes(writes);
    }
    let rows: Vec<_> = writes.iter().map(write_row).collect();
    table(["WRITE AT", "NODE", "KEY", "ON ALL RUNNING NODES AFTER"], &rows)
}

fn write_row(write: &WriteReport) -> [String; 4] {
    let outcome = match write.everywhere_after_us {
        Some(time) => format_time(time),
        None => {
            let last = format_time(write.last_arrival_after_us);
            format!("unfinished: on {} of {} nodes, last arrival after {last}", write.reached, write.running)
        }
    };
    [format_instant(write.at_us), write.node.to_string(), write.key.clone(), outcome]
}

fn summarise_writes(writes: &[WriteReport]) -> String {
    let mut times: Vec<_> = writes.iter().filter_map(|write| write.everywhere_after_us).collect();
    times.sort_unstable();
    let mut text = format!("Writes that reached all running nodes: {} of {}", times.len(), writes.len());
    if !times.is_empty() {
        let [median, p90, max] = [50, 90, 100].map(|percent| format_time(percentile(&times, percent)));
        text += &format!(" (median {median}, p90 {p90}, maximum {max})");
    }
    text += "\n";
    let unfinished = writes.iter().filter(|write| write.everywhere_after_us.is_none());
    if let Some(worst) = unfinished.min_by_key(|write| write.reached) {
        let count = writes.len() - times.len();
        let WriteReport { reached, running, .. } = worst;
        text += &format!("Unfinished writes: {count}; the least spread is on {reached} of {running} nodes\n");
    }
    text
}

/// Returns a table with a row for each time and kind of failure. If there are too many, a row covers all times.
fn format_failures(failures: &[FailureReport]) -> String {
    let mut groups = group_failures(failures, |failure| failure.at_us);
    if groups.len() > ROWS_MAX {
        groups = group_failures(failures, |_| Duration::ZERO);
    }
    let rows: Vec<_> = groups.iter().map(|group| failure_row(group)).collect();
    table(["FAILURE AT", "KIND", "NODES", "FIRST SUSPECTED AFTER", "DOWN ON ALL SURVIVORS AFTER"], &rows)
}

fn group_failures(
    failures: &[FailureReport],
    time_of: impl Fn(&FailureReport) -> Duration,
) -> Vec<Vec<&FailureReport>> {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for failure in failures {
        groups.entry((time_of(failure), failure.kind.as_str())).or_default().push(failure);
    }
    groups.into_values().collect()
}

fn failure_row(group: &[&FailureReport]) -> [String; 5] {
    let first = group[0];
    let last = group[group.len() - 1];
    let mut at = format_instant(first.at_us);
    if last.at_us != first.at_us {
        at += &format!(" to {}", format_instant(last.at_us));
    }
    let mut nodes: Vec<u32> = group.iter().flat_map(|failure| &failure.nodes).copied().collect();
    nodes.sort_unstable();
    nodes.dedup();
    let suspected = format_times(group.iter().map(|failure| failure.suspected_after_us).collect());
    let mut down = format_times(group.iter().map(|failure| failure.down_after_us).collect());
    if group.len() == 1 && first.down_after_us.is_none() {
        let end = match first.ended_after_us {
            Some(time) => format!("it ended after {}", format_time(time)),
            None => "the run ended".to_owned(),
        };
        down += &format!(": on {} of {} when {end}", first.detected_by, first.survivors);
    }
    [at, first.kind.as_str().to_owned(), format_nodes(&nodes), suspected, down]
}

fn format_false_deaths(deaths: &FalseDeaths) -> String {
    let Some(first) = deaths.first_at_us else { return "False deaths: none\n".to_owned() };
    let count = deaths.nodes.len();
    let first = format_instant(first);
    format!("False deaths: {count} of the nodes, from {first}; times marked as down: {}\n", deaths.verdicts)
}

fn format_traffic(traffic: &TrafficReport) -> String {
    let TrafficReport { messages, bytes, bytes_per_s_and_node, zones, .. } = traffic;
    let mut text = format!(
        "Traffic: {messages} messages, {bytes} bytes, {bytes_per_s_and_node:.0} bytes per second and running node\n"
    );
    if zones.is_empty() {
        return text;
    }
    let mut busiest: Vec<_> = zones.iter().collect();
    busiest.sort_by_key(|pair| std::cmp::Reverse(pair.bytes));
    let rows: Vec<_> = busiest.into_iter().take(ROWS_MAX).map(zone_row).collect();
    text += &table(["ZONES", "MESSAGES", "BYTES", "BYTES PER SECOND"], &rows);
    if zones.len() > ROWS_MAX {
        text += &format!("These are the {ROWS_MAX} busiest of {} pairs of zones.\n", zones.len());
    }
    text
}

fn zone_row(pair: &ZoneTraffic) -> [String; 4] {
    let ZoneTraffic { a, b, messages, bytes, bytes_per_s, .. } = pair;
    let zones = if a == b { format!("inside {a}") } else { format!("between {a} and {b}") };
    [zones, messages.to_string(), bytes.to_string(), format!("{bytes_per_s:.0}")]
}

fn has_loss(scenario: &Scenario) -> bool {
    let adds_loss = |act: &Act| matches!(act, Act::Network(network) if network.loss_ppm > 0);
    scenario.network.loss_ppm > 0 || scenario.acts.iter().any(|timed| adds_loss(&timed.act))
}

/// Formats an ascending list of nodes as a range if it has no gaps, and otherwise as a count.
fn format_nodes(nodes: &[u32]) -> String {
    match *nodes {
        [node] => node.to_string(),
        [first, .., last] if (last - first) as usize + 1 == nodes.len() => format!("{first} to {last}"),
        _ => format!("{} nodes", nodes.len()),
    }
}

/// Formats the range of the known times, and counts the missing ones.
fn format_times(times: Vec<Option<Duration>>) -> String {
    let mut known: Vec<_> = times.iter().flatten().copied().collect();
    known.sort_unstable();
    let mut text = match known[..] {
        [] => return "never".to_owned(),
        [only] => format_time(only),
        [min, .., max] => format!("{} to {}", format_time(min), format_time(max)),
    };
    if known.len() < times.len() {
        text += &format!("; never for {} of {}", times.len() - known.len(), times.len());
    }
    text
}

/// Returns the nearest-rank percentile of a sorted list that is not empty.
fn percentile(sorted: &[Duration], percent: usize) -> Duration {
    sorted[(sorted.len() * percent).div_ceil(100) - 1]
}

fn format_time(time: Duration) -> String {
    let millis = time.as_micros() as f64 / 1e3;
    match time.as_micros() {
        ..10_000 => format!("{millis:.1} ms"),
        10_000..999_500 => format!("{millis:.0} ms"),
        _ => format!("{:.1} s", millis / 1e3),
    }
}

/// Formats a time since the start of the run. The fixed number of decimals keeps the rows of a table in order.
fn format_instant(at: Duration) -> String {
    format!("{:.3} s", at.as_micros() as f64 / 1e6)
}
