//! Watch streams that reconnect across node restarts, for commands that act on changes.
//!
//! Callers receive only complete snapshots from a node that is ready. A node that has just started may be
//! missing keys and members, which would otherwise look like deletions.

use crate::args::TargetNode;
use crate::support::connect::{client, explain_client_error, has_problem_type};
use rumormill_api::exact::{EntryView, WatchEvent};
use rumormill_api::prefix::END_OF_KEY;
use rumormill_api::{Catalog, InstanceView, NOT_CHECKED};
use rumormill_core::Kind;
use rumormill_node::client::{ClientError, RECONNECT_PAUSE, WatchStream, query_value, retry_connecting};
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::sleep;
use tracing::warn;

/// Time after which a watch of forbidden keys is retried. A leaf's grant can change.
const FORBIDDEN_PAUSE: Duration = Duration::from_secs(5);

/// A local copy of the keys under one prefix.
#[derive(Debug, Default)]
pub(crate) struct KeyMirror {
    keys: BTreeMap<String, BTreeMap<Kind, Box<EntryView>>>,
    /// The included prefixes, if the token's scope or a leaf's grant omits a part of the watched one.
    limited_to: Option<Vec<String>>,
    /// The [parts](rumormill_api::prefix::is_in_part) in which a leaf omits keys because of their kind.
    omitted_parts: Vec<String>,
    /// The node's reason, if it includes no keys.
    pub(crate) refusal: Option<String>,
}

impl KeyMirror {
    /// Returns the entry for `key`. If concurrent writes gave the key several kinds, returns the same entry
    /// as `rumormill get`.
    pub(crate) fn entry(&self, key: &str) -> Option<&EntryView> {
        self.keys.get(key)?.values().next().map(Box::as_ref)
    }

    pub(crate) fn entries<'a>(&'a self, prefix: &str) -> impl Iterator<Item = &'a EntryView> {
        let keys = self.keys.range(prefix.to_owned()..).take_while(move |(key, _)| key.starts_with(prefix));
        keys.filter_map(|(key, _)| self.entry(key))
    }

    /// Returns `true` if the node sends all keys with this prefix, which must be within the watched one.
    pub(crate) fn includes_all(&self, prefix: &str) -> bool {
        self.limited_to.as_ref().is_none_or(|parts| parts.iter().any(|part| prefix.starts_with(part)))
    }

    /// Returns `true` if the node sends at least a part of the keys with this prefix.
    pub(crate) fn includes_any(&self, prefix: &str) -> bool {
        self.includes_all(prefix) || self.limited_to.iter().flatten().any(|part| part.starts_with(prefix))
    }

    /// Returns `true` if a leaf may omit a set, a counter or a multi-value register in this part.
    pub(crate) fn may_omit_any(&self, part: &str) -> bool {
        let is_present_key = part.strip_suffix(END_OF_KEY).is_some_and(|key| self.entry(key).is_some());
        let overlaps = |omitted: &String| omitted.starts_with(part) || part.starts_with(omitted);
        !is_present_key && self.omitted_parts.iter().any(overlaps)
    }

    pub(crate) fn apply(&mut self, update: KeyUpdate) {
        let WatchEvent { key, kind, entry, .. } = match update {
            KeyUpdate::Snapshot(all) => return *self = all,
            KeyUpdate::Change(event) => *event,
        };
        let mut kinds = self.keys.remove(&key).unwrap_or_default();
        kinds.remove(&kind);
        kinds.extend(entry.map(|entry| (kind, Box::new(entry))));
        if !kinds.is_empty() {
            self.keys.insert(key, kinds);
        }
    }
}

pub(crate) enum KeyUpdate {
    /// All keys under the prefix. This is the first update on every connection.
    Snapshot(KeyMirror),
    Change(Box<WatchEvent>),
}

/// The members and services that a node knows.
pub(crate) struct ClusterView {
    pub(crate) catalog: Catalog,
    /// Whether the node is a leaf, which knows only itself.
    pub(crate) is_partial: bool,
}

/// Watches the keys under `prefix` and passes each update to `emit`. Unless `only` is empty, the node may omit the keys that
/// start with none of its prefixes. Returns only on an error that retrying cannot fix.
pub(crate) async fn watch_keys(
    prefix: &str,
    only: &[String],
    target: &TargetNode,
    mut emit: impl FnMut(KeyUpdate),
) -> anyhow::Error {
    let path = format!("watch?prefix={}&last_event_id=0", query_value(prefix));
    let mut snapshot = None;
    let on_event = |event, stream: &WatchStream| {
        match (event, &mut snapshot) {
            (None, _) => {
                let limited_to = stream.limited_to().map(<[String]>::to_vec);
                let omitted_parts = stream.omitted_parts().to_vec();
                snapshot = Some(KeyMirror { limited_to, omitted_parts, ..KeyMirror::default() });
            }
            (Some(event), Some(snapshot)) => snapshot.apply(KeyUpdate::Change(event)),
            (Some(event), None) => emit(KeyUpdate::Change(event)),
        }
        // The first event ID marks the end of the snapshot.
        if let Some(snapshot) = snapshot.take_if(|_| stream.last_event_id().is_some()) {
            emit(KeyUpdate::Snapshot(snapshot));
        }
    };
    let error = watch_events(&path, only, target, on_event).await;
    if prefix.is_empty() { error } else { error.context(format!("failed to watch the prefix '{prefix}'")) }
}

