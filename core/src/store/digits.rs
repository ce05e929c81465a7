//! Preserves JSON numbers that do not survive conversion to a 64-bit integer or float, such as long numeric
//! identifiers.
//!
//! Such numbers keep their original text. All other numbers are normalised by `serde_json`.

use alloc::borrow::ToOwned;
use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde_json::value::RawValue;

/// The number of significant decimal digits that an `f64` always preserves.
const DIGITS: usize = 15;

/// Returns `true` if `text` may contain a number that would lose precision. False positives are possible.
pub(super) fn may_lose_precision(text: &str) -> bool {
    let is_digit = |c: char| c.is_ascii_digit() || c == '.';
    text.split(|c| !is_digit(c)).any(|digits| digits.len() > DIGITS) || text.contains(['e', 'E'])
}

/// Serializes `value` without whitespace and without losing the precision of any number.
pub(super) fn to_compact_json(value: &RawValue) -> String {
    let text = value.get();
    match text.as_bytes().first() {
        Some(b'{') => {
            let fields: BTreeMap<String, &RawValue> = serde_json::from_str(text).unwrap_or_default();
            let field = |(name, value): (String, &RawValue)| {
                serde_json::Value::String(name).to_string() + ":" + &to_compact_json(value)
            };
            let fields: Vec<String> = fields.into_iter().map(field).collect();
            "{".to_owned() + &fields.join(",") + "}"
        }
        Some(b'[') => {
            let items: Vec<&RawValue> = serde_json::from_str(text).unwrap_or_default();
            let items: Vec<String> = items.into_iter().map(to_compact_json).collect();
            "[".to_owned() + &items.join(",") + "]"
        }
        _ => {
            let plain = serde_json::from_str::<serde_json::Value>(text).unwrap_or_default();
            let is_number = plain.is_number();
            let plain = plain.to_string();
            if is_number && canonical_number(text) != canonical_number(&plain) {
                text.to_owned()
            } else {
                plain
            }
        }
    }
}

/// Returns a canonical form of a JSON number: its sign, its significant digits, and the exponent of the last
/// digit.
fn canonical_number(text: &str) -> (bool, String, i64) {
    let (text, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, part) =
        text.trim_start_matches('-').split_once('.').unwrap_or((text.trim_start_matches('-'), ""));
    let all = whole.to_owned() + part;
    let digits = all.trim_start_matches('0').trim_end_matches('0');
    if digits.is_empty() {
        return (false, String::new(), 0);
    }
    let zeros = all.len() - all.trim_end_matches('0').len();
    // If the exponent overflows `i64`, use `i64::MAX`. The result then differs from that for the normalised
    // number, so the caller keeps the original text.
    let exponent = exponent.parse::<i64>().unwrap_or(i64::MAX);
    (
        text.starts_with('-'),
        digits.to_owned(),
        exponent.saturating_sub(part.len() as i64).saturating_add(zeros as i64),
    )
}

#[cfg(test)]
mod tests {
    use crate::store::Value;
    use alloc::borrow::ToOwned;
    use serde_json::value::RawValue;

    #[test]
    fn long_numbers_keep_their_digits_and_others_are_normalised() {
        for (written, expected) in [
            ("12345678901234567890123", "12345678901234567890123"),
            ("18446744073709551615", "18446744073709551615"),
            ("-0.12345678901234567890", "-0.12345678901234567890"),
            ("1e-400", "1e-400"),
            ("0.1", "0.1"),
            ("1.50", "1.5"),
            ("100000000000000000000", "1e+20"),
            ("1E2", "100.0"),
            ("0.000", "0.0"),
            (
                "{\"b\": [1, 12345678901234567890123],\n\"a\": \"1.50\"}",
                "{\"a\":\"1.50\",\"b\":[1,12345678901234567890123]}",
            ),
        ] {
            let raw = RawValue::from_string(written.to_owned()).expect("JSON");
            let value = Value::raw(&raw).expect("small");
            assert_eq!(value.to_raw().get(), expected, "{written}");
            // The extra digits that `Value::raw` preserves must not affect the result of `to_json`.
            let before = Value::json(&serde_json::from_str(written).expect("JSON")).expect("small");
            assert_eq!(value.to_json(), before.to_json(), "{written}");
        }
        let huge = RawValue::from_string("1e400".to_owned()).expect("JSON");
        assert!(Value::raw(&huge).is_err());
    }
}
