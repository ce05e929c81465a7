//! `rumormill backup` and `rumormill restore`: what can be read in a cluster, one key to a line of JSON. Members, deletes and
//! who wrote what are no part of it, so a copy can go to any cluster, and as often as one likes.

use crate::args::{BackupArgs, RestoreArgs};
use crate::connect::{Method, client, explain, print_json};
use crate::exit::Exit;
use crate::input;
use crate::table::print;
use anyhow::{bail, ensure};
use futures_util::{StreamExt, stream};
use hyper::{StatusCode, header};
use rumormill_api::exact::{EntryView, Json, KeyList, SetBody, SetChange};
use rumormill_api::{CounterBody, ExtendedStatus, RevokeBody, SetKind, StatusView};
use rumormill_core::store::{self, Key};
use rumormill_core::{Generation, Kind};
use rumormill_node::SyncState;
use rumormill_node::client::{Client, ClientError, key_path, query_value};
use rumormill_node::trust::{REVOKED_PREFIX, TokenId};
use rumormill_node::write::OWN_PREFIX;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::HashMap;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use tokio::time::sleep;
use tracing::warn;

/// How many keys are asked for at a time. A guess: half a megabyte of small ones.
const PAGE: u32 = 5_000;

/// How many keys are written at a time. A guess.
const AT_ONCE: usize = 32;

/// How often a key is looked at again that somebody else writes at the same time. A guess.
const TRIES: usize = 5;

/// How many mistakes in a file are told at once. A guess: what a person reads.
const MISTAKES_TOLD: usize = 10;

/// From how many keys on all that are there are listed at once, and not each asked for. A guess.
const LISTED_MIN: usize = 100;

/// How long a backup waits for a node that has just started, and how often it looks. Guesses: one that finds others is ready
/// within a second.
const READY_WAIT: Duration = Duration::from_secs(10);
const READY_PAUSE: Duration = Duration::from_millis(100);

/// A key in a backup.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Line {
    key: String,
    kind: Kind,
    value: Json,
    /// When it reads as nothing, in microseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    expires_us: Option<u64>,
}

impl Line {
    /// Returns the token that this line revokes, if it is a revocation.
    fn revoked_token(&self) -> Option<TokenId> {
        self.key.strip_prefix(REVOKED_PREFIX)?.parse().ok()
    }
}

/// What became of a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Restored {
    Written,
    /// Another value stood under it.
    Replaced,
    /// It reads as in the backup, or something else stands there that is to stay.
    Kept,
    /// Its time to live is over.
    Ended,
}

pub(crate) async fn backup(args: &BackupArgs) -> anyhow::Result<()> {
    let client = client(&args.target)?;
    let generation = wait_for_sync(&client, "back up", args.force).await?;
    let export = |keys: Vec<EntryView>| {
        let mut lines = String::new();
        for EntryView { key, kind, value, expires_us, .. } in keys {
            lines += &(serde_json::to_string(&Line { key, kind, value, expires_us })? + "\n");
        }
        print(&lines)
    };
    let mut revocations = Vec::new();
    list(&client, REVOKED_PREFIX, |keys| {
        revocations.extend(keys);
        Ok(())
    })
    .await?;
    if args.revocations {
        export(revocations)?;
    } else if !revocations.is_empty() {
        warn!(
            revocations = revocations.len(),
            "the backup omits token revocations, so a cluster restored from it would accept the revoked tokens; \
             use --revocations to include them"
        );
    }
    list(&client, &args.prefix, |mut keys| {
        keys.retain(|entry| !entry.key.starts_with(OWN_PREFIX));
        export(keys)
    })
    .await?;
    let status: StatusView = client.get("status").await.map_err(explain)?;
    ensure!(
        status.generation == generation,
        "the node restarted during the backup; discard the output and retry"
    );
    Ok(())
}

/// Waits briefly until the node has a complete store, and returns its generation.
///
/// With `force`, a node that is ready but still missing data is accepted.
async fn wait_for_sync(client: &Client, operation: &str, force: bool) -> anyhow::Result<Generation> {
    let started = Instant::now();
    loop {
        let status: ExtendedStatus = client.get("status").await.map_err(explain)?;
        let reason = match status.extension.sync {
            Some(sync) if sync.state == SyncState::Synced => return Ok(status.base.generation),
            Some(sync) if sync.ready && force => {
                warn!("the node is {sync}, so data is missing; continuing because of --force");
                return Ok(status.base.generation);
            }
            Some(sync) if sync.state == SyncState::Incomplete => bail!(
                "cannot {operation}: the node is {sync}, so data is missing; use another node with --url, or \
                 --force to continue anyway"
            ),
            Some(sync) => format!("the node is {sync}"),
            // Versions before 0.2.0 report only readiness.
            None => match client.readiness().await.map_err(explain)? {
                Ok(()) => return Ok(status.base.generation),
                Err(reason) => reason,
            },
        };
        ensure!(
            started.elapsed() <= READY_WAIT,
            "cannot {operation}: {reason}; retry later, or use another node with --url"
        );
        sleep(READY_PAUSE).await;
    }
}

