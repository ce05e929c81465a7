//! `rumormill revoke`.

use super::aborts::{self, if_found, is_running};
use crate::args::TargetNode;
use crate::support::connect::{Method, client, explain_client_error, is_keyless, print_json};
use crate::support::output::print;
use rumormill_agent::tokens::TOKEN_PREFIX;
use rumormill_api::RevokeBody;
use rumormill_api::rollouts::{RevokedRollouts, RolloutView};
use rumormill_node::client::Client;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
struct Revocation {
    token: String,
    /// `None` if the node runs a release before 0.4.0.
    #[serde(skip_serializing_if = "names_no_rollout")]
    rollouts: Option<RevokedRollouts>,
}

fn names_no_rollout(rollouts: &Option<RevokedRollouts>) -> bool {
    rollouts.as_ref().is_none_or(|rollouts| *rollouts == RevokedRollouts::default())
}

pub(super) async fn run(token: String, target: &TargetNode) -> anyhow::Result<()> {
    let client = client(target)?;
    let is_whole_token = token.starts_with(TOKEN_PREFIX);
    let body = RevokeBody { token };
    let revocation: Revocation = client
        .send(Method::POST, "revocations?rollouts=true", Some(&body))
        .await
        .map_err(explain_client_error)?;
    let is_keyless = is_keyless(&client).await;
    if is_keyless {
        eprintln!(
            "warning: the node runs without a cluster key, so every client has full access without a token; restart it \
             without --insecure, and repeat this command"
        );
    }
    if target.json {
        print_json(&revocation)?;
    } else if is_keyless {
        print(&format!("the revocation of {} is recorded, but has no effect yet\n", revocation.token))?;
    } else if is_whole_token {
        print(&format!("the token {} is revoked\n", revocation.token))?;
    } else {
        print(&format!("any token with the ID {} is revoked\n", revocation.token))?;
    }
    // Nodes keep no list of tokens, and a name of eleven characters can have the form of an ID.
    if !is_whole_token {
        eprintln!(
            "warning: the node cannot check that this ID exists; if '{}' is a token's name, that token still works, so pass \
             the token itself, or the ID that `rumormill token` printed",
            revocation.token
        );
    }
    if super::held::concerns_node(&client).await {
        eprintln!(
            "warning: a restore separates this node from others, which still accept the token; see `rumormill held`, and revoke it there too"
        );
    }
    match revocation.rollouts {
        Some(rollouts) => {
            aborts::report(&rollouts.aborted, target.json)?;
            rollouts.unattributed.iter().for_each(warn_of_unattributed);
        }
        None => warn_of_all_running(&client).await,
    }
    Ok(())
}

/// Lists the rollouts of a node that cannot attribute any. The revocation has succeeded, so an error is only a warning.
async fn warn_of_all_running(client: &Client) {
    match if_found(client.rollouts().await) {
        Ok(list) => list
            .unwrap_or_default()
            .rollouts
            .iter()
            .filter(|rollout| is_running(rollout))
            .for_each(warn_of_unattributed),
        Err(error) => {
            eprintln!("warning: failed to list the rollouts: {error}; check `rumormill rollout list`")
        }
    }
}

fn warn_of_unattributed(rollout: &RolloutView) {
    let RolloutView { key, token, .. } = rollout;
    let name = if token.is_empty() { "no token name".to_owned() } else { format!("token name '{token}'") };
    eprintln!(
        "warning: the rollout of {key} ({name}) may continue, because 0.3.0 knows no token IDs; if the revoked token \
         started it, run `rumormill rollout abort KEY`"
    );
}
