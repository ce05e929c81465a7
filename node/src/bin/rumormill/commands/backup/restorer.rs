//! Restores single keys, with conditional writes.

use super::file::{BackupLine, EntryView, array_elements, counter_value};
use crate::args::RestoreArgs;
use crate::support::connect::{Method, for_each_entry_page};
use anyhow::bail;
use hyper::{StatusCode, header};
use rumormill_api::exact::{Json, SetBody, SetChange};
use rumormill_api::{CounterBody, EntryExtension, Extended, RevokeBody, SetKind};
use rumormill_core::Kind;
use rumormill_node::client::{Client, ClientError, key_path};
use serde_json::Value;
use std::collections::HashMap;
use std::time::{SystemTime, UNIX_EPOCH};

/// Number of attempts to restore a key that another client keeps changing.
const TRIES: usize = 5;

/// Backups with at least this many keys are compared with one full listing instead of one read per key.
const LISTED_MIN: usize = 100;

/// The outcome of restoring one key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RestoreOutcome {
    Written,
    /// The key had a different value, which was overwritten.
    Replaced,
    /// The key already has the value from the backup, or has another value that must not be overwritten.
    Kept,
    /// The entry's TTL has expired.
    Expired,
}

/// Returns all entries of the node, by key.
async fn existing_entries(client: &Client) -> anyhow::Result<HashMap<String, EntryView>> {
    let mut all = HashMap::new();
    for_each_entry_page(client, "", |keys: Vec<EntryView>| {
        // If concurrent writes gave a key two kinds, reads return the first.
        for entry in keys {
            all.entry(entry.key.clone()).or_insert(entry);
        }
        Ok(())
    })
    .await?;
    Ok(all)
}

pub(super) struct Restorer {
    client: Client,
    /// The node's entries at the start of the restore, if they were listed.
    existing_entries: Option<HashMap<String, EntryView>>,
    overwrite: bool,
    dry_run: bool,
}

impl Restorer {
    pub(super) async fn new(client: &Client, args: &RestoreArgs, key_count: usize) -> anyhow::Result<Self> {
        let existing_entries =
            if key_count < LISTED_MIN { None } else { Some(existing_entries(client).await?) };
        Ok(Self {
            client: client.clone().reusing_connections(),
            existing_entries,
            overwrite: args.overwrite,
            dry_run: args.dry_run,
        })
    }

    pub(super) async fn restore(&self, line: &BackupLine) -> anyhow::Result<RestoreOutcome> {
        let mut tries = 0;
        loop {
            tries += 1;
            match self.try_restore(line, tries == 1).await {
                // Another client has changed the key since it was read.
                Err(error) if is_concurrent_change_error(&error) && tries < TRIES => {}
                done => return done,
            }
        }
    }

    async fn try_restore(&self, line: &BackupLine, is_first: bool) -> anyhow::Result<RestoreOutcome> {
        let BackupLine { key, kind, value, expires_us, binary } = line;
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_micros();
        let left = expires_us.map(|at| u128::from(at).saturating_sub(now) / 1_000);
        if left == Some(0) {
            return Ok(RestoreOutcome::Expired);
        }
        let name = key_path(key);
        let current = match &self.existing_entries {
            Some(existing) if is_first => existing.get(key).cloned(),
            _ => match self.client.get::<EntryView>(&format!("keys/{name}")).await {
                Ok(entry) => Some(entry),
                Err(error) if error.status() == Some(StatusCode::NOT_FOUND) => None,
                Err(error) => return Err(error.into()),
            },
        };
        if let Some(token) = line.revoked_token() {
            if current.is_none() && !self.dry_run {
                let body = RevokeBody { token: token.to_string() };
                self.client.send::<Value>(Method::POST, "revocations", Some(&body)).await?;
            }
            return Ok(if current.is_none() { RestoreOutcome::Written } else { RestoreOutcome::Kept });
        }
        let is_same_kind = current.as_ref().is_some_and(|entry| entry.kind == *kind);
        let existing = current.as_ref().filter(|entry| entry.kind == *kind).map(|entry| &entry.value);
        let mut missing = Vec::new();
        let mut surplus = Vec::new();
        if *kind == Kind::Set {
            let wanted = array_elements(value).unwrap_or_default();
            let present = existing.and_then(array_elements).unwrap_or_default();
            missing = difference(&wanted, &present);
            surplus = difference(&present, &wanted);
        }
        let restored = match &current {
            None => RestoreOutcome::Written,
            Some(entry) if existing == Some(value) && entry.binary == *binary => {
                return Ok(RestoreOutcome::Kept);
            }
            // Missing set elements are always added. Surplus ones are removed only with `--overwrite`.
            Some(_) if is_same_kind && *kind == Kind::Set && !self.overwrite => match missing.is_empty() {
                true => return Ok(RestoreOutcome::Kept),
                false => RestoreOutcome::Written,
            },
            Some(_) if self.overwrite => RestoreOutcome::Replaced,
            Some(_) if is_same_kind => return Ok(RestoreOutcome::Kept),
            Some(entry) => {
                bail!(
                    "the key is a {} in the cluster and a {kind} in the backup; use --overwrite to replace it",
                    entry.kind
                )
            }
        };
        if self.dry_run {
            return Ok(restored);
        }
        let mut condition = match &current {
            Some(entry) => (header::IF_MATCH, format!("\"{}\"", entry.version)),
            None => (header::IF_NONE_MATCH, "*".to_owned()),
        };
        if current.is_some() && !is_same_kind {
            let is_still = [(condition.0, condition.1.as_str())];
            self.client
                .send_with::<Value>(Method::DELETE, &format!("keys/{name}"), &is_still, None::<&()>)
                .await?;
            condition = (header::IF_NONE_MATCH, "*".to_owned());
        }
        let condition = [(condition.0, condition.1.as_str())];
        let kind = match kind {
            Kind::Register => SetKind::Register,
            Kind::MultiValue => SetKind::Conflict,
            Kind::Set => {
                let surplus = if self.overwrite { surplus } else { Vec::new() };
                let changes =
                    missing.into_iter().map(SetChange::Add).chain(surplus.into_iter().map(SetChange::Remove));
                for change in changes {
                    self.client.send::<Value>(Method::POST, &format!("sets/{name}"), Some(&change)).await?;
                }
                return Ok(restored);
            }
            Kind::Counter => {
                let wanted = counter_value(value).unwrap_or(0);
                let existing = existing.and_then(counter_value).unwrap_or(0);
                let body = CounterBody { by: wanted.wrapping_sub(existing) };
                let path = format!("counters/{name}");
                self.client.send_with::<Value>(Method::POST, &path, &condition, Some(&body)).await?;
                return Ok(restored);
            }
        };
        let ttl_ms = left.map(|ms| u64::try_from(ms).unwrap_or(u64::MAX));
        let mut body =
            Extended::new(SetBody { value: value.clone(), ttl_ms, kind }, EntryExtension::default());
        body.extension.binary = *binary;
        self.client.send_with::<Value>(Method::PUT, &format!("keys/{name}"), &condition, Some(&body)).await?;
        Ok(restored)
    }
}

/// Returns the elements of `set` that `other` does not contain.
fn difference(set: &[Json], other: &[Json]) -> Vec<Json> {
    set.iter().filter(|element| !other.contains(element)).cloned().collect()
}

fn is_concurrent_change_error(error: &anyhow::Error) -> bool {
    let status = error.downcast_ref().and_then(ClientError::status);
    status == Some(StatusCode::PRECONDITION_FAILED)
}
