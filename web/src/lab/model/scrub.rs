//! What the time bar shows beside the course of a run: how long its scale is, where branches begin, and what they are
//! called. Pure.

use crate::format::seconds;
use crate::lab::wire::protocol::Branch;

/// Lengths of the scale, so that it does not creep while time passes.
const SPANS_S: [u64; 11] = [5, 10, 20, 30, 60, 120, 300, 600, 1_200, 1_800, 3_600];

/// The slider's steps: fine enough for a message's way.
pub const STEP_US: u64 = 1_000;

/// The length of the scale for a run that has been played so far: the next round figure.
fn span_us(end_us: u64) -> u64 {
    let fits = SPANS_S.into_iter().map(|s| s * 1_000_000).find(|span| *span >= end_us);
    fits.unwrap_or_else(|| end_us.div_ceil(3_600_000_000) * 3_600_000_000)
}

/// The length of the scale for a run, or for a recording.
pub fn scale_us(recorded: bool, end_us: u64) -> u64 {
    if recorded { recorded_span_us(end_us) } else { span_us(end_us) }
}

/// The length of the scale for a recording, which does not grow: its own, up to the slider's next step.
fn recorded_span_us(end_us: u64) -> u64 {
    end_us.div_ceil(STEP_US).max(1) * STEP_US
}

/// Where other branches begin than the one in sight, and it itself, in percent of the scale.
pub fn forks(branches: &[Branch], current: u32, span_us: u64) -> Vec<f64> {
    let begins_here = |(at, branch): &(usize, &Branch)| {
        branch.parent == Some(current) || (*at as u32 == current && branch.parent.is_some())
    };
    let percent = |at_us: u64| (at_us as f64 / span_us.max(1) as f64 * 100.0).min(100.0);
    branches.iter().enumerate().filter(begins_here).map(|(_, branch)| percent(branch.from_us)).collect()
}

pub fn branch_label(branch: &Branch) -> String {
    match branch.parent {
        None => branch.name.clone(),
        Some(_) => format!("{} at {}", branch.name, seconds(branch.from_us)),
    }
}

/// What a screen reader says of the slider.
pub fn value_text(now_us: u64, end_us: u64) -> String {
    format!("{} of {} played", seconds(now_us), seconds(end_us))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_scale_of_a_recording_ends_with_it() {
        assert_eq!(
            [0, 1, 15_998_000, 15_998_001].map(recorded_span_us),
            [1_000, 1_000, 15_998_000, 15_999_000]
        );
    }

    #[test]
    fn the_scale_grows_in_round_steps() {
        let spans =
            [0, 1, 5_000_000, 5_000_001, 61_000_000, 3_600_000_001].map(|end| span_us(end) / 1_000_000);
        assert_eq!(spans, [5, 5, 5, 10, 120, 7_200]);
    }

    #[test]
    fn forks_stand_where_they_begin() {
        let branch = |name: &str, parent, from_us| Branch { name: name.into(), parent, from_us, end_us: 9 };
        let branches = [
            branch("first run", None, 0),
            branch("crash n12", Some(0), 2_000_000),
            branch("heal", Some(1), 3_000_000),
        ];
        assert_eq!(forks(&branches, 0, 5_000_000), [40.0]);
        assert_eq!(
            forks(&branches, 1, 5_000_000),
            [40.0, 60.0],
            "its own beginning, and the one that leaves it"
        );
        assert_eq!(branch_label(&branches[1]), "crash n12 at 2.000 s");
        assert_eq!(value_text(1_000_000, 2_000_000), "1.000 s of 2.000 s played");
    }
}
