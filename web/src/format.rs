//! Human-readable formatting of numbers, durations and times of day.

pub use rumormill_api::causes::untimed;
pub use rumormill_api::duration::rounded as age;
use rumormill_core::Instant;
use std::{cell::Cell, cmp::Ordering};

/// Formats an integer with thousands separators: `1,204`.
pub fn group(number: impl Into<i128>) -> String {
    grouped(number.into())
}

fn grouped(number: i128) -> String {
    let digits = number.unsigned_abs().to_string();
    let mut out = String::from(if number < 0 { "−" } else { "" });
    for (at, digit) in digits.char_indices() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

/// Formats a rate or amount, with one decimal below 10: `0`, `0.4`, `12`, `1,204`.
pub fn amount(value: f64) -> String {
    match value {
        value if !value.is_finite() => "unknown".to_owned(),
        value if value.abs() < 0.05 => "0".to_owned(),
        value if value.abs() < 9.95 => format!("{value:.1}"),
        value => group(value.round() as i64),
    }
}

/// Formats a byte count: `812 B`, `1.2 kB`, `3.4 MB`.
pub fn bytes(count: u64) -> String {
    match count {
        0..1_000 => format!("{count} B"),
        1_000..999_500 => format!("{} kB", amount(count as f64 / 1e3)),
        _ => format!("{} MB", amount(count as f64 / 1e6)),
    }
}

/// Formats a count with its noun: `1 key`, `2 keys`.
pub fn counted(count: usize, one: &str, many: &str) -> String {
    format!("{} {}", group(count as u64), if count == 1 { one } else { many })
}

pub fn nodes(count: u32) -> String {
    counted(count as usize, "node", "nodes")
}

pub fn hops(count: u32) -> String {
    counted(count as usize, "hop", "hops")
}

/// Formats a duration like [`age`], but rounds down and adds the prefix "at least".
pub fn at_least(ms: u64) -> String {
    let step_ms = match ms {
        0..10_000 => 100,
        10_000..600_000 => 1_000,
        600_000..172_800_000 => 60_000,
        _ => 3_600_000,
    };
    format!("at least {}", age(ms - ms % step_ms))
}

/// Formats a duration given in microseconds: `40 µs`, `3.1 ms`, `430 ms`, `1.2 s`.
pub fn span(us: u64) -> String {
    match us {
        0..=999 => format!("{us} µs"),
        1_000..=99_949 => format!("{:.1} ms", us as f64 / 1e3),
        99_950..=999_499 => format!("{:.0} ms", us as f64 / 1e3),
        _ => age(us / 1_000),
    }
}

/// Formats a simulated time given in microseconds: `6.410 s`.
pub fn seconds(us: u64) -> String {
    format!("{}.{:03} s", group(us / 1_000_000), us / 1_000 % 1_000)
}

/// Formats an axis label with the precision that `step_us` requires: `2 s`, `1.5 s`, `0.125 s`.
pub fn moment(at_us: u64, step_us: u64) -> String {
    let seconds = at_us as f64 / 1e6;
    match step_us {
        1_000_000.. => format!("{seconds:.0} s"),
        100_000.. => format!("{seconds:.1} s"),
        _ => format!("{seconds:.3} s"),
    }
}

/// Formats a delay for display. Delays below a millisecond, which are common between nodes on one host, are
/// shown in microseconds; zero is shown as "immediately".
pub fn delay(us: u64) -> String {
    match us {
        0 => "immediately".to_owned(),
        1..1_000 => format!("after {us} µs"),
        _ => format!("after {}", seconds(us)),
    }
}

/// Compares names so that numbers in them are ordered by value: `n2` precedes `n10`.
pub fn natural_order(a: &str, b: &str) -> Ordering {
    /// Splits a name into runs of digits, each with its length without leading zeros, and other text.
    fn digit_runs(name: &str) -> impl Iterator<Item = (u8, usize, &[u8])> {
        name.as_bytes().chunk_by(|a, b| a.is_ascii_digit() && b.is_ascii_digit()).map(|part| {
            let number = &part[part.iter().take_while(|byte| **byte == b'0').count()..];
            (if part[0].is_ascii_digit() { b'0' } else { part[0] }, number.len(), number)
        })
    }
    digit_runs(a).cmp(digit_runs(b)).then_with(|| a.cmp(b))
}

/// Joins names as `a, b and c`.
pub fn listed(names: &[&str]) -> String {
    match names {
        [others @ .., last] if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => names.concat(),
    }
}

thread_local! {
    /// The displayed time zone's offset from UTC, in minutes; `None` if the user chose UTC.
    static ZONE: Cell<Option<i32>> = const { Cell::new(None) };
}

/// Sets the displayed time zone's offset from UTC; `None` selects UTC.
pub fn set_zone(minutes: Option<i32>) {
    ZONE.set(minutes);
}

/// Returns the displayed time zone: `UTC`, or the local offset from it.
pub fn zone() -> String {
    match ZONE.get() {
        None => "UTC".to_owned(),
        Some(minutes) => {
            let sign = if minutes < 0 { '−' } else { '+' };
            let minutes = minutes.abs();
            let rest = if minutes % 60 == 0 { String::new() } else { format!(":{:02}", minutes % 60) };
            format!("UTC{sign}{}{rest}", minutes / 60)
        }
    }
}

/// Formats the time of day with milliseconds.
pub fn time_of_day(at: Instant) -> String {
    let ahead_ms = i64::from(ZONE.get().unwrap_or_default()) * 60_000;
    let ms = (at.as_micros() / 1_000).saturating_add_signed(ahead_ms) % 86_400_000;
    let hours = ms / 3_600_000;
    let minutes = ms / 60_000 % 60;
    let seconds = ms / 1_000 % 60;
    format!("{hours:02}:{minutes:02}:{seconds:02}.{:03}", ms % 1_000)
}

/// Formats a time of day to the second. The day is included unless it is today.
pub fn when(at_us: u64, now_us: u64) -> String {
    let ahead_us = i64::from(ZONE.get().unwrap_or_default()) * 60_000_000;
    let day = |us: u64| us.saturating_add_signed(ahead_us) / 86_400_000_000;
    let mut time = time_of_day(Instant::from_micros(at_us));
    time.truncate("00:00:00".len());
    match day(now_us).saturating_sub(day(at_us)) {
        0 => time,
        1 => format!("{time} yesterday"),
        days => format!("{time}, {days} days ago"),
    }
}

/// Makes the first letter of a text upper case, unless the text starts with an address.
pub fn capitalized(text: &str) -> String {
    if text.split(' ').next().is_some_and(|word| word.contains("://")) {
        return text.to_owned();
    }
    let mut letters = text.chars();
    letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_in_names_sort_by_value() {
        let sorted = ["db", "n-1", "n01", "n1", "n2", "n2a", "n10", "na", "web-9-b", "web-10-a"];
        let mut names = sorted;
        names.reverse();
        names.sort_by(|a, b| natural_order(a, b));
        assert_eq!(names, sorted);
    }

    #[test]
    fn time_of_day_applies_zone_offset() {
        let at = Instant::from_micros(86_400_000_000 + 3_723_004_567);
        assert_eq!((time_of_day(at).as_str(), zone().as_str()), ("01:02:03.004", "UTC"));
        let local = |minutes| {
            set_zone(Some(minutes));
            (time_of_day(at), zone())
        };
        assert_eq!(local(540), ("10:02:03.004".into(), "UTC+9".into()));
        assert_eq!(local(-210), ("21:32:03.004".into(), "UTC−3:30".into()));
        set_zone(None);
    }

    #[test]
    fn lower_bounds_are_rounded_down() {
        assert_eq!([9_999, 3_599_999].map(at_least), ["at least 9.9 s", "at least 59 min"]);
    }

    #[test]
    fn span_precision_depends_on_magnitude() {
        let cases = [(40, "40 µs"), (3_140, "3.1 ms"), (99_960, "100 ms"), (1_240_000, "1.2 s")];
        for (us, expected) in cases {
            assert_eq!(span(us), expected);
        }
        assert_eq!(seconds(6_410_200), "6.410 s");
        assert_eq!([0, 312, 365_000].map(delay), ["immediately", "after 312 µs", "after 0.365 s"]);
    }

    #[test]
    fn amounts_omit_insignificant_digits() {
        let cases = [(0.0, "0"), (0.04, "0"), (0.44, "0.4"), (9.94, "9.9"), (9.96, "10"), (1_204.4, "1,204")];
        for (given, expected) in cases {
            assert_eq!(amount(given), expected);
        }
        assert_eq!(amount(f64::NAN), "unknown");
        assert_eq!(group(-1_234_567), "−1,234,567");
        assert_eq!(group(i64::MIN), "−9,223,372,036,854,775,808");
        assert_eq!([812, 1_234, 1_000_000].map(bytes), ["812 B", "1.2 kB", "1.0 MB"]);
        assert_eq!([0, 1, 7].map(hops), ["0 hops", "1 hop", "7 hops"]);
    }
}
