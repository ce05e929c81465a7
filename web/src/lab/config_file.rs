//! Formats the simulated nodes' gossip settings as a configuration file for real nodes.

use rumormill_core::Tuning;
use serde_json::Value;

const HEADER: &str =
    "# Gossip settings from the Rumormill simulator. To use them: rumormill run --config FILE\n";

/// Returns the contents of the file. Its keys are the fields of `tuning`, but durations are in milliseconds.
pub(super) fn write(tuning: &Tuning) -> String {
    let fields = serde_json::to_value(tuning).expect("a tuning is serialisable");
    let mut text = HEADER.to_owned();
    for (name, value) in fields.as_object().into_iter().flatten() {
        text.push_str(&line(name, value));
    }
    text
}

fn line(name: &str, value: &Value) -> String {
    match (name.strip_suffix("_us"), value.as_u64()) {
        (Some(duration), Some(us)) => format!("{duration}_ms: {}\n", us.div_ceil(1_000)),
        // JSON values are valid YAML.
        _ => format!("{name}: {value}\n"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::{Field, LimiterKind, Setup};
    use rumormill_core::{Mode, Strategy};

    /// The test `configuration_from_the_simulator_is_accepted` of the binary loads the same file.
    #[test]
    fn file_equals_the_one_that_the_node_accepts() {
        let setup = Setup { strategy: Strategy::Random, mode: Mode::Push, ..Setup::default() }
            .with_limiter(LimiterKind::Window)
            .with(Field::Fanout, "3")
            .with(Field::Interval, "250")
            .with(Field::Latency, "33.3");
        let tuning = setup.scenario().expect("a valid setup").tuning;
        assert_eq!(write(&tuning), include_str!("config_file.yaml"));
    }
}
