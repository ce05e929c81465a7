//! Named and scoped tokens in a cluster with both versions.

use crate::nodes::{Node, Program};
use anyhow::ensure;

/// Checks that a released node rejects the tokens whose restrictions it cannot enforce.
pub(crate) fn released_node_rejects_claims(released: &Program, current: &Program) -> anyhow::Result<String> {
    let (old, new) = (Node::start(released, "token-a", &[])?, Node::start(current, "token-b", &[])?);
    for (claims, is_understood) in [("--for 1h", true), ("--name bot", false), ("--prefix app/", false)] {
        let token = current.ask(&format!("token --role write {claims}"))?;
        let write = format!("set app/color blue --token {}", token.trim());
        new.ask(&write)?;
        let result = old.ask(&write);
        ensure!(result.is_ok() == is_understood, "token with the flags '{claims}': {result:?}");
    }
    Ok("only the plain token is accepted".to_owned())
}
