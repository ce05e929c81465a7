//! The tables of `rumormill sim spread`. Their column widths are fixed, because rows are printed as they complete.

use rumormill_sim::experiment::{self, Conditions, Experiment, Measure, Setting, Spread, Summary};

/// Minimum width of a column of means, which fits `1234.5 (9/10)`.
const MEAN_WIDTH: usize = 13;

/// The table of a single point, with a row for each run.
#[derive(Default)]
pub(super) struct RunTable {
    spreads: Vec<Spread>,
}

/// The table with a row for each point.
pub(super) struct PointTable {
    settings: Vec<Setting>,
    measures: Vec<Measure>,
    has_details: bool,
    headings: Vec<String>,
    widths: Vec<usize>,
    runs: usize,
    /// The finished runs of the current point.
    spreads: Vec<Spread>,
    has_unfinished_runs: bool,
}

impl RunTable {
    const COLUMNS: [(&str, usize); 11] = [
        ("SEED", 6),
        ("INFORMED", 11),
        ("ROUNDS", 6),
        ("ALL AFTER", 11),
        ("MESSAGES", 8),
        ("UNTIL QUIET", 11),
        ("BYTES", 8),
        ("HOPS", 4),
        ("OTHER MESSAGES", 14),
        ("ALL BYTES", 9),
        ("DETECTED AFTER", 14),
    ];

    pub(super) fn heading() -> String {
        format_row(Self::COLUMNS)
    }

    /// Adds a run, and returns its row.
    pub(super) fn add(&mut self, spread: Spread) -> String {
        let count = |count: Option<u64>| count.map_or_else(|| "-".to_owned(), |count| count.to_string());
        let time =
            |measure: Measure| measure.of(&spread).map_or_else(|| "-".to_owned(), |ms| format!("{ms:.1} ms"));
        let cells = [
            spread.seed.to_string(),
            format!("{}/{}", spread.informed, spread.running),
            count(spread.rounds),
            time(Measure::Time),
            count(spread.messages_at_all_informed),
            spread.traffic.payload_messages.to_string(),
            spread.traffic.added_bytes.to_string(),
            spread.hops_max.to_string(),
            spread.traffic.other_messages.to_string(),
            spread.traffic.bytes.to_string(),
            time(Measure::Detection),
        ];
        self.spreads.push(spread);
        format_row(cells.iter().map(String::as_str).zip(Self::COLUMNS.map(|(_, width)| width)))
    }

    pub(super) fn footer(&self, points: &[Conditions]) -> String {
        let complete: Vec<&Spread> =
            self.spreads.iter().filter(|spread| spread.all_informed_us.is_some()).collect();
        let mut text =
            format!("\nthe change reached all nodes in {} of {} runs", complete.len(), self.spreads.len());
        let median = |value: fn(&Spread) -> u64| {
            let mut values: Vec<u64> = complete.iter().map(|spread| value(spread)).collect();
            values.sort_unstable();
            values[values.len() / 2]
        };
        if let Some(hops) = complete.iter().map(|spread| spread.hops_max).max() {
            let after = median(|spread| spread.all_informed_us.unwrap_or_default()) as f64 / 1e3;
            let messages = median(|spread| spread.traffic.payload_messages);
            text +=
                &format!("; median {after:.1} ms and {messages} messages until quiet; at most {hops} hops");
        }
        text += "\nMESSAGES and UNTIL QUIET count the messages with the write, and BYTES the traffic that it adds.\n";
        text + &format_caveats(&[Measure::Bytes], points)
    }
}

