//! The endpoint `/v1/kv`.

use super::answer::QueryResponse;
use super::context::ConsulContext;
use super::error::Error;
use super::index;
use super::item::{self, KvItem};
use super::listing::{KeyListing, ListingFormat};
use super::params::Params;
use super::unsupported;
use crate::handle::NodeHandle;
use crate::observability::subscription::Subscription;
use crate::read::{ReadInterrupted, ScopedReader};
use crate::runtime::events::WatchFrom;
use crate::write::{ChangeError, Condition};
use axum::http::StatusCode;
use futures_util::{Stream, stream};
use rumormill_agent::keys::write::ValidatedChange;
use rumormill_agent::request::{ConfirmError, ConfirmedWrite, WriteKey};
use rumormill_core::store::{Key, Value};
use serde_json::json;
use std::sync::Arc;

/// A read of one key or a prefix.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum KvRead {
    Entry(Key),
    Raw(Key),
    Listing(KeyListing),
}

/// Returns `true` if a read with these parameters applies to a prefix instead of one key.
pub(super) fn is_listing(params: &Params) -> bool {
    params.has("keys") || params.has("recurse")
}

impl KvRead {
    pub(super) fn parse(name: String, params: &Params, reader: &ScopedReader) -> Result<Self, Error> {
        if !is_listing(params) {
            return Ok(if params.has("raw") {
                Self::Raw(parse_key(&name)?)
            } else {
                Self::Entry(parse_key(&name)?)
            });
        }
        reader.node().require_mirrored_prefix(&name).map_err(Error::denied)?;
        let separator = params.get("separator").filter(|text| !text.is_empty()).map(str::to_owned);
        let form =
            if params.has("keys") { ListingFormat::Names { separator } } else { ListingFormat::Entries };
        Ok(Self::Listing(KeyListing::new(reader, name, form)))
    }

    pub(super) async fn evaluate(&self, reader: &ScopedReader) -> Result<QueryResponse, ReadInterrupted> {
        let key = match self {
            Self::Entry(key) | Self::Raw(key) => key,
            Self::Listing(listing) => return QueryResponse::of_listing(listing, reader).await,
        };
        let item = reader.entry::<KvItem>(key).await?;
        reader.node().require_mirrored_key(key.as_str()).map_err(|_| ReadInterrupted::Withdrawn)?;
        Ok(match item {
            None => QueryResponse::not_found(index::fingerprint(&item::fingerprint_path(key.as_str()), &[])),
            Some(item) if matches!(self, Self::Raw(_)) => QueryResponse::raw(item.fingerprint(), item.value),
            Some(item) => QueryResponse::json(item.fingerprint(), &json!([item.to_json()])),
        })
    }

    /// Returns a stream that yields after one or more of the keys have changed. It does not end.
    pub(super) async fn changes(
        &self,
        reader: &ScopedReader,
    ) -> Result<impl Stream<Item = ()> + use<>, ReadInterrupted> {
        let selection = match self {
            Self::Entry(key) | Self::Raw(key) => reader.select(key.as_str()),
            Self::Listing(listing) => listing.selection().clone(),
        };
        let subscription = reader.subscribe(&selection, WatchFrom::Now).await?.subscription;
        let changes = KeyChanges { read: self.clone(), subscription };
        Ok(stream::unfold(changes, async |changes: KeyChanges| {
            changes.wait().await;
            Some(((), changes))
        }))
    }
}

/// A subscription to the keys of a read.
struct KeyChanges {
    read: KvRead,
    subscription: Arc<Subscription>,
}

impl KeyChanges {
    async fn wait(&self) {
        // The subscription for a key also reports the longer keys that start with it.
        let is_relevant = |changed: &Key| match &self.read {
            KvRead::Entry(key) | KvRead::Raw(key) => changed == key,
            KvRead::Listing(_) => true,
        };
        loop {
            self.subscription.changed().await;
            let changes = self.subscription.take_changes();
            if changes.is_overrun
                || changes.queued_key_changes.keys().any(|(changed, _)| is_relevant(changed))
            {
                return;
            }
        }
    }
}

