//! Aborts rollouts on behalf of other operations, such as a rollback.

use super::{local, view};
use crate::handle::{NodeHandle, Stopped};
use crate::runtime::store_driver::StoreDriver;
use crate::write::{ChangeError, is_active_member};
use rumormill_api::rollouts::{AbortedRollouts, RolloutView};
use rumormill_core::rollout::{self, Plan, Status, Write};
use rumormill_core::{Instant, Store};
use tracing::info;

/// Describes rollouts without their values.
pub(crate) fn describe(statuses: &[Status], driver: &StoreDriver) -> Vec<RolloutView> {
    let mut views = Vec::new();
    for status in statuses {
        let mut view = view::rollout(status, &driver.engine, driver.now());
        view.value = None;
        views.push(view);
    }
    views
}

/// Aborts rollouts in the name of `token`, and describes them afterwards. The caller must have read `running` in the
/// same call to the driver.
pub(crate) fn abort_all(
    running: &[Status],
    token: &str,
    driver: &mut StoreDriver,
) -> Result<Vec<RolloutView>, ChangeError> {
    abort_with(|plan, store, now| rollout::abort(&plan.key, token, store, now), running, driver)
}

/// Like [`abort_all`], for rollouts whose token has been revoked.
pub(crate) fn abort_revoked(
    running: &[Status],
    driver: &mut StoreDriver,
) -> Result<Vec<RolloutView>, ChangeError> {
    abort_with(rollout::abort_for_revocation, running, driver)
}

fn abort_with(
    abort: impl Fn(&Plan, &Store, Instant) -> Option<Write>,
    running: &[Status],
    driver: &mut StoreDriver,
) -> Result<Vec<RolloutView>, ChangeError> {
    let now = driver.now();
    let mut aborted = Vec::new();
    for Status { plan, .. } in running {
        if !is_active_member(&driver.engine) {
            return Err(ChangeError::Left);
        }
        let Some(write) = abort(plan, driver.engine.state(), now) else { continue };
        local::apply_write(write, &mut driver.engine, now);
        info!(node = %driver.engine.id(), key = %plan.key, rollout = %plan.id, "aborted a rollout");
        aborted.extend(Status::read(driver.engine.state(), &plan.key));
    }
    Ok(describe(&aborted, driver))
}

impl NodeHandle {
    /// Waits briefly for another node to confirm the abort of `rollouts`, if there are any.
    pub(crate) async fn confirm_aborts(
        &self,
        rollouts: Vec<RolloutView>,
    ) -> Result<AbortedRollouts, Stopped> {
        let mut aborted = AbortedRollouts::default();
        aborted.unconfirmed = !rollouts.is_empty() && !self.confirm_abort().await?;
        aborted.rollouts = rollouts;
        Ok(aborted)
    }
}
