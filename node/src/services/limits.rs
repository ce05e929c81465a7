//! The limits on this node's instances and checks. Within them, the engine accepts every combination of results.

use super::check::Check;
use super::entry::Entry;
use super::table::Table;
use rumormill_core::InvalidMetadata;
use rumormill_core::membership::instance::{INSTANCE_BYTES_MAX, INSTANCES_BYTES_MAX, INSTANCES_MAX};

/// Maximum number of checks of one instance, and of checks that apply to the whole node.
pub(super) const OWNER_CHECKS_MAX: usize = 32;

/// Maximum number of registered checks on a node.
const CHECKS_MAX: usize = 2_048;

/// Maximum number of registered HTTP and TCP checks on a node.
pub(super) const NETWORK_CHECKS_MAX: usize = 1_024;

/// Returns the number of network checks that can hang without using the file descriptors that gossip needs.
pub(crate) fn network_checks_max(files_max: Option<u64>) -> usize {
    let share = files_max.and_then(|files| usize::try_from(files / 8).ok());
    share.unwrap_or(usize::MAX).min(NETWORK_CHECKS_MAX)
}

pub(super) fn check_owner(count: usize) -> Result<(), InvalidMetadata> {
    at_most("checks of one instance or of the whole node", count, OWNER_CHECKS_MAX)
}

/// Checks the sizes that result from storing `entry`.
pub(super) fn check_sizes(table: &Table, entry: &Entry) -> Result<(), InvalidMetadata> {
    if entry.bytes() > INSTANCE_BYTES_MAX {
        return Err(InvalidMetadata::InstanceTooLarge);
    }
    if table.entry(&entry.instance.id).is_some_and(|old| old.bytes() >= entry.bytes()) {
        return Ok(());
    }
    let others = table.entries().filter(|other| other.instance.id != entry.instance.id);
    let bytes: usize = others.clone().chain([entry]).map(Entry::bytes).sum();
    if others.count() >= INSTANCES_MAX || bytes > INSTANCES_BYTES_MAX {
        return Err(InvalidMetadata::TooManyInstances);
    }
    Ok(())
}

/// Checks the numbers that result from replacing the checks `old` of one owner with `new`.
pub(super) fn check_counts(
    table: &Table,
    old: &[Check],
    new: &[Check],
    network_max: usize,
) -> Result<(), InvalidMetadata> {
    check_owner(new.len())?;
    if new.len() > old.len() {
        at_most("checks on this node", table.checks().count() + new.len() - old.len(), CHECKS_MAX)?;
    }
    let added = count_network(new).saturating_sub(count_network(old));
    if added > 0 {
        at_most("HTTP and TCP checks on this node", count_network(table.checks()) + added, network_max)?;
    }
    Ok(())
}

fn count_network<'a>(checks: impl IntoIterator<Item = &'a Check>) -> usize {
    checks.into_iter().filter(|check| check.definition.network().is_some()).count()
}

fn at_most(what: &'static str, count: usize, max: usize) -> Result<(), InvalidMetadata> {
    if count > max { Err(InvalidMetadata::Limit { what, max }) } else { Ok(()) }
}
