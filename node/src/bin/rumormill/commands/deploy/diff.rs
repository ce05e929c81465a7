//! `rumormill deploy diff`.

use super::deployed::{self, Deployed};
use super::directory;
use crate::args::DeployDiffArgs;
use crate::support::connect::{client, print_json, wait_for_sync};
use crate::support::exit::ExitError;
use crate::support::output::{print, replace_control_characters};
use anyhow::bail;
use rumormill_node::archive::Files;
use std::io::{IsTerminal, stdout};

const EXIT_DIFFERENT: u8 = 4;

pub(super) async fn run(args: &DeployDiffArgs) -> anyhow::Result<()> {
    let DeployDiffArgs { key, directory, packing, target } = args;
    let packed = directory::pack(directory, packing)?;
    let client = client(target)?;
    wait_for_sync(&client, "compare the files", None).await?;
    let base = match deployed::fetch(key, &packed, &client).await? {
        Deployed::Absent => Files::default(),
        Deployed::Bundle(files) => files,
        Deployed::Other => bail!(
            "the key's value is not a valid bundle; use another key, or delete this one and run `deploy apply --create`"
        ),
        Deployed::Incomplete => bail!(
            "the node lacks chunks of the key's bundle; wait until they have arrived, or use another node"
        ),
    };
    let diff = packed.files().compare_with(&base, u64::MAX)?.diff;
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
