//! The commits of a process to its disk. This file imitates the commit task.

use super::disk::{Disk, DiskFault};
use super::host::Process;
use rumormill_agent::keys::write::to_engine_duration;
use rumormill_agent::tasks::commit::{COMMIT_INTERVAL, RETRY_INTERVAL, STALLED_AFTER};
use rumormill_agent::{UncommittedChanges, history};
use rumormill_core::Instant;
use rumormill_core::store::Saved;
use std::mem;

impl Process {
    /// Runs one iteration of the commit task.
    pub(super) fn commit(&mut self, disk: &mut Disk, is_last: bool, now: Instant) {
        self.tasks.next_commit_at = now + to_engine_duration(COMMIT_INTERVAL);
        if !self.has_disk {
            return;
        }
        let started_at = self.tasks.commit_started_at.unwrap_or_else(|| {
            self.begin_commit(disk, is_last, now);
            now
        });
        let has_work = !self.tasks.uncommitted_records.is_empty();
        self.tasks.commit_started_at = None;
        let progress = &mut self.tasks.progress;
        progress.is_stalled = now.since(started_at) >= to_engine_duration(STALLED_AFTER);
        match disk.fault {
            Some(DiskFault::Stalled) if has_work => self.tasks.commit_started_at = Some(started_at),
            Some(DiskFault::Failing) if has_work => {
                progress.on_failed("no space left on the device".to_owned());
                self.tasks.next_commit_at = now + to_engine_duration(RETRY_INTERVAL);
            }
            _ => self.finish_commit(disk, is_last, now),
        }
        let fault = self.tasks.progress.fault();
        self.agent.set_disk_fault(fault.as_deref(), self.engine_time(now));
    }

    /// Takes a batch, and saves the files that precede the store.
    pub(super) fn begin_commit(&mut self, disk: &mut Disk, is_last: bool, now: Instant) {
        let is_rewriting = self.tasks.pending_rewrite.is_some();
        let history_size = disk.files.size(history::FILE);
        let is_failing = self.tasks.progress.write_error.is_some();
        let engine_time = self.engine_time(now);
        let changes = self.tasks.selector.take(&mut self.agent, is_failing, is_last, engine_time);
        self.tasks.batch_count += u64::from(changes.is_some());
        let UncommittedChanges { store, history, old_data_copies } = changes.unwrap_or_default();
        if let Some(saver) = &self.savers.history
            && let Some(batch) = history
            && let Some(rewrite) = mem::replace(&mut self.tasks.pending_rewrite, saver.append(batch))
        {
            self.tasks.last_rewrite = rewrite.run();
        }
        if disk.files.size(history::FILE) > history_size && !is_rewriting && disk.fault.is_none() {
            self.tasks.history_appended_at = Some(now);
        }
        let records = self.savers.copies.save(old_data_copies, store).expect("a file in memory is writable");
        self.tasks.uncommitted_records.extend(records);
    }

    fn finish_commit(&mut self, disk: &mut Disk, is_last: bool, now: Instant) {
        let records = mem::take(&mut self.tasks.uncommitted_records);
        self.tasks.progress.on_committed(self.tasks.batch_count, !records.is_empty());
        for Saved { key, value } in records {
            match value {
                Some(value) => disk.records.insert(key, value),
                None => disk.records.remove(&key),
            };
        }
        if let Some(appended_at) = self.tasks.history_appended_at.take() {
            disk.history_saved_until = appended_at;
        }
        disk.contacts = self.agent.engine().contacts();

        let engine_time = self.engine_time(now);
        let unix = self.agent.engine().state().unix(engine_time);
        let update = self.savers.instances.snapshot_taker(is_last)(self.agent.registry(), unix, engine_time);
        self.savers.instances.save(update).expect("a file in memory is writable");
    }

    pub(super) fn shut_down(&mut self, disk: &mut Disk, now: Instant) {
        self.commit(disk, true, now);
        if let Some(rewrite) = self.tasks.pending_rewrite.take() {
            rewrite.run();
        }
        if let Some(saver) = &self.savers.history {
            saver.save();
            disk.history_saved_until = now;
        }
    }
}
