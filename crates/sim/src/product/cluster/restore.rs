//! Runs `rumormill backup` and `rumormill restore` against a simulated node.

use super::state::Cluster;
use crate::product::directory::chunk;
use crate::product::support::{CONFIG, key};
use rumormill_agent::backup::{
    Backup, BackupKey, ErrorEffect, Interrupted, KeyRefusal, RestoreOptions, RestoreReport, RestoreStep,
    RestoreTarget, StoredEntry, encode_store, restore,
};
use rumormill_agent::fleet::ChunkHash;
use rumormill_agent::keys::write::{
    ChangeError, Condition, ValidatedChange, parse_byte_list, to_store_value, to_store_value_as_written,
};
use rumormill_agent::request::{
    BeginRestore, FinishRestore, RestoreLeaves, UploadChunks, WriteKey, WriteKeys,
};
use rumormill_api::exact::Json;
use rumormill_api::leaves::LeafRecord;
use rumormill_api::restores::{ClusterId, RestoredRegister};
use rumormill_core::Duration;
use rumormill_core::store::Value;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time;

/// The HTTP server's limit on a request body.
const BODY_BYTES_MAX: usize = 512 << 10;

#[derive(Debug)]
pub(crate) enum RestoreError {
    /// The node has stopped or is not ready, or the client was interrupted.
    Ended,
    ConcurrentChange,
    /// Only this key fails.
    Refused,
}

impl From<KeyRefusal> for RestoreError {
    fn from(_: KeyRefusal) -> Self {
        Self::Refused
    }
}

impl From<ChangeError> for RestoreError {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::PreconditionFailed { .. } => Self::ConcurrentChange,
            ChangeError::Write(_) | ChangeError::Ttl => Self::Refused,
            _ => Self::Ended,
        }
    }
}

/// The settings of one run of the command.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RestoreRun {
    pub(crate) overwrites: bool,
    pub(crate) is_import: bool,
    /// The time between a read and the write that depends on it.
    pub(crate) round_trip: Duration,
    /// The number of writes after which the client is interrupted.
    pub(crate) writes_max: usize,
    /// Whether registers are written in batches, which ignore `round_trip` and `writes_max`.
    pub(crate) is_batched: bool,
}

impl Default for RestoreRun {
    fn default() -> Self {
        Self {
            overwrites: false,
            is_import: false,
            round_trip: Duration::ZERO,
            writes_max: usize::MAX,
            is_batched: false,
        }
    }
}

struct SimTarget<'a> {
    cluster: RefCell<&'a mut Cluster>,
    node: usize,
    backup: &'a Backup,
    run: RestoreRun,
    write_count: Cell<usize>,
}

impl Cluster {
    /// Writes the text of a backup, and parses it.
    pub(crate) fn back_up(&self, node: usize) -> Backup {
        parse_backup(&encode_store(self.store(node)))
    }

    pub(crate) fn restore(
        &mut self,
        node: usize,
        backup: &Backup,
        run: RestoreRun,
    ) -> Result<RestoreReport, Interrupted<RestoreError>> {
        self.log(node, format_args!("restores {backup:?} with {run:?}"));
        let target = SimTarget { cluster: RefCell::new(self), node, backup, run, write_count: Cell::new(0) };
        let options =
            RestoreOptions { overwrites: run.overwrites, is_dry_run: false, is_import: run.is_import };
        let restored = pin!(restore(&target, backup, Vec::new(), options));
        let Poll::Ready(result) = restored.poll(&mut Context::from_waker(Waker::noop())) else {
            unreachable!("each step runs the cluster until it has ended")
        };
        result
    }
}

pub(crate) fn parse_backup(text: &str) -> Backup {
    Backup::parse(text, chunk).expect("every backup is well-formed")
}

fn set_register(value: &Json, is_binary: bool, ttl_ms: Option<u64>) -> Result<ValidatedChange, ChangeError> {
    let value = if is_binary {
        Value::bytes(&parse_byte_list(value).expect("a list of bytes"))?
    } else {
        to_store_value_as_written(value)?
    };
    ValidatedChange::set(value, ttl_ms.map(time::Duration::from_millis))
}

