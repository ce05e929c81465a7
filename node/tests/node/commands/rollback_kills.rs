//! Kills a node at random times under load, and compares its rollback plans with what its reads returned.

use super::{Process, client, data_directory, free_ports};
use crate::support::{LIMIT, until};
use hyper::Method;
use rumormill_core::rng::Rng;
use rumormill_node::client::{Client, ClientError};
use rumormill_testkit::testing::is_nightly;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;
use tokio::time::{interval, sleep};

const KEYS: u64 = 20;

type Values = BTreeMap<String, Value>;

/// The values that the node returned at one time.
struct Sample {
    at_us: u64,
    values: Values,
    /// Number of commits since the node's start.
    commits: u64,
}

/// The samples between one start and the following kill.
struct Run {
    samples: Vec<Sample>,
    /// The node's status directly before the kill.
    last_status: Value,
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "second tier"]
async fn rollback_is_exact_after_kills_of_a_single_node() {
    check_kills("kills-single", None).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "second tier"]
async fn rollback_is_exact_after_kills_in_a_cluster() {
    let writer = Process::start("kills-writer", &free_ports(1), &[]);
    let _other = Process::start("kills-other", &free_ports(1), &["--join", &writer.url]);
    check_kills("kills-member", Some(&writer)).await;
}

/// Runs the test on a node called `name`. The writes go to `peer` if there is one.
async fn check_kills(name: &str, peer: Option<&Process>) {
    let kills = if is_nightly() { 30 } else { 3 };
    let listen = free_ports(1);
    let data = data_directory(name);
    let join = peer.map_or(Vec::new(), |peer| vec!["--join", &peer.url]);
    let start = || Process::start_with_data(name, &listen, &data, &join);
    let mut node = start();
    // Sampling pauses the writes, or a slow machine would never read the same values twice.
    let turn = Arc::new(Mutex::new(()));
    let load = tokio::spawn(write_constantly(client(&peer.unwrap_or(&node).url), turn.clone()));
    let mut rng = Rng::new(1);
    let mut runs = Vec::new();
    for _ in 0..kills {
        let span = Duration::from_millis(300 + rng.below(2_700));
        runs.push(sample_values(&client_after_sync(&node).await, &turn, span).await);
        node.running.kill();
        sleep(Duration::from_millis(rng.below(1_000))).await;
        node = start();
    }
    load.abort();

    let client = client_after_sync(&node).await;
    let mut accepted = 0;
    let mut refused_ms = Vec::new();
    for Run { samples, last_status } in runs {
        for sample in samples {
            match restored_values(&client, sample.at_us).await {
                Ok(values) => {
                    assert_eq!(values, sample.values, "at {}", sample.at_us);
                    accepted += 1;
                }
                Err(error) => {
                    // The first of two further commits may have begun before the sample.
                    assert!(commits(&last_status) < sample.commits + 2, "at {}: {error}", sample.at_us);
                    refused_ms.push((last_status["at_us"].as_u64().expect("a time") - sample.at_us) / 1_000);
                }
            }
        }
    }
    assert!(accepted > 0);
    let longest_ms = refused_ms.iter().max().unwrap_or(&0);
    println!(
        "{name}: {kills} kills, {accepted} exact plans, {} refused, at most {longest_ms} ms before a kill",
        refused_ms.len()
    );
}

/// Sets and deletes keys 100 times per second.
async fn write_constantly(client: Client, turn: Arc<Mutex<()>>) {
    let mut rng = Rng::new(2);
    let mut ticks = interval(Duration::from_millis(10));
    for number in 0..u64::MAX {
        ticks.tick().await;
        let _turn = turn.lock().await;
        let path = format!("keys/app/{}", number % KEYS);
        // The requests fail while the node is down.
        let _: Result<Value, _> = match rng.below(4) {
            0 => client.send(Method::DELETE, &path, None::<&()>).await,
            _ => client.send(Method::PUT, &path, Some(&json!({ "value": number }))).await,
        };
    }
}

async fn client_after_sync(node: &Process) -> Client {
    let client = client(&node.url);
    until("the first sync", async || (status(&client).await["sync"]["state"] == "synced").then_some(()))
        .await;
    client
}

/// Takes samples for at least `span`, and until the first one has been committed.
async fn sample_values(client: &Client, turn: &Mutex<()>, span: Duration) -> Run {
    let end = Instant::now() + span;
    let mut samples: Vec<Sample> = Vec::new();
    loop {
        sleep(Duration::from_millis(50)).await;
        let _turn = turn.lock().await;
        let before = values(client).await;
        let status = status(client).await;
        let is_committed = samples.first().is_some_and(|first| commits(&status) >= first.commits + 2);
        if is_committed && Instant::now() >= end {
            return Run { samples, last_status: status };
        }
        assert!(Instant::now() < end + LIMIT, "timed out waiting for a sample and a commit");
        if values(client).await == before {
            samples.push(Sample {
                at_us: status["at_us"].as_u64().expect("a time"),
                values: before,
                commits: commits(&status),
            });
        }
    }
}

/// Returns the values that a rollback to `to_us` would leave.
async fn restored_values(client: &Client, to_us: u64) -> Result<Values, ClientError> {
    let request = json!({ "prefix": "app/", "to_us": to_us, "dry_run": true });
    loop {
        let mut restored = values(client).await;
        let plan: Value = client.send(Method::POST, "rollback", Some(&request)).await?;
        // The last writes may still be arriving.
        if values(client).await != restored {
            continue;
        }
        assert_eq!(plan["skipped"], json!([]));
        restored.extend(by_key(&plan["changes"]));
        restored.retain(|_, value| !value.is_null());
        return Ok(restored);
    }
}

async fn status(client: &Client) -> Value {
    client.get("status").await.expect("the node is running")
}

fn commits(status: &Value) -> u64 {
    status["disk"]["commits"].as_u64().expect("a count")
}

async fn values(client: &Client) -> Values {
    let listing: Value = client.get("keys?prefix=app/").await.expect("the node is running");
    by_key(&listing["keys"])
}

fn by_key(items: &Value) -> Values {
    let items = items.as_array().expect("a list").iter();
    items.map(|item| (item["key"].as_str().expect("a key").to_owned(), item["value"].clone())).collect()
}
