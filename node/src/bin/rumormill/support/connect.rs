//! Helpers shared by the client commands: client construction, listings, error hints and output formatting.

use super::exit::ExitError;
use super::key_file;
use super::output::print;
use crate::args::TargetNode;
use anyhow::{Context, anyhow, bail, ensure};
use hyper::Uri;
use rumormill_agent::fleet::Bundle;
use rumormill_api::KeyList;
use rumormill_api::exact::Json;
use rumormill_api::{Protection, StatusView};
use rumormill_core::Status;
use rumormill_node::client::{Client, ClientError, query_value};
use rumormill_node::{Connector, Proxy, SyncState, join_address};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::{Duration, Instant};
use tokio::time::sleep;
use tracing::warn;

/// Maximum number of characters of a value that a table shows.
const PREVIEW_CHARS_MAX: usize = 60;

/// Maximum number of keys per listing request: about half a megabyte of small entries.
const PAGE_KEYS_MAX: u32 = 5_000;

/// Maximum size of a result page that has several keys. Commands often share the memory limit of the node's container.
const PAGE_BYTES_MAX: usize = 2 * 1_024 * 1_024;

/// Maximum size of a result page that has one key. A set can fill the store, whose default limit is half of this.
const ENTRY_BYTES_MAX: usize = 2 << 30;

/// Number of concurrent requests of a command that writes many keys.
pub(crate) const CONCURRENCY: usize = 32;

/// How long a command waits for the node's first sync, and how often it polls.
const READY_WAIT: Duration = Duration::from_secs(10);
const READY_PAUSE: Duration = Duration::from_millis(100);

const PORT_HINT: &str = "a URL without a port means port 80, but nodes listen on port 7700 by default";

/// The file of `--node-config`, if the command has one.
pub(crate) static NODE_CONFIG_IN_USE: OnceLock<PathBuf> = OnceLock::new();

pub(crate) type Method = hyper::Method;

/// Creates a client for `target`. It authenticates with the token if one is given, and otherwise with the
/// cluster key, if there is one and `--insecure` is not set.
pub(crate) fn client(target: &TargetNode) -> anyhow::Result<Client> {
    let client = Client::new(&target.url).map_err(explain_client_error)?;
    let client = client.with_connector(connector(None, target.ca_file.as_deref())?);
    if let Some(token) = &target.token {
        return client.with_token(token).map_err(explain_client_error);
    }
    match key_file::find_path(target.key.key_file.as_deref()) {
        Some(path) if !target.insecure => Ok(client.with_key_file(path, &target.cluster)?),
        _ => Ok(client),
    }
}

pub(crate) fn connector(proxy: Option<Proxy>, ca_file: Option<&Path>) -> anyhow::Result<Connector> {
    let mut connector = Connector::default();
    if let Some(proxy) = proxy {
        connector = connector.with_proxy(proxy);
    }
    if let Some(path) = ca_file {
        connector = connector.with_ca_file(path).map_err(ExitError::usage)?;
    }
    Ok(connector)
}

/// Warns if the address of a node implies port 80, which is rarely intended.
pub(crate) fn warn_of_missing_port(url: &str) {
    let Ok(address) = join_address(url) else { return };
    if address.as_str().parse::<Uri>().is_ok_and(|uri| uri.port().is_none()) {
        warn!(address = url, "{PORT_HINT}");
    }
}

