//! The endpoint `/v1/kv`.

use super::answer::Answer;
use super::context::Context;
use super::error::Error;
use super::index::{self, Index};
use super::params::Params;
use super::store::{Item, Scope};
use super::unsupported;
use crate::handle::{NodeHandle, Stopped};
use crate::trust;
use crate::write::{ChangeError, Checked, Condition, OWN_PREFIX};
use data_encoding::BASE64;
use rumormill_core::store::{Key, Value};
use serde_json::json;

/// A read of one key or a prefix.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Read {
    Entry(Key),
    Raw(Key),
    Entries(Listing),
    Names { listing: Listing, separator: Option<String> },
}

/// The keys that have a prefix and are visible to a client.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Listing {
    prefix: String,
    /// The parts of the prefix that are in the client's scope. Blocking queries share a result only if these are equal.
    visible: Vec<String>,
}

impl Listing {
    fn new(prefix: String, scope: &trust::Scope) -> Self {
        Self { visible: scope.narrow(&prefix), prefix }
    }
}

/// Returns `true` if a read with these parameters applies to a prefix instead of one key.
pub(super) fn is_listing(params: &Params) -> bool {
    params.has("keys") || params.has("recurse")
}

impl Read {
    pub(super) fn parse(name: String, params: &Params, scope: &trust::Scope) -> Result<Self, Error> {
        if !is_listing(params) {
            return Ok(if params.has("raw") { Self::Raw(key(&name)?) } else { Self::Entry(key(&name)?) });
        }
        let (listing, separator) = (Listing::new(name, scope), params.get("separator").map(str::to_owned));
        Ok(if params.has("keys") { Self::Names { listing, separator } } else { Self::Entries(listing) })
    }

    pub(super) fn scope(&self) -> Scope {
        match self {
            Self::Entry(key) | Self::Raw(key) => Scope::Key(key.clone()),
            Self::Entries(listing) | Self::Names { listing, .. } => Scope::Prefix(listing.prefix.clone()),
        }
    }

    pub(super) async fn evaluate(&self, node: &NodeHandle) -> Result<Answer, Stopped> {
        match self {
            Self::Entry(key) | Self::Raw(key) => Ok(match node.item(key).await? {
                None => Answer::not_found(fingerprint(key.as_str(), &[])),
                Some(item) if matches!(self, Self::Raw(_)) => {
                    Answer::raw(item_fingerprint(&item), item.value)
                }
                Some(item) => Answer::json(item_fingerprint(&item), &json!([entry(&item)])),
            }),
            Self::Entries(listing) => {
                let mut entries = Vec::new();
                let fingerprint = list(node, listing, |item| entries.push(entry(&item))).await?;
                Ok(match entries.is_empty() {
                    true => Answer::not_found(fingerprint),
                    false => Answer::json(fingerprint, &entries.into()),
                })
            }
            Self::Names { listing, separator } => {
                let (prefix, mut names) = (&listing.prefix, Vec::new());
                let name = |item: Item| cut(item.key.as_str(), prefix.len(), separator.as_deref()).to_owned();
                let fingerprint = list(node, listing, |item| names.push(name(item))).await?;
                names.dedup();
                Ok(match names.is_empty() && !prefix.is_empty() {
                    true => Answer::not_found(fingerprint),
                    false => Answer::json(fingerprint, &names.into()),
                })
            }
        }
    }
}

/// Writes a key through `node`. Returns `false` if the `cas` condition is not met.
pub(super) async fn put(
    context: &Context,
    node: &NodeHandle,
    name: &str,
    params: &Params,
    body: &[u8],
) -> Result<bool, Error> {
    unsupported::check_write(params, context.allows_cas)?;
    let key = key(name)?;
    // Store text as a JSON string, so that the dashboard and templates can use it. Escapes may make it too long.
    let text = str::from_utf8(body).ok().and_then(|text| Value::text(text).ok());
    let value = text.map_or_else(|| Value::bytes(body), Ok).map_err(ChangeError::from)?;
    let Some(condition) = condition(node, &key, cas(params)?).await? else { return Ok(false) };
    write(node, &key, Checked::Set(value, None), condition).await
}

