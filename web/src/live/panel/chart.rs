//! Lays out a traffic chart as drawing layers. Seconds that were not observed interrupt the lines and are
//! shown as gaps.

use crate::browser::math::pow;
use crate::draw::shapes::{Anchor, Color, Ink, Layer, Shapes, layer, words};
use crate::draw::{chart::Plot, layout::Point};

const SPAN_S: usize = 120;

/// Returns the plot area, with margins for the axis labels.
fn plot(size: (f32, f32)) -> Plot {
    Plot::new(size, [8.0, 8.0, 18.0, 48.0], moment_us(0))
}

fn moment_us(ago_s: usize) -> u64 {
    (SPAN_S - 1 - ago_s) as u64 * 1_000_000
}

/// Builds the chart from each second's sent and received rates, oldest first. `label` formats a value on the
/// vertical axis.
pub(super) fn layers(
    seconds: &[Option<[f64; 2]>],
    label: &dyn Fn(f64) -> String,
    size: (f32, f32),
) -> Vec<Layer> {
    let plot = plot(size);
    let (top, step) = scale(seconds.iter().flatten().flatten().copied().fold(0.0, f64::max));
    let at = |ago_s, value: f64| plot.at(moment_us(ago_s), (value / top) as f32);
    let newest_first = seconds.iter().rev().take(SPAN_S).enumerate();
    let known: Vec<_> = newest_first.filter_map(|(ago_s, rates)| Some((ago_s, (*rates)?))).collect();
    // Mark gaps only between observed seconds. The time before the first one precedes the observation, and is
    // not a gap.
    let gaps = known.windows(2).filter(|pair| pair[1].0 > pair[0].0 + 1);
    let gaps: Vec<_> = gaps.map(|pair| plot.span(moment_us(pair[1].0), moment_us(pair[0].0))).collect();
    let wide = gaps.iter().filter(|(from, to)| to.x - from.x > 70.0);
    let mut centered: Vec<_> =
        wide.map(|(from, to)| (from.toward(*to, 0.5), "not watched".to_owned())).collect();
    centered.extend([30, 60, 90].map(|ago_s| (plot.tick(moment_us(ago_s)), format!("−{ago_s} s"))));
    let steps = (top / step).round() as u32;
    let levels = (0..=steps).map(|level| f64::from(level) * step);
    let mut levels: Vec<_> =
        levels.map(|value| (Point::new(plot.left - 6.0, at(0, value).y), label(value))).collect();
    levels.push((plot.tick(plot.end_us), "now".to_owned()));
    let gaps = layer(Color::Line, 0.55, Ink::Fill, Shapes::Boxes(gaps));
    let mut layers =
        vec![gaps, plot.grid(steps), words(Anchor::End, levels), words(Anchor::Middle, centered)];
    for stretch in known.chunk_by(|newer, older| older.0 == newer.0 + 1) {
        for (series, color, ink) in
            [(0, Color::Alive, Ink::Stroke(1.75)), (1, Color::Fresh, Ink::Dashed(1.75))]
        {
            let line = stretch.iter().map(|(ago_s, rates)| at(*ago_s, rates[series])).collect();
            layers.push(match stretch {
                [_] => layer(color, 1.0, Ink::Fill, Shapes::Circles(1.75, line)),
                _ => layer(color, 1.0, ink, Shapes::Path(line)),
            });
        }
    }
    layers
}

/// Returns the maximum of the vertical axis and the step between grid lines. The step is 1, 2 or 5 times a
/// power of ten, and at least a third of `largest`.
fn scale(largest: f64) -> (f64, f64) {
    if !largest.is_finite() || largest <= 0.0 {
        return (1.0, 1.0);
    }
    let rough = largest / 3.0;
    let power = pow(10.0, rough.log10().floor());
    let step = [1.0, 2.0, 5.0, 10.0]
        .into_iter()
        .map(|by| by * power)
        .find(|step| *step >= rough)
        .unwrap_or(10.0 * power);
    let steps = (largest / step).ceil().max(1.0);
    (steps * step, step)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SIZE: (f32, f32) = (400.0, 100.0);

    /// Lays out a chart, and returns the line segments of the sent series and the gap rectangles.
    fn laid(values: &[Option<f64>], size: (f32, f32)) -> (Vec<Vec<Point>>, Vec<(Point, Point)>) {
        let seconds: Vec<_> = values.iter().map(|value| value.map(|sent| [sent, 0.0])).collect();
        let (mut lines, mut gaps) = (Vec::new(), Vec::new());
        for layer in layers(&seconds, &|value| value.to_string(), size) {
            match (layer.color, layer.shapes) {
                (Color::Alive, Shapes::Path(line) | Shapes::Circles(_, line)) => lines.push(line),
                (_, Shapes::Boxes(boxes)) => gaps = boxes,
                _ => {}
            }
        }
        (lines, gaps)
    }

    #[test]
    fn scale_has_round_steps_and_covers_the_largest_value() {
        let cases = [
            (0.0, 1.0),
            (0.7, 1.0),
            (3.0, 3.0),
            (7.0, 10.0),
            (41.0, 60.0),
            (100.0, 100.0),
            (1_234.0, 1_500.0),
        ];
        for (largest, top) in cases {
            let (found, step) = scale(largest);
            assert!((found - top).abs() < 1e-9, "{largest} gave {found}, not {top}");
            assert!(
                found >= largest && (1.0..=5.0).contains(&(found / step).round()),
                "{largest}: maximum {found}, step {step}"
            );
        }
        assert_eq!(scale(f64::NAN), (1.0, 1.0));
    }

    #[test]
    fn gap_splits_the_line_and_is_shaded() {
        let (lines, gaps) = laid(&[Some(1.0), Some(2.0), None, None, Some(3.0), None], SIZE);
        let sizes: Vec<_> = lines.iter().map(Vec::len).collect();
        assert_eq!(sizes, [1, 2], "the newest segment is first");
        assert_eq!(gaps.len(), 1);
        let (from, to) = gaps[0];
        assert!(from.x < to.x && to.x <= plot(SIZE).right);
    }

    #[test]
    fn points_stay_inside_the_plot_at_any_size() {
        let values: Vec<_> = (0..500).map(|at| Some(f64::from(at))).collect();
        for (width, height) in [(400.0, 100.0), (10.0, 10.0), (0.0, 0.0)] {
            let Plot { left, right, top, bottom, .. } = plot((width, height));
            let inside = |point: &Point| {
                (left - 0.01..=right + 0.01).contains(&point.x)
                    && (top - 0.01..=bottom + 0.01).contains(&point.y)
            };
            assert!(laid(&values, (width, height)).0.iter().flatten().all(inside), "{width} by {height}");
        }
        assert_eq!(laid(&values, SIZE).0[0].len(), SPAN_S);
    }

    #[test]
    fn empty_series_has_no_lines_or_gaps() {
        assert_eq!(laid(&[], SIZE), (vec![], vec![]));
    }
}
