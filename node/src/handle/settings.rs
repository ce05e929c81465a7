//! Reads and changes the settings of a running node.

use super::node_handle::NodeHandle;
#[cfg(doc)]
use crate::observability::log::LogControl;
use rumormill_api::stopped::Stopped;
use rumormill_core::{ConfigError, Tuning};

/// An error from [`NodeHandle::tune`]. The settings are unchanged.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TuneError {
    /// A setting is out of range.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// An error from [`NodeHandle::set_log_filter`].
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LogError {
    /// The node was started without a [`LogControl`], so its log filter cannot change.
    #[error("the log filter of this process cannot be changed at run time")]
    Fixed,
    /// The filter is invalid. The message describes the expected syntax.
    #[error("{0}")]
    Filter(String),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

impl NodeHandle {
    /// Returns the settings that can change at run time.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn tuning(&self) -> Result<Tuning, Stopped> {
        self.call_driver(|driver| driver.engine().config().tuning).await
    }

    /// Replaces the settings that can change at run time.
    ///
    /// # Errors
    /// Fails if a setting is out of range or the node has stopped.
    pub async fn tune(&self, tuning: Tuning) -> Result<(), TuneError> {
        Ok(self.call_agent(move |agent, now| agent.engine_mut(now).tune(tuning, now)).await??)
    }

    /// Returns the current log filter, or `None` if the node was started without a [`LogControl`].
    pub fn log_filter(&self) -> Option<String> {
        self.0.log.as_ref().map(|log| log.filter())
    }

    /// Changes the log filter of the whole process.
    ///
    /// # Errors
    /// Fails if the node was started without a [`LogControl`], if the filter is invalid, or if the node has
    /// stopped.
    pub async fn set_log_filter(&self, filter: &str) -> Result<(), LogError> {
        let log = self.0.log.as_ref().ok_or(LogError::Fixed)?;
        log.set_filter(filter).map_err(LogError::Filter)?;
        self.call_driver(|driver| {
            let now = driver.now();
            let always = tracing::enabled!(target: rumormill_replica::log::TARGET, tracing::Level::DEBUG);
            driver.logic.events.set_traces_always(always, driver.logic.agent.engine_mut(now));
        })
        .await?;
        Ok(())
    }
}
