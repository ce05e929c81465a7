//! A typed configuration that any instance of a service can change.
//!
//! Run it in two terminals:
//!
//! ```sh
//! cargo run --example shared_config -- example.key 127.0.0.1:7801
//! cargo run --example shared_config -- example.key 127.0.0.1:7802 127.0.0.1:7801
//! ```

mod support;

use serde::Deserialize;
use std::error::Error;

#[derive(Debug, Clone, Deserialize)]
#[expect(dead_code, reason = "the example only prints its configuration")]
struct Config {
    greeting: String,
    workers: u32,
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let node = support::start_node().await?;

    let mut config = node.watch_value::<Config>("config").await?;
    println!("using {:?}", config.get());
    tokio::spawn(async move {
        while let Some(change) = config.next().await {
            match change {
                Ok(config) => println!("using {config:?}"),
                Err(error) => println!("{error}\nkeeping {:?}", config.get()),
            }
        }
    });

    let mut lines = support::prompt(r#"a configuration, such as {"greeting": "Hello", "workers": 4}"#);
    while let Some(line) = lines.next_line().await? {
        // Any JSON is stored, as by an operator's `rumormill set`, so that you can try an invalid configuration.
        match serde_json::from_str::<serde_json::Value>(&line) {
            Ok(json) => node.set_as("config", &json).await?,
            Err(error) => println!("not JSON: {error}"),
        }
    }
    node.leave().await?;
    Ok(())
}
