//! Summarises the simulation results of each strategy and fault case, and recommends a strategy.

use super::cases::{Case, STRATEGIES};
use crate::format::{bytes, span};
use crate::ui::settings::title;
use crate::worker::batch::outcome::Outcome;
use crate::worker::batch::{Band, Queue, band};
use rumormill_core::Strategy;

/// The results of one strategy in one fault case, shown as one cell of the comparison table.
#[derive(Clone, Debug, PartialEq)]
pub struct Cell {
    pub runs: u32,
    /// The number of simulation runs in which all running nodes received the write.
    pub complete: u32,
    /// The median time for the write to reach all running nodes, in microseconds; `None` if it never did in
    /// most simulation runs.
    pub took_us: Option<u64>,
    /// The largest number of nodes that missed the write in any simulation run.
    pub missed: u64,
    pub up: u32,
    /// The median number of bytes that the cluster sent from the time of the write until the last node
    /// received it.
    pub bytes: u64,
    /// The fraction of nodes that have the write over time, as percentiles over all simulation runs.
    pub band: Band,
    /// The random seed of a simulation run whose result was the median of all runs in this table cell.
    pub seed: u64,
}

/// All cells of the comparison table, grouped by strategy. A cell is `None` until one of its simulation runs
/// has finished.
pub type Cells = Vec<Option<Cell>>;

/// Returns the cells of the comparison table for the simulation runs that have finished so far.
pub fn cells(queue: &Queue) -> Cells {
    (0..STRATEGIES.len() * Case::ALL.len()).map(|plan| cell(queue.outcomes(plan))).collect()
}

/// Summarises the `outcomes` of several simulation runs as one table cell, or returns `None` if there are no
/// outcomes.
pub(super) fn cell(outcomes: &[Outcome]) -> Option<Cell> {
    let band = band::band(outcomes)?;
    let median = |of: &dyn Fn(&Outcome) -> Option<u64>| {
        band::median(&mut outcomes.iter().filter_map(of).collect::<Vec<_>>())
    };
    let took_us = median(&|outcome| Some(outcome.took_us.unwrap_or(u64::MAX))).filter(|us| *us < u64::MAX);
    let missed = median(&|outcome| Some(outcome.missed.into()));
    // Clicking the cell opens a simulation run that had the median result. If several runs qualify, the one
    // with the lowest seed is used, so that the choice rarely changes as more runs finish.
    let is_typical = |outcome: &&Outcome| {
        outcome.took_us == took_us && (took_us.is_some() || Some(outcome.missed.into()) == missed)
    };
    Some(Cell {
        runs: band.runs,
        complete: band.complete_runs,
        took_us,
        missed: outcomes.iter().map(|outcome| outcome.missed.into()).max()?,
        up: outcomes.iter().map(|outcome| outcome.up).max()?,
        bytes: median(&|outcome| Some(outcome.bytes))?,
        seed: outcomes.iter().filter(is_typical).map(|outcome| outcome.seed).min()?,
        band,
    })
}

/// Returns a text that recommends a strategy, or `None` until every table cell has a result.
pub fn recommendation(cells: &Cells) -> Option<String> {
    let all: Vec<&Cell> = cells.iter().map(Option::as_ref).collect::<Option<_>>()?;
    all.first()?;
    let rows = || STRATEGIES.into_iter().zip(all.chunks(Case::ALL.len()));
    let is_sure = |row: &[&Cell]| row.iter().all(|cell| cell.complete == cell.runs);
    let calm_us = |row: &[&Cell]| row[0].took_us.unwrap_or(u64::MAX);
    // Never recommend the tree strategy, because it has no anti-entropy to repair lost writes.
    let sure = || rows().filter(|(strategy, row)| *strategy != Strategy::Tree && is_sure(row));
    let quickest = sure().min_by_key(|(_, row)| calm_us(row));
    let cheapest = sure().min_by_key(|(_, row)| row[0].bytes);
    let mut summary = match (quickest, cheapest) {
        (Some((_, quick)), Some((cheap, row))) if span(calm_us(quick)) == span(calm_us(row)) => {
            let took = span(calm_us(row));
            let cost = bytes(row[0].bytes);
            format!(
                "Use {}: without faults, no strategy with anti-entropy sends less ({cost}) or is faster ({took}).",
                display_name(cheap)
            )
        }
        (Some((quick, row)), Some((cheap, other))) => format!(
            "Use {} for the least traffic ({} per write), or {} for the lowest latency ({}).",
            display_name(cheap),
            bytes(other[0].bytes),
            display_name(quick),
            span(calm_us(row))
        ),
        _ => "No strategy with anti-entropy reached all nodes in every run.".to_owned(),
    };
    for (strategy, row) in rows().filter(|(_, row)| !is_sure(row)) {
        let part = |cell: &Cell| cell.missed * 1_000 / u64::from(cell.up.max(1));
        if let Some((cell, case)) = row.iter().zip(Case::ALL).max_by_key(|(cell, _)| part(cell)) {
            let when = match case {
                Case::Baseline => "without faults",
                Case::Loss => "under packet loss",
                Case::Crashes => "when nodes crash",
                Case::Cut => "after a partition",
            };
            let name = title(strategy.as_str());
            summary += &format!(" {name} missed up to {} of {} nodes {when}.", cell.missed, cell.up);
        }
    }
    if let Some((_, row)) = rows().find(|(strategy, row)| *strategy == Strategy::Tree && is_sure(row)) {
        let lossy = row.iter().zip(Case::ALL).find(|(_, case)| *case == Case::Loss);
        if let Some([.., longest_us]) = lossy.and_then(|(cell, _)| cell.band.took_us) {
            summary += &format!(
                " Tree also reached all nodes, but has no anti-entropy: under packet loss, a slow run took {}.",
                span(longest_us)
            );
        }
    }
    Some(summary)
}