/// Hands over all entries whose keys begin so, a page at a time.
async fn list(
    client: &Client,
    prefix: &str,
    mut take: impl FnMut(Vec<EntryView>) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let mut from = String::new();
    loop {
        let path = format!("keys?prefix={}&limit={PAGE}{from}", query_value(prefix));
        let KeyList { keys, next } = client.get(&path).await.map_err(explain)?;
        take(keys)?;
        let Some(next) = next else { return Ok(()) };
        from = format!("&after={}", query_value(&next));
    }
}

/// Brings back the keys of a backup: those that are missing, or with `overwrite` all of them. Nothing is written if anything in
/// the file makes no sense.
pub(crate) async fn restore(args: &RestoreArgs) -> anyhow::Result<()> {
    let RestoreArgs { file, overwrite, dry_run, force, target } = args;
    let path = file.as_deref().unwrap_or(Path::new("-"));
    let name = if path == Path::new("-") { "stdin".to_owned() } else { path.display().to_string() };
    let lines = input::read(path).and_then(|text| parsed(&text));
    let lines = lines.map_err(|why| Exit::usage(format!("{name}: {why}; nothing was written")))?;
    let (client, all) = (client(target)?, lines.len());
    wait_for_sync(&client, "restore", *force).await?;
    let standing = if all < LISTED_MIN { None } else { Some(standing(&client).await?) };
    let restorer = &Restorer { client, standing, overwrite: *overwrite, dry_run: *dry_run };
    let restore_all = |lines: Vec<Line>| {
        let done = stream::iter(lines).map(|line| async move { (restorer.restore(&line).await, line.key) });
        done.buffer_unordered(AT_ONCE)
    };
    // Revocations come first, so that a client without the admin role fails before it has restored any data.
    let (revocations, data) = lines.into_iter().partition(|line| line.revoked_token().is_some());
    let mut done = std::pin::pin!(restore_all(revocations).chain(restore_all(data)));
    let (mut written, mut replaced, mut kept, mut ended, mut refused) =
        (0_usize, 0_usize, 0_usize, 0_usize, 0_usize);
    while let Some((restored, key)) = done.next().await {
        match restored {
            Ok(Restored::Written) => written += 1,
            Ok(Restored::Replaced) => replaced += 1,
            Ok(Restored::Kept) => kept += 1,
            Ok(Restored::Ended) => ended += 1,
            Err(error) => {
                // What is wrong with one key need not be with the next one; who may not write, may not at all.
                let ends = match error.downcast_ref() {
                    Some(ClientError::Refused(problem)) => [401, 403, 503].contains(&problem.status),
                    Some(_) => true,
                    None => false,
                };
                let error = error.downcast::<ClientError>().map_or_else(|other| other, explain);
                if ends {
                    let changed = written + replaced;
                    bail!(
                        "{error}; {changed} of {all} keys were written by then, and the same command goes on there"
                    );
                }
                refused += 1;
                warn!("'{key}': {error}");
            }
        }
    }
    if target.json {
        let mut counts = json!({ "written": written, "kept": kept, "ended": ended, "refused": refused });
        if *overwrite {
            counts["replaced"] = replaced.into();
        }
        print_json(&counts)?;
    } else {
        let were = if *dry_run { "keys would be written" } else { "keys written" };
        let others = if *overwrite {
            format!("{replaced} replaced; {kept} were the same")
        } else {
            format!("{kept} were there and stay as they are")
        };
        print(&format!("{written} {were}; {others}; {ended} had ended\n"))?;
    }
    if refused > 0 {
        bail!("{refused} keys could not be written; the log above says why");
    }
    Ok(())
}

