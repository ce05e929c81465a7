//! Maps a request's path to an endpoint.

use super::error::Error;
use super::params::Params;
use super::{keys, unsupported};
use crate::http::frontend::AffectedKeys;
use crate::runtime::gate::SyncRequirement;
use axum::http::Method;
use percent_encoding::percent_decode_str;
use rumormill_core::Health;

/// An endpoint, with the key, name or ID from the path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Route {
    Key(String),
    Cluster(CatalogView),
    Agent(AgentView),
    Leader,
    Peers,
    AgentWrite(AgentWrite),
}

/// An endpoint under `/v1/agent` that changes an instance or a check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum AgentWrite {
    Register,
    Deregister(String),
    RegisterCheck,
    DeregisterCheck(String),
    Maintenance(String),
    NodeMaintenance,
    Heartbeat(String, Health),
    /// A heartbeat whose status and output are in the body.
    Update(String),
}

/// An endpoint under `/v1/catalog` or `/v1/health`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum CatalogView {
    Datacenters,
    Nodes,
    Node(String),
    NodeServices(String),
    Services,
    Service(String),
    ServiceHealth(String),
    ServiceChecks(String),
    NodeChecks(String),
    State(String),
}

/// An endpoint under `/v1/agent` that only reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum AgentView {
    Node,
    Members,
    Services,
    Service(String),
    Checks,
    HealthById(String),
    HealthByName(String),
}

type RouteConstructor = fn(String) -> Route;

/// The endpoints whose path ends with a name or ID. The first matching prefix applies.
const NAMED: &[(&str, RouteConstructor)] = &[
    ("catalog/node/", |name| Route::Cluster(CatalogView::Node(name))),
    ("catalog/node-services/", |name| Route::Cluster(CatalogView::NodeServices(name))),
    ("catalog/service/", |name| Route::Cluster(CatalogView::Service(name))),
    ("health/service/", |name| Route::Cluster(CatalogView::ServiceHealth(name))),
    ("health/checks/", |name| Route::Cluster(CatalogView::ServiceChecks(name))),
    ("health/node/", |name| Route::Cluster(CatalogView::NodeChecks(name))),
    ("health/state/", |state| Route::Cluster(CatalogView::State(state))),
    ("agent/check/pass/", |id| Route::AgentWrite(AgentWrite::Heartbeat(id, Health::Up))),
    ("agent/check/warn/", |id| Route::AgentWrite(AgentWrite::Heartbeat(id, Health::Degraded))),
    ("agent/check/fail/", |id| Route::AgentWrite(AgentWrite::Heartbeat(id, Health::Down))),
    ("agent/check/update/", |id| Route::AgentWrite(AgentWrite::Update(id))),
    ("agent/check/deregister/", |id| Route::AgentWrite(AgentWrite::DeregisterCheck(id))),
    ("agent/health/service/id/", |id| Route::Agent(AgentView::HealthById(id))),
    ("agent/health/service/name/", |name| Route::Agent(AgentView::HealthByName(name))),
    ("agent/service/deregister/", |id| Route::AgentWrite(AgentWrite::Deregister(id))),
    ("agent/service/maintenance/", |id| Route::AgentWrite(AgentWrite::Maintenance(id))),
    ("agent/service/", |id| Route::Agent(AgentView::Service(id))),
];

impl Route {
    /// Parses a path. The name at its end is decoded after the endpoint has been chosen, so it may contain `/`.
    pub(super) fn parse(path: &str) -> Result<Self, Error> {
        let endpoint = path.strip_prefix("/v1/").unwrap_or_default();
        Ok(match endpoint {
            "kv" => Self::Key(String::new()),
            "catalog/datacenters" => Self::Cluster(CatalogView::Datacenters),
            "catalog/nodes" => Self::Cluster(CatalogView::Nodes),
            "catalog/services" => Self::Cluster(CatalogView::Services),
            "agent/self" => Self::Agent(AgentView::Node),
            "agent/members" => Self::Agent(AgentView::Members),
            "agent/services" => Self::Agent(AgentView::Services),
            "agent/checks" => Self::Agent(AgentView::Checks),
            "agent/service/register" => Self::AgentWrite(AgentWrite::Register),
            "agent/check/register" => Self::AgentWrite(AgentWrite::RegisterCheck),
            "agent/maintenance" => Self::AgentWrite(AgentWrite::NodeMaintenance),
            "status/leader" => Self::Leader,
            "status/peers" => Self::Peers,
            _ if let Some(key) = endpoint.strip_prefix("kv/") => {
                Self::Key(percent_decode(key)?.trim_start_matches('/').to_owned())
            }
            _ => match NAMED.iter().find_map(|(prefix, route)| Some((endpoint.strip_prefix(prefix)?, route)))
            {
                None => return Err(unsupported::endpoint_error(path)),
                Some(("", _)) => {
                    return Err(Error::invalid(format!("{path} must be followed by a name or ID")));
                }
                Some((name, route)) => route(percent_decode(name)?),
            },
        })
    }

    /// Returns the allowed methods, as in an `Allow` header.
    pub(super) fn allowed_methods(&self) -> &'static str {
        match self {
            Self::Key(_) => "GET, PUT, DELETE",
            Self::Cluster(_) | Self::Agent(_) | Self::Leader | Self::Peers => "GET",
            Self::AgentWrite(_) => "PUT",
        }
    }

    /// Returns the keys that a request to the endpoint can read or affect.
    pub(super) fn affected_keys(&self, method: &Method, params: &Params) -> AffectedKeys<'_> {
        match self {
            Self::Key(_) if method == Method::GET && keys::is_listing(params) => AffectedKeys::Filtered,
            // As in Consul, a recursive delete requires access to the whole prefix.
            Self::Key(name) => AffectedKeys::Key(name),
            Self::Cluster(_) | Self::Agent(_) | Self::Leader | Self::Peers => AffectedKeys::Filtered,
            Self::AgentWrite(_) => AffectedKeys::Unlimited,
        }
    }

    /// Returns what the endpoint requires of the first sync.
    pub(super) fn sync_requirement(&self, method: &Method) -> SyncRequirement {
        match self {
            Self::Key(_) if method == Method::GET => SyncRequirement::Key,
            // An incomplete list would make a proxy drop its routes.
            Self::Key(_) | Self::Cluster(_) => SyncRequirement::Ready,
            Self::Leader | Self::Peers => SyncRequirement::Nothing,
            Self::Agent(_) | Self::AgentWrite(_) => SyncRequirement::Revocations,
        }
    }
}

fn percent_decode(text: &str) -> Result<String, Error> {
    let decoded = percent_decode_str(text).decode_utf8();
    Ok(decoded.map_err(|_| Error::invalid("the path must be percent-encoded UTF-8"))?.into_owned())
}
