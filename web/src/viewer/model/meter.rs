//! Performance statistics for the UI's animation frames and the worker's commands. The caller supplies the
//! timings.

use rumormill_core::sort::sort_by;
use std::collections::VecDeque;

/// The number of recent animation frames that the statistics cover; about four seconds at 60 Hz.
const FRAMES: usize = 240;

#[derive(Clone, Debug, Default)]
pub struct Meter {
    /// The time that the UI has spent on the current animation frame so far, in milliseconds.
    current_frame_ms: f64,
    work_ms: VecDeque<f64>,
    gaps_ms: VecDeque<f64>,
    ticks_ms: VecDeque<f64>,
    last_ms: Option<f64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Figures {
    /// Frames per second.
    pub frames_per_s: f64,
    /// The median time that the UI spends on an animation frame, in milliseconds.
    pub work_p50_ms: f64,
    /// The 95th percentile of the time that the UI spends on an animation frame, in milliseconds.
    pub work_p95_ms: f64,
    pub work_max_ms: f64,
    /// The 95th percentile of the time that the worker spends on a command, in milliseconds.
    pub tick_p95_ms: f64,
}

impl Meter {
    /// Adds `ms` milliseconds of UI processing time to the current animation frame.
    pub fn work(&mut self, ms: f64) {
        self.current_frame_ms += ms;
    }

    /// Records that the worker spent `ms` milliseconds on one command.
    pub fn tick(&mut self, ms: f64) {
        push(&mut self.ticks_ms, ms);
    }

    /// Ends the current animation frame and records its timings.
    pub fn frame(&mut self, now_ms: f64) {
        if let Some(last_ms) = self.last_ms.replace(now_ms) {
            push(&mut self.gaps_ms, now_ms - last_ms);
        }
        push(&mut self.work_ms, std::mem::take(&mut self.current_frame_ms));
    }

    /// Returns statistics for the recent animation frames.
    pub fn figures(&self) -> Figures {
        let mean_gap_ms = self.gaps_ms.iter().sum::<f64>() / self.gaps_ms.len().max(1) as f64;
        Figures {
            frames_per_s: if mean_gap_ms > 0.0 { 1_000.0 / mean_gap_ms } else { 0.0 },
            work_p50_ms: percentile(&self.work_ms, 0.5),
            work_p95_ms: percentile(&self.work_ms, 0.95),
            work_max_ms: percentile(&self.work_ms, 1.0),
            tick_p95_ms: percentile(&self.ticks_ms, 0.95),
        }
    }
}

fn push(values: &mut VecDeque<f64>, value: f64) {
    if values.len() == FRAMES {
        values.pop_front();
    }
    values.push_back(value);
}

fn percentile(values: &VecDeque<f64>, part: f64) -> f64 {
    let mut sorted: Vec<f64> = values.iter().copied().collect();
    sort_by(&mut sorted, f64::total_cmp);
    let at = (part * sorted.len() as f64).ceil() as usize;
    sorted.get(at.saturating_sub(1)).copied().unwrap_or(0.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statistics_cover_only_recent_frames() {
        let mut meter = Meter::default();
        assert_eq!(meter.figures(), Figures::default());
        for frame in 0..1_000u32 {
            meter.work(f64::from(frame % 100) / 2.0);
            meter.work(f64::from(frame % 100) / 2.0);
            meter.tick(3.0);
            meter.frame(f64::from(frame) * 20.0);
        }
        let figures = meter.figures();
        assert!((figures.frames_per_s - 50.0).abs() < 0.01);
        assert_eq!((figures.work_max_ms, figures.tick_p95_ms), (99.0, 3.0));
        assert!((93.0..=96.0).contains(&figures.work_p95_ms), "{figures:?}");
    }
}
