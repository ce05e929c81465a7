//! The names of settings, values and measures, as the page shows them.

use crate::format::{bytes, group, span};
use crate::ui::settings::title;
use rumormill_sim::experiment::{Conditions, Fault, Measure, Setting};

pub fn setting_label(setting: Setting) -> &'static str {
    match setting {
        Setting::Nodes => "Nodes",
        Setting::Strategy => "Strategy",
        Setting::Mode => "Mode",
        Setting::Fanout => "Fanout",
        Setting::Arity => "Arity",
        Setting::Interval => "Interval",
        Setting::Loss => "Message loss",
        Setting::Latency => "Latency",
        Setting::Failed => "Failed nodes",
        Setting::Interest => "Interest (k)",
        Setting::WarmUp => "Warm-up writes",
        Setting::Fault => "Fault",
        Setting::Variation => "Jitter",
        Setting::Limiter => "Rate limit",
    }
}

/// Returns the values that the form proposes when the user chooses to vary a setting.
pub fn proposed_values(setting: Setting) -> &'static str {
    match setting {
        Setting::Nodes => "10, 30, 100, 300",
        Setting::Strategy => "hybrid, tree, random, plumtree",
        Setting::Mode => "push, pull, push-pull",
        Setting::Fanout | Setting::Interest => "1, 2, 3, 4, 5",
        Setting::Arity => "2, 3, 4, 8",
        Setting::Interval => "250ms, 500ms, 1s, 2s",
        Setting::Loss => "0%, 10%, 20%, 30%",
        Setting::Latency => "1ms, 10ms, 50ms, 100ms",
        Setting::Failed => "1%, 10%, 25%, 50%",
        Setting::WarmUp => "0, 1, 2, 3",
        Setting::Fault => "none, loss:10%, crashes, partition",
        Setting::Variation => "fixed, even, long-tail",
        Setting::Limiter => "unlimited, bucket:4:2",
    }
}

/// Returns a setting's value for an axis: `1,000`, `10%`, `Push`.
pub fn short_value(setting: Setting, conditions: &Conditions) -> String {
    let text = setting.text(conditions);
    match (setting, conditions.fault) {
        (Setting::Nodes, _) => group(conditions.nodes),
        (Setting::Strategy | Setting::Mode, _) => title(&text).to_owned(),
        (Setting::Fault, Fault::None) => "No fault".to_owned(),
        (Setting::Fault, Fault::Loss(_)) => format!("{} message loss", text.trim_start_matches("loss:")),
        (Setting::Fault, Fault::Crashes) => "10% of nodes crash".to_owned(),
        (Setting::Fault, Fault::Partition) => "Partition (4 s)".to_owned(),
        _ => text,
    }
}

/// Returns a setting's value so that it can stand alone: `1,000 nodes`, `10% loss`, `Push`.
pub fn value(setting: Setting, conditions: &Conditions) -> String {
    let short = short_value(setting, conditions);
    match setting {
        Setting::Strategy | Setting::Mode | Setting::Fault | Setting::Limiter => short,
        Setting::Nodes => crate::format::nodes(conditions.nodes),
        Setting::Loss => format!("{short} loss"),
        Setting::Failed => format!("{short} failed"),
        Setting::Interest => format!("k = {short}"),
        Setting::WarmUp => {
            crate::format::counted(conditions.warm_up as usize, "warm-up write", "warm-up writes")
        }
        _ => format!("{} {short}", setting_label(setting)),
    }
}

pub fn measure_label(measure: Measure) -> &'static str {
    match measure {
        Measure::Time => "Time to reach all",
        Measure::Rounds => "Rounds to reach all",
        Measure::Residue => "Residue: nodes missed",
        Measure::Hops => "Hops",
        Measure::Messages => "Messages with the write",
        Measure::OtherMessages => "Other messages",
        Measure::Bytes => "Bytes",
        Measure::Redundancy => "Redundancy",
        Measure::Detection => "Time to detect failures",
    }
}

/// Returns the measure as the subject of a sentence.
pub fn subject(measure: Measure) -> &'static str {
    match measure {
        Measure::Time => "time",
        Measure::Rounds => "number of rounds",
        Measure::Residue => "residue",
        Measure::Hops => "number of hops",
        Measure::Messages => "number of messages with the write",
        Measure::OtherMessages => "number of other messages",
        Measure::Bytes => "traffic",
        Measure::Redundancy => "redundancy",
        Measure::Detection => "detection time",
    }
}

/// Formats a value of a measure, with its unit if it has one.
pub fn figure(measure: Measure, value: f64) -> String {
    match measure {
        Measure::Time | Measure::Detection if value >= 999.5 => format!("{:.1} s", value / 1e3),
        Measure::Time | Measure::Detection => span((value * 1e3).round() as u64),
        Measure::Residue if value > 0.0 && value < 0.01 => format!("{:.2}%", value * 100.0),
        Measure::Residue => format!("{:.1}%", value * 100.0),
        Measure::Bytes => bytes(value.round() as u64),
        Measure::Redundancy => format!("{value:.2}"),
        _ if value < 100.0 => format!("{value:.1}"),
        _ => group(value.round() as u64),
    }
}

/// Like [`figure`], but without trailing zeros, for an axis or a single run.
pub fn round_figure(measure: Measure, value: f64) -> String {
    let text = figure(measure, value);
    let (number, unit) = text.split_at(text.find([' ', '%']).unwrap_or(text.len()));
    match number {
        _ if value == 0.0 => "0".to_owned(),
        number if number.contains('.') => [number.trim_end_matches('0').trim_end_matches('.'), unit].concat(),
        _ => text,
    }
}
