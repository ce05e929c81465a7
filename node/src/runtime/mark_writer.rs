//! The task that saves start marks, so that the driver never waits for the disk.

use super::logic::{CallAgent, StoreCaller};
use rumormill_agent::files::Files;
use rumormill_agent::fleet::{MarkUpdate, RolloutStartMarks};
use rumormill_replica::driver::scheduling::Scheduling;
use std::sync::Arc;
use tokio::sync::mpsc;

/// Applies and saves `updates` until the driver stops.
pub(crate) async fn save_start_marks(
    mut marks: RolloutStartMarks,
    mut updates: mpsc::UnboundedReceiver<MarkUpdate>,
    files: Option<Arc<dyn Files>>,
    caller: StoreCaller,
    scheduling: Scheduling,
) {
    while let Some(update) = updates.recv().await {
        let files = files.clone();
        let Ok(updated) = scheduling.spawn_blocking(move || marks.updated(update, files.as_deref())).await
        else {
            return;
        };
        marks = updated.clone();
        // A stopped node needs no result, but its remaining updates are still saved.
        let _ = caller.call_agent(|agent, _| agent.set_start_marks(updated)).await;
    }
}
