//! A run as a row of CSV or as a JSON object. Both have the same fields, and the page and the command write the same text.

use super::conditions::Conditions;
use super::measure::Measure;
use super::setting::Setting;
use super::spread::Spread;
use serde_json::Value;

/// Returns the first line of a CSV file.
pub fn csv_heading() -> String {
    let fields = fields(&Conditions::default(), &Spread::default());
    fields.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(",") + "\n"
}

/// Returns a run as a line of CSV. No value needs quotes, and a missing one is empty.
pub fn csv_row(conditions: &Conditions, spread: &Spread) -> String {
    let cells = fields(conditions, spread).into_iter().map(|(_, value)| match value {
        Value::Null => String::new(),
        Value::String(text) => text,
        value => value.to_string(),
    });
    cells.collect::<Vec<_>>().join(",") + "\n"
}

/// Returns a run as a line of JSON.
pub fn json_line(conditions: &Conditions, spread: &Spread) -> String {
    let members = fields(conditions, spread).into_iter().map(|(name, value)| format!("\"{name}\":{value}"));
    format!("{{{}}}\n", members.collect::<Vec<_>>().join(","))
}

fn fields(conditions: &Conditions, spread: &Spread) -> Vec<(&'static str, Value)> {
    let settings = Setting::ALL.map(|setting| {
        let value = match (setting, setting.number(conditions)) {
            (_, None) => setting.text(conditions).into(),
            (Setting::Interval | Setting::Latency | Setting::Loss | Setting::Failed, Some(number)) => {
                number.into()
            }
            (_, Some(count)) => Value::from(count as u64),
        };
        (setting.column(), value)
    });
    let traffic = spread.traffic;
    let figures = [
        ("seed", spread.seed.into()),
        ("finished", spread.is_finished.into()),
        ("running", spread.running.into()),
        ("informed", spread.informed.into()),
        (Measure::Time.column(), Measure::Time.of(spread).into()),
        (Measure::Rounds.column(), spread.rounds.into()),
        (Measure::Residue.column(), spread.residue().into()),
        (Measure::Hops.column(), spread.hops_max.into()),
        ("messages_at_all_informed", spread.messages_at_all_informed.into()),
        (Measure::Messages.column(), traffic.payload_messages.into()),
        (Measure::OtherMessages.column(), traffic.other_messages.into()),
        ("bytes_until_quiet", traffic.added_bytes.into()),
        (Measure::Bytes.column(), traffic.bytes.into()),
        (Measure::Redundancy.column(), Measure::Redundancy.of(spread).into()),
        (Measure::Detection.column(), Measure::Detection.of(spread).into()),
    ];
    settings.into_iter().chain(figures).collect()
}
