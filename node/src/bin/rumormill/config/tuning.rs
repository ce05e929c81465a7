//! Converts the tuning flags to a [`Tuning`].

use super::keys::AllowedValues;
use crate::args::TuningArgs;
use crate::support::exit::ExitError;
use rumormill_core::{Duration, Tuning};

impl TuningArgs {
    /// Applies the flags to the default tuning. The caller validates the ranges.
    ///
    /// # Errors
    /// Fails if `--limiter` is invalid.
    pub(crate) fn to_tuning(&self) -> anyhow::Result<Tuning> {
        self.apply_to(Tuning::default())
    }

    /// Applies the flags to `tuning`.
    ///
    /// # Errors
    /// Fails if `--limiter` is invalid.
    pub(crate) fn apply_to(&self, mut tuning: Tuning) -> anyhow::Result<Tuning> {
        tuning.strategy = self.strategy.unwrap_or(tuning.strategy);
        tuning.mode = self.exchange_mode.unwrap_or(tuning.mode);
        tuning.fanout = self.fanout.unwrap_or(tuning.fanout);
        tuning.arity = self.arity.unwrap_or(tuning.arity);
        if let Some(ms) = self.interval_ms {
            tuning.interval_us = Duration::from_millis(ms);
        }
        if let Some(ms) = self.probe_ms {
            tuning.probe_us = Duration::from_millis(ms);
        }
        if let Some(text) = &self.limiter {
            let allowed = AllowedValues::Field("limiter".to_owned());
            let value = allowed.parse_variable(text);
            allowed.check(&value).map_err(|why| ExitError::usage(format!("--limiter {text}: {why}")))?;
            tuning.limiter = serde_json::from_value(allowed.to_tuning_value(&value))?;
        }
        Ok(tuning)
    }
}
