//! Assigns each report of a local consumer to a register, within the scope of the consumer's token.

use super::registers::{StoredReport, read_reports, register_of};
use rumormill_api::access::Scope;
use rumormill_api::reports::MachineReport;
use rumormill_core::store::Key;
use rumormill_core::{Engine, Store, service_name};

/// Maximum number of reports of one node. The store's limits do not apply to them.
const REPORTS_MAX: usize = 64;

/// Maximum number of a node's reports that name keys of one limited scope. It leaves room for the consumers of other scopes.
const SCOPE_REPORTS_MAX: usize = REPORTS_MAX / 2;

/// The place of one consumer in the inventory.
pub(crate) struct Slot {
    pub(crate) register: Key,
    /// The report that the register contains.
    pub(crate) previous: Option<MachineReport>,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum TooManyReports {
    #[error("a node can have {REPORTS_MAX} reports; remove unused ones with `rumormill deploy forget`")]
    Node,
    #[error(
        "a node can have {SCOPE_REPORTS_MAX} reports for the scope of one token; remove unused ones with \
         `rumormill deploy forget`, or use tokens with narrower scopes"
    )]
    Scope,
}

/// Returns the slot of the report that `report` replaces, or else a vacant one. A report replaces one with the same service
/// and path, but only if `scope` contains all keys of that one.
pub(crate) fn find_slot(
    report: &MachineReport,
    scope: &Scope,
    engine: &Engine<Store>,
) -> Result<Slot, TooManyReports> {
    let store = engine.state();
    let own = read_reports(Some(engine.id()), store);
    let replaceable = own.iter().filter(|stored| can_replace(report, &stored.report, scope));
    // A wide scope can contain the reports of two consumers that have the same path, such as two containers.
    if let Some(stored) = replaceable.max_by_key(|stored| has_common_key(report, &stored.report)) {
        return Ok(Slot { register: stored.register.clone(), previous: Some(stored.report.clone()) });
    }
    // A report without keys is not stored.
    if !report.keys.is_empty() {
        require_room(&own, scope)?;
    }
    let mut registers = (0..).map(|number| register_of(report, engine.id(), number));
    let register = registers.find(|register| store.register(register).is_none());
    Ok(Slot { register: register.expect("a store is finite"), previous: None })
}

fn can_replace(report: &MachineReport, stored: &MachineReport, scope: &Scope) -> bool {
    stored.path == report.path
        && service_name::is_same(&stored.service, &report.service)
        && stored.keys.iter().all(|installed| scope.contains(&installed.key))
}

fn has_common_key(a: &MachineReport, b: &MachineReport) -> bool {
    a.keys.iter().any(|installed| b.keys.iter().any(|other| other.key == installed.key))
}

fn require_room(own: &[StoredReport], scope: &Scope) -> Result<(), TooManyReports> {
    if own.len() >= REPORTS_MAX {
        return Err(TooManyReports::Node);
    }
    let is_in_scope =
        |stored: &&StoredReport| stored.report.keys.iter().any(|named| scope.contains(&named.key));
    if scope.is_limited() && own.iter().filter(is_in_scope).count() >= SCOPE_REPORTS_MAX {
        return Err(TooManyReports::Scope);
    }
    Ok(())
}
