//! Purges the earlier values of keys from the history, and from the copies that rollouts have made.

use super::session::{Request, Session, call, require_ready};
use crate::agent::Agent;
use crate::error::FlushError;
use crate::fleet::{purge_chunks, responses_about};
use crate::history::HistoryError;
use crate::history::purge_plan::{PurgeCounts, PurgePlanner};
use crate::keys::reserved::{apply_write, is_reserved};
use crate::keys::write::{self, ChangeError};
use rumormill_api::history::{PrefixPurgeView, PurgeView};
use rumormill_api::prefix::Prefix;
use rumormill_core::Instant;
use rumormill_core::store::Key;
use rumormill_rollout::{self as rollout, Status, planned_keys};

/// Purges one key.
#[derive(Debug, Clone)]
pub struct PurgeKey {
    pub key: String,
}

impl Request for PurgeKey {
    type Response = PurgeView;
    type Error = HistoryError;

    async fn run<S: Session>(self, session: S) -> Result<PurgeView, HistoryError> {
        let Purged { counts, staged_keys, chunk_count } =
            purge(&session, PurgePlanner::for_key(&write::parse_client_key(&self.key)?)).await?;
        let mut view = PurgeView::default();
        view.key = self.key;
        view.purged = counts.removed_versions;
        view.chunks = Some(chunk_count);
        view.has_value = counts.keys_with_value > 0;
        view.has_staged_value = Some(!staged_keys.is_empty());
        Ok(view)
    }
}

/// Purges all keys that start with a prefix.
#[derive(Debug, Clone)]
pub struct PurgePrefix {
    pub prefix: String,
}

impl Request for PurgePrefix {
    type Response = PrefixPurgeView;
    type Error = HistoryError;

    async fn run<S: Session>(self, session: S) -> Result<PrefixPurgeView, HistoryError> {
        check_purged_prefix(&self.prefix)?;
        let Purged { counts, staged_keys, chunk_count } =
            purge(&session, PurgePlanner::for_prefix(&self.prefix)).await?;
        let mut view = PrefixPurgeView::default();
        view.prefix = self.prefix;
        view.purged = counts.removed_versions;
        view.chunks = Some(chunk_count);
        view.values = counts.keys_with_value;
        view.staged_keys = Some(staged_keys);
        Ok(view)
    }
}

struct Purged {
    counts: PurgeCounts,
    /// The keys whose running rollouts keep their values.
    staged_keys: Vec<String>,
    chunk_count: u64,
}

async fn purge(session: &impl Session, mut planner: PurgePlanner) -> Result<Purged, HistoryError> {
    require_ready(session).await?;
    let mut has_more = true;
    while has_more {
        (has_more, planner) =
            call(session, move |agent, _| (planner.examine_next_keys(agent.engine.state()), planner)).await?;
    }
    let purged = call(session, move |agent, now| {
        agent.require_member()?;
        let counts = planner.apply(&mut agent.engine, agent.history.as_deref(), now)?;
        let mut purged = Purged { counts, staged_keys: Vec::new(), chunk_count: 0 };
        purge_reserved_keys(&planner, &mut purged, agent, now);
        Ok::<_, ChangeError>(purged)
    });
    let purged = purged.await??;
    wait_for_purge_on_disk(session, purged.counts.removal_count_to_save).await?;
    Ok(purged)
}

/// Removes the copies of the purged values from the reserved keys.
fn purge_reserved_keys(planner: &PurgePlanner, purged: &mut Purged, agent: &mut Agent, now: Instant) {
    let prefix = &planner.key_or_prefix;
    let is_purged = |key: &Key| planner.includes(key);
    purged.staged_keys = erase_rollouts(prefix, is_purged, agent, now);
    for response in responses_about(is_purged, agent.engine.state()) {
        agent.engine.delete(&response, now);
    }
    purged.chunk_count = purge_chunks(prefix, is_purged, &mut agent.engine, now);
}

/// Waits until the store's changes are on disk, and the history file includes this number of removals.
async fn wait_for_purge_on_disk(session: &impl Session, removal_count: u64) -> Result<(), HistoryError> {
    let mut saved = session.flush().await;
    if saved.is_ok() {
        saved = session.wait_for_history_rewrite(removal_count).await;
    }
    match saved {
        Ok(()) | Err(FlushError::NoDisk) => Ok(()),
        Err(FlushError::Refused(reason)) => Err(HistoryError::PurgeNotSaved { reason }),
        Err(FlushError::Stopped(stopped)) => Err(stopped.into()),
    }
}

/// Erases the rollouts of the keys under `prefix` for which `is_purged` is `true`, without waiting for their writers.
/// Returns the keys whose staged values remain, because their rollouts are running.
fn erase_rollouts(
    prefix: &str,
    is_purged: impl Fn(&Key) -> bool,
    agent: &mut Agent,
    now: Instant,
) -> Vec<String> {
    let engine = &mut agent.engine;
    let mut staged = Vec::new();
    for key in planned_keys(engine.state(), prefix).into_iter().filter(&is_purged) {
        for write in rollout::purge(&key, engine.state(), now) {
            apply_write(write, engine, now);
        }
        if Status::read(engine.state(), &key).is_some_and(|status| status.is_running()) {
            staged.push(key.to_string());
        }
    }
    agent.fleet.rollouts.erase_output_now(engine, agent.history.as_deref(), now);
    staged
}

fn check_purged_prefix(prefix: &str) -> Result<(), HistoryError> {
    if is_reserved(prefix) {
        return Err(ChangeError::Own.into());
    }
    let reason = match Prefix::new(prefix) {
        Err(error) => error.to_string(),
        Ok(_) if prefix.is_empty() => {
            "the prefix must not be empty, because that would purge every key".to_owned()
        }
        Ok(_) => return Ok(()),
    };
    Err(HistoryError::InvalidPrefix { reason })
}
