//! The steps that several kinds of request share.

use super::output::Output;
use super::state::Agent;
use crate::error::NotReady;
use crate::fleet::require_chunks;
use crate::keys::capacity::ExceededLimit;
use crate::keys::reserved::is_reserved;
use crate::keys::write::{ChangeError, ValidatedChange, is_active_member};
use crate::services::ServiceRegistry;
use rumormill_core::store::Key;
use rumormill_core::{Instant, TraceEvent};
use std::sync::Arc;

impl Agent {
    /// Fails if the node is a leaf, is refused, is leaving or has left, because a write might then not be replicated.
    pub fn require_member(&self) -> Result<(), ChangeError> {
        if self.fleet.is_leaf() {
            return Err(ChangeError::Leaf);
        }
        self.require_running()?;
        match self.engine.refusing_seed() {
            Some(_) => Err(NotReady { sync: Box::new(self.sync_view(self.input_time.get())) }.into()),
            None => Ok(()),
        }
    }

    /// Fails if the node is leaving or has left.
    pub(crate) fn require_running(&self) -> Result<(), ChangeError> {
        if is_active_member(&self.engine) { Ok(()) } else { Err(ChangeError::Left) }
    }

    /// Fails while the disk is failing or stalled, so that a write is rejected before it takes effect.
    pub(crate) fn require_working_disk(&self) -> Result<(), ChangeError> {
        match &self.disk_fault {
            Some(reason) => Err(ChangeError::DiskFailing { reason: reason.clone() }),
            None => Ok(()),
        }
    }

    /// Returns `true` if the node's writes end with its process, unless a peer has them. A leaf has no writes of its own.
    pub(crate) fn has_only_volatile_copies(&self) -> bool {
        !self.fleet.is_leaf() && (!self.has_disk || self.disk_fault.is_some())
    }

    /// Applies a change if the store's limits allow it, and attributes it to the access token called `token`. Returns
    /// `true` if the store has changed.
    pub(crate) fn apply_change(
        &mut self,
        key: &Key,
        change: ValidatedChange,
        token: Option<Arc<str>>,
        now: Instant,
    ) -> Result<bool, ChangeError> {
        self.require_member()?;
        // A bundle must not refer to chunks that the store lacks.
        if let ValidatedChange::Set(value, _) = &change {
            require_chunks(key, value, self.engine.state())?;
        }
        // Reserved keys hold revocations, which an operator needs most when a client has filled the store.
        if !is_reserved(key.as_str()) {
            let store = self.engine.state();
            self.capacity
                .admit_write(store, || change.growth(store, key))
                .map_err(ExceededLimit::into_error)?;
        }
        let what = change.describe();
        let attributed = if token.is_some() { self.history.as_ref() } else { None };
        if let Some(history) = attributed {
            history.set_author_token(token);
        }
        let changed = change.apply_to(&mut self.engine, key, now);
        if let Some(history) = attributed {
            history.set_author_token(None);
        }
        let changed = changed?;
        if changed {
            self.outputs.push_back(Output::Trace(TraceEvent::Wrote { key: key.clone(), what }));
        }
        Ok(changed)
    }

    /// Applies a change to the registry and publishes it.
    pub(crate) fn change_registry<T>(
        &mut self,
        change: impl FnOnce(&mut ServiceRegistry) -> T,
        now: Instant,
    ) -> T {
        let result = change(&mut self.registry);
        self.registry.publish(&mut self.engine, now);
        result
    }
}
