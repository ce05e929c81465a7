//! `rumormill deploy diff`.

use super::directory;
use crate::args::DeployDiffArgs;
use crate::support::connect::{client, explain_deploy_error, print_json};
use crate::support::exit::ExitError;
use crate::support::output::{print, replace_control_characters};
use hyper::Method;
use rumormill_api::deployments::{BundleDiff, DiffRequest};
use rumormill_node::client::{Client, ClientError, key_path};
use std::io::{IsTerminal, stdout};

const EXIT_DIFFERENT: u8 = 4;

pub(super) async fn run(args: &DeployDiffArgs) -> anyhow::Result<()> {
    let DeployDiffArgs { key, directory, target } = args;
    let mut request = DiffRequest::default();
    request.archive = directory::pack(directory)?;
    let diff = fetch(key, &request, &client(target)?).await.map_err(explain_deploy_error)?;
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

pub(super) async fn fetch(
    key: &str,
    request: &DiffRequest,
    client: &Client,
) -> Result<BundleDiff, ClientError> {
    client.send(Method::POST, &format!("diffs/{}", key_path(key)), Some(request)).await
}
