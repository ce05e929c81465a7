//! Converts stored JSON to template values without losing digits.
//!
//! The template engine has 128-bit integers and 64-bit floats. Any other number becomes a [`LongNumber`], which prints
//! as it was stored.

use minijinja::Value;
use minijinja::value::{Object, ObjectRepr};
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// Maximum nesting depth of a value, the same as in `serde_json`.
const DEPTH_MAX: usize = 128;

/// A number with digits that a float would not print.
#[derive(Debug)]
pub(super) struct LongNumber {
    /// The stored text, or `None` to print the number like its nearest float.
    pub(super) exact_text: Option<String>,
    pub(super) nearest_float: f64,
}

impl Object for LongNumber {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Plain
    }

    fn is_true(self: &Arc<Self>) -> bool {
        self.nearest_float != 0.0
    }

    fn render(self: &Arc<Self>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.exact_text {
            Some(text) => f.write_str(text),
            None => write!(f, "{}", Value::from(self.nearest_float)),
        }
    }
}

/// Converts `json`, calling `long` for each number that needs a [`LongNumber`]. A value that is nested too deeply, or that
/// contains invalid Unicode, is returned as its JSON text.
pub(super) fn json_to_template_value(json: &RawValue, long: &mut impl FnMut(LongNumber) -> Value) -> Value {
    convert_json(json.get(), DEPTH_MAX, long).unwrap_or_else(|| json.get().into())
}

fn convert_json(text: &str, depth: usize, long: &mut impl FnMut(LongNumber) -> Value) -> Option<Value> {
    match text.bytes().next()? {
        b'[' => {
            let items: Vec<&RawValue> = serde_json::from_str(text).ok()?;
            let depth = depth.checked_sub(1)?;
            items
                .into_iter()
                .map(|item| convert_json(item.get(), depth, long))
                .collect::<Option<Vec<_>>>()
                .map(Value::from)
        }
        b'{' => {
            let fields: BTreeMap<String, &RawValue> = serde_json::from_str(text).ok()?;
            let depth = depth.checked_sub(1)?;
            let pairs =
                fields.into_iter().map(|(name, field)| Some((name, convert_json(field.get(), depth, long)?)));
            pairs.collect::<Option<Vec<_>>>().map(Value::from_pairs)
        }
        b'-' | b'0'..=b'9' => convert_number(text, long),
        _ => serde_json::from_str(text).ok(),
    }
}

fn convert_number(text: &str, long: &mut impl FnMut(LongNumber) -> Value) -> Option<Value> {
    let integer = (text.parse::<i64>().map(Value::from))
        .or_else(|_| text.parse::<u64>().map(Value::from))
        .or_else(|_| text.parse::<i128>().map(Value::from))
        .or_else(|_| text.parse::<u128>().map(Value::from));
    if let Ok(integer) = integer {
        return Some(integer);
    }
    let float: f64 = text.parse().ok()?;
    let value = Value::from(float);
    let is_exact = text.contains(['.', 'e', 'E'])
        && significant_digits(&value.to_string()).starts_with(&significant_digits(text));
    Some(if is_exact {
        value
    } else {
        long(LongNumber { exact_text: Some(text.to_owned()), nearest_float: float })
    })
}

/// Returns the digits of a number without its exponent and its leading zeros.
fn significant_digits(number: &str) -> String {
    let mantissa = number.chars().take_while(|c| !c.eq_ignore_ascii_case(&'e'));
    mantissa.filter(char::is_ascii_digit).skip_while(|digit| *digit == '0').collect()
}
