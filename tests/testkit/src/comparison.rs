//! The measurements that the comparisons with Serf and with chitchat share, so that every system does the same work.

use crate::namespace::Namespace;
use crate::usage;
use anyhow::Result;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{sleep, sleep_until, timeout_at};

const LOSS_PERCENT: u32 = 5;

/// Whether each phase has packet loss. The lossy phase is first in the second run, so that the order favours neither.
const PHASES: [bool; 4] = [false, true, true, false];

/// The time between two updates.
const UPDATE_INTERVAL: Duration = Duration::from_millis(500);

/// An update counts as incomplete if it has not reached all nodes after this time.
const DELIVERY_LIMIT: Duration = Duration::from_secs(10);

/// One cell of a system's column.
#[derive(Debug)]
pub struct Figure {
    /// The label of the row.
    pub label: String,
    /// The formatted value.
    pub text: String,
}

/// The arrival of an update at a node. Both are numbered from 0.
#[derive(Debug)]
pub struct Delivery {
    /// The number of the update.
    pub update: usize,
    /// The number of the node.
    pub node: usize,
    /// When the node's subscriber received the update.
    pub at: Instant,
}

/// The work for one system.
#[derive(Debug, Clone, Copy)]
pub struct Workload {
    /// The size of the cluster.
    pub nodes: usize,
    /// The number of updates in each of the two phases with packet loss, and in each of the two without.
    pub updates: usize,
    /// The time that the cluster gets to become idle.
    pub settling_time: Duration,
    /// How long the idle cost is measured.
    pub idle_time: Duration,
}

/// An update, and the nodes that it has yet to reach.
struct Update {
    sent_at: Instant,
    missing_nodes: BTreeSet<usize>,
    last_delivery_after: Duration,
}

impl Figure {
    /// Creates a figure.
    pub fn new(label: impl Into<String>, text: String) -> Self {
        Self { label: label.into(), text }
    }
}

impl Workload {
    /// Returns the published workload, or a short one that tests the benchmark itself.
    pub fn new(nodes: usize, quick: bool) -> Self {
        if quick {
            let second = Duration::from_secs(1);
            return Self { nodes, updates: 2, settling_time: second, idle_time: second };
        }
        Self {
            nodes,
            updates: 20,
            settling_time: Duration::from_secs(30),
            idle_time: Duration::from_secs(30),
        }
    }

    /// Measures the CPU time of the processes `pids`, and the traffic, for each node of an idle cluster.
    pub async fn measure_idle_cost(&self, namespace: &Namespace, pids: &[u32]) -> Result<Vec<Figure>> {
        let cpu_time = || pids.iter().map(|pid| usage::cpu_time(*pid)).sum::<Result<Duration>>();
        sleep(self.settling_time).await;
        let cpu_before = cpu_time()?;
        let before = namespace.traffic()?;
        sleep(self.idle_time).await;
        let after = namespace.traffic()?;
        let cpu_used = cpu_time()? - cpu_before;

        let node_seconds = self.idle_time.as_secs_f64() * self.nodes as f64;
        let cpu_percent = cpu_used.as_secs_f64() * 100.0 / node_seconds;
        let bytes = (after.bytes - before.bytes) as f64 / node_seconds;
        let packets = (after.packets - before.packets) as f64 / node_seconds;
        Ok(vec![
            Figure::new("Idle CPU, % of a core", format!("{cpu_percent:.3}")),
            Figure::new("Idle bytes per second", format!("{bytes:.0}")),
            Figure::new("Idle packets per second", format!("{packets:.1}")),
        ])
    }

    /// Measures how soon updates reach all nodes, without and with packet loss.
    ///
    /// `publish` receives the number of an update, and that of the node that must send it.
    pub async fn measure_propagation(
        &self,
        namespace: &Namespace,
        deliveries: &mut UnboundedReceiver<Delivery>,
        publish: impl AsyncFn(usize, usize) -> Result<()>,
    ) -> Result<Vec<Figure>> {
        let mut clean = Vec::new();
        let mut lossy = Vec::new();
        for (phase, has_loss) in PHASES.into_iter().enumerate() {
            let first_number = phase * self.updates;
            if has_loss {
                namespace.start_loss(LOSS_PERCENT)?;
                let updates = self.send_updates(first_number, deliveries, &publish).await;
                namespace.end_loss()?;
                lossy.extend(updates?);
            } else {
                clean.extend(self.send_updates(first_number, deliveries, &publish).await?);
            }
        }
        let mut figures = Vec::from(summarise("An update reaches all nodes", &clean));
        figures.extend(summarise(&format!("The same with {LOSS_PERCENT} % packet loss"), &lossy));
        Ok(figures)
    }

