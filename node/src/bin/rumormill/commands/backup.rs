//! `rumormill backup` and `rumormill restore`. A backup is JSON Lines with one key per line. It contains no
//! members, tombstones or writer identities, so it can be restored into any cluster, and more than once.

mod consul;
mod file;
mod rollouts;

use super::aborts;
use crate::args::{BackupArgs, RestoreArgs};
use crate::support::connect::{
    CONCURRENCY, Method, client, count_with_noun, explain_client_error, for_each_entry_page, print_json,
    scope_hiding_part_of_prefix, wait_for_sync,
};
use crate::support::exit::ExitError;
use crate::support::input;
use crate::support::output::print;
use crate::support::terminal::Progress;
use anyhow::{bail, ensure};
use file::{BackupLine, array_elements, counter_value, parse_backup};
use futures_util::{StreamExt, stream};
use hyper::{StatusCode, header};
use rumormill_api::exact::{Json, SetBody, SetChange};
use rumormill_api::rollouts::AbortedRollouts;
use rumormill_api::{CounterBody, EntryExtension, Extended, RevokeBody, SetKind, StatusView};
use rumormill_core::Kind;
use rumormill_node::client::{Client, ClientError, key_path};
use rumormill_node::trust::REVOKED_PREFIX;
use rumormill_node::write::OWN_PREFIX;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::HashMap;
use std::io::{IsTerminal, stdout};
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};
use tracing::warn;

/// Number of attempts to restore a key that another client keeps changing.
const TRIES: usize = 5;

/// Backups with at least this many keys are compared with one full listing instead of one read per key.
const LISTED_MIN: usize = 100;

/// The fields of an API entry that a backup or a restore needs.
#[derive(Debug, Clone, Deserialize)]
struct EntryView {
    key: String,
    kind: Kind,
    value: Json,
    expires_us: Option<u64>,
    #[serde(default)]
    version: String,
    #[serde(default)]
    binary: bool,
}

/// The outcome of restoring one key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RestoreOutcome {
    Written,
    /// The key had a different value, which was overwritten.
    Replaced,
    /// The key already has the value from the backup, or has another value that must not be overwritten.
    Kept,
    /// The entry's TTL has expired.
    Expired,
}

pub(crate) async fn backup(args: &BackupArgs) -> anyhow::Result<()> {
    let client = client(&args.target)?;
    // On a terminal, the output itself shows the progress.
    let progress = (!stdout().is_terminal()).then(|| Progress::start_counter("backing up", None));
    let before = wait_for_sync(&client, "back up", args.allow_incomplete_store).await?;
    if let Some(scope) = scope_hiding_part_of_prefix(&before, args.prefix.as_str()) {
        warn!(target: "rumormill::backup", ?scope, "the backup contains only the keys in the token's scope");
    }
    let export = |keys: Vec<EntryView>| {
        if let Some(progress) = &progress {
            progress.advance(keys.len());
        }
        let mut lines = String::new();
        for EntryView { key, kind, value, expires_us, binary, .. } in keys {
            lines += &(serde_json::to_string(&BackupLine { key, kind, value, expires_us, binary })? + "\n");
        }
        print(&lines)
    };
    let mut revocations = Vec::new();
    // A scoped token cannot read revocations.
    if args.include_revocations || before.extension.scope.is_none() {
        for_each_entry_page(&client, REVOKED_PREFIX, |keys: Vec<EntryView>| {
            revocations.extend(keys);
            Ok(())
        })
        .await?;
    }
    if args.include_revocations {
        export(revocations)?;
    } else if !revocations.is_empty() {
        warn!(
            target: "rumormill::backup",
            revocations = revocations.len(),
            "the backup omits token revocations, so a cluster restored from it would accept the revoked tokens; \
             use --revocations to include them"
        );
    }
    for_each_entry_page(&client, args.prefix.as_str(), |mut keys: Vec<EntryView>| {
        keys.retain(|entry| !entry.key.starts_with(OWN_PREFIX));
        export(keys)
    })
    .await?;
    let status: StatusView = client.get("status").await.map_err(explain_client_error)?;
    ensure!(
        status.generation == before.base.generation,
        "the node restarted during the backup; discard the output and retry"
    );
    Ok(())
}

