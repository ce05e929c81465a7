//! The engine's run-time settings as a JSON object.

use rumormill_core::Tuning;
use serde_json::{Map, Value};

pub fn tuning_to_json(tuning: Tuning) -> Map<String, Value> {
    let Ok(Value::Object(fields)) = serde_json::to_value(tuning) else {
        unreachable!("a tuning encodes to a JSON object");
    };
    fields
}

/// Returns `tuning` with `changes` applied.
///
/// # Errors
/// Fails if a value has the wrong type.
pub fn patch_tuning(tuning: Tuning, changes: Map<String, Value>) -> serde_json::Result<Tuning> {
    let mut fields = tuning_to_json(tuning);
    fields.extend(changes);
    serde_json::from_value(Value::Object(fields))
}