/// Converts a client error into a CLI error with a suggested next step and the matching exit code.
pub(crate) fn explain_client_error(error: ClientError) -> anyhow::Error {
    match error {
        ClientError::Unreachable { ref url, .. } if url.starts_with("https://") => error.into(),
        ClientError::Unreachable { ref url, .. }
        | ClientError::Untrusted { ref url, .. }
        | ClientError::UnexpectedResponse { ref url, .. }
            if url.ends_with(":80") =>
        {
            anyhow!("{error}; {PORT_HINT}")
        }
        ClientError::Unreachable { .. } => {
            anyhow!("{error}; start a node there with `rumormill run`, or select another node with --url")
        }
        ClientError::Untrusted { .. } => match NODE_CONFIG_IN_USE.get() {
            Some(path) => anyhow!("{error}; check that {} is the configuration of this node", path.display()),
            None => {
                anyhow!("{error}; to use the settings in the node's configuration file, pass --node-config")
            }
        },
        ClientError::UnexpectedResponse { .. } => {
            anyhow!("{error}; check that --url points to a Rumormill node")
        }
        _ if has_problem_type(&error, "no-such-route") => anyhow!(
            "the node lacks a route that this command needs; upgrade it, or select a node with an API with --url"
        ),
        ClientError::Refused(ref problem) if problem.status == 404 => ExitError::not_found(error),
        ClientError::Url { .. } => ExitError::usage(format!("--url: {error}")),
        ClientError::Token => ExitError::usage(format!("--token: {error}")),
        _ => error.into(),
    }
}

pub(crate) fn has_problem_type(error: &ClientError, name: &str) -> bool {
    matches!(error, ClientError::Refused(problem) if problem.kind.strip_prefix("/problems/") == Some(name))
}

/// Like [`explain_client_error`], for the routes of deployments and of the inventory.
pub(crate) fn explain_deploy_error(error: ClientError) -> anyhow::Error {
    match &error {
        ClientError::Refused(problem) if problem.status == 400 => ExitError::usage(error),
        _ => explain_client_error(error),
    }
}

/// Returns the token's scope if it hides some of the keys with the prefix.
pub(crate) fn scope_hiding_part_of_prefix<'a>(status: &'a StatusView, prefix: &str) -> Option<&'a [String]> {
    status.scope.as_deref().filter(|scope| !scope.iter().any(|allowed| prefix.starts_with(allowed)))
}

pub(crate) fn has_live_peer(status: &StatusView) -> bool {
    status.members.get(&Status::Alive).is_some_and(|count| *count > 1)
}

/// Returns `true` if the node is known to run without a cluster key, so that it enforces no tokens or roles.
pub(crate) async fn is_keyless(client: &Client) -> bool {
    let status = client.get::<StatusView>("status").await;
    status.is_ok_and(|status| status.protection != Protection::Key)
}

/// Waits briefly until the node has a complete store, and returns its status.
///
/// `force` is the command's `--force`, if it has one. With it, a node that is missing data is accepted if it is ready, or if its seeds
/// do not respond.
pub(crate) async fn wait_for_sync(
    client: &Client,
    operation: &str,
    force: Option<bool>,
) -> anyhow::Result<StatusView> {
    let started = Instant::now();
    loop {
        let status: StatusView = client.get("status").await.map_err(explain_client_error)?;
        let is_overdue = started.elapsed() >= READY_WAIT / 2;
        let sync = status.sync.as_ref().context("the node reports no sync state; upgrade it")?;
        let lacks_seed = sync.awaits_seed && is_overdue;
        // A node that became ready alone is synced, although the data of its first peer is still on its way.
        let reason = if sync.ready && sync.awaits_cluster && has_live_peer(&status) && !is_overdue {
            "the node is joining".to_owned()
        } else if sync.state == SyncState::Synced {
            return Ok(status);
        } else if force == Some(true) && sync.refused {
            warn!("the node is {sync}; continuing with its own data because of --force");
            return Ok(status);
        } else if force == Some(true) && (sync.ready || lacks_seed) {
            warn!("the node is {sync}; continuing without the missing data because of --force");
            return Ok(status);
        } else if sync.refused {
            bail!("cannot {operation}: the node is {}", sync.condition().statement())
        } else if sync.state == SyncState::Incomplete || lacks_seed {
            let option = if force.is_some() { ", or --force to continue anyway" } else { "" };
            bail!(
                "cannot {operation}: the node is {}; or use another node with --url{option}",
                sync.condition().statement()
            )
        } else {
            format!("the node is {sync}")
        };
        ensure!(
            started.elapsed() <= READY_WAIT,
            "cannot {operation}: {reason}; retry later, or use another node with --url"
        );
        sleep(READY_PAUSE).await;
    }
}

