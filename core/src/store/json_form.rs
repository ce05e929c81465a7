//! The compact forms of JSON text. They do not depend on the Cargo features of `serde_json`, and are not covered by the
//! compatibility promise.
//!
//! A number that does not survive conversion to a 64-bit integer or float, such as a long identifier, keeps its text in all forms.

use crate::sort::sort_by;
use alloc::borrow::ToOwned;
use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde_json::Number;
use serde_json::value::RawValue;

/// The number of significant decimal digits that an `f64` always preserves.
const DIGITS: usize = 15;

/// The number of digits from which an integer can exceed 64 bits.
const LONG_INTEGER_DIGITS: usize = 19;

/// The differences between JSON texts that a form removes. All remove whitespace, needless escapes and repeated fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JsonForm {
    /// Fields keep their order, and integers their digits. Some types cannot be deserialised otherwise.
    AsWritten,
    /// Fields are sorted, and a round integer beyond 64 bits becomes a float. Set elements and comparisons use this form.
    Canonical,
    /// Like `Canonical`, but the elements of arrays are sorted too.
    Unordered,
}

/// Returns `true` if `value` serialises in the canonical form. With the default features of `serde_json`, every value does.
pub(super) fn is_canonical(value: &serde_json::Value) -> bool {
    match value {
        serde_json::Value::Array(elements) => elements.iter().all(is_canonical),
        serde_json::Value::Object(fields) => fields.keys().is_sorted() && fields.values().all(is_canonical),
        serde_json::Value::Number(number) => {
            number.is_u64()
                || number.is_i64()
                || number.as_f64().and_then(Number::from_f64).as_ref() == Some(number)
        }
        _ => true,
    }
}

/// Returns `true` if two compact texts may have the same canonical form. This is much cheaper than parsing them.
pub(super) fn may_be_equivalent(a: &str, b: &str) -> bool {
    let has_long_integer = |text: &str| {
        text.split(|c: char| !c.is_ascii_digit()).any(|digits| digits.len() >= LONG_INTEGER_DIGITS)
    };
    may_be_reordering(a, b) || has_long_integer(a) || has_long_integer(b)
}

/// Returns `true` if the texts may consist of the same bytes. False positives are possible.
fn may_be_reordering(a: &str, b: &str) -> bool {
    let checksum = |text: &str| text.bytes().map(|byte| u64::from(byte).pow(4)).sum::<u64>();
    a.len() == b.len() && checksum(a) == checksum(b)
}

/// Returns `true` if `text` may contain a number that would lose precision. False positives are possible.
pub(super) fn may_lose_precision(text: &str) -> bool {
    let is_digit = |c: char| c.is_ascii_digit() || c == '.';
    text.split(|c| !is_digit(c)).any(|digits| digits.len() > DIGITS) || text.contains(['e', 'E'])
}

/// Returns the text of `value` in a form. The caller must have limited its depth.
pub fn to_compact_json(value: &RawValue, form: JsonForm) -> String {
    let text = value.get();
    match text.as_bytes().first() {
        Some(b'{') => {
            let fields =
                if form == JsonForm::AsWritten { fields_as_written(value) } else { sorted_fields(value) };
            let field = |(name, value): (String, &RawValue)| {
                serde_json::Value::String(name).to_string() + ":" + &to_compact_json(value, form)
            };
            let fields: Vec<String> = fields.into_iter().map(field).collect();
            "{".to_owned() + &fields.join(",") + "}"
        }
        Some(b'[') => {
            let items: Vec<&RawValue> = serde_json::from_str(text).unwrap_or_default();
            let mut items: Vec<String> = items.into_iter().map(|item| to_compact_json(item, form)).collect();
            if form == JsonForm::Unordered {
                sort_by(&mut items, |a, b| a.cmp(b));
            }
            "[".to_owned() + &items.join(",") + "]"
        }
        Some(b'-' | b'0'..=b'9') => compact_number(text, form),
        _ => serde_json::from_str::<serde_json::Value>(text).unwrap_or_default().to_string(),
    }
}

fn sorted_fields(object: &RawValue) -> Vec<(String, &RawValue)> {
    let fields: BTreeMap<String, &RawValue> = serde_json::from_str(object.get()).unwrap_or_default();
    Vec::from_iter(fields)
}

/// Returns the fields of an object in the order of its text. Any other value has none.
pub(crate) fn fields_as_written(object: &RawValue) -> Vec<(String, &RawValue)> {
    let mut fields = sorted_fields(object);
    // The values are slices of the text, so their addresses give their original order.
    sort_by(&mut fields, |(_, a), (_, b)| a.get().as_ptr().cmp(&b.get().as_ptr()));
    fields
}

fn compact_number(text: &str, form: JsonForm) -> String {
    // `serde_json` reads a negative zero as a float.
    let is_integer = text != "-0" && !text.contains(['.', 'e', 'E']);
    let fits_64_bits = text.parse::<u64>().is_ok() || text.parse::<i64>().is_ok();
    if is_integer && (fits_64_bits || form == JsonForm::AsWritten) {
        return text.to_owned();
    }
    let float = serde_json::from_str(text).ok().and_then(Number::from_f64);
    match float.map(|float| float.to_string()) {
        Some(normalised) if canonical_number(&normalised) == canonical_number(text) => normalised,
        _ => text.to_owned(),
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