impl PointTable {
    /// Creates a table of the chosen measure, or else of all that apply to a point.
    pub(super) fn new(experiment: &Experiment, points: &[Conditions], chosen: Option<Measure>) -> Self {
        let mut measures = chosen.map_or(Measure::ALL.to_vec(), |measure| vec![measure]);
        measures.retain(|measure| measure.common_obstacle(points).is_none());
        let mut headings = Vec::new();
        let mut widths = Vec::new();
        for axis in experiment.axes() {
            headings.push(axis.setting.name().to_uppercase());
            widths.push(axis.values.iter().map(String::len).fold(axis.setting.name().len(), usize::max));
        }
        let details = if chosen.is_some() { &["5%", "95%", "THEORY"][..] } else { &[] };
        for heading in measures
            .iter()
            .map(|measure| measure_heading(*measure))
            .chain(details.iter().map(|&name| name.into()))
        {
            widths.push(heading.len().max(MEAN_WIDTH));
            headings.push(heading);
        }
        Self {
            settings: experiment.axes().iter().map(|axis| axis.setting).collect(),
            measures,
            has_details: chosen.is_some(),
            headings,
            widths,
            runs: experiment.runs as usize,
            spreads: Vec::new(),
            has_unfinished_runs: false,
        }
    }

    pub(super) fn heading(&self) -> String {
        self.format_row(&self.headings)
    }

    /// Adds a run. Returns the row of its point if that is complete, and otherwise nothing.
    pub(super) fn add(&mut self, conditions: &Conditions, spread: Spread) -> String {
        self.spreads.push(spread);
        if self.spreads.len() < self.runs {
            return String::new();
        }
        let spreads = std::mem::take(&mut self.spreads);
        let spreads: Vec<&Spread> = spreads.iter().collect();
        let mut cells: Vec<String> = self.settings.iter().map(|setting| setting.text(conditions)).collect();
        for &measure in &self.measures {
            let summary =
                if measure.obstacle(conditions).is_none() { measure.summarise(&spreads) } else { None };
            self.has_unfinished_runs |= summary.is_some_and(|summary| summary.unfinished > 0);
            cells.push(summary.map_or_else(|| "-".to_owned(), |summary| format_mean(measure, summary)));
            if self.has_details {
                let figures = summary.and_then(|summary| summary.figures);
                let theory = experiment::prediction(measure, conditions).map(|theory| theory.value);
                let details =
                    [figures.map(|figures| figures.low), figures.map(|figures| figures.high), theory];
                cells.extend(
                    details.map(|value| {
                        value.map_or_else(|| "-".to_owned(), |value| format_value(measure, value))
                    }),
                );
            }
        }
        self.format_row(&cells)
    }

    pub(super) fn footer(&self, points: &[Conditions]) -> String {
        let mut text = match self.runs {
            1 => "\nEach row is a single run; --runs 20 gives means.\n".to_owned(),
            runs => format!("\nEach figure is the mean of {runs} runs.\n"),
        };
        if self.has_unfinished_runs {
            text += "Some runs never finished, or never detected a failure. Brackets count the runs that have a value.\n";
        }
        text + &format_caveats(&self.measures, points)
    }

    fn format_row(&self, cells: &[String]) -> String {
        format_row(cells.iter().map(String::as_str).zip(self.widths.iter().copied()))
    }
}

fn measure_heading(measure: Measure) -> String {
    let unit = if matches!(measure, Measure::Time | Measure::Detection) { " (ms)" } else { "" };
    measure.name().to_uppercase() + unit
}

fn format_mean(measure: Measure, summary: Summary) -> String {
    let Summary { runs, unfinished, figures, .. } = summary;
    let Some(figures) = figures else { return "never".to_owned() };
    let mean = format_value(measure, figures.mean);
    if unfinished == 0 { mean } else { format!("{mean} ({}/{runs})", runs - unfinished) }
}

fn format_value(measure: Measure, value: f64) -> String {
    let decimals = match measure {
        Measure::Residue | Measure::Redundancy => 4,
        Measure::Bytes => 0,
        _ => 1,
    };
    format!("{value:.decimals$}")
}

fn format_caveats(measures: &[Measure], points: &[Conditions]) -> String {
    experiment::caveats(measures, points).into_iter().flat_map(|caveat| [caveat, "\n"]).collect()
}

fn format_row<'a>(cells: impl IntoIterator<Item = (&'a str, usize)>) -> String {
    let cells: Vec<String> = cells.into_iter().map(|(cell, width)| format!("{cell:>width$}")).collect();
    cells.join("  ") + "\n"
}
