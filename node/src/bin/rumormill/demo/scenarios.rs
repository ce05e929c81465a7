//! The demo scenarios: concurrent counter increments, configuration changes delivered to watchers, service
//! health during a node failure, and sample data.
//!
//! Scenarios use the HTTP API, so they work with both in-process nodes and child processes. The dashboard and
//! the CLI can be used while a scenario runs.

use super::cluster::DemoCluster;
use crate::args::Scenario;
use crate::support::output;
use anyhow::{Context, bail};
use rumormill_api::demo::gossip::{COUNTER_KEY, Topic};
use rumormill_api::{CounterBody, CounterView, EntryView, InstanceBody, InstanceList, SetBody, WatchEvent};
use rumormill_core::Health;
use rumormill_node::Service;
use rumormill_node::client::{Client, ClientError, WatchItem};
use serde::Serialize;
use serde_json::json;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// Number of increments per node.
const INCREMENTS: i64 = 100;

/// Key prefix of the settings.
const SETTINGS: &str = "demo/";

/// Name of the service that each node publishes.
const SERVICE: &str = "web";

/// Delay between steps, which gives the user time to read the output.
const PAUSE: Duration = Duration::from_secs(2);

/// Polling interval while waiting for the nodes to converge.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Maximum time for the nodes to converge: twice the longest suspicion timeout with the default tuning.
const LIMIT: Duration = Duration::from_secs(60);

/// A watcher of the settings on each node.
pub(super) struct Watchers {
    /// Each change, with the name of its node and the time of its arrival.
    changes: mpsc::Receiver<(String, Instant, Box<WatchEvent>)>,
    _tasks: JoinSet<()>,
}

impl Watchers {
    /// Prints each change, and fails when the last watcher has ended.
    pub(super) async fn print_changes(mut self) -> anyhow::Result<()> {
        while let Some((name, _, event)) = self.changes.recv().await {
            let value = event.entry.map_or_else(|| "(removed)".to_owned(), |entry| entry.value.to_string());
            println!("  {name}: {} = {value}", event.key);
        }
        bail!("all nodes have stopped")
    }
}

/// Returns the topic of the Gossip tab that a demo opens, or `None` if it opens Overview.
pub(super) fn topic(scenario: Option<Scenario>) -> Option<Topic> {
    let Some(scenario) = scenario else { return Some(Topic::Spread) };
    match scenario {
        Scenario::Counter => Some(Topic::Counter),
        Scenario::Config => Some(Topic::Config),
        Scenario::Health => Some(Topic::Health),
        Scenario::Sample | Scenario::Shop => None,
    }
}

/// Runs a scenario and leaves the cluster in its final state. Returns the watchers that outlast it, if any.
pub(super) async fn play(scenario: Scenario, cluster: &mut DemoCluster) -> anyhow::Result<Option<Watchers>> {
    println!();
    match scenario {
        Scenario::Counter => play_counter_scenario(cluster).await?,
        Scenario::Config => return play_config_scenario(cluster).await.map(Some),
        Scenario::Health => play_health_scenario(cluster).await?,
        Scenario::Sample => write_sample_data(cluster).await?,
        Scenario::Shop => unreachable!("the shop starts its own cluster"),
    }
    Ok(None)
}

/// Writes a few keys and registers three services, each on a different set of nodes.
async fn write_sample_data(cluster: &DemoCluster) -> anyhow::Result<()> {
    let clients = cluster.clients()?;
    let settings = [
        ("shop/banner", json!("Free delivery this week")),
        ("shop/db/pool_size", json!(20)),
        ("shop/db/url", json!("postgres://db.example:5432/shop")),
        ("shop/features", json!({ "checkout": "v2", "dark_mode": true })),
        ("search/timeout_ms", json!(250)),
    ];
    for (client, (key, value)) in clients.iter().cycle().zip(settings) {
        let body = SetBody::new(value);
        let _: EntryView = send_request(client, hyper::Method::PUT, &format!("keys/{key}"), &body).await?;
    }
    let _: CounterView =
        send_request(&clients[0], hyper::Method::POST, "counters/shop/orders", &CounterBody { by: 42 })
            .await?;
    for (name, port, first_node, count) in [("shop", 8080, 0, 3), ("search", 9200, 2, 2), ("db", 5432, 4, 1)]
    {
        for client in clients.iter().cycle().skip(first_node).take(count) {
            let body = InstanceBody::from(Service { port: Some(port), ..Service::new(name) });
            let _: InstanceList = send_request(client, hyper::Method::POST, "services", &body).await?;
        }
    }
    println!("Added sample keys under shop/ and search/, and the services shop, search and db.");
    Ok(())
}

