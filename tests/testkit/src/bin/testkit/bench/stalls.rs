//! Measures how long a single request with a read token keeps a large node from gossiping.
//!
//! While each request runs, another client reads one key every millisecond. That read runs on the task that gossips, so
//! its longest latency is the stall.

use super::cluster::{Cluster, key};
use super::load::{Limit, Load};
use super::reader::{Reader, drain_until_idle};
use super::table::Table;
use crate::connection::Connection;
use anyhow::{Context, Result, ensure};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

const KEYS: u64 = 1_000_000;
const TOMBSTONES: u64 = 250_000;
const SET_ELEMENTS: u64 = 10_000;
const INSTANCES: u64 = 1_000;

/// The most labels with which a node can hold all instances.
const LABELS: usize = 24;

/// The most terms that a Consul filter may have.
const FILTER_TERMS: usize = 32;

const ROUTES_WITHOUT_DATA: [&str; 3] = ["/rollouts/", "/deployments/", "/chunks/"];

/// A SHA-256 hash of zeros, in Base64.
const CHUNK_HASH: &str = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";

struct Stall {
    longest: Duration,
    request: String,
}

pub(crate) async fn run(program: &Path, quick: bool) -> Result<Table> {
    let cluster = Cluster::start_one(program, &[]).await?;
    fill(&cluster, quick).await?;
    let reader = Reader::new(&cluster)?;
    let mut connection = Connection::open(cluster.port(0)).await?;
    let openapi = connection.json(cluster.request("GET", "/api/v1/openapi.json", String::new())).await?;

    let mut stalls = Vec::new();
    for path in native_paths(&openapi)?.into_iter().chain(consul_paths()) {
        stalls.push(measure(&reader, &path, || {
            let status = reader.get(&path)?;
            // Some routes need a higher role or a WebSocket, and no key has a rollout, a deployment or a chunk.
            let is_missing = status == 404 && ROUTES_WITHOUT_DATA.iter().any(|route| path.contains(route));
            ensure!(matches!(status, 200 | 403 | 426) || is_missing, "status {status}");
            Ok(())
        })?);
    }
    for path in ["/api/v1/watch?last_event_id=0", "/api/v1/watch/services?select=healthiest"] {
        let watch = || drain_until_idle(reader.open_socket(path, "rumormill.watch.v1")?.get_mut());
        stalls.push(measure(&reader, &format!("WebSocket {path}"), watch)?);
    }
    stalls.push(measure(&reader, "WebSocket /observe", || observe(&reader))?);

    let worst = stalls.iter().max_by_key(|stall| stall.longest).expect("there are several requests");
    let mut table = Table::new(&["Requests", "Longest delay", "Caused by"]);
    table.add_row(
        &stalls.len().to_string(),
        [format!("{} ms", worst.longest.as_millis()), format!("`{}`", worst.request)],
    );
    Ok(table)
}

async fn fill(cluster: &Cluster, quick: bool) -> Result<()> {
    let divisor = if quick { 500 } else { 1 };
    let port = cluster.port(0);
    let post = |path: &str, body: Value| cluster.request("POST", path, body.to_string());
    Load::run(port, 16, Limit::Requests((KEYS + TOMBSTONES) / divisor), |number| cluster.write(number))
        .await?;
    let delete = |number| cluster.request("DELETE", &format!("/api/v1/keys/{}", key(number)), String::new());
    Load::run(port, 16, Limit::Requests(TOMBSTONES / divisor), delete).await?;
    let add = |number| post("/api/v1/sets/set", json!({ "add": key(number) }));
    Load::run(port, 16, Limit::Requests(SET_ELEMENTS / divisor), add).await?;
    Connection::open(port).await?.send(post("/api/v1/counters/counter", json!({ "by": 1 }))).await?;
    let labels: Vec<String> = (0..LABELS).map(|number| format!("l{number}")).collect();
    let register = |number: u64| {
        let body = json!({ "name": "shop", "id": number.to_string(), "port": number + 1, "labels": labels });
        post("/api/v1/services", body)
    };
    Load::run(port, 1, Limit::Requests(INSTANCES / divisor), register).await?;
    Ok(())
}

