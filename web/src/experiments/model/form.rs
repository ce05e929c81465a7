//! The question as the user has typed it, or as a link gives it.
//!
//! A link has the options of `rumormill sim spread` as its parameters. `question=NAME` supplies those of a prepared question.

use super::questions::{self, QUESTIONS};
use super::words::proposed_values;
use crate::packed::unpack;
use crate::route::{decode, value, without_punctuation};
use rumormill_sim::experiment::{Conditions, Measure, Setting};

/// Maximum size of the cluster in a link of 0.7.0's Compare page, in bytes before compression.
const SETUP_BYTES_MAX: usize = 10_000;

#[derive(Clone, Debug, PartialEq)]
pub struct Form {
    pub measure: Measure,
    /// The setting of the horizontal axis, and its values.
    pub against: (Setting, String),
    /// The setting that has a line for each of its values.
    pub lines: Option<(Setting, String)>,
    /// The value of each setting while it does not vary, in the order of [`Setting::ALL`].
    cluster: [String; Setting::ALL.len()],
    pub seed: String,
    pub runs: String,
}

/// A change in the form.
#[derive(Clone, Debug, PartialEq)]
pub enum Edit {
    Measure(Measure),
    Against(Setting),
    Lines(Option<Setting>),
    /// Replaces the value or the values of a setting.
    Type(Setting, String),
    Seed(String),
    Runs(String),
}

impl Default for Form {
    fn default() -> Self {
        Self::parse(QUESTIONS[0].query).expect("a test checks the prepared questions")
    }
}

impl Form {
    /// Reads a link's query. The values are checked later, so that the user can correct them in the form.
    pub fn parse(query: &str) -> Result<Self, String> {
        let query = without_punctuation(query);
        if let Some(packed) = value(query, "setup") {
            let query = unpack(packed, SETUP_BYTES_MAX).as_ref().and_then(questions::strategies_for);
            return Self::parse(&query.ok_or("Its cluster is damaged or invalid.")?);
        }
        let prepared = match value(query, "question") {
            Some(name) => {
                questions::find(name).ok_or_else(|| format!("There is no question “{name}”."))?.query
            }
            None => "",
        };
        let mut measure = Measure::Time;
        let mut seed = "1".to_owned();
        let mut runs = "10".to_owned();
        let mut cluster = Setting::ALL.map(|setting| setting.text(&Conditions::default()));
        let mut axes: Vec<(Setting, String)> = Vec::new();
        for pair in prepared.split('&').chain(query.split('&')).filter(|pair| !pair.is_empty()) {
            let (name, text) = pair.split_once('=').unwrap_or((pair, ""));
            let text = decode(text);
            match (name, Setting::named(name)) {
                ("question", _) => {}
                ("measure", _) => {
                    measure = Measure::named(&text).ok_or_else(|| format!("There is no measure “{text}”."))?
                }
                ("seed", _) => seed = text,
                ("runs", _) => runs = text,
                (_, None) => return Err(format!("There is no setting “{name}”.")),
                (_, Some(setting)) if text.contains(',') => {
                    let values = text.split(',').map(str::trim).collect::<Vec<_>>().join(", ");
                    match axes.iter_mut().find(|(varied, _)| *varied == setting) {
                        Some((_, earlier)) => *earlier = values,
                        None => axes.push((setting, values)),
                    }
                }
                (_, Some(setting)) => {
                    axes.retain(|(varied, _)| *varied != setting);
                    cluster[setting as usize] = text;
                }
            }
        }
        if !(1..=2).contains(&axes.len()) {
            return Err("One or two settings must have several values.".to_owned());
        }
        let against = axes.remove(0);
        Ok(Self { measure, against, lines: axes.pop(), cluster, seed, runs })
    }

    /// Returns the value or the values of a setting.
    pub fn text(&self, setting: Setting) -> &str {
        self.axes()
            .find(|(varied, _)| *varied == setting)
            .map_or(&self.cluster[setting as usize], |(_, values)| values)
    }

    pub fn axes(&self) -> impl Iterator<Item = &(Setting, String)> {
        std::iter::once(&self.against).chain(&self.lines)
    }

    /// Returns the settings that do not vary.
    pub fn constants(&self) -> impl Iterator<Item = Setting> {
        Setting::ALL.into_iter().filter(|setting| self.axes().all(|(varied, _)| varied != setting))
    }

    pub fn edit(&mut self, edit: Edit) {
        match edit {
            Edit::Measure(measure) => {
                self.measure = measure;
                self.provide_measure();
            }
            Edit::Against(setting) | Edit::Lines(Some(setting))
                if self.constants().all(|other| other != setting) =>
            {
                let is_swap = (setting == self.against.0) == matches!(edit, Edit::Lines(_));
                if let (true, Some(lines)) = (is_swap, &mut self.lines) {
                    std::mem::swap(&mut self.against, lines);
                }
            }
            Edit::Against(setting) => {
                self.against = self.start_varying(setting);
                self.provide_measure();
            }
            Edit::Lines(setting) => {
                self.lines = setting.map(|setting| self.start_varying(setting));
                self.provide_measure();
            }
            Edit::Type(setting, text) => match &mut self.lines {
                _ if self.against.0 == setting => self.against.1 = text,
                Some((varied, values)) if *varied == setting => *values = text,
                _ => self.cluster[setting as usize] = text,
            },
            Edit::Seed(text) => self.seed = text,
            Edit::Runs(text) => self.runs = text,
        }
    }

    /// Adapts the cluster if the measure would not exist in it.
    fn provide_measure(&mut self) {
        match self.measure {
            Measure::Rounds => self.set_constant(Setting::Strategy, "random"),
            Measure::Detection if self.text(Setting::Failed) == "0%" => {
                self.set_constant(Setting::Failed, "1%")
            }
            _ => {}
        }
    }

    /// Returns a setting with proposed values, and adapts the cluster if the setting would have no effect in it.
    fn start_varying(&mut self, setting: Setting) -> (Setting, String) {
        match setting {
            Setting::Mode => self.set_constant(Setting::Strategy, "random"),
            Setting::Interest => {
                self.set_constant(Setting::Strategy, "random");
                self.set_constant(Setting::Mode, "push");
            }
            Setting::Strategy | Setting::Arity if self.measure == Measure::Rounds => {
                self.measure = Measure::Time
            }
            _ => {}
        }
        if setting == Setting::Arity {
            self.set_constant(Setting::Strategy, "tree");
        }
        (setting, proposed_values(setting).to_owned())
    }

    fn set_constant(&mut self, setting: Setting, text: &str) {
        text.clone_into(&mut self.cluster[setting as usize]);
    }
}
