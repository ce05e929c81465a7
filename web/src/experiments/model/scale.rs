//! Maps values to positions along a chart's axes, from 0 to 1.

use crate::browser::math::ln;

/// Ratio of the largest to the smallest value from which an axis is logarithmic.
const LOGARITHMIC_FROM: f64 = 20.0;

/// Maximum number of intervals between the ticks of a linear axis.
const INTERVALS_MAX: f64 = 5.0;

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Scale {
    start: f64,
    end: f64,
    /// The distance between ticks. `None` for a logarithmic scale, which has one at each power of ten.
    step: Option<f64>,
}

impl Scale {
    /// Returns a scale from the smallest to the largest of `values`.
    pub fn spanning(values: &[f64]) -> Self {
        let (start, end) = bounds(values);
        Self { start, end, step: (!is_wide(start, end)).then_some(end - start) }
    }

    /// Returns a linear scale from zero to a round number that is at least as large as all `values`.
    pub fn from_zero(values: &[f64]) -> Self {
        let largest = values.iter().copied().fold(0.0, f64::max);
        let largest = if largest > 0.0 { largest } else { 1.0 };
        let power = power_of_ten_below(largest / INTERVALS_MAX);
        let steps = [1.0, 2.0, 5.0].map(|factor| factor * power);
        let step = steps.into_iter().find(|step| step * INTERVALS_MAX >= largest).unwrap_or(10.0 * power);
        Self { start: 0.0, end: (largest / step).ceil() * step, step: Some(step) }
    }

    /// Like [`Self::from_zero`], but logarithmic if the values span several powers of ten.
    pub fn for_times(values: &[f64]) -> Self {
        let (smallest, largest) = bounds(values);
        if !is_wide(smallest, largest) {
            return Self::from_zero(values);
        }
        Self {
            start: power_of_ten_below(smallest),
            end: 10.0 * power_of_ten_below(largest * 0.999),
            step: None,
        }
    }

    pub fn position(self, value: f64) -> f64 {
        let part = match self.step {
            Some(_) => (value - self.start) / (self.end - self.start),
            None => ln(value / self.start) / ln(self.end / self.start),
        };
        part.clamp(0.0, 1.0)
    }

    pub fn is_logarithmic(self) -> bool {
        self.step.is_none()
    }

    pub fn ticks(self) -> impl Iterator<Item = f64> {
        let next = move |tick: &f64| Some(self.step.map_or(tick * 10.0, |step| tick + step));
        std::iter::successors(Some(self.start), next).take_while(move |tick| *tick <= self.end * 1.001)
    }
}

fn bounds(values: &[f64]) -> (f64, f64) {
    (values.iter().copied().fold(f64::INFINITY, f64::min), values.iter().copied().fold(0.0, f64::max))
}

fn is_wide(smallest: f64, largest: f64) -> bool {
    smallest > 0.0 && largest / smallest >= LOGARITHMIC_FROM
}

/// Returns the largest power of ten that does not exceed `value`, and at least a millionth.
fn power_of_ten_below(value: f64) -> f64 {
    let mut millionths = 1.0;
    while millionths * 10.0 <= value * 1e6 {
        millionths *= 10.0;
    }
    millionths / 1e6
}
