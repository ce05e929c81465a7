//! A state with its own merge function: the alerts that operators have silenced.
//!
//! Run it in two terminals:
//!
//! ```sh
//! cargo run --example custom_state -- example.key 127.0.0.1:7801
//! cargo run --example custom_state -- example.key 127.0.0.1:7802 127.0.0.1:7801
//! ```

mod support;

use rumormill_node::Merge;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::error::Error;

/// How often each alert has been switched. An odd number means that it is silenced.
///
/// Ending a silence increases its number instead of removing it, so an older copy cannot bring it back. This is a
/// causal-length set (Yu and Rostad, 2020).
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Silences(BTreeMap<String, u64>);

impl Merge for Silences {
    fn merge(&mut self, other: Self) {
        for (alert, their_switches) in other.0 {
            let switches = self.0.entry(alert).or_default();
            *switches = their_switches.max(*switches);
        }
    }
}

impl Silences {
    fn switch(&mut self, alert: String) {
        *self.0.entry(alert).or_default() += 1;
    }

    fn silenced(&self) -> Vec<&String> {
        self.0.iter().filter(|(_, switches)| *switches % 2 == 1).map(|(alert, _)| alert).collect()
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let node = support::start_node().await?;
    let silences = node.shared::<Silences>("silences");

    let mut watched = silences.watch().await?;
    println!("silenced: {:?}", watched.get().silenced());
    tokio::spawn(async move {
        while let Some(change) = watched.next().await {
            match change {
                Ok(silences) => println!("silenced: {:?}", silences.silenced()),
                Err(error) => println!("{error}"),
            }
        }
    });

    let mut alerts = support::prompt("the name of an alert to silence it, or to end its silence");
    while let Some(alert) = alerts.next_line().await? {
        silences.update(|silences| silences.switch(alert)).await?;
    }
    node.leave().await?;
    Ok(())
}
