//! The features of Consul that are rejected, and the explanations that clients receive.
//!
//! An unknown endpoint gets 501 rather than 404, which some clients interpret as "no data".

use super::error::Error;
use super::params::Params;
use axum::http::StatusCode;

fn not_implemented(feature: &'static str, text: &str) -> Error {
    Error::unsupported(StatusCode::NOT_IMPLEMENTED, feature, text)
}

fn invalid(feature: &'static str, text: &str) -> Error {
    Error::unsupported(StatusCode::BAD_REQUEST, feature, text)
}

/// Returns the error for a path that has no endpoint.
pub(super) fn endpoint(path: &str) -> Error {
    let segments: Vec<&str> = path.strip_prefix("/v1/").unwrap_or_default().split('/').collect();
    match segments[..] {
        ["session", ..] => sessions(),
        ["txn", ..] => not_implemented(
            "transactions",
            "Rumormill has no transactions: keys are replicated independently. Store related data in one value.",
        ),
        ["catalog", "register" | "deregister", ..] => not_implemented(
            "catalog-writes",
            "Rumormill has no direct catalog writes: a node publishes only its own services. Use \
             /v1/agent/service/register and /v1/agent/service/deregister on that node.",
        ),
        ["agent", "check", "register" | "deregister", ..] => not_implemented(
            "standalone-checks",
            "Rumormill has no standalone checks: a check is part of a service instance. Include a TTL check in \
             /v1/agent/service/register.",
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
                "Rumormill does not implement {path}: it serves only a subset of Consul's API. Use the endpoints \
                 under /v1/kv, /v1/catalog, /v1/health, /v1/agent and /v1/status that its manual lists."
            ),
        ),
    }
}

/// Rejects the parameters that select data. Ignoring one would return data that the client did not request.
pub(super) fn check_scope(params: &Params, datacenter: &str) -> Result<(), Error> {
    if params.all("filter").next().is_some() {
        return Err(invalid(
            "filter",
            "Rumormill has no filter expressions, and ignoring one would return excluded results. Use the \
             parameters tag and node-meta, or filter in the client.",
        ));
    }
    if let Some(other) = params.all("dc").find(|dc| !dc.eq_ignore_ascii_case(datacenter)) {
        let text = format!(
            "Rumormill does not forward requests to other datacenters: this is '{datacenter}', not '{other}'. \
             Remove the parameter dc, or change the node's setting consul_datacenter."
        );
        return Err(invalid("datacenter", &text));
    }
    params.all("ns").chain(params.all("partition")).try_for_each(check_namespace)?;
    if params.all("peer").chain(params.all("sameness-group")).next().is_some() {
        return Err(invalid(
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
    if matches!(name, "" | "default") { Ok(()) } else { Err(invalid("namespaces", text)) }
}

/// Rejects the parameters of a key write that need consensus or have no place in the store.
pub(super) fn check_write(params: &Params, allows_cas: bool) -> Result<(), Error> {
    if params.has("acquire") || params.has("release") {
        return Err(sessions());
    }
    if params.has("cas") && !allows_cas {
        return Err(not_implemented(
            "cas",
            "Rumormill has no cluster-wide check-and-set: conflicting writes on two nodes could both succeed. If all \
             writers of a key use the same node, enable that node's setting consul_cas.",
        ));
    }
    if params.all("flags").any(|flags| flags.parse() != Ok(0_u64)) {
        return Err(invalid(
            "flags",
            "Rumormill has no flags: a key stores only its value. Use flags=0, and put the number in the value.",
        ));
    }
    Ok(())
}

fn sessions() -> Error {
    not_implemented(
        "sessions",
        "Rumormill has no sessions or locks: both sides of a network partition could hold one. Use etcd or Consul \
         for locks.",
    )
}

const MESH: &str = "Rumormill has no service mesh: it issues no certificates and configures no proxies. Register \
                    plain services, without Kind, Proxy or Connect.";

pub(super) fn mesh_registration() -> Error {
    invalid("mesh", MESH)
}

pub(super) fn network_check(kind: &str) -> Error {
    let text = format!(
        "Rumormill does not accept {kind} checks in a registration: no request may make a node connect to an \
         address. Use a TTL check, or declare the service and its check in the node's configuration."
    );
    invalid("network-checks", &text)
}

pub(super) fn command_check() -> Error {
    invalid(
        "command-checks",
        "Rumormill does not accept command or Docker checks in a registration: no request may make a node run a \
         program. Use a TTL check, or declare the service and its check in the node's configuration.",
    )
}

pub(super) fn alias_check() -> Error {
    invalid(
        "alias-checks",
        "Rumormill has no alias checks: each instance reports its own health. Use a TTL check, or declare the \
         service and its check in the node's configuration.",
    )
}

pub(super) fn several_checks() -> Error {
    invalid(
        "several-checks",
        "Rumormill does not accept several checks in a registration: an instance has one health status. Use one TTL \
         check, or declare the service and its check in the node's configuration.",
    )
}
