//! The limits on this node's instances and checks. Within them, the engine accepts every combination of results.

use super::check::Check;
use super::entry::InstanceEntry;
use super::table::InstanceTable;
use rumormill_core::InvalidMetadata;
use rumormill_core::membership::instance::{INSTANCE_BYTES_MAX, INSTANCES_BYTES_MAX, INSTANCES_MAX};

/// Maximum number of checks of one instance, and of checks that apply to the whole node.
pub(super) const OWNER_CHECKS_MAX: usize = 32;

/// Maximum number of registered checks on a node.
const CHECKS_MAX: usize = 2_048;

/// Maximum number of registered HTTP and TCP checks on a node.
pub(super) const NETWORK_CHECKS_MAX: usize = 1_024;

/// Returns the number of network checks that can hang without using the file descriptors that gossip needs.
pub fn network_checks_max(files_max: Option<u64>) -> usize {
    let share = files_max.and_then(|files| usize::try_from(files / 8).ok());
    share.unwrap_or(usize::MAX).min(NETWORK_CHECKS_MAX)
}

pub(super) fn validate_checks_per_owner(count: usize) -> Result<(), InvalidMetadata> {
    require_at_most("checks of one instance or of the whole node", count, OWNER_CHECKS_MAX)
}

/// Checks the sizes that result from storing `entry`.
pub(super) fn validate_sizes(table: &InstanceTable, entry: &InstanceEntry) -> Result<(), InvalidMetadata> {
    if entry.size_bound_bytes() > INSTANCE_BYTES_MAX {
        return Err(InvalidMetadata::InstanceTooLarge);
    }
    if table.entry(&entry.instance.id).is_some_and(|old| old.size_bound_bytes() >= entry.size_bound_bytes()) {
        return Ok(());
    }
    let others = table.entries().filter(|other| other.instance.id != entry.instance.id);
    let bytes: usize = others.clone().chain([entry]).map(InstanceEntry::size_bound_bytes).sum();
    if others.count() >= INSTANCES_MAX || bytes > INSTANCES_BYTES_MAX {
        return Err(InvalidMetadata::TooManyInstances);
    }
    Ok(())
}

/// Checks the numbers that result from replacing the checks `old` of one owner with `new`.
pub(super) fn validate_check_counts(
    table: &InstanceTable,
    old: &[Check],
    new: &[Check],
    network_max: usize,
) -> Result<(), InvalidMetadata> {
    validate_checks_per_owner(new.len())?;
    if new.len() > old.len() {
        require_at_most("checks on this node", table.checks().count() + new.len() - old.len(), CHECKS_MAX)?;
    }
    let added = count_network_checks(new).saturating_sub(count_network_checks(old));
    if added > 0 {
        require_at_most(
            "HTTP and TCP checks on this node",
            count_network_checks(table.checks()) + added,
            network_max,
        )?;
    }
    Ok(())
}

fn count_network_checks<'a>(checks: impl IntoIterator<Item = &'a Check>) -> usize {
    checks.into_iter().filter(|check| check.definition.as_network_check().is_some()).count()
}

fn require_at_most(what: &'static str, count: usize, max: usize) -> Result<(), InvalidMetadata> {
    if count > max { Err(InvalidMetadata::Limit { what, max }) } else { Ok(()) }
}
