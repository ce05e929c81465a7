//! Formats the simulated nodes' gossip settings as a configuration file for real nodes.

use rumormill_sim::Scenario;
use serde_json::Value;

const HEADER: &str =
    "# Gossip settings from the Rumormill simulator. To use them: rumormill run --config FILE\n";

/// Returns the contents of the file. Its keys are the fields of the tuning, but durations are in milliseconds.
pub(super) fn write(scenario: &Scenario) -> String {
    let fields = serde_json::to_value(scenario.tuning).expect("a tuning is serialisable");
    let mut text = HEADER.to_owned();
    if scenario.interest > 0 {
        text.push_str("# The simulated nodes lose interest in a rumor. Real nodes never do, so the file omits that setting.\n");
    }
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
        let scenario = setup.scenario().expect("a valid setup");
        assert_eq!(write(&scenario), include_str!("config_file.yaml"));
        assert!(write(&scenario.with_interest(1)).contains("omits that setting"));
    }
}