impl SimTarget<'_> {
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

    const CONCURRENCY: usize = 1;

    fn effect_of(error: &RestoreError) -> ErrorEffect {
        match error {
            RestoreError::Ended => ErrorEffect::EndsRestore,
            RestoreError::ConcurrentChange => ErrorEffect::RetriesKey,
            RestoreError::Refused => ErrorEffect::RefusesKey,
        }
    }

    fn now_us(&self) -> u64 {
        self.cluster.borrow().wall_us(self.node)
    }

    async fn begin(&self) -> Result<(), RestoreError> {
        let response = self.cluster.borrow_mut().request(self.node, BeginRestore { is_scoped: false });
        response.ok_or(RestoreError::Ended)??;
        Ok(())
    }

    async fn finish(&self, source: &[ClusterId]) -> Result<(), RestoreError> {
        let response =
            self.cluster.borrow_mut().request(self.node, FinishRestore { source: source.to_vec() });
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

    async fn prepare_reads(&self, _key_count: usize) -> Result<(), RestoreError> {
        Ok(())
    }

    async fn read(&self, wanted: &BackupKey, _is_retry: bool) -> Result<Vec<StoredEntry>, RestoreError> {
        let cluster = self.cluster.borrow();
        if !cluster.is_running(self.node) {
            return Err(RestoreError::Ended);
        }
        let key = key(wanted.name());
        Ok(cluster
            .store(self.node)
            .get(&key)
            .map(|reading| StoredEntry::from_reading(&key, &reading))
            .collect())
    }

    async fn provide_chunks(&self, key: &str, manifest: ChunkHash) -> Result<(), RestoreError> {
        let mut missing = vec![manifest];
        while !missing.is_empty() {
            let chunks: Vec<_> =
                self.backup.chunks.iter().filter(|chunk| missing.contains(&chunk.hash)).cloned().collect();
            if chunks.is_empty() {
                return Err(RestoreError::Refused);
            }
            let response = self
                .cluster
                .borrow_mut()
                .request(self.node, UploadChunks { key: key.to_owned(), manifest, chunks });
            missing = response.and_then(Result::ok).ok_or(RestoreError::Ended)?;
        }
        Ok(())
    }

    async fn apply(&self, key: &str, step: RestoreStep) -> Result<(), RestoreError> {
        if let RestoreStep::PutAll { values, .. } | RestoreStep::Append { values, .. } = &step {
            let body = serde_json::to_string(values).expect("JSON");
            assert!(body.len() < BODY_BYTES_MAX, "a request for {key} has {} bytes", body.len());
        }
        let (change, condition) = match step {
            RestoreStep::Revoke(token) => {
                self.cluster.borrow_mut().revoke(self.node, &token);
                return Ok(());
            }
            RestoreStep::Delete(condition) => (ValidatedChange::Delete, condition),
            RestoreStep::Set { value, is_binary, ttl_ms, condition } => {
                (set_register(&value, is_binary, ttl_ms)?, condition)
            }
            RestoreStep::PutAll { values, condition } => (
                ValidatedChange::PutAll(
                    values.iter().map(to_store_value_as_written).collect::<Result<_, _>>()?,
                ),
                condition,
            ),
            RestoreStep::Append { kind, values, offset } => {
                (ValidatedChange::append(kind, &values, offset).expect("a valid request"), Condition::Always)
            }
            RestoreStep::Increment { by, condition } => (ValidatedChange::Increment(by), condition),
            RestoreStep::Add(element) => (ValidatedChange::Add(to_store_value(&element)?), Condition::Always),
            RestoreStep::Remove(element) => {
                (ValidatedChange::Remove(to_store_value(&element)?), Condition::Always)
            }
        };
        self.write(key, change, condition)
    }

    fn has_listing(&self) -> bool {
        self.run.is_batched
    }

    async fn apply_batch(
        &self,
        registers: Vec<RestoredRegister>,
    ) -> Result<Option<Vec<Result<(), RestoreError>>>, RestoreError> {
        let body = serde_json::to_string(&registers).expect("JSON");
        assert!(body.len() < BODY_BYTES_MAX, "a batch has {} bytes", body.len());
        let to_write = |RestoredRegister { key, value, ttl_ms, binary, version, .. }| WriteKey {
            key,
            change: set_register(&value, binary, ttl_ms).expect("a backup has valid values"),
            condition: version.map_or(Condition::Absent, |version| Condition::OneOf(vec![version])),
        };
        let writes = WriteKeys(registers.into_iter().map(to_write).collect());
        let results = self.cluster.borrow_mut().request(self.node, writes).ok_or(RestoreError::Ended)??;
        Ok(Some(results.into_iter().map(|result| Ok(result?)).collect()))
    }

    fn on_key_finished(&self, key: &str, refusal: Option<RestoreError>) {
        self.cluster
            .borrow()
            .log(self.node, format_args!("has restored {key}, with the refusal {refusal:?}"));
    }

    async fn restore_leaves(
        &self,
        records: Vec<LeafRecord>,
        is_dry_run: bool,
    ) -> Result<Vec<String>, RestoreError> {
        let response = self.cluster.borrow_mut().request(self.node, RestoreLeaves { records, is_dry_run });
        Ok(response.and_then(Result::ok).ok_or(RestoreError::Ended)?.admitted)
    }

    async fn delete_keys(&self, keys: &[String]) -> Result<(), RestoreError> {
        keys.iter().try_for_each(|key| self.write(key, ValidatedChange::Delete, Condition::Always))
    }
}