    async fn send_updates(
        &self,
        first_number: usize,
        deliveries: &mut UnboundedReceiver<Delivery>,
        publish: &impl AsyncFn(usize, usize) -> Result<()>,
    ) -> Result<Vec<Update>> {
        let mut updates = Vec::new();
        for number in first_number..first_number + self.updates {
            let sent_at = Instant::now();
            updates.push(Update::new(self.nodes, sent_at));
            // The step is coprime to the sizes of the clusters, so the nodes take turns.
            publish(number, number * 7 % self.nodes).await?;
            sleep_until((sent_at + UPDATE_INTERVAL).into()).await;
        }
        let deadline = Instant::now() + DELIVERY_LIMIT;
        while !updates.iter().all(Update::is_complete) {
            let Ok(Some(delivery)) = timeout_at(deadline.into(), deliveries.recv()).await else { break };
            if let Some(index) = delivery.update.checked_sub(first_number) {
                updates[index].record(&delivery);
            }
        }
        Ok(updates)
    }
}

impl Update {
    fn new(nodes: usize, sent_at: Instant) -> Self {
        Self { sent_at, missing_nodes: (0..nodes).collect(), last_delivery_after: Duration::ZERO }
    }

    fn record(&mut self, delivery: &Delivery) {
        let delay = delivery.at - self.sent_at;
        if delay <= DELIVERY_LIMIT && self.missing_nodes.remove(&delivery.node) {
            self.last_delivery_after = self.last_delivery_after.max(delay);
        }
    }

    fn is_complete(&self) -> bool {
        self.missing_nodes.is_empty()
    }
}

/// Returns the rows of a table, from the title and the figures of each system. The first row is the header.
pub fn rows(columns: &[(String, Vec<Figure>)]) -> Vec<Vec<String>> {
    let mut rows = vec![vec!["Metric".to_owned()]];
    if let Some((_, figures)) = columns.first() {
        rows.extend(figures.iter().map(|figure| vec![figure.label.clone()]));
    }
    for (title, figures) in columns {
        rows[0].push(title.clone());
        for (row, figure) in rows[1..].iter_mut().zip(figures) {
            row.push(figure.text.clone());
        }
    }
    rows
}

/// Returns the median with the range, the 90th percentile and the mean, and the number of incomplete updates. These count as
/// [`DELIVERY_LIMIT`].
fn summarise(label: &str, updates: &[Update]) -> [Figure; 3] {
    let time_of =
        |update: &Update| if update.is_complete() { update.last_delivery_after } else { DELIVERY_LIMIT };
    let mut times: Vec<Duration> = updates.iter().map(time_of).collect();
    times.sort();
    let count = times.len();
    let [shortest, median, percentile_90, longest] =
        [0, count / 2, (count * 9).div_ceil(10) - 1, count - 1].map(|index| format_ms(times[index]));
    let mean = format_ms(times.iter().sum::<Duration>() / count as u32);
    let incomplete = updates.iter().filter(|update| !update.is_complete()).count();
    [
        Figure::new(label, format!("{median} ms ({shortest}–{longest})")),
        Figure::new("90th percentile; mean", format!("{percentile_90}; {mean} ms")),
        Figure::new("Incomplete updates", format!("{incomplete} of {count}")),
    ]
}

fn format_ms(time: Duration) -> String {
    let ms = time.as_secs_f64() * 1e3;
    if ms < 10.0 { format!("{ms:.1}") } else { format!("{ms:.0}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns an update for two nodes, which has received these deliveries.
    fn update(deliveries: &[(usize, u64)]) -> Update {
        let mut update = Update::new(2, Instant::now());
        for &(node, delay_ms) in deliveries {
            update.record(&Delivery {
                update: 0,
                node,
                at: update.sent_at + Duration::from_millis(delay_ms),
            });
        }
        update
    }

    #[test]
    fn missing_late_and_repeated_deliveries_do_not_improve_the_result() {
        let updates = [
            update(&[(0, 1), (1, 5), (1, 900)]),
            update(&[(1, 30), (0, 2)]),
            update(&[(0, 40), (1, 20)]),
            update(&[(0, 1), (0, 2)]),
            update(&[(0, 1), (1, 10_001)]),
        ];
        let [times, tail, incomplete] = summarise("label", &updates);
        assert_eq!(times.text, "40 ms (5.0–10000)");
        assert_eq!(tail.text, "10000; 4015 ms");
        assert_eq!(incomplete.text, "2 of 5");
    }
}
