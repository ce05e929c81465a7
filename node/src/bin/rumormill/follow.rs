//! Follows a node through its restarts, for commands that act on what it says. They are told only complete states of a node
//! that is ready: one that has just started lacks keys and members, which would look as if these were gone.

use crate::args::Target;
use crate::connect::{client, explain};
use rumormill_api::exact::{EntryView, WatchEvent};
use rumormill_core::Kind;
use rumormill_node::client::{Client, ClientError, WatchStream, query_value};
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::sleep;
use tracing::warn;

/// How long it waits before it asks the node again. A guess: a node starts in about that time.
const RECONNECT_PAUSE: Duration = Duration::from_millis(250);

/// A copy of some of a node's keys.
#[derive(Debug, Default)]
pub(crate) struct Mirror(BTreeMap<String, BTreeMap<Kind, Box<EntryView>>>);

impl Mirror {
    /// What a key reads. Where nodes gave it two kinds at once, the same one as `rumormill get`.
    pub(crate) fn entry(&self, key: &str) -> Option<&EntryView> {
        self.0.get(key)?.values().next().map(Box::as_ref)
    }

    pub(crate) fn entries(&self, prefix: &str) -> impl Iterator<Item = &EntryView> {
        let keys = self.0.range(prefix.to_owned()..).take_while(move |(key, _)| key.starts_with(prefix));
        keys.filter_map(|(key, _)| self.entry(key))
    }

    pub(crate) fn apply(&mut self, update: Update) {
        let WatchEvent { key, kind, entry, .. } = match update {
            Update::Snapshot(all) => return *self = all,
            Update::Change(event) => *event,
        };
        let mut kinds = self.0.remove(&key).unwrap_or_default();
        kinds.remove(&kind);
        kinds.extend(entry.map(|entry| (kind, Box::new(entry))));
        if !kinds.is_empty() {
            self.0.insert(key, kinds);
        }
    }
}

pub(crate) enum Update {
    /// All keys. It comes first, and again with each new connection.
    Snapshot(Mirror),
    Change(Box<WatchEvent>),
}

/// Follows the keys with a prefix, until asking again is of no use.
pub(crate) async fn keys(prefix: &str, target: &Target, mut tell: impl FnMut(Update)) -> anyhow::Error {
    let path = format!("watch?prefix={}&last_event_id=0", query_value(prefix));
    let mut snapshot = None;
    let on_event = |event, stream: &WatchStream| {
        match (event, &mut snapshot) {
            (None, _) => snapshot = Some(Mirror::default()),
            (Some(event), Some(snapshot)) => snapshot.apply(Update::Change(event)),
            (Some(event), None) => tell(Update::Change(event)),
        }
        // The first id comes with the end of the snapshot.
        if let Some(snapshot) = snapshot.take_if(|_| stream.last_event_id().is_some()) {
            tell(Update::Snapshot(snapshot));
        }
    };
    events(&path, target, on_event).await
}

/// Follows `watch/{path}`, each of whose events is a whole value, until asking again is of no use.
pub(crate) async fn values<T: DeserializeOwned>(
    path: &str,
    target: &Target,
    mut tell: impl FnMut(T),
) -> anyhow::Error {
    events(&format!("watch/{path}"), target, |value, _| value.map_or((), &mut tell)).await
}

async fn events<T: DeserializeOwned>(
    path: &str,
    target: &Target,
    mut tell: impl FnMut(Option<T>, &WatchStream),
) -> anyhow::Error {
    let mut was_connected = false;
    loop {
        // The key file is read each time, because the cluster's key may have been replaced.
        let client = match client(target) {
            Ok(client) => client,
            Err(error) => return error,
        };
        let why = match open(path, &client).await {
            Ok(Ok(mut stream)) => {
                was_connected = true;
                tell_return();
                loop {
                    match stream.next_as().await {
                        Ok(Some(event)) => tell(event, &stream),
                        Ok(None) => break format!("{} has ended the watch", target.url),
                        Err(error) => break error.to_string(),
                    }
                }
            }
            Ok(Err(not_ready)) => not_ready,
            Err(error @ ClientError::Untrusted { .. }) if !was_connected => return explain(error),
            Err(error) if error.status().is_some_and(|it| it.is_client_error()) => return explain(error),
            Err(error) => error.to_string(),
        };
        tell_outage(&why);
        sleep(RECONNECT_PAUSE).await;
    }
}

/// The stream, or why the node is not ready.
async fn open(path: &str, client: &Client) -> Result<Result<WatchStream, String>, ClientError> {
    if let Err(why) = client.readiness().await? {
        return Ok(Err(why));
    }
    let stream = client.follow(path, None).await?;
    // It may have been restarted between the two requests.
    Ok(client.readiness().await?.map(|()| stream))
}

/// Says why the node cannot be followed: each reason once for an outage, however many watches meet it.
pub(crate) fn tell_outage(why: &str) {
    if told_reasons().insert(why.to_owned()) {
        warn!("{why}; waiting for the node");
    }
}

/// Says that the outage is over, if there was one.
pub(crate) fn tell_return() {
    if !std::mem::take(&mut *told_reasons()).is_empty() {
        // At the level of the outage, so that whoever saw that sees this.
        warn!("the node is back");
    }
}

/// A process follows one node, and has one log.
fn told_reasons() -> MutexGuard<'static, BTreeSet<String>> {
    static TOLD: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    TOLD.lock().unwrap_or_else(PoisonError::into_inner)
}
