//! The features of Consul that are rejected, and the explanations that clients receive.
//!
//! An unknown endpoint gets 501 rather than 404, which some clients interpret as "no data".

use super::error::Error;
use super::params::Params;
use axum::http::{HeaderMap, StatusCode};

fn not_implemented(feature: &'static str, text: &str) -> Error {
    Error::unsupported(StatusCode::NOT_IMPLEMENTED, feature, text)
}

fn bad_request_error(feature: &'static str, text: &str) -> Error {
    Error::unsupported(StatusCode::BAD_REQUEST, feature, text)
}

/// Returns the error for a path that has no endpoint.
pub(super) fn endpoint_error(path: &str) -> Error {
    let segments: Vec<&str> = path.strip_prefix("/v1/").unwrap_or_default().split('/').collect();
    match segments[..] {
        ["session", ..] => sessions_error(),
        ["txn", ..] => not_implemented(
            "transactions",
            "Rumormill has no transactions: keys are replicated independently. Store related data in one value.",
        ),
        ["catalog", "register" | "deregister", ..] => not_implemented(
            "catalog-writes",
            "Rumormill has no direct catalog writes: a node publishes only its own services. Use \
             /v1/agent/service/register and /v1/agent/service/deregister on that node.",
        ),
        ["acl", ..] => not_implemented(
            "acl",
            "Rumormill has no ACL API: its tokens are signed, not stored. Use `rumormill token` and \
             `rumormill revoke`.",
        ),
        ["connect", ..] | ["agent" | "catalog" | "health", "connect", ..] => not_implemented("mesh", MESH),
        _ => not_implemented(
            "endpoint",
            &format!(
                "Rumormill does not implement {path}: it serves only a subset of Consul's API. {}",
                alternative_to_endpoint(path)
            ),
        ),
    }
}

/// Returns the alternative to an endpoint that is not implemented.
fn alternative_to_endpoint(path: &str) -> &'static str {
    let segments: Vec<&str> = path.split('/').skip(1).collect();
    match segments[..] {
        ["" | "ui", ..] => "Open the dashboard on the node's main port, or run `rumormill dashboard`.",
        ["v1", "agent", "leave", ..] => "Send SIGTERM to the node, or run `rumormill leave`.",
        ["v1", "agent", "reload", ..] => "Send SIGHUP to the node.",
        ["v1", "agent", "join", ..] => "Use the setting join, or run `rumormill join`.",
        ["v1", "agent", "force-leave", ..] => "Run `rumormill forget`.",
        ["v1", "agent", "metrics", ..] => "Read /metrics on the node's main port.",
        ["v1", "agent", "monitor", ..] => "Read the node's log on its standard error.",
        ["v1", "agent", "token", ..] => {
            "Nodes need no token; create their cluster key with `rumormill keygen`."
        }
        ["v1", "event", ..] => "Write a key, and watch it with a blocking query or `rumormill watch --exec`.",
        ["v1", "query", ..] => "Use /v1/health/service with the parameters passing, tag and filter.",
        ["v1", "config" | "discovery-chain", ..] => {
            "There is no service mesh; configure your proxy with tags or keys."
        }
        ["v1", "snapshot", ..] => "Use `rumormill backup` and `rumormill restore`.",
        ["v1", "coordinate", ..] => {
            "Tag each node with its zone, and select nodes with the parameter node-meta."
        }
        ["v1", "operator", "keyring", ..] => "Use `rumormill keyring`.",
        ["v1", "operator", ..] => {
            "There is no Raft cluster to manage; use `rumormill status` and `rumormill members`."
        }
        _ => {
            "Use the endpoints under /v1/kv, /v1/catalog, /v1/health, /v1/agent and /v1/status that its manual lists."
        }
    }
}

/// Rejects the headers that select another namespace or partition.
pub(super) fn check_namespace_headers(headers: &HeaderMap) -> Result<(), Error> {
    for name in ["x-consul-namespace", "x-consul-partition"] {
        for value in headers.get_all(name) {
            check_namespace(&String::from_utf8_lossy(value.as_bytes()))?;
        }
    }
    Ok(())
}

