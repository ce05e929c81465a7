//! `rumormill revoke`.

use super::aborts;
use crate::args::TargetNode;
use crate::support::connect::{Method, client, explain_client_error, is_keyless, print_json};
use crate::support::output::print;
use rumormill_api::RevokeBody;
use rumormill_api::access::TOKEN_PREFIX;
use rumormill_api::rollouts::{RevokedRollouts, RolloutView};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
struct Revocation {
    token: String,
    #[serde(skip_serializing_if = "names_no_rollout")]
    rollouts: RevokedRollouts,
}

fn names_no_rollout(rollouts: &RevokedRollouts) -> bool {
    *rollouts == RevokedRollouts::default()
}

pub(super) async fn run(token: String, target: &TargetNode) -> anyhow::Result<()> {
    let client = client(target)?;
    let is_whole_token = token.starts_with(TOKEN_PREFIX);
    let body = RevokeBody::new(token);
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
    if super::held::concerns_node(&client).await {
        eprintln!(
            "warning: a restore separates this node from others, which still accept the token; see `rumormill held`, and revoke it there too"
        );
    }
    aborts::report(&revocation.rollouts.aborted, target.json)?;
    revocation.rollouts.unattributed.iter().for_each(warn_of_unattributed);
    Ok(())
}

fn warn_of_unattributed(rollout: &RolloutView) {
    let RolloutView { key, token, .. } = rollout;
    let name = if token.is_empty() { "no token name".to_owned() } else { format!("token name '{token}'") };
    eprintln!(
        "warning: the rollout of {key} ({name}) may continue, because its plan has no token ID; if the revoked token \
         started it, run `rumormill rollout abort KEY`"
    );
}
