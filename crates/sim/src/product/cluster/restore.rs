//! Runs `rumormill backup` and `rumormill restore` against a simulated node.

use super::state::Cluster;
use crate::product::support::{CONFIG, key};
use rumormill_agent::backup::{
    BackupLine, KindConflict, RestoreOptions, RestoreStep, RestoreTarget, StoredEntry, array_elements,
    restore, restore_key,
};
use rumormill_agent::request::{BeginRestore, WriteKey};
use rumormill_agent::reserved::is_reserved;
use rumormill_agent::write::{ChangeError, Condition, ValidatedChange, parse_byte_list, to_store_value};
use rumormill_core::store::Value;
use rumormill_core::{Duration, Kind};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time;

#[derive(Debug)]
pub(crate) enum RestoreError {
    /// The node has stopped or is not ready, or the client was interrupted.
    Ended,
    ConcurrentChange,
    /// Only this key fails.
    Refused,
}

impl From<KindConflict> for RestoreError {
    fn from(_: KindConflict) -> Self {
        Self::Refused
    }
}

impl From<ChangeError> for RestoreError {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::PreconditionFailed { .. } => Self::ConcurrentChange,
            ChangeError::Write(_) => Self::Refused,
            _ => Self::Ended,
        }
    }
}

/// The settings of one run of the command.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RestoreRun {
    pub(crate) overwrites: bool,
    /// The time between a read and the write that depends on it.
    pub(crate) round_trip: Duration,
    /// The number of writes after which the client is interrupted.
    pub(crate) writes_max: usize,
}

struct SimTarget<'a> {
    cluster: RefCell<&'a mut Cluster>,
    node: usize,
    run: RestoreRun,
    write_count: Cell<usize>,
}

impl Cluster {
    pub(crate) fn back_up(&self, node: usize) -> Vec<BackupLine> {
        let entries = self.store(node).iter().filter(|entry| !is_reserved(entry.key.as_str()));
        entries.map(|entry| StoredEntry::from_reading(&entry.key, &entry.reading).into()).collect()
    }

    pub(crate) fn restore(
        &mut self,
        node: usize,
        lines: Vec<BackupLine>,
        run: RestoreRun,
    ) -> Result<(), RestoreError> {
        self.log(node, format_args!("restores {lines:?} with {run:?}"));
        let target = SimTarget { cluster: RefCell::new(self), node, run, write_count: Cell::new(0) };
        let restored = pin!(restore(&target, lines, Vec::new(), target.options()));
        let Poll::Ready(result) = restored.poll(&mut Context::from_waker(Waker::noop())) else {
            unreachable!("each step runs the cluster until it has ended")
        };
        result.map(drop)
    }
}

impl SimTarget<'_> {
    fn options(&self) -> RestoreOptions {
        RestoreOptions { overwrites: self.run.overwrites, is_dry_run: false }
    }

    fn write(&self, key: &str, change: ValidatedChange, condition: Condition) -> Result<(), RestoreError> {
        let mut cluster = self.cluster.borrow_mut();
        cluster.run(self.run.round_trip);
        if !cluster.accepts_requests(self.node)
            || self.write_count.replace(self.write_count.get() + 1) >= self.run.writes_max
        {
            return Err(RestoreError::Ended);
        }
        let is_override = key == CONFIG && matches!(change, ValidatedChange::Set(..));
        let response = cluster.request(self.node, WriteKey { key: key.to_owned(), change, condition });
        response.ok_or(RestoreError::Ended)??;
        if is_override {
            cluster.observe_override(self.node);
        }
        Ok(())
    }
}

impl RestoreTarget for SimTarget<'_> {
    type Error = RestoreError;

    fn is_concurrent_change(error: &RestoreError) -> bool {
        matches!(error, RestoreError::ConcurrentChange)
    }

    fn now_us(&self) -> u64 {
        self.cluster.borrow().wall_us(self.node)
    }

    async fn begin(&self) -> Result<(), RestoreError> {
        let response = self.cluster.borrow_mut().request(self.node, BeginRestore);
        Ok(response.ok_or(RestoreError::Ended)??)
    }

    async fn abort_rollouts(&self, keys: &BTreeSet<String>) -> Result<(), RestoreError> {
        let mut cluster = self.cluster.borrow_mut();
        // Only this key of a backup has rollouts.
        if keys.contains(CONFIG) {
            cluster.abort_rollout(self.node);
        }
        Ok(())
    }

    async fn restore_lines(
        &self,
        revocations: Vec<BackupLine>,
        data: Vec<BackupLine>,
    ) -> Result<usize, RestoreError> {
        let mut refused_count = 0;
        for line in revocations.iter().chain(&data) {
            match restore_key(self, line, self.options()).await {
                Ok(_) => {}
                Err(RestoreError::Ended) => return Err(RestoreError::Ended),
                Err(_) => refused_count += 1,
            }
        }
        Ok(refused_count)
    }

    async fn read(&self, name: &str, _is_retry: bool) -> Result<Option<StoredEntry>, RestoreError> {
        let cluster = self.cluster.borrow();
        if !cluster.is_running(self.node) {
            return Err(RestoreError::Ended);
        }
        let key = key(name);
        Ok(cluster.store(self.node).get(&key).next().map(|reading| StoredEntry::from_reading(&key, &reading)))
    }

    async fn apply(&self, line: &BackupLine, step: RestoreStep) -> Result<(), RestoreError> {
        let (change, condition) = match step {
            RestoreStep::Revoke(token) => {
                self.cluster.borrow_mut().revoke(self.node, &token);
                return Ok(());
            }
            RestoreStep::Delete(condition) => (ValidatedChange::Delete, condition),
            RestoreStep::Set { ttl_ms, condition } => (change_to_value_of(line, ttl_ms)?, condition),
            RestoreStep::Increment { by, condition } => (ValidatedChange::Increment(by), condition),
            RestoreStep::Add(element) => (ValidatedChange::Add(to_store_value(&element)?), Condition::Always),
            RestoreStep::Remove(element) => {
                (ValidatedChange::Remove(to_store_value(&element)?), Condition::Always)
            }
        };
        self.write(&line.key, change, condition)
    }

    async fn delete_keys(&self, keys: &[String]) -> Result<(), RestoreError> {
        keys.iter().try_for_each(|key| self.write(key, ValidatedChange::Delete, Condition::Always))
    }
}

fn change_to_value_of(line: &BackupLine, ttl_ms: Option<u64>) -> Result<ValidatedChange, ChangeError> {
    if line.kind == Kind::MultiValue {
        let values = array_elements(&line.value).expect("a list");
        return Ok(ValidatedChange::PutAll(values.iter().map(to_store_value).collect::<Result<_, _>>()?));
    }
    let value = if line.binary {
        Value::bytes(&parse_byte_list(&line.value).expect("a list of bytes"))?
    } else {
        to_store_value(&line.value)?
    };
    ValidatedChange::set(value, ttl_ms.map(time::Duration::from_millis))
}