/// Like [`watch_keys`], but emits a mirror that includes no keys while the token's scope or a leaf's grant forbids them all.
pub(crate) async fn watch_permitted_keys(
    prefix: &str,
    only: &[String],
    target: &TargetNode,
    mut emit: impl FnMut(KeyUpdate),
) -> anyhow::Error {
    loop {
        let error = watch_keys(prefix, only, target, &mut emit).await;
        let is_forbidden =
            |error: &&ClientError| has_problem_type(error, "scope") || has_problem_type(error, "leaf");
        let Some(forbidden) = error.downcast_ref().filter(is_forbidden) else { return error };
        let refusal = Some(forbidden.to_string());
        emit(KeyUpdate::Snapshot(KeyMirror {
            limited_to: Some(Vec::new()),
            refusal,
            ..KeyMirror::default()
        }));
        sleep(FORBIDDEN_PAUSE).await;
    }
}

/// Watches `watch/{path}`, a stream in which every event is a complete value, and passes each value to
/// `emit`. Returns only on an error that retrying cannot fix.
pub(crate) async fn watch_values<T: DeserializeOwned>(
    path: &str,
    target: &TargetNode,
    mut emit: impl FnMut(T),
) -> anyhow::Error {
    watch_events(&format!("watch/{path}"), &[], target, |value, _| value.map_or((), &mut emit)).await
}

/// Watches the members and services and passes each view to `emit`. Returns only on an error that retrying cannot
/// fix.
///
/// A restart of the node is hidden. Views in which it is leaving are skipped, and afterwards its instances keep their
/// previous health until their first check has a result.
pub(crate) async fn watch_cluster(target: &TargetNode, mut emit: impl FnMut(ClusterView)) -> anyhow::Error {
    let mut local: Vec<InstanceView> = Vec::new();
    let on_view = |view: Option<Catalog>, stream: &WatchStream| {
        let Some(mut view) = view else { return };
        let Some(node) = view.members.iter().find(|member| member.is_self && member.status.is_active())
        else {
            return;
        };
        let previous = std::mem::take(&mut local);
        for instance in view.instances.iter_mut().filter(|instance| instance.node == node.id) {
            if instance.reason == NOT_CHECKED
                && let Some(old) = previous.iter().find(|old| old.id == instance.id)
            {
                instance.health = old.health;
                instance.reason = old.reason.clone();
            }
            local.push(instance.clone());
        }
        emit(ClusterView { catalog: view, is_partial: stream.limited_to().is_some() });
    };
    watch_events("watch/cluster", &[], target, on_view).await
}

async fn watch_events<T: DeserializeOwned>(
    path: &str,
    only: &[String],
    target: &TargetNode,
    mut emit: impl FnMut(Option<T>, &WatchStream),
) -> anyhow::Error {
    let mut was_connected = false;
    let mut latest_client = match client(target) {
        Ok(client) => client,
        Err(error) => return error,
    };
    loop {
        let connect = || {
            // The default key file may have been created, or the CA file renewed, since the last attempt.
            if let Ok(renewed) = client(target) {
                latest_client = renewed;
            }
            let client = latest_client.clone();
            async move { client.follow_if_ready(path, only).await }
        };
        let on_failure = |error: &ClientError| match error {
            ClientError::Untrusted { .. } | ClientError::Route { .. } if !was_connected => {
                ControlFlow::Break(())
            }
            _ => log_failed_attempt(error),
        };
        let mut stream = match retry_connecting(connect, on_failure).await {
            Ok(stream) => stream,
            Err(error) => return explain_client_error(error),
        };
        was_connected = true;
        log_recovery();
        let why = loop {
            match stream.next_as().await {
                Ok(Some(event)) => emit(event, &stream),
                Ok(None) => break format!("{} closed the watch stream", target.url),
                Err(error) => break error.to_string(),
            }
        };
        log_outage(&why);
        sleep(RECONNECT_PAUSE).await;
    }
}

/// Logs a failed attempt to reconnect, and continues with the next one.
pub(crate) fn log_failed_attempt(error: &ClientError) -> ControlFlow<()> {
    log_outage(&error.to_string());
    ControlFlow::Continue(())
}

/// Logs why the node is unavailable. Each distinct reason is logged once per outage, regardless of the number
/// of watches.
pub(crate) fn log_outage(why: &str) {
    if logged_outage_reasons().insert(why.to_owned()) {
        warn!("{why}; waiting for the node");
    }
}

/// Logs the end of the current outage, if there is one.
pub(crate) fn log_recovery() {
    if !std::mem::take(&mut *logged_outage_reasons()).is_empty() {
        // Use the same level as for the outage, so that a log filter shows both messages or neither.
        warn!("reconnected to the node");
    }
}

/// Returns the reasons logged during the current outage. The set is global because a process watches only one
/// node.
fn logged_outage_reasons() -> MutexGuard<'static, BTreeSet<String>> {
    static LOGGED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    LOGGED.lock().unwrap_or_else(PoisonError::into_inner)
}
