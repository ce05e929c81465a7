//! Named and scoped tokens in a cluster with both versions.

use super::nodes::{Node, is_before_0_2};
use anyhow::ensure;
use rumormill_testkit::Binary;

/// Checks that a released node rejects the tokens whose restrictions it cannot enforce, and accepts the others.
pub(crate) fn released_node_enforces_claims(released: &Binary, current: &Binary) -> anyhow::Result<String> {
    let old = Node::start(released, "token-a", &[])?;
    let new = Node::start(current, "token-b", &[])?;
    let has_claims = !is_before_0_2(released)?;
    for (claims, is_understood) in
        [("--for 1h", true), ("--name bot", has_claims), ("--prefix app/", has_claims)]
    {
        let token = current.run(&format!("token --role write {claims}"))?;
        let write = format!("set app/color blue --token {}", token.trim());
        new.run(&write)?;
        let result = old.run(&write);
        ensure!(result.is_ok() == is_understood, "token with the flags '{claims}': {result:?}");
    }
    let scoped = current.run("token --role write --prefix app/")?;
    let outside = old.run(&format!("set color blue --token {}", scoped.trim()));
    ensure!(outside.is_err(), "a write outside the token's scope was accepted");
    Ok(if has_claims { "all tokens are accepted" } else { "only the plain token is accepted" }.to_owned())
}
