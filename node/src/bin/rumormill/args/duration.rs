//! The syntax of durations in flags, environment variables and configuration files.
//!
//! A duration is a number with a unit, such as `30s` or `1.5h`, or several, such as `1h30m`. The unit is optional only where the name states one, as in `--ttl-ms`.

use super::parse::trim_and_unquote;
use super::quantity::Quantity;

/// Each unit, with its length in milliseconds.
const UNITS: [(&str, u64); 5] = [("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000)];

pub(super) const SYNTAX: &str =
    "must be a duration such as 30s, 1.5s or 1h30m, with the units ms, s, m, h or d";

/// Parses a duration that has a unit, and returns it in milliseconds.
pub(crate) fn with_unit_ms(text: &str) -> Result<u64, &'static str> {
    let mut rest = trim_and_unquote(text);
    let mut total_ms: u64 = 0;
    let mut previous_unit_ms = u64::MAX;
    loop {
        let (part, after) = Quantity::split_first(rest).ok_or(SYNTAX)?;
        let (_, unit_ms) = *UNITS.iter().find(|(unit, _)| *unit == part.unit).ok_or(SYNTAX)?;
        // Units that do not descend, as in `1m30m`, are probably a typing error.
        if unit_ms >= previous_unit_ms {
            return Err(SYNTAX);
        }
        let part_ms = part.scale(unit_ms).ok_or(SYNTAX)?;
        if !part_ms.is_exact {
            return Err("must be a whole number of milliseconds");
        }
        total_ms = total_ms.checked_add(part_ms.value).ok_or(SYNTAX)?;
        if after.is_empty() {
            return Ok(total_ms);
        }
        previous_unit_ms = unit_ms;
        rest = after;
    }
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
        assert_eq!(milliseconds("+5s"), Ok(5_000));
        assert_eq!(milliseconds("1h30m"), Ok(5_400_000));
        assert_eq!(milliseconds("1d 1s 1ms"), Ok(86_401_001));
        assert_eq!(milliseconds("1.5s"), Ok(1_500));
        assert_eq!(milliseconds(".1h"), Ok(360_000));
        assert!(milliseconds("0.5ms").is_err());
        for invalid in
            ["", "s", "-1s", "1.5", "1.s", "1.2.3s", "1h30", "1m30m", "1M", "1w", "999999999999999999d"]
        {
            assert_eq!(milliseconds(invalid), Err(SYNTAX), "{invalid}");
        }
    }
}
