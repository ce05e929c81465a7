//! The settings that an experiment has changed on one node. The node's users can change any setting in the meantime.

use rumormill_core::Tuning;

#[derive(Debug, Clone, Copy)]
pub(super) struct Overrides {
    /// The node's own settings.
    pub(super) own: Tuning,
    /// The settings that the experiment has applied.
    pub(super) applied: Tuning,
}

impl Overrides {
    /// Returns `current` without the experiment's changes. A setting that a user has changed since keeps that value.
    pub(super) fn remove_from(self, current: Tuning) -> Tuning {
        Tuning {
            strategy: self.restore(current, |tuning| tuning.strategy),
            fanout: self.restore(current, |tuning| tuning.fanout),
            interval_us: self.restore(current, |tuning| tuning.interval_us),
            limiter: self.restore(current, |tuning| tuning.limiter),
            suspicion_mult: self.restore(current, |tuning| tuning.suspicion_mult),
            suspicion_max_mult: self.restore(current, |tuning| tuning.suspicion_max_mult),
            ..current
        }
    }

    fn restore<T: PartialEq>(self, current: Tuning, setting: fn(Tuning) -> T) -> T {
        setting(if setting(current) == setting(self.applied) { self.own } else { current })
    }
}