/// Returns a strategy's name for use in a sentence.
fn display_name(strategy: Strategy) -> String {
    match strategy {
        Strategy::Random => "random push-pull".to_owned(),
        strategy => strategy.as_str().to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::draw::chart::DataPoint;

    /// Returns the outcome of a simulation run with the given propagation time, number of nodes that missed
    /// the write, and bytes sent.
    fn outcome(took_us: Option<u64>, missed: u32, bytes: u64) -> Outcome {
        let steps = vec![DataPoint::new(0, 0.1), DataPoint::new(took_us.unwrap_or(9), 1.0)];
        Outcome { seed: 1, steps, took_us, missed, up: 45, bytes }
    }

    fn row(outcomes: [Outcome; 4]) -> [Option<Cell>; 4] {
        outcomes.map(|outcome| cell(&[outcome]))
    }

    #[track_caller]
    fn check(hybrid_bytes: u64, expected: &str) {
        let all = |took_us, bytes| row([0_u64, 1, 2, 3].map(|more| outcome(Some(took_us + more), 0, bytes)));
        let tree = [(Some(9_000), 0), (None, 14), (Some(9_000), 0), (None, 9)];
        let tree = tree.map(|(took_us, missed)| outcome(took_us, missed, 100));
        let rows = [all(600_000, hybrid_bytes), row(tree), all(4_000_000, 8_000), all(300_000, 9_500)];
        assert_eq!(recommendation(&rows.concat()).as_deref(), Some(expected));
    }

    #[test]
    fn answer_names_strengths_of_reliable_strategies() {
        let tree = "Tree missed up to 14 of 45 nodes under packet loss.";
        check(
            5_000,
            &format!(
                "Use hybrid for the least traffic (5.0 kB per write), or plumtree for the lowest latency \
                (300 ms). {tree}"
            ),
        );
        check(
            9_900,
            &format!(
                "Use random push-pull for the least traffic (8.0 kB per write), or plumtree for the \
                 lowest latency (300 ms). {tree}"
            ),
        );
        let tied = [9_000, 1, 8_000, 500].map(|bytes| row([0; 4].map(|_| outcome(Some(200_000), 0, bytes))));
        assert!(recommendation(&tied.concat()).is_some_and(|summary| summary.starts_with("Use plumtree: ")));
        assert_eq!(recommendation(&vec![None; 16]), None);
        assert_eq!(recommendation(&Vec::new()), None);
    }

    #[test]
    fn plumtree_is_measured_after_warm_up() {
        let plans = crate::compare::cases::plans(&Default::default()).expect("a valid setup");
        let mut queue = Queue::default();
        queue.schedule(plans.into_iter().step_by(Case::ALL.len()).collect(), 3);
        crate::worker::batch::queue::tests::work(&mut queue, 1);
        let [hybrid, plumtree] = [0, 3].map(|plan| cell(queue.outcomes(plan)).expect("at least one run"));
        assert!(hybrid.took_us < plumtree.took_us);
        assert!(hybrid.bytes < plumtree.bytes);
        assert!(plumtree.bytes < 3 * hybrid.bytes, "the warm-up must exclude Plumtree's initial flood");
    }

    #[test]
    fn cell_reports_medians_and_typical_seed() {
        let outcomes = [5, 9, 7].map(|ms| Outcome { seed: ms, ..outcome(Some(ms * 1_000), 0, ms) });
        let mut cell = cell(&outcomes).expect("at least one run");
        assert_eq!((cell.took_us, cell.bytes, cell.seed), (Some(7_000), 7, 7));
        assert_eq!((cell.runs, cell.complete, cell.missed), (3, 3, 0));
        let half = [(Some(1), 0), (Some(2), 0), (Some(43), 0), (None, 1), (None, 1), (None, 2)];
        cell = super::cell(&half.map(|(took_us, missed)| outcome(took_us, missed, 1)))
            .expect("at least one run");
        assert_eq!((cell.took_us, cell.missed), (Some(43), 2), "incomplete runs count towards the median");
        let out = [(Some(9), 0), (None, 4), (None, 2), (None, 4)];
        let out = out.map(|(took_us, missed)| Outcome { seed: missed.into(), ..outcome(took_us, missed, 1) });
        cell = super::cell(&out).expect("at least one run");
        assert_eq!(
            (cell.took_us, cell.complete, cell.missed, cell.seed),
            (None, 1, 4, 2),
            "most runs are incomplete"
        );
    }
}
