//! Reads and validates scenario files in YAML or JSON.

use crate::support::input;
use rumormill_sim::Scenario;
use serde::de::DeserializeOwned;
use std::path::Path;

/// Reads a scenario. The error contains the path, the problem and the allowed values.
pub(crate) fn read(path: &Path) -> Result<Scenario, String> {
    input::read_text_file(path)
        .and_then(|text| parse(&text))
        .map_err(|why| format!("{}: {why}", path.display()))
}

/// Parses a scenario. JSON is a subset of YAML, so one parser handles both. Converting through a JSON value
/// gives faults the same representation in both formats.
fn parse(text: &str) -> Result<Scenario, String> {
    let mut value: serde_json::Value = serde_saphyr::from_str(text).map_err(|error| {
        format!("invalid YAML or JSON: {}", error.render_with_formatter(&serde_saphyr::UserMessageFormatter))
    })?;
    // Deserialise the actions one at a time, so that an error can include the index of the action.
    let acts = value.get_mut("acts").and_then(serde_json::Value::as_array_mut).map(std::mem::take);
    let mut scenario: Scenario = deserialize(value)?;
    for (index, act) in acts.unwrap_or_default().into_iter().enumerate() {
        let act = deserialize(act).map_err(|error| format!("act {index}: {error}"))?;
        scenario.acts.push(act);
    }
    scenario.check().map_err(|error| error.to_string())?;
    Ok(scenario)
}

/// Deserialises `value`. The error includes the path of the invalid field.
fn deserialize<T: DeserializeOwned>(value: serde_json::Value) -> Result<T, String> {
    serde_path_to_error::deserialize(value).map_err(|error| match error.path().to_string().as_str() {
        "." => error.inner().to_string(),
        field => format!("{field}: {}", error.inner()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    #[test]
    fn yaml_and_json_parse_identically() {
        let yaml =
            "nodes: 3\nacts:\n  - at_us: 1000\n    act: {crash: {node: 1}}\n  - {at_us: 2000, act: heal}\n";
        let scenario = parse(yaml).expect("valid scenario");
        assert_eq!((scenario.nodes, scenario.acts.len()), (3, 2));
        let json = serde_json::to_string(&scenario).expect("scenarios encode");
        assert_eq!(parse(&json), Ok(scenario));
    }

    /// Returns `true` if `now` contains everything in `before`. Objects in `now` may have additional fields.
    fn has_all(now: &Value, before: &Value) -> bool {
        match (now, before) {
            (Value::Object(now), Value::Object(before)) => {
                before.iter().all(|(name, before)| now.get(name).is_some_and(|now| has_all(now, before)))
            }
            (Value::Array(now), Value::Array(before)) => {
                now.len() == before.len() && now.iter().zip(before).all(|(now, before)| has_all(now, before))
            }
            _ => now == before,
        }
    }

    #[test]
    fn released_scenario_parses_without_loss() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released/0.1.0/scenario.yaml");
        let text = std::fs::read_to_string(&path).expect("read file");
        let before: Value = serde_saphyr::from_str(&text).expect("valid YAML");
        let scenario = read(&path).expect("valid scenario");
        assert_eq!((scenario.nodes, scenario.acts.len()), (5, 18));
        let now = serde_json::to_value(&scenario).expect("scenarios encode");
        assert!(has_all(&now, &before), "{now} is missing fields of {before}");
    }

    #[test]
    fn conditions_of_a_released_file_precede_its_actions() {
        let old = "acts: [{at_us: 5, act: heal}]\nconditions: [{at_us: 5, condition: growing-batches}]";
        let new = "acts: [{at_us: 5, act: growing-batches}, {at_us: 5, act: heal}]";
        assert_eq!(parse(old).expect("valid scenario"), parse(new).expect("valid scenario"));
    }

    #[test]
    fn invalid_scenario_error_lists_allowed_values() {
        for (text, expected) in [
            (
                "acts: [{at_us: 1, act: heal}, {at_us: 1, act: {quake: {node: 1}}}]",
                "act 1: act: unknown variant `quake`, expected one of `set`",
            ),
            ("acts: [{at_us: 1, act: {crash: {node: 9}}}]", "nodes are numbered 0 to 4"),
            ("nodes: 0", "1 to 10000 are allowed"),
            ("nods: 3", "unknown field `nods`, expected one of `name`"),
            ("tuning: {fanout: many}", "tuning.fanout: invalid type"),
            ("conditions: [{at_us: 1, condition: quake}]", "conditions[0].condition: unknown variant"),
            ("nodes: [", "invalid YAML or JSON"),
        ] {
            let error = parse(text).expect_err(text);
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
