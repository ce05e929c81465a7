//! Derives from a machine's report which part it has in the deployment of one version.

use super::inventory::Inventory;
use super::registers::StoredReport;
use crate::keys::fleet::bundle::Bundle;
use rumormill_api::inventory::{MachineCause, MachineHealth, MachineState};
use rumormill_api::reports::{MachineReport, PlaceStage};
use rumormill_core::hash;

/// A set of places. The health of a machine's service at the time of its claim selects the set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pool {
    Regular,
    /// The places of unhealthy machines. A failure says little there, so it must not delay the healthy ones.
    Spare,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct HeldPlace {
    pub(crate) pool: Pool,
    pub(crate) stage: PlaceStage,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Standing {
    pub(super) pool: Pool,
    pub(super) role: Role,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// It needs a place, but may not be ready to claim one.
    Delayed,
    Queued,
    Claiming,
    /// It has a place, and waits for the admission of another attempt or prepares its files.
    Starting,
    Trying,
    /// Its attempt has ended without a result, and it is about to make another.
    Retrying,
    Passed,
    /// It has rejected the version, or its latest attempt has failed.
    Failed,
    /// It has a place, but neither a result nor a running trial.
    Silent,
}

impl Pool {
    pub(crate) const ALL: [Self; 2] = [Self::Regular, Self::Spare];

    pub(crate) fn of_health(is_healthy: bool) -> Self {
        if is_healthy { Self::Regular } else { Self::Spare }
    }
}

impl Inventory<'_> {
    /// Returns `None` if the machine needs no place, or cannot use one.
    pub(super) fn standing(&self, stored: &StoredReport, bundle: &Bundle) -> Option<Standing> {
        let report = &stored.report;
        let version = bundle.version.as_str();
        if let Some(HeldPlace { pool, stage }) = held_place(report, version) {
            return Some(Standing { pool, role: self.role_with_place(stored, stage, version) });
        }
        if !self.is_present(stored) || !needs_place(report, version) {
            return None;
        }
        let pool = match self.machine_health(stored) {
            Some(MachineHealth::Up) => Pool::Regular,
            Some(MachineHealth::Maintenance) => return None,
            _ if bundle.options.paces_unhealthy() => Pool::Spare,
            _ => return None,
        };
        let has_problem = report.failed_version.as_deref() == Some(version);
        let is_delayed = has_problem || report.state == MachineState::Trying;
        Some(Standing { pool, role: if is_delayed { Role::Delayed } else { Role::Queued } })
    }

    pub(super) fn is_present(&self, stored: &StoredReport) -> bool {
        self.is_machine_online(stored) && stored.report.state != MachineState::NoConsumer
    }

    fn role_with_place(&self, stored: &StoredReport, stage: PlaceStage, version: &str) -> Role {
        let report = &stored.report;
        let is_present = self.is_present(stored);
        let has_failed = rejected_version(report).is_some_and(|rejected| rejected == version);
        match stage {
            PlaceStage::Passed => Role::Passed,
            PlaceStage::Claimed if is_present => Role::Claiming,
            _ if is_present && report.is_starting => Role::Starting,
            // A machine that has failed can try again, if the restore did not cure its service.
            _ if is_present && is_on_trial(report, version) => Role::Trying,
            _ if has_failed => Role::Failed,
            // A machine may have started its trial before it could report that.
            _ if !is_present => Role::Silent,
            _ if report.state != MachineState::Failing => Role::Trying,
            _ if retries_when_healthy(report) && self.machine_health(stored) == Some(MachineHealth::Up) => {
                Role::Retrying
            }
            _ if report.cause == Some(MachineCause::Interrupted) => Role::Silent,
            _ => Role::Failed,
        }
    }
}

/// Returns the machine's place for this version, which it may only have claimed.
pub(crate) fn held_place(report: &MachineReport, version: &str) -> Option<HeldPlace> {
    for (pool, place) in [(Pool::Regular, &report.place), (Pool::Spare, &report.spare_place)] {
        if let Some(place) = place
            && place.version == version
        {
            return Some(HeldPlace { pool, stage: place.stage });
        }
    }
    None
}

/// Returns `true` if the machine may yet claim a place for this version, or has claimed one.
pub(crate) fn needs_place(report: &MachineReport, version: &str) -> bool {
    if let Some(place) = held_place(report, version) {
        return place.stage == PlaceStage::Claimed;
    }
    let is_rejected =
        report.state == MachineState::Rejected && report.failed_version.as_deref() == Some(version);
    // A stored report without `knows_admission` is from a machine that never claims a place.
    report.knows_admission && report.has_fallback && !is_installed(report, version) && !is_rejected
}

/// Returns `true` if the machine needs a place for this version, or has one and has not passed.
pub(crate) fn awaits_pass(report: &MachineReport, version: &str) -> bool {
    let has_started = held_place(report, version).is_some_and(|place| place.stage == PlaceStage::Started);
    has_started || needs_place(report, version)
}

/// Returns `true` if the machine has passed this version and runs it, with or without a place.
pub(super) fn has_passed(report: &MachineReport, version: &str) -> bool {
    let may_have_passed = match held_place(report, version) {
        Some(place) => place.stage == PlaceStage::Passed,
        None => report.has_fallback && report.state != MachineState::Trying,
    };
    may_have_passed && is_installed(report, version)
}

/// Returns the version that a machine has rejected last. A stored report of 0.4.0 has no `rejected_version`.
pub(crate) fn rejected_version(report: &MachineReport) -> Option<&String> {
    if report.state == MachineState::Rejected {
        report.failed_version.as_ref()
    } else {
        report.rejected_version.as_ref()
    }
}

pub(super) fn is_installed(report: &MachineReport, version: &str) -> bool {
    report.keys.iter().any(|installed| installed.version.as_deref() == Some(version))
}

/// Identifies a consumer among those of its node.
pub(crate) fn consumer_id(report: &MachineReport) -> u64 {
    hash::part(&report.path, &[hash::part(&report.service, &[])])
}

fn is_on_trial(report: &MachineReport, version: &str) -> bool {
    report.state == MachineState::Trying && is_installed(report, version)
}

fn retries_when_healthy(report: &MachineReport) -> bool {
    use MachineCause::{Command, Health, Interrupted, OldFiles};
    matches!(report.cause, Some(Interrupted | Health | Command | OldFiles))
}
