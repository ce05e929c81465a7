//! Computes the time bar's scale, its labels, and the marks that show where alternative histories begin.

use super::zoom::TimeRange;
use crate::format::seconds;
use crate::protocol::Branch;

/// The durations that the time bar can span, in seconds. Fixed steps keep it from rescaling continuously
/// during playback.
const SPANS_S: [u64; 11] = [5, 10, 20, 30, 60, 120, 300, 600, 1_200, 1_800, 3_600];

/// The resolution of the time slider in microseconds, fine enough to watch a single message move.
pub const STEP_US: u64 = 1_000;

/// Returns the shortest time bar duration that includes `end_us`.
fn span_us(end_us: u64) -> u64 {
    let fits = SPANS_S.into_iter().map(|s| s * 1_000_000).find(|span| *span >= end_us);
    fits.unwrap_or_else(|| end_us.div_ceil(3_600_000_000) * 3_600_000_000)
}

/// Returns the duration that the time bar spans for a run or recording that ends at `end_us`.
pub fn scale_us(recorded: bool, end_us: u64) -> u64 {
    if recorded { recorded_span_us(end_us) } else { span_us(end_us) }
}

/// Returns a recording's duration `end_us`, rounded up to the resolution of the time slider.
fn recorded_span_us(end_us: u64) -> u64 {
    end_us.div_ceil(STEP_US).max(1) * STEP_US
}

/// Returns the times at which the current history diverges from its parent, and at which other histories
/// diverge from it. Each is a percentage of the time bar's width.
pub fn forks(branches: &[Branch], current: u32, range: TimeRange) -> Vec<f64> {
    let begins_here = |(at, branch): &(usize, &Branch)| {
        branch.parent == Some(current) || (*at as u32 == current && branch.parent.is_some())
    };
    let related = branches.iter().enumerate().filter(begins_here);
    related.filter_map(|(_, branch)| Some(range.position(branch.from_us)? * 100.0)).collect()
}

pub fn branch_label(branch: &Branch) -> String {
    match branch.parent {
        None => branch.name.clone(),
        Some(_) => format!("{} at {}", branch.name, seconds(branch.from_us)),
    }
}

/// Returns the text that screen readers announce for the time slider's position.
pub fn value_text(now_us: u64, end_us: u64) -> String {
    format!("{} of {} played", seconds(now_us), seconds(end_us))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recording_scale_matches_its_duration() {
        assert_eq!(
            [0, 1, 15_998_000, 15_998_001].map(recorded_span_us),
            [1_000, 1_000, 15_998_000, 15_999_000]
        );
    }

    #[test]
    fn scale_grows_in_round_steps() {
        let spans =
            [0, 1, 5_000_000, 5_000_001, 61_000_000, 3_600_000_001].map(|end| span_us(end) / 1_000_000);
        assert_eq!(spans, [5, 5, 5, 10, 120, 7_200]);
    }

    #[test]
    fn fork_marks_are_at_branch_starts() {
        let branch = |name: &str, parent, from_us| Branch { name: name.into(), parent, from_us, end_us: 9 };
        let branches = [
            branch("first run", None, 0),
            branch("crash n12", Some(0), 2_000_000),
            branch("heal", Some(1), 3_000_000),
        ];
        let range = TimeRange { start_us: 0, span_us: 5_000_000 };
        assert_eq!(forks(&branches, 0, range), [40.0]);
        assert_eq!(forks(&branches, 1, TimeRange { start_us: 2_500_000, span_us: 1_000_000 }), [50.0]);
        assert_eq!(forks(&branches, 1, range), [40.0, 60.0], "its own fork point and its child's");
        assert_eq!(branch_label(&branches[1]), "crash n12 at 2.000 s");
        assert_eq!(value_text(1_000_000, 2_000_000), "1.000 s of 2.000 s played");
    }
}
