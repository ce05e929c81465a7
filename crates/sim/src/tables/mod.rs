//! The experiments behind the tables of `docs/internals/simulations.md`.
//!
//! Each submodule defines one table: its method, parameters and seeds, and any external figures for
//! comparison. Rows are independent, so the caller can compute them in parallel. This module starts no
//! threads and writes no files.

pub mod arrival;
mod burst;
mod crash;
pub mod edits;
pub mod detection;
mod failures;
pub mod far;
pub mod formation;
mod heal;
pub mod idle;
mod lossy;
mod restarts;
mod rounds;
pub mod split;
mod starved;
mod steady;

use crate::sim::Sim;
use crate::steady::WRITE_MESSAGE_KINDS;
use rumormill_core::Duration;
use rumormill_core::engine::TrafficCounters;
use std::fmt::Write;

/// A function that runs the simulations of one row and returns one cell per column.
pub type Row = Box<dyn Fn() -> Vec<String> + Send + Sync>;

/// The definition of a table. Its rows are computed on demand.
pub struct Table {
    /// One-word name that selects the table on the command line.
    pub name: &'static str,
    /// Heading of the table's section in the generated document.
    pub title: &'static str,
    /// Markdown paragraphs that describe how the table is measured, and quote any figures from other systems
    /// for comparison.
    pub about: &'static str,
    /// Column headings.
    pub columns: &'static [&'static str],
    /// The rows, in display order.
    pub rows: Vec<Row>,
}

/// Returns all tables in the order in which they appear in the document.
pub fn all() -> Vec<Table> {
    vec![
        rounds::gossip_rounds_table(),
        rounds::rumor_mongering_table(),
        steady::steady_state_broadcast_table(),
        failures::mass_failure_table(),
        edits::concurrent_writes_table(),
        split::partition_convergence_table(),
        idle::idle_traffic_table(),
        far::wide_area_table(),
        restarts::membership_change_table(),
        burst::write_burst_table(),
        lossy::lossy_network_table(),
        arrival::write_delivery_table(),
        detection::failure_detection_table(),
        starved::cpu_starvation_table(),
        crash::crash_detection_table(),
        heal::false_deaths_after_partition_table(),
        formation::cluster_formation_table(),
    ]
}

/// Renders the Markdown document from tables and their computed rows.
pub fn page(measured: &[(&Table, Vec<Vec<String>>)]) -> String {
    let mut page = String::from(
        "# Simulation results\n\n\
         **All Rumormill figures on this page are simulated.** The simulator runs the full protocol on \
         a simulated network with a virtual clock, so times exclude CPU and operating system overhead. \
         Byte counts cover protocol frames and exclude transport overhead. For measurements of real \
         nodes, see [benchmarks.md](benchmarks.md).\n\n\
         Paragraphs labelled **Comparison** quote theoretical or published \
         figures. They do not come from this simulator and were obtained under different conditions, so \
         use them only as a rough reference.\n\n\
         `cargo xtask tables` generates this page from the code and the seeds given below. The same \
         code always produces the same page.\n",
    );
    for (table, rows) in measured {
        let Table { title, about, columns, .. } = table;
        write!(page, "\n## {title}\n\n{about}\n\n").expect("writing to a String cannot fail");
        append_markdown_row(&mut page, columns.iter().copied());
        append_markdown_row(&mut page, columns.iter().map(|_| "---"));
        for row in rows {
            append_markdown_row(&mut page, row.iter().map(String::as_str));
        }
    }
    page
}

fn append_markdown_row<'a>(page: &mut String, cells: impl Iterator<Item = &'a str>) {
    let cells: Vec<&str> = cells.collect();
    writeln!(page, "| {} |", cells.join(" | ")).expect("writing to a String cannot fail");
}

/// Returns the number and size of all messages sent so far whose kind is in `WRITE_MESSAGE_KINDS`, the kinds that writes
/// add to an idle cluster's traffic.
fn traffic_caused_by_writes(sim: &Sim) -> TrafficCounters {
    WRITE_MESSAGE_KINDS.into_iter().map(|kind| sim.sent_of_kind(kind)).fold(
        TrafficCounters::default(),
        |sum, traffic| TrafficCounters {
            messages: sum.messages + traffic.messages,
            bytes: sum.bytes + traffic.bytes,
        },
    )
}

fn traffic_since(now: TrafficCounters, before: TrafficCounters) -> TrafficCounters {
    TrafficCounters { messages: now.messages - before.messages, bytes: now.bytes - before.bytes }
}

/// Runs the simulation until `holds` returns `true`, checking every 2 ms. Returns the elapsed simulated time,
/// or `None` if the condition does not hold within `allowed`.
fn run_until_true(sim: &mut Sim, allowed: Duration, mut holds: impl FnMut(&Sim) -> bool) -> Option<Duration> {
    let start = sim.now();
    while !holds(sim) {
        if sim.now().since(start) >= allowed {
            return None;
        }
        sim.run_until(sim.now() + Duration::from_millis(2), u32::MAX);
    }
    Some(sim.now().since(start))
}

fn format_or_never<T: ToString>(value: Option<T>) -> String {
    value.map_or_else(|| "never".into(), |value| value.to_string())
}