/// The keys in a backup, however its JSON is laid out: one to a line, over several lines, or as one list.
fn parsed(text: &str) -> Result<Vec<Line>, String> {
    let (mut lines, mut mistakes) = (Vec::new(), Vec::new());
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<Json>();
    let (mut number, mut counted) = (1, 0);
    loop {
        let begun = text.len() - text[values.byte_offset()..].trim_start().len();
        number += text[counted..begun].matches('\n').count();
        counted = begun;
        let keys = match values.next() {
            None => break,
            Some(Ok(value)) => elements(&value).unwrap_or_else(|| vec![value]),
            Some(Err(error)) => {
                mistakes.push(format!("what begins in line {number} is no JSON ({error})"));
                break;
            }
        };
        for key in keys {
            match serde_json::from_str::<Line>(key.0.get())
                // The place within the key is none in the file.
                .map_err(|error| error.to_string().split(" at line").next().unwrap_or_default().to_owned())
                .and_then(checked)
            {
                Ok(line) => lines.push(line),
                Err(why) => mistakes.push(format!("line {number} is not one of a backup: {why}")),
            }
        }
    }
    let more = mistakes.len().saturating_sub(MISTAKES_TOLD);
    mistakes.truncate(MISTAKES_TOLD);
    match mistakes.is_empty() {
        true => Ok(lines),
        false if more == 0 => Err(mistakes.join("; ")),
        false => Err(format!("{}; and {more} more", mistakes.join("; "))),
    }
}

/// The elements of a list.
fn elements(value: &Json) -> Option<Vec<Json>> {
    serde_json::from_str(value.0.get()).ok()
}

fn sum(value: &Json) -> Option<i64> {
    serde_json::from_str(value.0.get()).ok()
}

/// Can there be such a key? Then its value is laid out as nodes do it.
fn checked(mut line: Line) -> Result<Line, String> {
    Key::new(&line.key).map_err(|error| error.to_string())?;
    if line.key.starts_with(OWN_PREFIX) && line.revoked_token().is_none() {
        return Err(format!("'{}' is a key of the nodes", line.key));
    }
    let value = store::Value::raw(&line.value.0).map_err(|error| format!("'{}': {error}", line.key))?;
    line.value = Json(value.to_raw());
    let expected = match (line.kind, &line.value) {
        (Kind::Counter, value) if sum(value).is_none() => "a whole number",
        (Kind::Set, value) if elements(value).is_none() => "a list",
        (Kind::MultiValue, value) if elements(value).is_none_or(|values| values.is_empty()) => {
            "a list of one value at least"
        }
        _ => return Ok(line),
    };
    Err(format!("'{}' is a {}, so its value must be {expected}", line.key, line.kind))
}

/// All that can be read in the cluster.
async fn standing(client: &Client) -> anyhow::Result<HashMap<String, EntryView>> {
    let mut all = HashMap::new();
    list(client, "", |keys| {
        // Where nodes gave a key two kinds at once, the first is the one that is read.
        for entry in keys {
            all.entry(entry.key.clone()).or_insert(entry);
        }
        Ok(())
    })
    .await?;
    Ok(all)
}

/// How keys are brought back.
struct Restorer {
    client: Client,
    /// What was there at the beginning, if that was asked for.
    standing: Option<HashMap<String, EntryView>>,
    overwrite: bool,
    dry_run: bool,
}

impl Restorer {
    async fn restore(&self, line: &Line) -> anyhow::Result<Restored> {
        let mut tries = 0;
        loop {
            tries += 1;
            match self.try_to(line, tries == 1).await {
                // Somebody has written there since it was looked at.
                Err(error) if has_changed(&error) && tries < TRIES => {}
                done => return done,
            }
        }
    }

