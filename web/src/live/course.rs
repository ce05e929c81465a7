//! The course of a live cluster, as the scale of the bar of time: which part of the members was in sync over the last
//! minutes, as paths of an SVG, and for which marks there is room for words. Pure.

use super::model::history::Mark;
use crate::draw::chart::{Plot, path};
use crate::ui::time_bar::scale;
use yew::{Html, html};

/// How much of the bar a letter takes, in percent, on a screen for which there are words.
const LETTER: f64 = 0.65;

/// Paths in the box of [`Plot::in_svg`]. They break where nobody spoke.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Curve {
    pub line: String,
    /// The area below it.
    pub area: String,
}

/// The curve from `start_us` to `now_us`. Each part holds until the next one.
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

/// A curve that ends now, with a slider and marks over it.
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

/// What a mark says, and whether there is room for it behind the last one that was said. Places are in percent.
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
    fn it_steps_when_somebody_is_missed_and_breaks_where_nobody_spoke() {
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
    fn words_never_lie_over_each_other() {
        let mut free_from = 0.0;
        let color = Mark::Wrote("color".to_owned());
        let said = [10.0, 12.0, 60.0, 99.0].map(|at| words(&color, at, &mut free_from).1);
        assert_eq!(said, [true, false, true, false]);
    }
}
