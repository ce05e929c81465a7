//! Measures the time of `deploy apply --wait 100%`, and the gossip traffic of the sites meanwhile.

use super::cluster::directory_on_disk;
use super::table::Table;
use crate::fleet::{Fleet, SitePriority};
use anyhow::{Context, Result, ensure};
use rumormill_testkit::{Binary, http};
use serde_json::json;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, thread};

/// Time for the last reports to reach all sites.
const SETTLING_TIME: Duration = Duration::from_secs(5);

/// The mean gossip bytes of a site since its start.
struct Traffic {
    received: f64,
    sent: f64,
}

pub(crate) fn run(program: &Path, sizes: &[u16], quick: bool) -> Result<Table> {
    let mut table = Table::new(&[
        "Sites",
        "Bundle",
        "Time",
        "Received per site",
        "Sent per site",
        "Idle traffic in the same time",
    ]);
    for &sites in sizes {
        let home = directory_on_disk()?.keep();
        let cells = measure(&Binary::new(program, &home)?, sites, quick)
            .with_context(|| format!("the logs are in {}", home.display()))?;
        fs::remove_dir_all(home)?;
        table.add_row(&sites.to_string(), cells);
    }
    Ok(table)
}

fn measure(binary: &Binary, sites: u16, quick: bool) -> Result<[String; 5]> {
    binary.run("keygen")?;
    let token = binary.run("token --role metrics")?;
    let fleet = Fleet::start(binary, binary, sites, SitePriority::Lowest, &json!({}))?;
    eprintln!("{sites} sites are ready");
    thread::sleep(SETTLING_TIME);
    let idle_per_second = measure_idle_rate(&fleet, &token)?;

    let down_events = count_down_events(&fleet);
    let rounds = if quick { 1 } else { 3 };
    let mut deploying = Duration::ZERO;
    let counting_since = Instant::now();
    let before = read_traffic(&fleet, &token)?;
    for round in 1..=rounds {
        let revision = format!("round{round}");
        let started = Instant::now();
        fleet.deploy(&revision, "--canaries 1,4 --soak 1s --spread 10s --wait 100%")?;
        deploying += started.elapsed();
        eprintln!("deployment {round} took {:.1?}", started.elapsed());
        fleet.wait_until_all_confirm(&revision)?;
        thread::sleep(SETTLING_TIME);
    }
    let idle = idle_per_second * counting_since.elapsed().as_secs_f64();
    let after = read_traffic(&fleet, &token)?;
    ensure!(
        count_down_events(&fleet) == down_events,
        "a running site was marked as down; use a quiet machine"
    );

    let bundle = fleet.run_with_token("get shop/conf")?["value"].to_string();
    let per_round = |bytes: f64| format_bytes(bytes / f64::from(rounds));
    Ok([
        format_bytes(bundle.len() as f64),
        format!("{:.1} s", (deploying / rounds).as_secs_f64()),
        per_round(after.received - before.received),
        per_round(after.sent - before.sent),
        per_round(idle),
    ])
}

fn count_down_events(fleet: &Fleet) -> usize {
    fleet.hubs.iter().map(|hub| hub.log().matches("status=down").count()).sum()
}

/// Returns the bytes per second of an idle site, in both directions.
fn measure_idle_rate(fleet: &Fleet, token: &str) -> Result<f64> {
    let started = Instant::now();
    let before = read_traffic(fleet, token)?;
    thread::sleep(Duration::from_secs(10));
    let seconds = started.elapsed().as_secs_f64();
    let after = read_traffic(fleet, token)?;
    Ok((after.received - before.received + after.sent - before.sent) / seconds)
}

fn read_traffic(fleet: &Fleet, token: &str) -> Result<Traffic> {
    let mut received = 0.0;
    let mut sent = 0.0;
    for site in &fleet.sites {
        let metrics = http::send(&site.machine.listen, "GET", "/metrics", Some(token), "")?.body;
        received += sum_bytes(&metrics, "received")?;
        sent += sum_bytes(&metrics, "sent")?;
    }
    let sites = fleet.sites.len() as f64;
    Ok(Traffic { received: received / sites, sent: sent / sites })
}

fn sum_bytes(metrics: &str, direction: &str) -> Result<f64> {
    let label = format!("direction=\"{direction}\"");
    let mut total = 0.0;
    for line in metrics.lines() {
        if line.starts_with("rumormill_message_bytes_total") && line.contains(&label) {
            let (_, value) = line.rsplit_once(' ').context("the metric has no value")?;
            total += value.parse::<f64>()?;
        }
    }
    ensure!(total > 0.0, "the metrics have no bytes with {label}");
    Ok(total)
}

fn format_bytes(bytes: f64) -> String {
    format!("{:.1} kB", bytes / 1e3)
}
