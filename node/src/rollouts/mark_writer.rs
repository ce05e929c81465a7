//! The task that saves start marks, so that the driver never waits for the disk.

use super::marks::StartMarks;
use crate::runtime::store_driver::{StoreCaller, StoreDriver};
use std::path::Path;
use tokio::task::spawn_blocking;

/// Loads the marks into a driver that has not started yet, and saves new ones until the driver stops.
pub(crate) fn spawn(driver: &mut StoreDriver, caller: StoreCaller, directory: Option<&Path>) {
    let mut marks = StartMarks::open(directory);
    driver.rollouts.set_marks(marks.clone());
    let mut requests = driver.rollouts.mark_requests();
    tokio::spawn(async move {
        while let Some(id) = requests.recv().await {
            let Ok(updated) = spawn_blocking(move || marks.with_saved(id)).await else { return };
            marks = updated.clone();
            caller.call(|driver| driver.rollouts.set_marks(updated)).await;
        }
    });
}
