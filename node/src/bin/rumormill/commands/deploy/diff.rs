//! `rumormill deploy diff`.

use super::directory::{self, Packed};
use crate::args::DeployDiffArgs;
use crate::support::connect::{client, explain_deploy_error, print_json};
use crate::support::exit::ExitError;
use crate::support::output::{print, replace_control_characters};
use anyhow::anyhow;
use hyper::Method;
use rumormill_api::deployments::{BundleDiff, DiffRequest};
use rumormill_node::client::{Client, ClientError, key_path};
use std::io::{IsTerminal, stdout};

const EXIT_DIFFERENT: u8 = 4;

pub(super) async fn run(args: &DeployDiffArgs) -> anyhow::Result<()> {
    let DeployDiffArgs { key, directory, packing, target } = args;
    let packed = directory::pack(directory, packing)?;
    let request = request_for(&packed);
    let result = fetch(key, &request, &client(target)?).await;
    let diff = result.map_err(|error| explain_error(error, packed.has_marks()))?;
    let text: String = diff.files.iter().map(|file| file.diff.as_str()).collect();
    if target.json {
        print_json(&diff)?;
    } else if stdout().is_terminal() {
        print(&replace_control_characters(&text))?;
    } else {
        print(&text)?;
    }
    if diff.files.is_empty() { Ok(()) } else { Err(ExitError::with_code(EXIT_DIFFERENT, "")) }
}

pub(super) fn request_for(packed: &Packed) -> DiffRequest {
    let mut request = DiffRequest::default();
    request.archive = packed.archive.clone();
    request.private = packed.contents.private_paths();
    request.literal = packed.contents.literal_paths();
    request
}

/// Like [`explain_deploy_error`], for a request that may have fields which a node of 0.4.0 rejects.
pub(super) fn explain_error(error: ClientError, has_new_fields: bool) -> anyhow::Error {
    match &error {
        ClientError::Refused(problem) if has_new_fields && problem.kind == "/problems/invalid-body" => {
            anyhow!(
                "this node does not support --private, --literal, --repair, --no-canaries, --try-keys and \
             --max-failures; upgrade the node to 0.5.0 or later"
            )
        }
        _ => explain_deploy_error(error),
    }
}

pub(super) async fn fetch(
    key: &str,
    request: &DiffRequest,
    client: &Client,
) -> Result<BundleDiff, ClientError> {
    client.send(Method::POST, &format!("diffs/{}", key_path(key)), Some(request)).await
}