async fn play_counter_scenario(cluster: &DemoCluster) -> anyhow::Result<()> {
    let clients = cluster.clients()?;
    let count = cluster.specs.len();
    let expected = INCREMENTS * i64::try_from(count)?;
    println!(
        "{count} nodes increment '{COUNTER_KEY}' concurrently, {INCREMENTS} times each, without coordination."
    );
    println!("The dashboard shows each node's current value of the counter.");
    let begun = Instant::now();
    let mut adding = JoinSet::new();
    for client in clients.clone() {
        let client = client.reusing_connections();
        adding.spawn(async move {
            for _ in 0..INCREMENTS {
                let body = CounterBody { by: 1 };
                let _: CounterView =
                    send_request(&client, hyper::Method::POST, &counter_path(), &body).await?;
            }
            Ok::<_, ClientError>(())
        });
    }
    while let Some(added) = adding.join_next().await {
        added??;
    }
    let added_ms = begun.elapsed().as_millis();
    let mut sums = vec![0; count];
    let deadline = Instant::now() + LIMIT;
    while sums.iter().any(|sum| *sum != expected) {
        if Instant::now() > deadline {
            bail!("the counter did not converge: expected {expected}, but the nodes read {sums:?}");
        }
        for (client, sum) in clients.iter().zip(&mut sums) {
            *sum = client.get::<CounterView>(&counter_path()).await?.value;
        }
        sleep(POLL_INTERVAL).await;
    }
    let rows: Vec<_> =
        cluster.specs.iter().zip(&sums).map(|(spec, sum)| [spec.name.clone(), sum.to_string()]).collect();
    print!("{}", output::table(["NODE", "READS"], &rows));
    println!(
        "All nodes agree: {count} × {INCREMENTS} = {expected}. Written in {added_ms} ms, converged after {} ms.",
        begun.elapsed().as_millis()
    );
    println!("Try it yourself: rumormill incr {COUNTER_KEY} 5 --url {}", cluster.specs[count - 1].url());
    Ok(())
}

fn counter_path() -> String {
    format!("counters/{}", rumormill_node::client::key_path(COUNTER_KEY))
}

async fn play_config_scenario(cluster: &DemoCluster) -> anyhow::Result<Watchers> {
    let clients = cluster.clients()?;
    println!("The nodes take turns writing settings. A watcher on each node reports when they arrive.");
    let (sender, mut receiver) = mpsc::channel(1_024);
    let mut watchers = JoinSet::new();
    for (spec, client) in cluster.specs.iter().zip(&clients) {
        let mut follow = client.watch(SETTINGS, None).await?;
        let name = spec.name.clone();
        let sender = sender.clone();
        watchers.spawn(async move {
            while let Ok(Some(next)) = follow.next().await {
                let WatchItem::Event(event) = next else { continue };
                if sender.send((name.clone(), Instant::now(), event)).await.is_err() {
                    return;
                }
            }
        });
    }
    drop(sender);
    let settings = [
        ("mode", json!("dark")),
        ("limit", json!(250)),
        ("features", json!(["search", "export"])),
        ("mode", json!("light")),
    ];
    for (number, (key, value)) in settings.into_iter().enumerate() {
        let at = number % clients.len();
        let path = format!("keys/{}", rumormill_node::client::key_path(&format!("{SETTINGS}{key}")));
        println!("\n{} sets {SETTINGS}{key} = {value}", cluster.specs[at].name);
        let body = SetBody::new(value);
        let begun = Instant::now();
        let entry: EntryView = send_request(&clients[at], hyper::Method::PUT, &path, &body).await?;
        let mut missing = clients.len();
        while missing > 0 {
            let next = tokio::time::timeout_at(begun + LIMIT, receiver.recv()).await;
            let (name, at, event) = next
                .context("timed out waiting for a change to reach all watchers")?
                .context("all watch streams closed")?;
            if event
                .entry
                .as_ref()
                .is_some_and(|received| received.version == entry.version && received.key == entry.key)
            {
                missing -= 1;
                let from = event
                    .from
                    .as_ref()
                    .map_or_else(|| "written here".to_owned(), |from| format!("from {from}"));
                println!("  {name} received it after {:.1} ms, {from}", (at - begun).as_secs_f64() * 1_000.0);
            }
        }
        sleep(PAUSE).await;
    }
    println!("\nTry it yourself: rumormill set {SETTINGS}mode blue --url {}", cluster.specs[0].url());
    Ok(Watchers { changes: receiver, _tasks: watchers })
}

