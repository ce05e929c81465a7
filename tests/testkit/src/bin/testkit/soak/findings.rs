//! The final report: convergence times for each kind of fault, and log volume and memory growth for each
//! node.

use super::faults::Fault;
use super::nodes::Nodes;
use anyhow::ensure;
use std::collections::BTreeMap;
use std::time::Duration;

/// Fractions of the run at which memory use is sampled.
const SAMPLED_AT: [f64; 4] = [0.0, 0.25, 0.5, 1.0];

/// Limit on the non-INFO log lines of one node in a run of up to an hour. An operator should be able to read
/// all of them when investigating a problem.
const LINES_MAX: usize = 200;

/// Number of distinct log messages listed in the report.
const MESSAGES_SHOWN: usize = 10;

/// Convergence times after a fault.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ConvergenceTimes {
    /// Time until every node saw all nodes as alive.
    pub(crate) members: Duration,
    /// Additional time until all stores were equal, with writes paused.
    pub(crate) values: Duration,
}

/// The measurements collected so far.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    /// The number of occurrences and the longest convergence times for each kind of fault.
    faults: BTreeMap<Fault, (u64, ConvergenceTimes)>,
    /// Memory use of each node in KiB, for each sample.
    memory: Vec<Vec<u64>>,
    /// Writes per second before each fault.
    rates: Vec<f64>,
}

impl Findings {
    /// Returns the number of faults injected so far.
    pub(crate) fn fault_count(&self) -> u64 {
        self.faults.values().map(|(count, _)| count).sum()
    }

    pub(crate) fn record_fault(&mut self, fault: Fault, times: ConvergenceTimes, rate: f64) {
        self.rates.push(rate);
        let (count, longest) = self.faults.entry(fault).or_default();
        *count += 1;
        longest.members = longest.members.max(times.members);
        longest.values = longest.values.max(times.values);
    }

    /// Samples the nodes' memory use if a sample is due. `progress` is the completed fraction of the run.
    pub(crate) fn sample_memory(&mut self, progress: f64, nodes: &Nodes) -> anyhow::Result<()> {
        while SAMPLED_AT.get(self.memory.len()).is_some_and(|at| progress >= *at) {
            self.memory.push(nodes.resident_kib()?);
        }
        Ok(())
    }

    /// Prints the report. Returns an error if a node logged too many lines.
    pub(crate) fn print_report(&self, nodes: &Nodes) -> anyhow::Result<()> {
        let least = self.rates.iter().copied().fold(f64::MAX, f64::min);
        let all = self.rates.iter().sum::<f64>();
        let average = all / self.rates.len() as f64;
        println!("Writes per second before a fault: mean {average:.0}, minimum {least:.0}.");
        println!("\n{:<15} {:>5}  {:>18}  {:>16}", "fault", "count", "membership", "data");
        println!("{:<15} {:>5}  {:>18}  {:>16}", "", "", "converged (max)", "converged (max)");
        for (fault, (count, ConvergenceTimes { members, values })) in &self.faults {
            let name = format!("{fault:?}");
            let members = members.as_secs_f64();
            let values = values.as_secs_f64();
            println!("{name:<15} {count:>5}  {members:>16.1} s  {values:>14.1} s");
        }
        println!(
            "\n{:<5} {:>6} {:>9}  memory in KiB at 0%, 25%, 50% and 100% of the run",
            "node", "starts", "log lines"
        );
        let mut messages = BTreeMap::<String, usize>::new();
        let mut most = 0;
        for node in 0..nodes.len() {
            let lines = nodes.warnings(node);
            most = most.max(lines.len());
            let memory: String = self.memory.iter().map(|all| format!(" {:>7}", all[node])).collect();
            println!("n{node:<4} {:>6} {:>9} {memory}", nodes.start_count(node), lines.len());
            for line in lines {
                *messages.entry(message_of(&line)).or_default() += 1;
            }
        }
        println!("\nLog line counts exclude INFO. Most frequent messages across all nodes:");
        let mut messages: Vec<(String, usize)> = messages.into_iter().collect();
        messages.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        for (message, count) in messages.iter().take(MESSAGES_SHOWN) {
            println!("{count:>6}  {message}");
        }
        ensure!(most < LINES_MAX, "a node logged {most} non-INFO lines; expected fewer than {LINES_MAX}");
        Ok(())
    }
}

/// Strips the timestamp and the fields from a log line, so that equal messages can be grouped.
fn message_of(line: &str) -> String {
    let words = line.split_whitespace().skip(1).filter(|word| !word.contains('='));
    words.collect::<Vec<_>>().join(" ")
}
