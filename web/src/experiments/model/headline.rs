//! States the result of a study in a sentence. Every figure in it is one of the chart's.

use super::results::{Dot, Line};
use super::study::Study;
use super::words::{figure, short_value, subject, value};
use crate::format::{capitalized, counted, listed};
use rumormill_sim::experiment::{Measure, Setting};

/// Returns the headline, or `None` if too few runs have finished.
pub fn headline(study: &Study, lines: &[Line<'_>]) -> Option<String> {
    if study.against() == Setting::Fault && lines.len() > 1 {
        return best_line(study, lines);
    }
    let line = lines.iter().find(|line| line.dots.iter().any(|dot| dot.summary.is_some()))?;
    let sentence = if study.against().number(line.dots[0].conditions).is_some() {
        trend(study, line)?
    } else {
        lowest_value(study, line)?
    };
    Some(capitalized(&if line.name.is_empty() { sentence } else { format!("{}: {sentence}", line.name) }))
}

/// Returns the sentence that counts the runs without a value, if there are any.
pub fn unfinished_runs(study: &Study, lines: &[Line<'_>]) -> Option<String> {
    let count: u32 = lines.iter().flat_map(|line| &line.dots).map(Dot::unfinished).sum();
    let failure = study.measure.failure();
    let runs = counted(count as usize, "run", "runs");
    (count > 0).then(|| {
        format!(
            "{runs} {failure}. Their points show the mean of the other runs, or a cross if there is none."
        )
    })
}

/// Compares the smallest and the largest value of the axis that have a mean.
fn trend(study: &Study, line: &Line<'_>) -> Option<String> {
    let setting = study.against();
    let mut dots: Vec<&Dot<'_>> = line.dots.iter().filter(|dot| dot.mean().is_some()).collect();
    let number = |dot: &Dot<'_>| setting.number(dot.conditions).unwrap_or_default();
    rumormill_core::sort::sort_by(&mut dots, |a, b| number(a).total_cmp(&number(b)));
    let [first, .., last] = dots[..] else { return too_few_finish(line) };
    let [from, to] = [first, last].map(|dot| dot.mean().unwrap_or_default());
    let [from_text, to_text] = [from, to].map(|mean| figure(study.measure, mean));
    let change = match to > from {
        _ if from_text == to_text => format!("is {from_text} at both ends"),
        true => format!("grows from {from_text} to {to_text}"),
        false => format!("falls from {from_text} to {to_text}"),
    };
    let [start, end] = match setting {
        Setting::Nodes | Setting::Loss | Setting::Failed | Setting::WarmUp => {
            [short_value(setting, first.conditions), value(setting, last.conditions)]
        }
        _ => [value(setting, first.conditions).to_lowercase(), short_value(setting, last.conditions)],
    };
    let proviso = if first.unfinished() + last.unfinished() > 0 { ", in the runs that finish" } else { "" };
    Some(format!("from {start} to {end}, the {} {change}{proviso}", subject(study.measure)))
}

fn lowest_value(study: &Study, line: &Line<'_>) -> Option<String> {
    if line.dots.iter().any(|dot| dot.spreads.is_empty()) {
        return None;
    }
    let reliable = line.dots.iter().filter(|dot| dot.unfinished() == 0);
    let means: Vec<_> =
        reliable.filter_map(|dot| Some((value(study.against(), dot.conditions), dot.mean()?))).collect();
    let Some((names, mean)) = lowest(study.measure, &means) else { return too_few_finish(line) };
    if names.len() == line.dots.len() {
        return Some(format!("the {} is {mean} in each case", subject(study.measure)));
    }
    let names = listed(&names).to_lowercase();
    if means.len() == 1 {
        return Some(format!("only {names} has a {} in every run: {mean}", subject(study.measure)));
    }
    let proviso =
        if line.dots.iter().any(|dot| dot.unfinished() > 0) { ", of those that always finish" } else { "" };
    Some(format!("the {} is lowest with {names}{proviso}: {mean}", subject(study.measure)))
}

/// Names the line with the lowest mean over all faults, among those whose runs all finish.
fn best_line(study: &Study, lines: &[Line<'_>]) -> Option<String> {
    if lines.iter().flat_map(|line| &line.dots).any(|dot| dot.spreads.is_empty()) {
        return None;
    }
    let overall = |line: &Line<'_>| {
        let means = line.dots.iter().map(|dot| dot.mean().filter(|_| dot.unfinished() == 0));
        Some((line.name.clone(), means.sum::<Option<f64>>()? / line.dots.len() as f64))
    };
    let means: Vec<_> = lines.iter().filter_map(overall).collect();
    let Some((names, mean)) = lowest(study.measure, &means) else {
        return Some("No row finishes in every run".to_owned());
    };
    if names.len() == lines.len() {
        return Some(format!("The {} is {mean} on average, in each row", subject(study.measure)));
    }
    let names = listed(&names).to_lowercase();
    let proviso = if means.len() < lines.len() { ", of the rows that always finish" } else { "" };
    Some(format!("The {} is lowest with {names}{proviso}: {mean} on average", subject(study.measure)))
}

/// Returns the lowest mean as text, and all names whose means read the same.
fn lowest(measure: Measure, means: &[(String, f64)]) -> Option<(Vec<&str>, String)> {
    let mean = figure(measure, means.iter().map(|(_, mean)| *mean).reduce(f64::min)?);
    let names: Vec<&str> = means
        .iter()
        .filter(|(_, other)| figure(measure, *other) == mean)
        .map(|(name, _)| &name[..])
        .collect();
    Some((names, mean))
}

fn too_few_finish(line: &Line<'_>) -> Option<String> {
    let runs: usize = line.dots.iter().map(|dot| dot.spreads.len()).sum();
    let unfinished: u32 = line.dots.iter().map(Dot::unfinished).sum();
    (unfinished > 0).then(|| format!("{unfinished} of {runs} runs never finished"))
}
