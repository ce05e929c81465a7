//! The checkers that need only the machines' log, whichever driver has written it.

use crate::checkers::{CheckContext, Checker, Property};
use crate::machine::MachineRecord;
use rumormill_core::{Instant, NodeId};

pub(crate) trait RecordChecker {
    fn property(&self) -> Property;

    /// Checks a record of the node called `name`.
    fn on_record(&mut self, record: &MachineRecord, name: &NodeId) -> Result<(), String>;

    fn on_time(&self, _now: Instant) -> Result<(), String> {
        Ok(())
    }
}

impl<T: RecordChecker> Checker for T {
    fn property(&self) -> Property {
        RecordChecker::property(self)
    }

    fn on_machine_record(
        &mut self,
        record: &MachineRecord,
        context: &CheckContext<'_>,
    ) -> Result<(), String> {
        self.on_record(record, context.sim.node(record.node).id)
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        self.on_time(context.sim.now())
    }
}