/// Deletes a key or a prefix through `node`. Returns `false` if the key exists and the `cas` condition is not met.
pub(super) async fn delete(
    context: &Context,
    node: &NodeHandle,
    name: &str,
    params: &Params,
) -> Result<bool, Error> {
    unsupported::check_write(params, context.allows_cas)?;
    let cas = cas(params)?;
    if params.has("recurse") {
        if cas.is_some() {
            return Err(Error::invalid("cas applies to one key and cannot be combined with recurse"));
        }
        let mut keys = Vec::new();
        list(node, &Listing::new(name.to_owned(), &trust::Scope::ALL), |item| keys.push(item.key)).await?;
        for key in keys {
            write(node, &key, Checked::Delete, Condition::Always).await?;
        }
        return Ok(true);
    }
    let key = key(name)?;
    match condition(node, &key, cas).await? {
        Some(condition) => write(node, &key, Checked::Delete, condition).await,
        None => Ok(node.item(&key).await?.is_none()),
    }
}

async fn write(node: &NodeHandle, key: &Key, change: Checked, condition: Condition) -> Result<bool, Error> {
    match node.change_checked(key.as_str(), change, condition).await {
        Ok(_) => Ok(true),
        Err(ChangeError::PreconditionFailed { .. }) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

fn cas(params: &Params) -> Result<Option<u64>, Error> {
    let text = params.has("cas").then(|| params.get("cas").unwrap_or_default());
    let invalid =
        |_| Error::invalid("invalid value for cas; send the key's ModifyIndex, or 0 to create the key");
    text.map(str::parse).transpose().map_err(invalid)
}

/// Translates `cas` to a native condition. Returns `None` if it is already known not to be met.
async fn condition(node: &NodeHandle, key: &Key, cas: Option<u64>) -> Result<Option<Condition>, Stopped> {
    let expected = match cas {
        None => return Ok(Some(Condition::Always)),
        Some(0) => return Ok(Some(Condition::Absent)),
        Some(index) => index as u32,
    };
    // Read the version first. The write then fails if the key changes at any later time.
    let Some(entry) = node.entry_view(key.as_str()).await? else { return Ok(None) };
    let is_met = node.item(key).await?.is_some_and(|item| item_fingerprint(&item) == expected);
    Ok(is_met.then(|| Condition::OneOf(vec![entry.version])))
}

/// Calls `each` for the items under a prefix, and returns their fingerprint. Reserved keys are included only if the
/// prefix names them, so that clients can export, import and delete the whole store.
async fn list(node: &NodeHandle, listing: &Listing, mut each: impl FnMut(Item)) -> Result<u32, Stopped> {
    let (Listing { prefix, visible }, mut content) = (listing, Vec::new());
    let mut visit = |item: Item| {
        if prefix.starts_with(OWN_PREFIX) || !item.key.as_str().starts_with(OWN_PREFIX) {
            content.extend(item.key.as_str().bytes().chain([0]).chain(item.version.to_le_bytes()));
            each(item);
        }
    };
    for part in visible {
        node.for_each_item(part, &mut visit).await?;
    }
    Ok(fingerprint(prefix, &content))
}

/// Cuts a name after the first separator that follows the prefix.
fn cut<'a>(name: &'a str, prefix_len: usize, separator: Option<&str>) -> &'a str {
    let end = separator.and_then(|separator| Some(name[prefix_len..].find(separator)? + separator.len()));
    end.map_or(name, |end| &name[..prefix_len + end])
}

fn key(name: &str) -> Result<Key, Error> {
    Key::new(name).map_err(Error::invalid)
}

fn entry(item: &Item) -> serde_json::Value {
    json!({
        "Key": item.key,
        "Value": (!item.value.is_empty()).then(|| BASE64.encode(&item.value)),
        "Flags": 0,
        "LockIndex": 0,
        "CreateIndex": 1,
        "ModifyIndex": Index::first(item_fingerprint(item)).get(),
    })
}

/// Returns the fingerprint for both `ModifyIndex` and `X-Consul-Index`, because clients pass either one to `cas`.
fn item_fingerprint(item: &Item) -> u32 {
    fingerprint(item.key.as_str(), &item.version.to_le_bytes())
}

fn fingerprint(name: &str, content: &[u8]) -> u32 {
    index::fingerprint(&format!("/v1/kv/{name}"), content)
}
