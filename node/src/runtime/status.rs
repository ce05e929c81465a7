//! The status that a node reports.

use super::disk::CommitHandle;
use super::logic::StoreDriver;
use rumormill_agent::observe;
use rumormill_api::StatusView;
use rumormill_replica::clock::unix_at;

/// Returns the node's complete status.
pub(crate) fn status(driver: &StoreDriver) -> StatusView {
    let mut status = brief_status(driver);
    observe::add_status_details(&mut status, &driver.logic.agent, driver.now());
    status.dial_errors = driver.dial_errors.views(driver.engine(), driver.now());
    status.clock_ahead_ms = driver.clock_ahead_of_peers_s().map(|seconds| (seconds * 1e3) as i64);
    status.disk_stalled = driver.logic.disk.as_ref().is_some_and(CommitHandle::is_stalled);
    status
}

/// Returns the part of the status that each update for an observer has.
pub(crate) fn brief_status(driver: &StoreDriver) -> StatusView {
    let uptime_ms = u64::try_from(driver.clock.uptime().as_millis()).unwrap_or(u64::MAX);
    let mut status = observe::status(&driver.logic.agent, driver.logic.protection, uptime_ms, driver.now());
    status.pid = std::process::id();
    status.disk = driver.logic.disk.as_ref().map(CommitHandle::view);
    if let Some(proofs) = &driver.proofs {
        status.keys = proofs.key_ids();
        status.certificate_expires_us = proofs.tls().expires_at().map(|at| unix_at(at).as_micros());
    }
    status
}
