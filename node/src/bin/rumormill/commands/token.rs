//! `rumormill token`: creates access tokens for users and programs that should not have the cluster key.
//!
//! Tokens are signed locally, without contacting a node.

use crate::args::TokenArgs;
use crate::support::key_file;
use crate::support::output::print;
use anyhow::Context;

pub(crate) fn run(args: TokenArgs) -> anyhow::Result<()> {
    let found = key_file::find(args.key.key_file.as_deref())?;
    let (_, keys) = found.context(
        "failed to sign the token: no cluster key found; pass --key-file or run `rumormill keygen`",
    )?;
    print(&format!("{}\n", keys.token(&args.cluster, args.role, args.lifetime)))
}