async fn play_health_scenario(cluster: &mut DemoCluster) -> anyhow::Result<()> {
    let clients = cluster.clients()?;
    println!("Each node publishes the health of its service '{SERVICE}'; every node sees all of them.");
    println!("The dashboard shows the health on its Services tab.");
    for client in &clients {
        publish_service(client, Health::Up, "").await?;
    }
    let everyone: Vec<usize> = (0..clients.len()).collect();
    for at in &everyone {
        wait_for_health(cluster, &clients, &everyone, *at, Health::Up).await?;
    }
    println!("\nEvery node sees all {} instances as up.", clients.len());
    let last = clients.len() - 1;
    sleep(PAUSE).await;
    print_step(cluster, "reports its service as degraded");
    publish_service(&clients[last], Health::Degraded, "the database is slow").await?;
    wait_for_health(cluster, &clients, &everyone, last, Health::Degraded).await?;
    sleep(PAUSE).await;
    print_step(cluster, "reports its service as healthy again");
    publish_service(&clients[last], Health::Up, "").await?;
    wait_for_health(cluster, &clients, &everyone, last, Health::Up).await?;
    if cluster.nodes.is_empty() || last == 0 {
        println!("\nStop a node's process (kill PID) to see its service marked as down.");
        return Ok(());
    }
    sleep(PAUSE).await;
    print_step(cluster, "crashes. Its peers suspect it and then mark it as down");
    cluster.nodes[last].shutdown_now().await;
    wait_for_health(cluster, &clients, &everyone[..last], last, Health::Down).await?;
    sleep(PAUSE).await;
    print_step(cluster, "restarts and publishes its service again");
    cluster.nodes[last] = cluster.start_node(last, 0).await?;
    publish_service(&clients[last], Health::Up, "").await?;
    wait_for_health(cluster, &clients, &everyone, last, Health::Up).await?;
    println!(
        "\nTry it yourself: rumormill service add {SERVICE} --health degraded --reason lunch --url {}",
        cluster.specs[0].url()
    );
    Ok(())
}

fn print_step(cluster: &DemoCluster, what: &str) {
    println!("\n{} {what}.", cluster.specs.last().map_or("", |spec| &spec.name));
}

async fn publish_service(client: &Client, health: Health, reason: &str) -> Result<(), ClientError> {
    let name = SERVICE.to_owned();
    let reason = reason.to_owned();
    let body = InstanceBody::from(Service { health, reason, ..Service::new(&name) });
    send_request::<InstanceList>(client, hyper::Method::POST, "services", &body).await.map(drop)
}

/// Waits until every node in `by` sees the service of node `of` with the given health, and prints how long
/// each one took.
async fn wait_for_health(
    cluster: &DemoCluster,
    clients: &[Client],
    by: &[usize],
    of: usize,
    health: Health,
) -> anyhow::Result<()> {
    let begun = Instant::now();
    let whose = &cluster.specs[of].name;
    let mut waiting = by.to_vec();
    while !waiting.is_empty() {
        let mut still = Vec::new();
        for at in waiting {
            let list: InstanceList = clients[at].get("services").await?;
            let service = list.instances.into_iter().find(|service| service.node.as_str() == whose);
            match service.filter(|service| service.health == health) {
                Some(service) => {
                    let reason = if service.reason.is_empty() {
                        String::new()
                    } else {
                        format!(" ({})", service.reason)
                    };
                    let ms = begun.elapsed().as_millis();
                    println!("  {} sees {whose} {health}{reason} after {ms} ms", cluster.specs[at].name);
                }
                None => still.push(at),
            }
        }
        waiting = still;
        if begun.elapsed() > LIMIT {
            bail!("some nodes still do not see {whose} as {health} after {} s", LIMIT.as_secs());
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

async fn send_request<T: serde::de::DeserializeOwned>(
    client: &Client,
    method: hyper::Method,
    path: &str,
    body: &impl Serialize,
) -> Result<T, ClientError> {
    client.send(method, path, Some(body)).await
}
