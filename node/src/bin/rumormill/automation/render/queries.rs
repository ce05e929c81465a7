//! The data that template functions request, in a form that can pass between processes.

use super::guesses::{DEFAULT_GUESS, Guess};
use super::sources::TemplateData;
use super::watch_plan::exactly;
use rumormill_api::exact::EntryView;
use rumormill_api::{Catalog, InstanceView, MemberView};
use rumormill_core::Address;
use rumormill_node::cluster::select;
use rumormill_node::owners::owners;
use serde::{Deserialize, Serialize};
use serde_json::json;
use serde_json::value::RawValue;
use std::sync::Arc;

/// Maximum number of entries in a guessed listing, which a pass can repeat many times.
const GUESSED_ENTRIES_MAX: usize = 64;

/// Responds to the reads of a template.
pub(super) type Reader = Arc<dyn Fn(Read) -> Arc<Response> + Send + Sync>;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Read {
    pub(super) query: Query,
    /// Whether the output depends on the response, so that its data must be loaded and watched.
    pub(super) is_recorded: bool,
}

/// A call of the template function with the same name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Query {
    Key(String),
    Keys(String),
    Service(String),
    Services,
    Members,
    Node,
    Owners { key: String, count: usize },
}

#[derive(Serialize, Deserialize)]
pub(super) enum Response {
    Entries(Vec<Entry>),
    Cluster(serde_json::Value),
    /// The members and services are not loaded yet.
    NotLoaded,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) key: String,
    pub(super) value: Box<RawValue>,
}

impl Query {
    /// Makes the render fail if the node sends only a part of the response.
    pub(super) fn require_complete_response(&self, data: &mut TemplateData) {
        match self {
            Self::Node => {}
            Self::Key(key) => data.require_all_keys(&exactly(key)),
            Self::Keys(prefix) => data.require_all_keys(prefix),
            Self::Service(_) | Self::Services | Self::Members | Self::Owners { .. } => {
                data.require_whole_cluster()
            }
        }
    }

    /// Returns a substitute for the response, if its keys are not loaded yet.
    pub(super) fn guess(&self, data: &mut TemplateData) -> Option<Response> {
        let (Self::Key(name) | Self::Keys(name)) = self else { return None };
        match (self, data.guess_unless_loaded(name, matches!(self, Self::Key(_)))?) {
            (Self::Key(_), Guess::Like(similar)) => Some(list_entries(data.loaded_entry(&similar))),
            (Self::Key(_), Guess::Default) => {
                let value = RawValue::from_string(DEFAULT_GUESS.to_owned()).expect("valid JSON");
                Some(Response::Entries(vec![Entry { key: name.clone(), value }]))
            }
            (_, Guess::Like(similar)) => {
                let renamed = |entry: &EntryView| Entry {
                    key: format!("{name}{}", &entry.key[similar.len()..]),
                    value: entry.value.0.clone(),
                };
                Some(Response::Entries(
                    data.loaded_entries(&similar).take(GUESSED_ENTRIES_MAX).map(renamed).collect(),
                ))
            }
            (_, Guess::Default) => None,
        }
    }

    pub(super) fn run(&self, data: &mut TemplateData) -> Response {
        match self {
            Self::Key(key) => list_entries(data.entry(key)),
            Self::Keys(prefix) => list_entries(data.entries(prefix)),
            Self::Service(name) => read_catalog(data.cluster(), |catalog| {
                select(name, catalog).iter().map(instance_to_json).collect()
            }),
            Self::Services => read_catalog(data.cluster(), |catalog| {
                catalog.instances.iter().map(instance_to_json).collect()
            }),
            Self::Members => {
                read_catalog(data.cluster(), |catalog| catalog.members.iter().map(member_to_json).collect())
            }
            Self::Node => read_catalog(data.cluster(), |catalog| {
                catalog.members.iter().find(|member| member.is_self).map(member_to_json).into()
            }),
            Self::Owners { key, count } => {
                read_catalog(data.cluster(), |catalog| json!(owners(key, *count, &catalog.members)))
            }
        }
    }
}

impl Response {
    pub(super) fn entries(&self) -> &[Entry] {
        match self {
            Self::Entries(entries) => entries,
            Self::Cluster(_) | Self::NotLoaded => &[],
        }
    }
}

fn list_entries<'a>(entries: impl IntoIterator<Item = &'a EntryView>) -> Response {
    let copy =
        |entry: &EntryView| Entry { key: entry.key.clone(), value: RawValue::to_owned(&entry.value.0) };
    Response::Entries(entries.into_iter().map(copy).collect())
}

fn read_catalog(catalog: Option<&Catalog>, read: impl FnOnce(&Catalog) -> serde_json::Value) -> Response {
    catalog.map_or(Response::NotLoaded, |catalog| Response::Cluster(read(catalog)))
}

/// Returns the instance fields that templates can read. Each is always present, so that none is undefined.
fn instance_to_json(instance: &InstanceView) -> serde_json::Value {
    json!({
        "node": instance.node,
        "id": instance.id,
        "name": instance.name,
        "health": instance.health,
        "reason": instance.reason,
        "address": instance.address,
        "port": instance.port,
        "tags": instance.tags,
        "ttl_ms": instance.ttl_ms,
        "labels": instance.labels.as_deref().unwrap_or_default(),
    })
}

/// Returns the member fields that templates can read. These are limited to fields whose changes trigger a
/// watch event.
fn member_to_json(member: &MemberView) -> serde_json::Value {
    let address = member.address.as_deref().and_then(|url| Address::new(url).ok());
    json!({ "id": member.id, "status": member.status, "host": address.as_ref().map(Address::host), "tags": member.tags })
}
