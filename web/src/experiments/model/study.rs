//! A valid question: an experiment, and the measure to chart.

use super::form::Form;
use super::words;
use crate::format::{capitalized, group, nodes};
use crate::handoff::Handoff;
use crate::protocol::{Operation, Point, TimedOperation};
use crate::setup::{ORDINARY_NODES_MAX, Setup};
use rumormill_sim::Act;
use rumormill_sim::experiment::{Conditions, Experiment, Measure, Setting, Spread};

/// Maximum numbers of values on the horizontal axis and of lines. More are not legible.
const VALUES_MAX: [usize; 2] = [20, 8];

/// Maximum number of runs of a point.
const RUNS_MAX: u32 = 1_000;

/// How long before its write a run starts to play in the simulator, in microseconds.
const LEAD_US: u64 = 100_000;

#[derive(Clone, Debug, PartialEq)]
pub struct Study {
    pub experiment: Experiment,
    pub measure: Measure,
    /// The conditions of each point, line by line.
    pub points: Vec<Conditions>,
}

/// The reason why the page cannot answer a form.
#[derive(Clone, Debug, PartialEq)]
pub struct Refusal {
    pub reason: String,
    /// The command that can answer it, if the question is merely too large.
    pub command: Option<String>,
}

impl<T: ToString> From<T> for Refusal {
    fn from(reason: T) -> Self {
        Self { reason: capitalized(&reason.to_string()) + ".", command: None }
    }
}

impl Study {
    pub fn new(form: &Form) -> Result<Self, Refusal> {
        let mut experiment = Experiment::default();
        for (count, (setting, values)) in (1..).zip(form.axes()) {
            experiment.set(*setting, values)?;
            if experiment.axes().len() < count {
                return Err(
                    format!("{} needs at least two values, separated by commas", setting.name()).into()
                );
            }
        }
        for setting in form.constants() {
            setting.set(&mut experiment.base, form.text(setting))?;
        }
        experiment.seed = form.seed.trim().parse().map_err(|_| "the seed must be a whole number")?;
        let runs = form.runs.trim().parse().ok().filter(|runs| *runs > 0);
        experiment.runs = runs.ok_or("runs must be a whole number above 0")?;
        let points = experiment.points()?;
        if let Some(obstacle) = form.measure.common_obstacle(&points) {
            return Err(obstacle.into());
        }
        let study = Self { experiment, measure: form.measure, points };
        match study.exceeded_limit() {
            Some(limit) => Err(Refusal {
                reason: format!(
                    "This page is limited to {limit}. The command has no such limit, and uses all cores."
                ),
                command: Some(study.command()),
            }),
            None => Ok(study),
        }
    }

    pub fn against(&self) -> Setting {
        self.experiment.axes()[0].setting
    }

    pub fn lines(&self) -> Option<Setting> {
        self.experiment.axes().get(1).map(|axis| axis.setting)
    }

    /// Returns the number of points on each line.
    pub fn columns(&self) -> usize {
        self.experiment.axes()[0].values.len()
    }

    /// Returns the work for the queue.
    pub fn work(&self) -> (Vec<Point>, Vec<u64>) {
        (self.points.iter().cloned().map(Point::Experiment).collect(), self.experiment.seeds().collect())
    }

    pub fn command(&self) -> String {
        self.experiment.command(self.measure)
    }

    /// Returns the query of the link that reproduces the study.
    pub fn query(&self) -> String {
        let parameters =
            self.experiment.parameters().into_iter().map(|(name, value)| format!("&{name}={value}"));
        format!("measure={}{}", self.measure.name(), parameters.collect::<String>()).replace('%', "%25")
    }

    /// Names a point: `Push, 100 nodes`.
    pub fn point_name(&self, point: usize) -> String {
        let settings = self.lines().into_iter().chain([self.against()]);
        settings.map(|setting| words::value(setting, &self.points[point])).collect::<Vec<_>>().join(", ")
    }

    /// States the measure and the value of one run of a point.
    pub fn result_of_run(&self, point: usize, run: &Spread) -> String {
        let measure = self.measure;
        let outcome = match measure.of(run) {
            Some(value) => {
                format!("its {} was {}", words::subject(measure), words::round_figure(measure, value))
            }
            None => format!("it {}", measure.failure()),
        };
        format!("The experiment's run with seed {} ({}): {outcome}.", run.seed, self.point_name(point))
    }

    /// Returns a run of a point for the simulator, or `None` if the simulator's form cannot represent it.
    pub fn handoff(&self, point: usize, seed: u64) -> Option<Handoff> {
        let (scenario, write) = self.points[point].scenario(seed).ok()?;
        let script = scenario.acts.iter().map(|timed| {
            let operation = match &timed.act {
                Act::Set { node, key, value } => {
                    Operation::Write { node: *node, key: key.clone(), value: value.to_string() }
                }
                Act::Halt { node } => Operation::Halt(*node),
                Act::Crash { node } => Operation::Crash(*node),
                Act::Partition { groups } => Operation::Cut(groups.last()?.clone()),
                Act::Heal => Operation::Heal,
                _ => return None,
            };
            Some(TimedOperation::new(timed.at_us.as_micros(), operation))
        });
        Some(Handoff {
            name: self.point_name(point),
            setup: Setup::of(&scenario)?,
            script: script.collect::<Option<_>>()?,
            from_us: write.at_us.as_micros().saturating_sub(LEAD_US),
            model_description: None,
            result: None,
        })
    }

    fn exceeded_limit(&self) -> Option<String> {
        let has_too_many_values =
            self.experiment.axes().iter().zip(VALUES_MAX).any(|(axis, most)| axis.values.len() > most);
        if self.points.iter().any(|point| point.nodes > ORDINARY_NODES_MAX) {
            Some(nodes(ORDINARY_NODES_MAX))
        } else if has_too_many_values {
            Some(format!("{} values on the axis, and {} lines", VALUES_MAX[0], VALUES_MAX[1]))
        } else if self.experiment.runs > RUNS_MAX {
            Some(format!("{} runs for each point", group(RUNS_MAX)))
        } else if (0..self.points.len()).any(|point| self.handoff(point, self.experiment.seed).is_none()) {
            Some("the settings of the simulator, such as a latency of 30 s".to_owned())
        } else {
            None
        }
    }
}
