//! Argument definitions for `rumormill sim spread`. The simulator defines the settings, and parses their values.

use super::duration;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches};
use rumormill_sim::experiment::{Conditions, Experiment, ExperimentError, Measure, Setting};
use std::ops::RangeInclusive;

#[derive(Debug, Clone, Args)]
pub(crate) struct SpreadArgs {
    #[command(flatten)]
    pub(crate) settings: Settings,
    /// Number of nodes in each zone except the last; 40,20 creates three zones
    #[arg(id = "zones", long = "zones", value_name = "ZONES", value_delimiter = ',')]
    pub(crate) zone_sizes: Vec<u32>,
    /// One-way latency between zones
    #[arg(
        long = "zone-latency",
        visible_alias = "zone-latency-ms",
        value_name = "TIME",
        default_value = "80ms",
        requires = "zones"
    )]
    #[arg(value_parser = duration::milliseconds)]
    pub(crate) zone_latency_ms: u64,
    /// Range from which the latency of each pair of nodes is drawn, such as 10ms..150ms
    #[arg(id = "distances_ms", long = "distances", visible_alias = "distances-ms")]
    #[arg(value_name = "TIME..TIME", value_parser = parse_duration_range)]
    pub(crate) pair_latency_range_ms: Option<RangeInclusive<u64>>,
    /// Seed of the first run; later runs use the following seeds
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
    /// Number of runs for each combination of values
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub(crate) runs: u32,
    /// Show only this measure in the table, with its range and its theory
    #[arg(long, value_parser = measure_parser())]
    pub(crate) measure: Option<Measure>,
    /// Print one line of CSV per run, with all measures
    #[arg(long, conflicts_with = "json")]
    pub(crate) csv: bool,
    /// Print one line of JSON per run, with all measures
    #[arg(long)]
    pub(crate) json: bool,
}

/// The settings that the user has given, each with its list of values, in the order of the command line.
#[derive(Debug, Clone)]
pub(crate) struct Settings(pub(crate) Vec<(Setting, String)>);

impl Args for Settings {
    fn augment_args(command: Command) -> Command {
        command.args(Setting::ALL.map(argument))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for Settings {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let list = |setting: Setting| Some((setting, matches.get_one::<String>(setting.name())?.clone()));
        let mut lists: Vec<_> = Setting::ALL.into_iter().filter_map(list).collect();
        lists.sort_by_key(|(setting, _)| matches.index_of(setting.name()));
        Ok(Self(lists))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

fn argument(setting: Setting) -> Arg {
    let default = setting.text(&Conditions::default());
    let help = format!("{} [default: {}]", setting.help(), default.trim_end_matches('%'));
    let argument = Arg::new(setting.name()).long(setting.name()).value_name(value_name(setting)).help(help);
    let argument = argument.value_parser(move |list: &str| parse_list(setting, list));
    match setting {
        Setting::Latency => argument.visible_alias("latency-ms"),
        Setting::Interval => argument.visible_alias("interval-ms"),
        _ => argument,
    }
}

fn value_name(setting: Setting) -> &'static str {
    match setting {
        Setting::Nodes => "NODES",
        Setting::Strategy => "STRATEGY",
        Setting::Mode => "MODE",
        Setting::Fanout => "FANOUT",
        Setting::Arity => "ARITY",
        Setting::Interval | Setting::Latency => "TIME",
        Setting::Loss => "LOSS",
        Setting::Failed => "SHARE",
        Setting::Interest => "K",
        Setting::WarmUp => "WRITES",
        Setting::Fault => "FAULT",
        Setting::Variation => "SHAPE",
        Setting::Limiter => "LIMITER",
    }
}

/// Checks a setting's values. Times can have any unit that other commands accept.
fn parse_list(setting: Setting, list: &str) -> Result<String, ExperimentError> {
    let values = list.split(',').map(|value| match (setting, duration::with_unit_ms(value)) {
        (Setting::Latency | Setting::Interval, Ok(ms)) => format!("{ms}ms"),
        _ => value.to_owned(),
    });
    let list = values.collect::<Vec<_>>().join(",");
    // As in other commands, the parser checks the form of a time, and the command checks its range.
    let is_time = matches!(setting, Setting::Latency | Setting::Interval);
    if !is_time || list.split(',').any(|value| duration::milliseconds(value).is_err()) {
        Experiment::default().set(setting, &list)?;
    }
    Ok(list)
}

fn measure_parser() -> impl TypedValueParser<Value = Measure> {
    let names = PossibleValuesParser::new(Measure::ALL.map(Measure::name));
    names.map(|name| Measure::named(&name).expect("only the names of measures are possible"))
}

fn parse_duration_range(text: &str) -> Result<RangeInclusive<u64>, &'static str> {
    let (min, max) = text.split_once("..").ok_or("must be two durations, like 10ms..150ms")?;
    Ok(duration::milliseconds(min)?..=duration::milliseconds(max)?)
}