/// Rejects the parameters that select data. Ignoring one would return data that the client did not request.
pub(super) fn check_datacenter_and_namespace(params: &Params, datacenter: &str) -> Result<(), Error> {
    if let Some(other) = params.all("dc").find(|dc| !dc.eq_ignore_ascii_case(datacenter)) {
        let text = format!(
            "Rumormill does not forward requests to other datacenters: this is '{datacenter}', not '{other}'. \
             Remove the parameter dc, or change the node's setting consul_datacenter."
        );
        return Err(bad_request_error("datacenter", &text));
    }
    params.all("ns").chain(params.all("partition")).try_for_each(check_namespace)?;
    if params.all("peer").chain(params.all("sameness-group")).next().is_some() {
        return Err(bad_request_error(
            "peering",
            "Rumormill has no cluster peering: a node knows only its own cluster. Remove the parameters peer and \
             sameness-group, and query the other cluster directly.",
        ));
    }
    Ok(())
}

/// Rejects a namespace or partition other than the default one.
pub(super) fn check_namespace(name: &str) -> Result<(), Error> {
    let text = "Rumormill has no namespaces or partitions: all clients share one. Use 'default', and separate data \
                with key prefixes or tags.";
    if matches!(name, "" | "default") { Ok(()) } else { Err(bad_request_error("namespaces", text)) }
}

/// Rejects the parameters of a key write that need consensus or have no place in the store.
pub(super) fn check_write_params(params: &Params, allows_cas: bool) -> Result<(), Error> {
    if params.has("acquire") || params.has("release") {
        return Err(sessions_error());
    }
    if params.has("cas") && !allows_cas {
        return Err(not_implemented(
            "cas",
            "Rumormill has no cluster-wide check-and-set: conflicting writes on two nodes could both succeed. If all \
             writers of a key use the same node, enable that node's setting consul_cas.",
        ));
    }
    if params.all("flags").any(|flags| flags.parse() != Ok(0_u64)) {
        return Err(bad_request_error(
            "flags",
            "Rumormill has no flags: a key stores only its value. Use flags=0, and put the number in the value.",
        ));
    }
    Ok(())
}

fn sessions_error() -> Error {
    not_implemented(
        "sessions",
        "Rumormill has no sessions or locks: both sides of a network partition could hold one. Use etcd or Consul \
         for locks.",
    )
}

const MESH: &str = "Rumormill has no service mesh: it issues no certificates and configures no proxies. Register \
                    plain services, without Kind, Proxy or Connect.";

pub(super) fn mesh_registration_error() -> Error {
    bad_request_error("mesh", MESH)
}

pub(super) fn address_field_error(name: &str) -> Error {
    let text = format!(
        "Rumormill does not store {name}: an instance has one host and one port. Use Address and Port, and put \
         further addresses in TaggedAddresses."
    );
    bad_request_error("addresses", &text)
}

pub(super) fn health_check_protocol_error(field: &str) -> Error {
    let text = format!(
        "Rumormill has no checks with {field}: it implements only HTTP, HTTPS, gRPC and plain TCP. Use one of those, or a \
         TTL check."
    );
    bad_request_error("check-protocols", &text)
}

pub(super) fn health_check_method_error() -> Error {
    bad_request_error(
        "check-methods",
        "Rumormill sends only GET or HEAD without a body: a check must not change its target. Remove Method and \
         Body, or use a TCP or TTL check.",
    )
}

pub(super) fn command_check_error() -> Error {
    bad_request_error(
        "command-checks",
        "Rumormill does not accept command or Docker checks in a registration: no request may make a node run a \
         program. Use a TTL check, or declare the service and its check in the node's configuration.",
    )
}

pub(super) fn alias_check_error() -> Error {
    bad_request_error(
        "alias-checks",
        "Rumormill has no alias checks: each instance reports its own health. Use a TTL check, or declare the \
         service and its check in the node's configuration.",
    )
}

pub(super) fn content_hash_error() -> Error {
    bad_request_error(
        "hash",
        "Rumormill does not block on the parameter hash: agent endpoints respond immediately. Use a blocking query \
         on /v1/catalog/node-services with the parameter index.",
    )
}
