//! The background of the timeline: an SVG curve of the fraction of members that were in sync, and the
//! placement of the marks' labels.

use super::model::history::Mark;
use crate::draw::chart::{Plot, path};
use crate::ui::time_bar::scale;
use yew::{Html, html};

/// Width of one label character, in percent of the timeline, on a screen that is wide enough to show labels.
const LETTER: f64 = 0.65;

/// SVG paths in the coordinates of [`Plot::in_svg`]. They have gaps where the dashboard was disconnected.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Curve {
    pub line: String,
    /// The filled area below `line`.
    pub area: String,
}

/// Builds a step curve from `start_us` to `now_us`. Each item of `parts` is a time and a fraction that
/// applies until the next item; `None` starts a gap.
pub(super) fn curve(parts: impl Iterator<Item = (u64, Option<f32>)>, start_us: u64, now_us: u64) -> Curve {
    let plot = Plot::in_svg(now_us.saturating_sub(start_us));
    let (mut curve, mut stretch) = (Curve::default(), Vec::new());
    for (at_us, part) in parts.chain([(now_us, None)]) {
        let at_us = at_us.saturating_sub(start_us);
        if let Some(part) = part {
            stretch.push((at_us, part));
        } else if !stretch.is_empty() {
            let line = plot.hold(plot.steps(&std::mem::take(&mut stretch)), at_us);
            curve.line += &path(&line);
            curve.area += &(path(&plot.area_below(&line)) + "Z");
        }
    }
    curve
}

/// Renders the timeline's curve with the slider and marks on top. `of` is its accessible label, and `start`
/// labels its left end.
pub(super) fn html(curve: Curve, of: &'static str, slider: Html, marks: Html, start: String) -> Html {
    let curve = html! {
        <>
            <svg class="course-curve" viewBox="0 0 1000 1000" preserveAspectRatio="none" role="img" aria-label={of}>
                <path class="course-frame" d="M0 0H1000M0 1000H1000" />
                <path class="course-area" d={curve.area} />
                <path class="course-line" d={curve.line} />
            </svg>
            <div class="course-scale num" aria-hidden="true"><span>{ start }</span><span>{ "now" }</span></div>
        </>
    };
    scale(curve, slider, marks)
}

/// Returns a mark's label, and whether the label fits at position `at`. `free_from` is the end of the
/// previous label, and advances if this one fits. Positions are in percent of the timeline.
pub(super) fn words(mark: &Mark, at: f64, free_from: &mut f64) -> (String, bool) {
    let words = match mark {
        Mark::DownWithOthers(id) => format!("{id} and more down"),
        Mark::Down(id) => format!("{id} down"),
        Mark::Wrote(key) => format!("{key} changed"),
    };
    let end = at + words.chars().count() as f64 * LETTER;
    let has_room = at >= *free_from && end < 100.0;
    if has_room {
        *free_from = end + 1.0;
    }
    (words, has_room)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn curve_steps_at_changes_and_has_gaps_while_disconnected() {
        let parts = [(50, Some(1.0)), (150, Some(0.5)), (160, Some(0.5)), (170, None), (190, Some(1.0))];
        let curve = curve(parts.into_iter(), 100, 200);
        let first = "M0.0 0.0L500.0 0.0L500.0 500.0L600.0 500.0L700.0 500.0";
        assert_eq!(curve.line, format!("{first}M900.0 0.0L1000.0 0.0"));
        assert!(
            curve.area.starts_with("M0.0 1000.0L0.0 0.0L500.0 0.0")
                && curve.area.ends_with("L1000.0 1000.0Z")
        );
        assert_eq!(super::curve([].into_iter(), 0, 9), Curve::default());
    }

    #[test]
    fn mark_labels_do_not_overlap() {
        let mut free_from = 0.0;
        let color = Mark::Wrote("color".to_owned());
        let said = [10.0, 12.0, 60.0, 99.0].map(|at| words(&color, at, &mut free_from).1);
        assert_eq!(said, [true, false, true, false]);
    }
}
