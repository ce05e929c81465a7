//! Shared configuration: each instance of a service embeds a node, reads its settings from it and watches
//! them for changes.
//!
//! A change on any node typically reaches all instances within milliseconds.
//!
//! `cargo run -p rumormill-node --example shared_config`

use rumormill_node::{ChangeError, Condition, Node, NodeHandle};
use serde_json::Value;
use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;
use tokio::sync::watch;

/// Key prefix of the settings.
const PREFIX: &str = "settings/";

/// An instance's local copy of the settings, kept up to date by a background task.
#[derive(Debug, Clone)]
struct Settings(watch::Receiver<Arc<BTreeMap<String, Value>>>);

impl Settings {
    /// Loads the current settings and applies changes until the node stops.
    async fn follow(node: &NodeHandle) -> Result<Self, Box<dyn Error>> {
        let (sender, receiver) = watch::channel(Arc::<BTreeMap<String, Value>>::default());
        let mut changes = node.watch_all(PREFIX).await?;
        tokio::spawn(async move {
            while let Some(change) = changes.next().await {
                let name = change.key[PREFIX.len()..].to_owned();
                sender.send_modify(|settings| {
                    match change.entry {
                        Some(entry) => Arc::make_mut(settings).insert(name, entry.value),
                        None => Arc::make_mut(settings).remove(&name),
                    };
                });
            }
        });
        Ok(Self(receiver))
    }

    /// Waits until a setting has the expected value. A real service would react to each change instead.
    async fn wait_for(&mut self, name: &str, expected: Option<&Value>) -> Result<(), Box<dyn Error>> {
        self.0.wait_for(|settings| settings.get(name) == expected).await?;
        Ok(())
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    run().await
}

async fn run() -> Result<(), Box<dyn Error>> {
    let first = Node::builder().name("first").listen("127.0.0.1:0").start().await?;
    let second = Node::builder().name("second").listen("127.0.0.1:0").join(first.url()).start().await?;
    let mut settings = [Settings::follow(&first).await?, Settings::follow(&second).await?];

    let limit = first.set("settings/rate-limit", 100).await?;
    for settings in &mut settings {
        settings.wait_for("rate-limit", Some(&100.into())).await?;
    }
    println!("both instances read rate-limit = 100");

    // Two operators edit the same version. The second conditional write fails, and its error contains the
    // current entry.
    let seen = Condition::OneOf(vec![limit.version]);
    first.set_if("settings/rate-limit", 200, seen.clone()).await?;
    match first.set_if("settings/rate-limit", 50, seen).await {
        Err(ChangeError::PreconditionFailed { current, .. }) => {
            println!(
                "the second edit was rejected; the current value is {:?}",
                current.map(|entry| entry.value)
            );
        }
        other => return Err(format!("expected the stale edit to be rejected, got {other:?}").into()),
    }
    settings[1].wait_for("rate-limit", Some(&200.into())).await?;

    second.delete("settings/rate-limit").await?;
    for settings in &mut settings {
        settings.wait_for("rate-limit", None).await?;
    }
    println!("both instances are back to their default");

    for node in [second, first] {
        node.leave().await?;
        node.shutdown().await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #[tokio::test]
    async fn example_runs_to_completion() {
        let run = super::run();
        let limit = std::time::Duration::from_secs(60);
        tokio::time::timeout(limit, run).await.expect("example timed out").expect("example failed");
    }
}
