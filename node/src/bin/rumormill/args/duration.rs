//! The syntax of durations in flags, environment variables and configuration files.
//!
//! A duration is a whole number with a unit, such as `30s`. The unit is optional only where the name states one, as in `--ttl-ms`.

use super::parse::trim_and_unquote;

/// Each unit, with its length in milliseconds.
const UNITS: [(&str, u64); 5] = [("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000)];

pub(super) const SYNTAX: &str = "must be a whole number followed by ms, s, m, h or d, such as 30s";

/// Parses a duration that has a unit, and returns it in milliseconds.
pub(crate) fn with_unit_ms(text: &str) -> Result<u64, &'static str> {
    let duration_ms = UNITS.iter().find_map(|(unit, unit_ms)| {
        let number: u64 = trim_and_unquote(text).strip_suffix(unit)?.parse().ok()?;
        number.checked_mul(*unit_ms)
    });
    duration_ms.ok_or(SYNTAX)
}

/// Parses a duration or a bare number of milliseconds.
pub(crate) fn milliseconds(text: &str) -> Result<u64, &'static str> {
    trim_and_unquote(text).parse().or_else(|_| with_unit_ms(text))
}

/// Like [`milliseconds`], but rejects zero.
pub(super) fn positive_milliseconds(text: &str) -> Result<u64, &'static str> {
    match milliseconds(text)? {
        0 => Err("must be at least 1ms"),
        duration_ms => Ok(duration_ms),
    }
}

/// Parses a duration or a bare number of seconds, and returns it in seconds.
pub(crate) fn seconds(text: &str) -> Result<u64, &'static str> {
    if let Ok(duration_s) = trim_and_unquote(text).parse() {
        return Ok(duration_s);
    }
    let duration_ms = with_unit_ms(text)?;
    if !duration_ms.is_multiple_of(1_000) {
        return Err("must be a whole number of seconds");
    }
    Ok(duration_ms / 1_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bare_number_has_the_unit_of_its_option() {
        assert_eq!(milliseconds("90"), Ok(90));
        assert_eq!(seconds("90"), Ok(90));
        assert_eq!(with_unit_ms("90"), Err(SYNTAX));
    }

    #[test]
    fn units_are_converted_exactly() {
        assert_eq!(milliseconds(" '2m' "), Ok(120_000));
        assert_eq!(seconds("1d"), Ok(86_400));
        assert!(seconds("1500ms").is_err());
        assert!(positive_milliseconds("0s").is_err());
        for invalid in ["", "s", "-1s", "1.5s", "1w", "999999999999999999d"] {
            assert_eq!(milliseconds(invalid), Err(SYNTAX), "{invalid}");
        }
    }
}