/// Restores the missing keys of a backup, or all keys with `--overwrite`. Writes nothing if the file is
/// invalid.
pub(crate) async fn restore(args: &RestoreArgs) -> anyhow::Result<()> {
    let RestoreArgs { file, overwrite, dry_run, skip_unsupported, allow_incomplete_store: force, target } =
        args;
    let path = file.as_deref().unwrap_or(Path::new("-"));
    let name = if path == Path::new("-") { "stdin".to_owned() } else { path.display().to_string() };
    let invalid = |why| ExitError::usage(format!("{name}: {why}; nothing was written"));
    let text = input::read_text_file(path).map_err(invalid)?;
    let mut skipped = 0;
    let lines = if consul::is_export(&text) {
        let export = consul::read_export(&text, *skip_unsupported).map_err(invalid)?;
        skipped = export.unsupported_keys.len();
        export.lines
    } else {
        parse_backup(&text).map_err(invalid)?
    };
    drop(text);
    let client = client(target)?;
    let all = lines.len();
    let progress = Progress::start_counter("restoring", Some(all));
    wait_for_sync(&client, "restore", *force).await?;
    let aborted = if *overwrite {
        rollouts::abort(&client, &lines, *dry_run).await?
    } else {
        AbortedRollouts::default()
    };
    // The report would otherwise share a line with the progress.
    drop(progress);
    aborts::report(&aborted, target.json)?;
    let progress = Progress::start_counter("restoring", Some(all));
    let existing = if all < LISTED_MIN { None } else { Some(existing_entries(&client).await?) };
    let client = client.reusing_connections();
    let restorer = &Restorer { client, existing_entries: existing, overwrite: *overwrite, dry_run: *dry_run };
    let restore_all = |lines: Vec<BackupLine>| {
        let done = stream::iter(lines).map(|line| async move { (restorer.restore(&line).await, line.key) });
        done.buffer_unordered(CONCURRENCY)
    };
    // Revocations come first, so that a client without the admin role fails before it has restored any data.
    let (revocations, data) = lines.into_iter().partition(|line| line.revoked_token().is_some());
    let mut done = std::pin::pin!(restore_all(revocations).chain(restore_all(data)));
    let mut written = 0_usize;
    let mut replaced = 0_usize;
    let mut kept = 0_usize;
    let mut ended = 0_usize;
    let mut refused = 0_usize;
    while let Some((restored, key)) = done.next().await {
        progress.advance(1);
        match restored {
            Ok(RestoreOutcome::Written) => written += 1,
            Ok(RestoreOutcome::Replaced) => replaced += 1,
            Ok(RestoreOutcome::Kept) => kept += 1,
            Ok(RestoreOutcome::Expired) => ended += 1,
            Err(error) => {
                // Authorisation, readiness and connection errors would affect every remaining key.
                let ends = match error.downcast_ref() {
                    Some(ClientError::Refused(problem)) => [401, 403, 503].contains(&problem.status),
                    Some(_) => true,
                    None => false,
                };
                let is_forbidden =
                    error.downcast_ref().and_then(ClientError::status).is_some_and(|status| status == 403);
                let error = error.downcast::<ClientError>().map_or_else(|other| other, explain_client_error);
                if ends {
                    let changed = written + replaced;
                    let what = if key.starts_with(REVOKED_PREFIX) {
                        "a revocation".to_owned()
                    } else {
                        format!("'{key}'")
                    };
                    let how = if is_forbidden { "with another token" } else { "again" };
                    bail!(
                        "failed to restore {what}: {error}; {changed} of {all} keys were written; run the command {how} to resume"
                    );
                }
                refused += 1;
                warn!(target: "rumormill::backup", "'{key}': {error}");
            }
        }
    }
    drop(progress);
    if target.json {
        let mut counts = json!({ "written": written, "kept": kept, "ended": ended, "refused": refused });
        if *overwrite {
            counts["replaced"] = replaced.into();
        }
        if *skip_unsupported {
            counts["skipped"] = skipped.into();
        }
        if !aborted.rollouts.is_empty() {
            counts["aborted"] = json!(aborted);
        }
        print_json(&counts)?;
    } else {
        let were = if *dry_run { "would be written" } else { "written" };
        let others = if *overwrite {
            format!("{replaced} replaced; {kept} unchanged")
        } else {
            format!("{} kept", count_with_noun(kept as u64, "existing key"))
        };
        let skipped = if *skip_unsupported { format!("; {skipped} skipped") } else { String::new() };
        print(&format!(
            "{} {were}; {others}; {ended} expired{skipped}\n",
            count_with_noun(written as u64, "key")
        ))?;
    }
    if refused > 0 {
        bail!("{} could not be written; see the warnings above", count_with_noun(refused as u64, "key"));
    }
    Ok(())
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

/// Restores single keys.
struct Restorer {
    client: Client,
    /// The node's entries at the start of the restore, if they were listed.
    existing_entries: Option<HashMap<String, EntryView>>,
    overwrite: bool,
    dry_run: bool,
}

impl Restorer {
    async fn restore(&self, line: &BackupLine) -> anyhow::Result<RestoreOutcome> {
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
