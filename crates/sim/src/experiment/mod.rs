//! Experiments, which measure how a figure of one write depends on one or two settings.
//!
//! The dashboard's page, `rumormill sim spread` and the tables share this definition. An [`Experiment`] lists *points*. Each point
//! has [`Conditions`], which give a scenario for each seed. [`follow`] measures a run, and a [`Measure`] summarises the runs of a
//! point. The caller decides how to run them in parallel.

mod spread;
mod conditions;
mod setting;
mod measure;
mod prediction;
mod record;

pub use conditions::{Conditions, Fault};
pub use measure::{Figures, Measure, Summary, percentile};
pub use prediction::{Prediction, caveats, prediction};
pub use record::{csv_heading, csv_row, json_line};
pub use setting::{InvalidValue, Setting, fixed_window, token_bucket};
pub use spread::{INTERVALS_MAX, Spread, Traffic, Write, follow};

use crate::scenario::ScenarioError;

/// A set of runs.
#[derive(Debug, Clone, PartialEq)]
pub struct Experiment {
    /// The settings that all points share.
    pub base: Conditions,
    /// The settings that vary, at most two. The first is a chart's horizontal axis, and the second has a line for each value.
    axes: Vec<Axis>,
    /// Seed of the first run of each point. Further runs use the following seeds.
    pub seed: u64,
    /// Number of runs of each point.
    pub runs: u32,
}

/// A setting with several values.
#[derive(Debug, Clone, PartialEq)]
pub struct Axis {
    /// The setting that varies.
    pub setting: Setting,
    /// Its values, as [`Setting::text`] writes them.
    pub values: Vec<String>,
}

/// The error for an invalid experiment.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ExperimentError {
    /// A setting does not accept a value.
    #[error(transparent)]
    Value(#[from] InvalidValue),
    /// A list contains a number such as `1,000`.
    #[error("commas separate the values of {}; write a number such as 1000 without one", .0.name())]
    GroupedDigits(Setting),
    /// A list contains something like `0,5%`, which could be one value or two.
    #[error("commas separate the values of {}; write a fraction with a point, such as 0.5, and give each value its unit", .0.name())]
    DecimalComma(Setting),
    /// A third setting has several values.
    #[error("at most two settings can have several values; give {} a single one", .0.name())]
    ThirdAxis(Setting),
    /// The settings of a point contradict each other.
    #[error(transparent)]
    Scenario(#[from] ScenarioError),
}

impl Default for Experiment {
    fn default() -> Self {
        Self { base: Conditions::default(), axes: Vec::new(), seed: 1, runs: 1 }
    }
}

impl Experiment {
    /// Gives a setting the values in `list`, which commas separate. With several values, the setting becomes the next axis.
    pub fn set(&mut self, setting: Setting, list: &str) -> Result<(), ExperimentError> {
        if has_decimal_comma(setting, list) {
            return Err(ExperimentError::DecimalComma(setting));
        }
        let mut values = Vec::new();
        for text in list.split(',').map(str::trim) {
            let digits = text.bytes().take_while(u8::is_ascii_digit).count();
            if digits == 3 && text.starts_with('0') {
                return Err(ExperimentError::GroupedDigits(setting));
            }
            let mut conditions = Conditions::default();
            setting.set(&mut conditions, text)?;
            let value = setting.text(&conditions);
            if !values.contains(&value) {
                values.push(value);
            }
        }
        self.axes.retain(|axis| axis.setting != setting);
        if let [value] = &values[..] {
            return Ok(setting.set(&mut self.base, value)?);
        }
        if self.axes.len() == 2 {
            return Err(ExperimentError::ThirdAxis(setting));
        }
        self.axes.push(Axis { setting, values });
        Ok(())
    }

    /// Returns the settings that vary.
    pub fn axes(&self) -> &[Axis] {
        &self.axes
    }

    /// Returns the conditions of each point, line by line.
    pub fn points(&self) -> Result<Vec<Conditions>, ExperimentError> {
        let mut points = vec![self.base.clone()];
        for Axis { setting, values } in &self.axes {
            let line = std::mem::take(&mut points);
            for value in values {
                for mut point in line.iter().cloned() {
                    setting.set(&mut point, value)?;
                    points.push(point);
                }
            }
        }
        for point in &points {
            point.scenario(self.seed)?;
        }
        Ok(points)
    }

    /// Returns the seeds of each point.
    pub fn seeds(&self) -> impl Iterator<Item = u64> + use<> {
        let first = self.seed;
        (0..self.runs).map(move |turn| first.wrapping_add(turn.into()))
    }

    /// Returns the names and values that describe the experiment: the axes, and then whatever differs from the defaults.
    pub fn parameters(&self) -> Vec<(&'static str, String)> {
        let defaults = Self::default();
        let mut parameters: Vec<_> =
            self.axes.iter().map(|axis| (axis.setting.name(), axis.values.join(","))).collect();
        for setting in Setting::ALL {
            let value = setting.text(&self.base);
            if value != setting.text(&defaults.base) && self.axes.iter().all(|axis| axis.setting != setting) {
                parameters.push((setting.name(), value));
            }
        }
        if self.seed != defaults.seed {
            parameters.push(("seed", self.seed.to_string()));
        }
        parameters.push(("runs", self.runs.to_string()));
        parameters
    }

    /// Returns the command that prints a measure of this experiment.
    pub fn command(&self, measure: Measure) -> String {
        let options = self.parameters().into_iter().map(|(name, value)| format!(" --{name} {value}"));
        format!("rumormill sim spread{} --measure {}", options.collect::<String>(), measure.name())
    }
}

/// Returns `true` if two neighbours in `list` could be one number with a decimal comma.
///
/// Bare times, as in `1,10,100`, are a list unless another comma is followed by a space. So is `0,10%,20%`, in which only the zero lacks its unit.
fn has_decimal_comma(setting: Setting, list: &str) -> bool {
    let is_share = matches!(setting, Setting::Loss | Setting::Failed);
    if !is_share && !matches!(setting, Setting::Latency | Setting::Interval) {
        return false;
    }
    let is_integer = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let items: Vec<&str> = list.split(',').collect();
    let is_spaced = items.iter().skip(1).any(|item| item.starts_with(' '));
    if items.len() > 2 && items[0] == "0" && !is_spaced && items[1..].iter().all(|item| item.ends_with('%')) {
        return false;
    }
    items.array_windows().any(|[whole, rest]| {
        let digits = rest.trim_end_matches(['%', 'm', 's', ' ']);
        is_integer(whole.trim_start()) && is_integer(digits) && (is_share || is_spaced || digits != *rest)
    })
}