/// Returns every `GET` route of the node's port, and the expensive variants of those that have parameters.
fn native_paths(openapi: &Value) -> Result<Vec<String>> {
    let mut paths = Vec::new();
    for (pattern, operations) in openapi["paths"].as_object().context("the document has no paths")? {
        if operations.get("get").is_none() {
            continue;
        }
        let mut path = pattern.replace("counters/{name}", "counters/counter");
        path = path.replace("chunks/{key}", &format!("chunks/set?hash={CHUNK_HASH}"));
        for (parameter, value) in
            [("{key}", "set"), ("{name}", "set"), ("{node}", "n0"), ("{generation}", "1")]
        {
            path = path.replace(parameter, value);
        }
        ensure!(!path.contains('{'), "the benchmark has no value for a parameter of {pattern}");
        paths.push(format!("/api/v1{}", path.trim_start_matches("/api/v1")));
    }
    let labels = format!("&label=l{}", LABELS - 1).repeat(64);
    paths.push(format!("/api/v1/services?select=healthiest{labels}"));
    let variants = [
        "keys?limit=10000",
        "watch?last_event_id=0",
        "owners/set?n=1000000",
        "trace/facts?writer=n0@1",
        "openapi.json",
    ];
    paths.extend(variants.map(|variant| format!("/api/v1/{variant}")));
    paths.extend(["/", "/metrics", "/healthz", "/readyz?complete"].map(str::to_owned));
    Ok(paths)
}

fn consul_paths() -> Vec<String> {
    let plain = [
        "kv/set",
        "kv/?recurse",
        "kv/?keys&separator=/",
        "status/leader",
        "status/peers",
        "agent/self",
        "agent/members",
        "agent/service/0",
        "agent/health/service/id/0",
        "agent/health/service/name/shop",
        "catalog/datacenters",
        "catalog/nodes",
    ];
    let mut paths = plain.map(|path| format!("/v1/{path}")).to_vec();
    let tags: String = (0..255).map(|number| format!("&tag=l{}", number % LABELS)).collect();
    for (path, selector) in [
        ("agent/services", "Tags"),
        ("agent/checks", "ServiceTags"),
        ("catalog/services", "ServiceTags"),
        ("catalog/service/shop", "ServiceTags"),
        ("catalog/node/n0", "Tags"),
        ("catalog/node-services/n0", "Tags"),
        ("health/service/shop", "Checks.ServiceTags"),
        ("health/checks/shop", "ServiceTags"),
        ("health/node/n0", "ServiceTags"),
        ("health/state/any", "ServiceTags"),
    ] {
        // Every term must be evaluated, and every instance matches.
        let filter = vec![format!("zz not in {selector}"); FILTER_TERMS].join(" and ");
        paths.push(format!("/v1/{path}?filter={}{tags}", utf8_percent_encode(&filter, NON_ALPHANUMERIC)));
    }
    paths
}

/// Receives the dashboard's snapshot, and the reply to each query that can be large.
fn observe(reader: &Reader<'_>) -> Result<()> {
    let mut queries = ["members", "services", "past", "incidents", "minutes"].map(Value::from).to_vec();
    queries.push(json!({ "trace": { "after_us": 0 } }));
    queries.push(json!({ "recent": { "after_us": 0 } }));
    queries.push(json!({ "versions": { "key": "set" } }));
    let mut socket = reader.observe(&queries)?;
    let mut replies = 0;
    while replies < queries.len() {
        if socket.read()?.into_data().starts_with(br#"{"answer""#) {
            replies += 1;
        }
    }
    Ok(())
}

fn measure(reader: &Reader<'_>, path: &str, send: impl FnOnce() -> Result<()> + Send) -> Result<Stall> {
    let request = if path.len() > 60 { format!("{path:.50}…") } else { path.to_owned() };
    thread::scope(|scope| {
        let sending = scope.spawn(send);
        let mut longest = Duration::ZERO;
        while !sending.is_finished() {
            let started = Instant::now();
            ensure!(reader.get("/api/v1/keys/counter")? == 200);
            longest = longest.max(started.elapsed());
            thread::sleep(Duration::from_millis(1));
        }
        sending
            .join()
            .expect("the request does not panic")
            .with_context(|| format!("failed to read {request}"))?;
        eprintln!("{longest:>10.1?} {request}");
        Ok(Stall { longest, request })
    })
}
