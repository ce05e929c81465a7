//! The methods of [`NodeHandle`] that read and abort rollouts.

use super::error::RolloutError;
use super::{local, view};
use crate::handle::{NodeHandle, Stopped};
use crate::runtime::store_driver::StoreDriver;
use crate::trust::Scope;
use crate::write::{ChangeError, is_active_member};
use rumormill_api::rollouts::{RolloutList, RolloutView};
use rumormill_core::rollout::{self, Connectivity, Status, planned_keys};
use rumormill_core::store::Key;
use std::cmp::Reverse;
use tracing::info;

/// Maximum number of rollouts in a list.
const LISTED_MAX: usize = 100;

impl NodeHandle {
    /// Returns the latest rollout of a key.
    ///
    /// # Errors
    /// Fails if the key is invalid or has no rollout, or if the node is not ready or has stopped.
    pub async fn rollout(&self, key: &str) -> Result<RolloutView, RolloutError> {
        let key = Key::new(key)?;
        self.require_ready().await?;
        self.call_driver(move |driver| read_rollout(driver, &key)).await?
    }

    /// Returns the latest rollout of each key.
    ///
    /// # Errors
    /// Fails if the node is not ready or has stopped.
    pub async fn rollouts(&self) -> Result<RolloutList, RolloutError> {
        self.rollouts_within(Scope::ALL).await
    }

    pub(crate) async fn rollouts_within(&self, scope: Scope) -> Result<RolloutList, RolloutError> {
        self.require_ready().await?;
        Ok(self.call_driver(move |driver| list_rollouts(driver, &scope)).await?)
    }

    /// Aborts the running rollout of a key. With an `id`, no other rollout is aborted.
    ///
    /// Each participant restores the stable value when the abort reaches it. A concurrent commit still takes effect.
    /// The call waits up to two seconds for another node, and reports the result in [`RolloutView::abort_confirmed`].
    ///
    /// # Errors
    /// Fails if there is no such rollout, if it has ended, or if the node does not accept writes.
    pub async fn abort_rollout(&self, key: &str, id: Option<&str>) -> Result<RolloutView, RolloutError> {
        let key = Key::new(key)?;
        let id = id.map(str::to_owned);
        let token = self.author_token_name().unwrap_or_default();
        self.require_ready().await?;
        let abort = self.call_driver(move |driver| {
            if !is_active_member(&driver.engine) {
                return Err(ChangeError::Left.into());
            }
            let current = read_rollout(driver, &key)?;
            if id.is_some_and(|id| id != current.id) {
                return Err(RolloutError::NotFound);
            }
            let now = driver.now();
            let write = rollout::abort(&key, &token, driver.engine.state(), now);
            local::apply_write(write.ok_or(RolloutError::Ended(current.state))?, &mut driver.engine, now);
            info!(node = %driver.engine.id(), %key, rollout = %current.id, "aborted a rollout");
            read_rollout(driver, &key)
        });
        let mut rollout = abort.await??;
        rollout.abort_confirmed = Some(self.confirm_abort().await?);
        Ok(rollout)
    }

    /// Returns `true` if another node acknowledges this node's writes within two seconds, or if there is no other node.
    pub(crate) async fn confirm_abort(&self) -> Result<bool, Stopped> {
        let connectivity = self.call_driver(|driver| driver.rollouts.connectivity(&driver.engine)).await?;
        if connectivity == Connectivity::Alone {
            return Ok(true);
        }
        let subscription = self.call_driver(|driver| {
            let id = driver.engine.request_ack_from_any_node(driver.now());
            driver.acks.subscribe(id)
        });
        let acks = subscription.await?.await.map_err(|_| Stopped)?;
        Ok(acks > 0)
    }
}

fn read_rollout(driver: &StoreDriver, key: &Key) -> Result<RolloutView, RolloutError> {
    let store = driver.engine.state();
    let status = Status::read(store, key).ok_or(RolloutError::NotFound)?;
    Ok(view::rollout(&status, &driver.engine, driver.now()))
}

fn list_rollouts(driver: &StoreDriver, scope: &Scope) -> RolloutList {
    let store = driver.engine.state();
    let keys = scope.intersect_prefix("").into_iter().flat_map(|prefix| planned_keys(store, &prefix));
    let mut statuses: Vec<Status> = keys.filter_map(|key| Status::read(store, &key)).collect();
    statuses.sort_unstable_by_key(|status| Reverse((status.is_running(), status.plan.id)));

    let mut list = RolloutList::default();
    list.omitted = statuses.len().saturating_sub(LISTED_MAX) as u64;
    for status in statuses.iter().take(LISTED_MAX) {
        let mut rollout = view::rollout(status, &driver.engine, driver.now());
        rollout.value = None;
        list.rollouts.push(rollout);
    }
    list
}
