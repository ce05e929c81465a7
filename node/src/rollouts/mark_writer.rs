//! The task that saves start marks, so that the driver never waits for the disk.

use super::marks::RolloutStartMarks;
use crate::runtime::store_driver::{StoreCaller, StoreDriver};
use std::path::Path;
use tokio::task::spawn_blocking;

/// Loads the marks into a driver that has not started yet, and saves new ones until the driver stops.
pub(crate) fn load_and_persist_start_marks(
    driver: &mut StoreDriver,
    caller: StoreCaller,
    directory: Option<&Path>,
) {
    let mut marks = RolloutStartMarks::open(directory);
    driver.rollouts.set_start_marks(marks.clone());
    let mut requests = driver.rollouts.subscribe_to_mark_saves();
    tokio::spawn(async move {
        while let Some(update) = requests.recv().await {
            let Ok(updated) = spawn_blocking(move || marks.updated(update)).await else { return };
            marks = updated.clone();
            caller.call(|driver| driver.rollouts.set_start_marks(updated)).await;
        }
    });
}