    async fn try_to(&self, line: &Line, is_first: bool) -> anyhow::Result<Restored> {
        let Line { key, kind, value, expires_us } = line;
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_micros();
        let left = expires_us.map(|at| u128::from(at).saturating_sub(now) / 1_000);
        if left == Some(0) {
            return Ok(Restored::Ended);
        }
        let name = key_path(key);
        let there = match &self.standing {
            Some(standing) if is_first => standing.get(key).cloned(),
            _ => match self.client.get::<EntryView>(&format!("keys/{name}")).await {
                Ok(entry) => Some(entry),
                Err(error) if error.status() == Some(StatusCode::NOT_FOUND) => None,
                Err(error) => return Err(error.into()),
            },
        };
        if let Some(token) = line.revoked_token() {
            if there.is_none() && !self.dry_run {
                let body = RevokeBody { token: token.to_string() };
                self.client.send::<Value>(Method::POST, "revocations", Some(&body)).await?;
            }
            return Ok(if there.is_none() { Restored::Written } else { Restored::Kept });
        }
        let is_same_kind = there.as_ref().is_some_and(|entry| entry.kind == *kind);
        let standing = there.as_ref().filter(|_| is_same_kind).map(|entry| &entry.value);
        let (wanted, held) =
            (elements(value).unwrap_or_default(), standing.and_then(elements).unwrap_or_default());
        let adds = |from: &[Json], to: &[Json]| {
            from.iter().filter(|it| !to.contains(it)).cloned().collect::<Vec<_>>()
        };
        let (missing, surplus) = (adds(&wanted, &held), adds(&held, &wanted));
        let restored = match &there {
            None => Restored::Written,
            Some(_) if standing == Some(value) => return Ok(Restored::Kept),
            // A set gets what it lacks; the rest is taken out only if that is wanted.
            Some(_) if is_same_kind && *kind == Kind::Set && !self.overwrite => match missing.is_empty() {
                true => return Ok(Restored::Kept),
                false => Restored::Written,
            },
            Some(_) if self.overwrite => Restored::Replaced,
            Some(_) if is_same_kind => return Ok(Restored::Kept),
            Some(entry) => {
                bail!("it is a {} there, and a {kind} in the backup; --overwrite replaces it", entry.kind)
            }
        };
        if self.dry_run {
            return Ok(restored);
        }
        let mut condition = match &there {
            Some(entry) => (header::IF_MATCH, format!("\"{}\"", entry.version)),
            None => (header::IF_NONE_MATCH, "*".to_owned()),
        };
        if there.is_some() && !is_same_kind {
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
                let (wanted, standing) = (sum(value).unwrap_or(0), standing.and_then(sum).unwrap_or(0));
                let body = CounterBody { by: wanted.wrapping_sub(standing) };
                let path = format!("counters/{name}");
                self.client.send_with::<Value>(Method::POST, &path, &condition, Some(&body)).await?;
                return Ok(restored);
            }
        };
        let ttl_ms = left.map(|ms| u64::try_from(ms).unwrap_or(u64::MAX));
        let body = SetBody { value: value.clone(), ttl_ms, kind };
        self.client.send_with::<Value>(Method::PUT, &format!("keys/{name}"), &condition, Some(&body)).await?;
        Ok(restored)
    }
}

fn has_changed(error: &anyhow::Error) -> bool {
    let status = error.downcast_ref().and_then(ClientError::status);
    status == Some(StatusCode::PRECONDITION_FAILED)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_is_read_however_its_json_is_laid_out() {
        let value: Json = serde_json::from_str("1").expect("JSON");
        let line = |key: &str| Line {
            key: key.into(),
            kind: Kind::Register,
            value: value.clone(),
            expires_us: None,
        };
        let expected = vec![line("a"), line("b")];
        for text in [
            "{\"key\":\"a\",\"kind\":\"register\",\"value\":1}\n\n{\"key\":\"b\",\"kind\":\"register\",\"value\":1}\n\n",
            "{\n  \"key\": \"a\",\n  \"kind\": \"register\",\n  \"value\": 1\n}\n{\"key\":\"b\",\"kind\":\"register\",\"value\":1}",
            "[{\"key\":\"a\",\"kind\":\"register\",\"value\":1}, {\"key\":\"b\",\"kind\":\"register\",\"value\":1}]",
        ] {
            assert_eq!(parsed(text), Ok(expected.clone()), "{text}");
        }
        assert_eq!(parsed("\n"), Ok(Vec::new()));
    }

    #[test]
    fn what_cannot_be_restored_is_named_by_its_line() {
        for (text, expected) in [
            (
                "\n{\"key\":\"a\",\"kind\":\"counter\",\"value\":1.5}",
                "line 2 is not one of a backup: 'a' is a counter, so",
            ),
            ("{\"key\":\"a\",\"kind\":\"set\",\"value\":1}", "must be a list"),
            ("{\"key\":\"a\",\"kind\":\"multi-value\",\"value\":[]}", "one value at least"),
            ("{\"key\":\"a\",\"kind\":\"register\"}", "missing field `value`"),
            ("{\"key\":\"\",\"kind\":\"register\",\"value\":1}", "line 1"),
            ("{\"key\":\"rumormill:x\",\"kind\":\"register\",\"value\":1}", "a key of the nodes"),
            ("{}\n{}\n{}", "line 1 is not one of a backup: missing field `key`; line 2"),
            ("{\"key\":\"a\",\n\"kind\"", "what begins in line 1 is no JSON"),
        ] {
            let error = parsed(text).expect_err(text);
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
