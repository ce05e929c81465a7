//! `rumormill token`: creates access tokens for users and programs that should not have the cluster key.
//!
//! Tokens are signed locally, without contacting a node.

use crate::args::TokenArgs;
use crate::os::files::make_stdout_private;
use crate::support::connect::print_json;
use crate::support::exit::ExitError;
use crate::support::key_file;
use crate::support::output::print;
use anyhow::Context;
use rumormill_agent::history::format_time;
use rumormill_api::Role;
use rumormill_api::access::{TokenId, validity_s};
use rumormill_node::trust::Claims;
use serde_json::json;

pub(crate) fn run(args: TokenArgs) -> anyhow::Result<()> {
    let mut claims = Claims::new(args.role);
    if let Some(name) = &args.name {
        // Nodes keep no list of tokens, so they could not reject the revocation of such a name.
        if name.parse::<TokenId>().is_ok() {
            return Err(ExitError::usage(format!(
                "--name: '{name}' has the form of a token's ID, so `revoke` would take it for one; add or remove a character"
            )));
        }
        claims = claims.named(name).map_err(|why| ExitError::usage(format!("--name: {why}")))?;
    }
    for prefix in args.prefix.iter().filter(|prefix| prefix.as_str().contains(',')) {
        eprintln!(
            "warning: ',' in '{prefix}' is an ordinary character; repeat --prefix for several prefixes"
        );
    }
    if !args.prefix.is_empty() {
        let prefixes = args.prefix.iter().map(ToString::to_string);
        claims = claims.scoped(prefixes).map_err(|why| ExitError::usage(format!("--prefix: {why}")))?;
    }
    if let Some(service) = &args.staged_service {
        if args.role != Role::Read {
            return Err(ExitError::usage(
                "--staged requires --role read; write and admin tokens can stage any service",
            ));
        }
        claims = claims.staging(service).map_err(|why| ExitError::usage(format!("--staged: {why}")))?;
    }
    if args.rollback {
        if args.role != Role::Write {
            return Err(ExitError::usage(
                "--rollback requires --role write; admin tokens can always roll back",
            ));
        }
        claims = claims.with_rollback();
    }
    let found = key_file::find_cluster_keys(args.key.key_file.as_deref())?;
    let (_, keys) = found.context(
        "failed to sign the token: no cluster key found; pass --node-config, or --key-file and --cluster, or run `rumormill keygen`",
    )?;
    let token = keys.token_with(&args.cluster, &claims, args.lifetime);
    let id: TokenId = token.parse().expect("a new token has an ID");
    let (_, until_s) = validity_s(&token).expect("a new token has an expiry");
    let expires_us = until_s * 1_000_000;
    make_stdout_private();
    if args.json {
        let id = id.to_string();
        return print_json(
            &json!({ "token": token, "id": id, "cluster": args.cluster, "expires_us": expires_us }),
        );
    }
    let expiry = format_time(expires_us).replace(".000000", "");
    eprintln!("token ID {id}, expires {expiry}; keep the ID for `rumormill revoke`");
    print(&format!("{token}\n"))
}
