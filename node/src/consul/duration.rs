//! Parses durations in the syntax of Go, such as `1m30s` or `1.5h`.

use super::error::Error;
use std::time::Duration;

/// Parses a duration. `name` identifies the parameter or field in the error.
pub(super) fn parse(name: &str, text: &str) -> Result<Duration, Error> {
    parse_duration_components(text).ok_or_else(|| {
        Error::invalid(format!(
            "invalid duration '{text}' for {name}; use a number with a unit, such as 30s or 5m"
        ))
    })
}

fn parse_duration_components(mut text: &str) -> Option<Duration> {
    // Zero is the only number that needs no unit.
    if text == "0" {
        return Some(Duration::ZERO);
    }
    let is_numeric = |c: char| c.is_ascii_digit() || c == '.';
    let mut nanos = 0.0;
    loop {
        let (number, rest) = text.split_at(text.find(|c| !is_numeric(c))?);
        let (unit, rest) = rest.split_at(rest.find(is_numeric).unwrap_or(rest.len()));
        let unit = match unit {
            "ns" => 1.0,
            "us" | "µs" | "μs" => 1e3,
            "ms" => 1e6,
            "s" => 1e9,
            "m" => 60e9,
            "h" => 3_600e9,
            _ => return None,
        };
        nanos += number.parse::<f64>().ok()? * unit;
        if rest.is_empty() {
            // The conversion saturates.
            return Some(Duration::from_nanos(nanos.round() as u64));
        }
        text = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn go_durations_are_parsed() {
        for (text, micros) in [
            ("0", 0),
            ("120000ms", 120_000_000),
            ("1h2m3s", 3_723_000_000),
            ("1.5s", 1_500_000),
            (".5ms", 500),
            ("7us2000ns", 9),
            ("7µs", 7),
        ] {
            assert_eq!(parse_duration_components(text), Some(Duration::from_micros(micros)), "{text}");
        }
        assert_eq!(
            parse_duration_components(&format!("{}h", "9".repeat(400))),
            Some(Duration::from_nanos(u64::MAX))
        );
    }

    #[test]
    fn other_text_is_rejected() {
        for text in ["", "5", "s", "1s5", "-1s", "1d", "1..2s", "1 s", ".s", "1e3s"] {
            assert_eq!(parse_duration_components(text), None, "{text}");
        }
    }
}