/// Passes all entries with the prefix to `take`, one result page at a time.
///
/// The API limits a page by its number of keys, so that number adapts to the size of the values. No response is in
/// progress while `take` runs, so it may block for any time.
pub(crate) async fn for_each_entry_page<E: DeserializeOwned>(
    client: &Client,
    prefix: &str,
    mut take: impl FnMut(Vec<E>) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let mut from = String::new();
    let mut limit = PAGE_KEYS_MAX;
    loop {
        let path = format!("keys?prefix={}&limit={limit}{from}", query_value(prefix));
        let bytes_max = if limit == 1 { ENTRY_BYTES_MAX } else { PAGE_BYTES_MAX };
        let Some(body) = client.get_up_to(&path, bytes_max).await.map_err(explain_client_error)? else {
            ensure!(limit > 1, "failed to list the keys: an entry exceeds {bytes_max} bytes");
            limit = limit.div_ceil(16);
            continue;
        };
        if body.len() < PAGE_BYTES_MAX / 4 {
            limit = PAGE_KEYS_MAX.min(2 * limit);
        }
        let KeyList { keys, next, .. } =
            serde_json::from_slice(&body).context("the node sent an invalid listing")?;
        take(keys)?;
        let Some(next) = next else { return Ok(()) };
        from = format!("&after={}", query_value(&next));
    }
}

pub(crate) fn print_json(value: &impl Serialize) -> anyhow::Result<()> {
    print(&format!("{}\n", serde_json::to_string(value)?))
}

/// Returns the start of a value's JSON text, the revision of a bundle, or the size of a binary value.
pub(crate) fn preview_value(value: &Json, is_binary: bool) -> String {
    let text = value.0.get();
    if let Some(bundle) = Bundle::parse(text) {
        return format!("(bundle, revision {})", bundle.fields.revision);
    }
    if is_binary {
        let len = serde_json::from_str::<Vec<u8>>(text).map_or(0, |bytes| bytes.len());
        return format!("(binary, {})", count_with_noun(len as u64, "byte"));
    }
    // JSON text can contain control characters above U+007E, which terminals interpret.
    let chars = text.chars().map(|c| if c.is_control() { '\u{fffd}' } else { c });
    match text.chars().nth(PREVIEW_CHARS_MAX) {
        None => chars.collect(),
        Some(_) => chars.take(PREVIEW_CHARS_MAX - 1).chain(['…']).collect(),
    }
}

/// Formats a number with its noun, such as `1 key` or `2 keys`.
pub(crate) fn count_with_noun(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Formats a value for display: a string without quotes, and any other value as JSON.
pub(crate) fn plain_text(value: &Json) -> String {
    serde_json::from_str::<String>(value.0.get()).unwrap_or_else(|_| value.0.get().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_route_is_not_a_missing_key() {
        let refusal = |name: &str| {
            let problem = serde_json::json!({ "type": format!("/problems/{name}"), "title": "", "status": 404, "detail": "" });
            explain_client_error(ClientError::Refused(serde_json::from_value(problem).expect("a problem")))
        };
        assert!(refusal("no-such-key").is::<ExitError>());
        let error = refusal("no-such-route");
        assert!(!error.is::<ExitError>() && error.to_string().contains("upgrade it"), "{error}");
    }

    #[test]
    fn failure_at_an_implied_port_names_the_usual_one() {
        for (address, has_hint) in [("node.example", true), ("node.example:8080", false)] {
            let url = Client::new(address).expect("a valid URL").url().to_owned();
            let error = explain_client_error(ClientError::Unreachable { url, why: "refused".to_owned() });
            assert_eq!(error.to_string().contains("7700"), has_hint, "{error}");
        }
    }
}
