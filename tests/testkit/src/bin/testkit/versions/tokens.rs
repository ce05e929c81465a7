//! Named and scoped tokens in a cluster with both versions.

use super::nodes::Node;
use anyhow::{Context, ensure};
use rumormill_testkit::Binary;

/// Checks that a released node accepts the current tokens, and enforces their scope.
pub(crate) fn released_node_enforces_claims(released: &Binary, current: &Binary) -> anyhow::Result<String> {
    let old = Node::start(released, "token-a", &[])?;
    let new = Node::start(current, "token-b", &[])?;
    for claims in ["--for 1h", "--name bot", "--prefix app/"] {
        let token = current.run(&format!("token --role write {claims}"))?;
        let write = format!("set app/color blue --token {}", token.trim());
        new.run(&write)?;
        old.run(&write).with_context(|| format!("token with the flags '{claims}'"))?;
    }
    let scoped = current.run("token --role write --prefix app/")?;
    let outside = old.run(&format!("set color blue --token {}", scoped.trim()));
    ensure!(outside.is_err(), "a write outside the token's scope was accepted");
    Ok("all tokens are accepted".to_owned())
}
