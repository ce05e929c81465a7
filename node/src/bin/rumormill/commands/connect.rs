//! Helpers shared by the client commands: client construction, error hints and output formatting.

use crate::args::Target;
use crate::support::exit::Exit;
use crate::support::key_file;
use crate::support::output::print;
use anyhow::anyhow;
use rumormill_api::exact::Json;
use rumormill_node::client::{Client, ClientError};
use serde::Serialize;

pub(crate) type Method = hyper::Method;

/// Creates a client for `target`. It authenticates with the token if one is given, and otherwise with the
/// cluster key, if there is one and `--insecure` is not set.
pub(crate) fn client(target: &Target) -> anyhow::Result<Client> {
    let client = Client::new(&target.url).map_err(explain)?;
    if let Some(token) = &target.token {
        return client.with_token(token).map_err(explain);
    }
    let keys = if target.insecure { None } else { key_file::find(target.key.key_file.as_deref())? };
    Ok(match keys {
        Some((_, keys)) => client.with_keys(&keys, &target.cluster),
        None => client,
    })
}

/// Converts a client error into a CLI error with a suggested next step and the matching exit code.
pub(crate) fn explain(error: ClientError) -> anyhow::Error {
    match error {
        ClientError::Unreachable { .. } => {
            anyhow!("{error}; start a node there with `rumormill run`, or select another node with --url")
        }
        ClientError::Untrusted { .. } => {
            anyhow!("{error}; check that --key-file and --cluster match the node")
        }
        ClientError::UnexpectedResponse { .. } => {
            anyhow!("{error}; check that --url points to a Rumormill node")
        }
        ClientError::Refused(ref problem) if problem.status == 404 => Exit::missing(error),
        ClientError::Url { .. } => Exit::usage(format!("--url: {error}")),
        ClientError::Token => Exit::usage(format!("--token: {error}")),
        _ => error.into(),
    }
}

pub(crate) fn print_json(value: &impl Serialize) -> anyhow::Result<()> {
    print(&format!("{}\n", serde_json::to_string(value)?))
}

/// Formats a value for display: a string without quotes, and any other value as JSON.
pub(crate) fn plain(value: &Json) -> String {
    serde_json::from_str::<String>(value.0.get()).unwrap_or_else(|_| value.0.get().to_owned())
}