/// Writes a key through `node`. Returns `false` if the `cas` condition is not met.
pub(super) async fn put_key(
    context: &ConsulContext,
    node: &NodeHandle,
    name: &str,
    params: &Params,
    body: &[u8],
) -> Result<bool, Error> {
    unsupported::check_write_params(params, context.allows_cas)?;
    let is_durable = params.boolean("durable")?;
    let key = parse_key(name)?;
    // Store text as a JSON string, so that the dashboard and templates can use it. Escapes may make it too long.
    let text = str::from_utf8(body).ok().and_then(|text| Value::text(text).ok());
    let value = text.map_or_else(|| Value::bytes(body), Ok).map_err(ChangeError::from)?;
    let Some(condition) = condition_for_cas(node, &key, parse_cas_index(params)?).await? else {
        return Ok(false);
    };
    write(node, &key, ValidatedChange::Set(value, None), condition, is_durable).await
}

/// Deletes a key or a prefix through `node`. Returns `false` if the key exists and the `cas` condition is not met.
pub(super) async fn delete(
    context: &ConsulContext,
    node: &NodeHandle,
    name: &str,
    params: &Params,
) -> Result<bool, Error> {
    unsupported::check_write_params(params, context.allows_cas)?;
    let is_durable = params.boolean("durable")?;
    let cas = parse_cas_index(params)?;
    // The whole prefix has been authorised, and a delete that has started is completed.
    let reader = ScopedReader::unrestricted(node);
    if params.has("recurse") {
        if cas.is_some() {
            return Err(Error::invalid("cas applies to one key and cannot be combined with recurse"));
        }
        let mut items = KeyListing::new(&reader, name.to_owned(), ListingFormat::Entries).start_pass(&reader);
        while !items.is_done() {
            for item in items.next_page().await? {
                write(node, &item.key, ValidatedChange::Delete, Condition::Always, Some(false)).await?;
            }
        }
        // All deletes share one wait, which a failing disk therefore cannot interrupt.
        if is_durable.unwrap_or(node.0.is_durable) {
            node.flush().await.map_err(|error| Error::new(StatusCode::INSUFFICIENT_STORAGE, error))?;
        }
        return Ok(true);
    }
    let key = parse_key(name)?;
    match condition_for_cas(node, &key, cas).await? {
        Some(condition) => write(node, &key, ValidatedChange::Delete, condition, is_durable).await,
        None => Ok(reader.entry::<KvItem>(&key).await?.is_none()),
    }
}

async fn write(
    node: &NodeHandle,
    key: &Key,
    change: ValidatedChange,
    condition: Condition,
    is_durable: Option<bool>,
) -> Result<bool, Error> {
    let write = WriteKey { key: key.to_string(), change, condition };
    match node.request(ConfirmedWrite { write, is_durable, acks: None }).await {
        Ok(_) => Ok(true),
        Err(ConfirmError::Change(ChangeError::PreconditionFailed { .. })) => Ok(false),
        Err(ConfirmError::Change(error)) => Err(error.into()),
        Err(error) => Err(Error::invalid(error)),
    }
}

fn parse_cas_index(params: &Params) -> Result<Option<u64>, Error> {
    let text = params.has("cas").then(|| params.get("cas").unwrap_or_default());
    let invalid =
        |_| Error::invalid("invalid value for cas; send the key's ModifyIndex, or 0 to create the key");
    text.map(str::parse).transpose().map_err(invalid)
}

/// Translates `cas` to a native condition. Returns `None` if it is already known not to be met.
async fn condition_for_cas(
    node: &NodeHandle,
    key: &Key,
    cas: Option<u64>,
) -> Result<Option<Condition>, Error> {
    let expected = match cas {
        None => return Ok(Some(Condition::Always)),
        Some(0) => return Ok(Some(Condition::Absent)),
        Some(index) => index as u32,
    };
    // Read the version first. The write then fails if the key changes at any later time.
    let Some(entry) = node.entry_view(key.as_str()).await? else { return Ok(None) };
    let item = ScopedReader::unrestricted(node).entry::<KvItem>(key).await?;
    let is_met = item.is_some_and(|item| item.fingerprint() == expected);
    Ok(is_met.then(|| Condition::OneOf(vec![entry.version])))
}

fn parse_key(name: &str) -> Result<Key, Error> {
    Key::new(name).map_err(Error::invalid)
}
