//! Formats durations for messages, tables and the dashboard. All arguments are in milliseconds.

const SECOND: u64 = 1_000;
const MINUTE: u64 = 60 * SECOND;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;

/// Formats a duration without loss, as the flags accept it: `1500ms`, `90s`, `2h`.
pub fn exact(ms: u64) -> String {
    for (unit, unit_ms) in [("h", HOUR), ("m", MINUTE), ("s", SECOND)] {
        if ms >= unit_ms && ms.is_multiple_of(unit_ms) {
            return format!("{}{unit}", ms / unit_ms);
        }
    }
    if ms == 0 { "0s".to_owned() } else { format!("{ms}ms") }
}

/// Formats a duration in one unit, rounded down: `5 s`, `14 min`, `47 h`, `2 days`.
pub fn coarse(ms: u64) -> String {
    match ms {
        0..MINUTE => format!("{} s", ms / SECOND),
        MINUTE..HOUR => format!("{} min", ms / MINUTE),
        _ if ms < 2 * DAY => format!("{} h", ms / HOUR),
        _ => format!("{} days", ms / DAY),
    }
}

/// Formats a duration in up to two units, rounded to the nearest: `0.4 s`, `12 s`, `2 min 33 s`, `14 min`, `2 h 5 min`.
pub fn rounded(ms: u64) -> String {
    match ms {
        0..=9_949 => format!("{:.1} s", ms as f64 / 1_000.0),
        9_950..=59_499 => format!("{} s", (ms + 500) / 1_000),
        59_500..=599_499 => format!("{} min {} s", (ms + 500) / 60_000, (ms + 500) / 1_000 % 60),
        599_500..=3_569_999 => format!("{} min", (ms + 30_000) / 60_000),
        3_570_000..=172_799_999 => {
            let minutes = (ms + 30_000) / 60_000;
            format!("{} h {} min", minutes / 60, minutes % 60)
        }
        _ => {
            let hours = ms.saturating_add(1_800_000) / 3_600_000;
            format!("{} days {} h", hours / 24, hours % 24)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exact_duration_has_the_largest_unit_that_divides_it() {
        assert_eq!([0, 1_500, 90_000, 120_000, DAY].map(exact), ["0s", "1500ms", "90s", "2m", "24h"]);
    }

    #[test]
    fn coarse_duration_is_rounded_down() {
        let durations = [999, MINUTE - 1, HOUR - 1, 2 * DAY - 1, 2 * DAY];
        assert_eq!(durations.map(coarse), ["0 s", "59 s", "59 min", "47 h", "2 days"]);
    }

    #[test]
    fn rounding_carries_into_the_next_unit() {
        let cases = [
            (0, "0.0 s"),
            (430, "0.4 s"),
            (9_949, "9.9 s"),
            (9_950, "10 s"),
            (59_499, "59 s"),
            (59_500, "1 min 0 s"),
            (153_000, "2 min 33 s"),
            (599_500, "10 min"),
            (3_569_999, "59 min"),
            (3_570_000, "1 h 0 min"),
            (7_500_000, "2 h 5 min"),
            (172_800_000, "2 days 0 h"),
            (259_190_000, "3 days 0 h"),
        ];
        for (ms, expected) in cases {
            assert_eq!(rounded(ms), expected, "{ms} ms");
        }
    }
}
