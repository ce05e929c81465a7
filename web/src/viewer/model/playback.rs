//! The playback controls: whether time advances, how fast, and up to where.

use super::zoom::TimeRange;

/// The requested playback. The position that the worker has reached is part of its reports.
#[derive(Clone, Debug, Default)]
pub struct Playback {
    pub playing: bool,
    /// Whether the default preset is playing automatically, as it does when a user who has already seen the
    /// tutorial opens the Lab.
    pub is_autoplay: bool,
    /// The simulated time that the worker has yet to reach to complete a seek, or a step of one gossip round.
    pub target_us: Option<u64>,
    /// The simulated time that the user wants to seek to, until that request has been sent to the worker.
    pub seek_us: Option<u64>,
    /// The event of the target's instant at which the seek ends, until that request has been sent to the worker.
    pub seek_event: Option<u64>,
    /// Whether a simulation opened from a shared URL is still seeking to the time stored in that URL.
    /// Meanwhile, the replayed operations can change settings, so the settings panel must be updated to
    /// match.
    pub seeking_link: bool,
    /// The playback speed, as a base-10 exponent; 0 is real time.
    pub speed: f64,
    /// Whether playback slows down while messages that can carry writes are in flight.
    pub slow_motion: bool,
    /// The part of the recording that the timeline shows, if the user has zoomed.
    pub zoom: Option<TimeRange>,
}

impl Playback {
    /// Pauses, and cancels any pending seek or automatic stop.
    pub fn pause(&mut self) {
        *self = Self { speed: self.speed, slow_motion: self.slow_motion, zoom: self.zoom, ..Self::default() };
    }

    /// Pauses, but lets a seek in progress reach its target.
    pub fn pause_at_target(&mut self) {
        let Self { target_us, seek_us, seek_event, seeking_link, .. } = *self;
        self.pause();
        self.target_us = target_us;
        self.seek_us = seek_us;
        self.seek_event = seek_event;
        self.seeking_link = seeking_link;
    }

    /// Returns `true` if a seek has not reached its target yet.
    pub fn is_seeking(&self) -> bool {
        self.seek_us.is_some() || self.target_us.is_some() || self.seek_event.is_some()
    }

    /// Returns `true` if the worker is passing, at full speed, the time before playback starts.
    pub fn is_skipping(&self) -> bool {
        self.playing && self.target_us.is_some()
    }

    /// Returns `true` if playback is paused and the worker has no time left to reach.
    pub fn is_idle(&self) -> bool {
        !self.playing && self.target_us.is_none()
    }
}
