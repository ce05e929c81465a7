//! The figures of a study, from the runs that have finished so far.

use super::study::Study;
use super::words;
use crate::worker::batch::Queue;
use rumormill_sim::experiment::{self, Conditions, Prediction, Spread, Summary};

/// A line of the chart.
#[derive(Debug)]
pub struct Line<'a> {
    /// The value of the setting that distinguishes the lines. It is empty if there is only one line.
    pub name: String,
    pub dots: Vec<Dot<'a>>,
}

/// A point of the chart.
#[derive(Debug)]
pub struct Dot<'a> {
    /// The index among the study's points.
    pub point: usize,
    pub conditions: &'a Conditions,
    pub spreads: Vec<&'a Spread>,
    /// `None` before the first run has finished, or if the measure does not apply.
    pub summary: Option<Summary>,
    pub theory: Option<Prediction>,
}

impl Dot<'_> {
    pub fn mean(&self) -> Option<f64> {
        Some(self.summary?.figures?.mean)
    }

    /// Returns the number of runs without a value.
    pub fn unfinished(&self) -> u32 {
        self.summary.map_or(0, |summary| summary.unfinished)
    }
}

pub fn lines<'a>(study: &'a Study, queue: &'a Queue) -> Vec<Line<'a>> {
    let dot = |point: usize| {
        let conditions = &study.points[point];
        let spreads = queue.spreads(point);
        let summary = if study.measure.obstacle(conditions).is_none() {
            study.measure.summarise(&spreads)
        } else {
            None
        };
        Dot { point, conditions, spreads, summary, theory: experiment::prediction(study.measure, conditions) }
    };
    let line = |first: usize| Line {
        name: study.lines().map(|setting| words::value(setting, &study.points[first])).unwrap_or_default(),
        dots: (first..first + study.columns()).map(dot).collect(),
    };
    (0..study.points.len()).step_by(study.columns()).map(line).collect()
}

/// Returns the finished runs as `rumormill sim spread --csv` prints them.
pub fn csv(study: &Study, queue: &Queue) -> String {
    let mut text = experiment::csv_heading();
    for (point, conditions) in study.points.iter().enumerate() {
        text.extend(queue.spreads(point).into_iter().map(|spread| experiment::csv_row(conditions, spread)));
    }
    text
}
