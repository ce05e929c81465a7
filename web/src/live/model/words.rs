//! How the Live place words what it shows: times of day, values, and what happened. Pure text; nothing here
//! knows where it is shown.

use crate::format::counted;
use crate::live::model::feed::{Line, What};
use crate::ui::sentences;
use rumormill_core::{Instant, Kind};
use std::cell::Cell;

thread_local! {
    /// How far the times that are shown are ahead of UTC, in minutes; none where they are in UTC because the user wants that.
    static ZONE: Cell<Option<i32>> = const { Cell::new(None) };
}

/// Shows times so far ahead of UTC from now on, or in UTC.
pub fn set_zone(minutes: Option<i32>) {
    ZONE.set(minutes);
}

/// Which time of day is shown: `UTC`, or how far that of the user is ahead of it.
pub fn zone() -> String {
    match ZONE.get() {
        None => "UTC".to_owned(),
        Some(minutes) => {
            let (sign, minutes) = (if minutes < 0 { '−' } else { '+' }, minutes.abs());
            let rest = if minutes % 60 == 0 { String::new() } else { format!(":{:02}", minutes % 60) };
            format!("UTC{sign}{}{rest}", minutes / 60)
        }
    }
}

/// The time of day, to the millisecond.
pub fn time_of_day(at: Instant) -> String {
    let ahead_ms = i64::from(ZONE.get().unwrap_or_default()) * 60_000;
    let ms = (at.as_micros() / 1_000).saturating_add_signed(ahead_ms) % 86_400_000;
    let (hours, minutes, seconds) = (ms / 3_600_000, ms / 60_000 % 60, ms / 1_000 % 60);
    format!("{hours:02}:{minutes:02}:{seconds:02}.{:03}", ms % 1_000)
}

/// The time of day to the second, and which day that was if it was not today.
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

/// A member's name where there is little room. Long names differ at their ends.
pub fn short(id: &rumormill_core::NodeId) -> String {
    // Names of nodes are ASCII.
    let name = id.as_str();
    if name.len() > 24 { format!("{}…{}", &name[..6], &name[name.len() - 12..]) } else { name.to_owned() }
}

pub fn kind(kind: Kind) -> &'static str {
    match kind {
        Kind::Register => "register",
        Kind::Counter => "counter",
        Kind::MultiValue => "multi-value",
        Kind::Set => "set",
    }
}

/// A line of the feed, without its time.
pub fn line(line: &Line) -> String {
    match &line.what {
        What::Record(record) => sentences::line(record).text,
        What::Dropped(count) => format!(
            "{} dropped at source: the node had too many to tell",
            counted(usize::try_from(*count).unwrap_or(usize::MAX), "event", "events")
        ),
        What::Untold(member) => {
            format!("more happened at {member} than it tells at once: the newest events follow")
        }
        What::Gap => "connection lost: what happened from here on is not known".to_owned(),
        What::Closed => "connection closed at your request".to_owned(),
        What::Through(node) => format!("from here on as seen by {node}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_of_day_is_of_the_nodes_clock() {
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
}
