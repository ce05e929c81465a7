//! `rumormill status`: the open incidents, followed by one row for each part of the node.

use super::incidents;
use crate::args::TargetNode;
use crate::support::connect::{client, explain_client_error, print_json};
use crate::support::output::{print, replace_control_characters};
use rumormill_api::leaves::UplinkView;
use rumormill_api::{
    CapacityLevel, CapacityView, DiskView, DnsView, OutboundPeerView, Protection, StatusView, StoreView,
};
use rumormill_node::trust::RENEW_BEFORE;
use serde::Serialize;
use std::time::Duration;

/// Difference between clocks from which a warning is shown. A slow handshake can cause a smaller one.
const CLOCK_DIFFERENCE_MS_MAX: u64 = 5_000;

pub(super) async fn print_status(target: &TargetNode) -> anyhow::Result<()> {
    #[derive(Serialize)]
    struct StatusWithDns {
        #[serde(flatten)]
        status: StatusView,
        #[serde(skip_serializing_if = "Option::is_none")]
        dns: Option<DnsView>,
    }
    let client = client(target)?;
    let status: StatusView = client.get("status").await.map_err(explain_client_error)?;
    // A node without a DNS server does not have this route.
    let dns: Option<DnsView> = client.get("dns").await.ok();
    if target.json {
        if status.scope.is_none() {
            return print_json(&StatusWithDns { status, dns });
        }
        let mut json = serde_json::to_value(StatusWithDns { status, dns })?;
        // The node sends 0 for these, because commands of 0.8.0 require the fields.
        if let Some(store) = json["store"].as_object_mut() {
            store.retain(|name, _| name != "keys" && name != "bytes");
        }
        return print_json(&json);
    }
    let members: Vec<String> =
        status.members.iter().map(|(status, count)| format!("{count} {status}")).collect();
    let store = &status.store;
    let totals = &status.totals;
    let (entries, capacity) = match &status.scope {
        Some(scope) => (
            "unknown number of".to_owned(),
            format!("not reported to a token that is limited to '{}'", scope.join("', '")),
        ),
        None => (store.keys.to_string(), describe_capacity(store, status.capacity.as_ref())),
    };
    let rows = [
        ("node", status.node.to_string()),
        ("cluster", status.cluster.clone()),
        ("status", status.status.to_string()),
        ("address", status.address.clone().unwrap_or_else(|| "none (outbound-only)".to_owned())),
        ("members", members.join(", ")),
        ("store", format!("{entries} entries, {} writes seen, hash {}", store.version, store.hash)),
        ("capacity", capacity),
        (
            "sync",
            status.sync.as_ref().map_or_else(|| "not reported".to_owned(), |sync| sync.state.to_string()),
        ),
        ("repair", describe_repair(store)),
        ("disk", describe_disk(&status)),
        ("sent", format!("{} messages, {} bytes", totals.sent_messages, totals.sent_bytes)),
        ("received", format!("{} messages, {} bytes", totals.received_messages, totals.received_bytes)),
        ("limiter", describe_limiter(totals.tokens, totals.throttled)),
        ("links", totals.links.to_string()),
        ("strategy", describe_strategy(&status)),
        ("access", describe_access(status.protection).to_owned()),
        ("tls", describe_tls(&status)),
        ("uptime", format_seconds(status.uptime_ms)),
        ("process", format!("{}, rumormill {}", status.pid, status.version)),
    ];
    let rows = rows.into_iter().chain(dns.map(|dns| ("dns", describe_dns(dns))));
    let client = client.accepting_partial_data(true);
    let incidents = incidents::incident_lines(&client, &status).await;
    let rows = incidents.into_iter().map(|line| ("incident", line)).chain(health_rows(&status)).chain(rows);
    let rows = rows.chain(status.leaves.map(|count| ("leaves", format!("{count} connected"))));
    let rows = rows.chain(status.outbound_peers.iter().map(|site| ("site", describe_site(site))));
    print(&rows.map(|(name, value)| format!("{name:9} {value}\n")).collect::<String>())
}

/// Returns the rows for the node's condition, for misconfigurations, for a leaf's connection, for unreachable seeds and hubs, and for a wrong clock.
fn health_rows(status: &StatusView) -> Vec<(&'static str, String)> {
    let mut rows = vec![("condition", replace_control_characters(&status.condition().statement()))];
    for warning in &status.warnings {
        rows.push(("WARNING", replace_control_characters(warning)));
    }
    rows.extend(status.uplink.as_ref().map(|uplink| ("leaf", describe_uplink(uplink))));
    for failed in &status.dial_errors {
        rows.push((
            "connect",
            format!("FAILED {} s ago, {}: {}", failed.age_ms / 1_000, failed.address, failed.error),
        ));
    }
    if let Some(ahead_ms) = status.clock_ahead_ms
        && ahead_ms.unsigned_abs() >= CLOCK_DIFFERENCE_MS_MAX
    {
        let direction = if ahead_ms > 0 { "AHEAD OF" } else { "BEHIND" };
        let difference = format_seconds(ahead_ms.unsigned_abs());
        rows.push((
            "clock",
            format!("{difference} {direction} its peers; synchronise the clocks of all machines"),
        ));
    }
    rows
}

fn describe_uplink(uplink: &UplinkView) -> String {
    let mut text = match (&uplink.hub, &uplink.error) {
        (Some(hub), _) => format!("connected to {hub}"),
        (None, Some(error)) => format!("NOT CONNECTED: {error}"),
        (None, None) => "connecting".to_owned(),
    };
    if let Some(grant) = &uplink.grant {
        text += &format!("; mirrors {}", grant.prefixes.join(", "));
    }
    if uplink.keys_ahead > 0 {
        text += &format!("; keys that are newer here than on the hub: {}", uplink.keys_ahead);
    }
    text
}

fn describe_site(site: &OutboundPeerView) -> String {
    format!("{}, rumormill {}, uptime {}", site.node, site.version, format_seconds(site.uptime_ms))
}

fn describe_dns(DnsView { listen, left_out }: DnsView) -> String {
    if left_out.is_empty() {
        listen
    } else {
        format!("{listen}; OMITTED, without an address or not valid DNS names: {}", left_out.join(", "))
    }
}

fn describe_capacity(store: &StoreView, capacity: Option<&CapacityView>) -> String {
    let Some(CapacityView { level, used_percent, bytes_max, memory, memory_max, .. }) = capacity else {
        return "not reported".to_owned();
    };
    let memory_max =
        memory_max.map_or_else(|| "no limit".to_owned(), |max| format!("store_memory_max {max}"));
    let usage = format!(
        "{used_percent}% used: {} bytes of data (store_bytes_max {bytes_max}), about {memory} bytes of memory ({memory_max})",
        store.bytes
    );
    let warning = match level {
        CapacityLevel::NearlyFull => "NEARLY FULL",
        CapacityLevel::Full => "FULL",
        _ => return usage,
    };
    format!("{warning}, {usage}; delete keys, or raise the limit on all nodes")
}

fn describe_disk(status: &StatusView) -> String {
    match &status.disk {
        None => "none; data is kept in memory only".to_owned(),
        Some(_) if status.disk_stalled => {
            "STALLED: recent changes are only in memory; check the disk".to_owned()
        }
        Some(DiskView { refused: Some(why), .. }) => format!("WRITES ARE FAILING: {why}"),
        Some(DiskView { commits, .. }) => format!("{commits} commits"),
    }
}

fn describe_repair(store: &StoreView) -> String {
    match &store.repair {
        Some(repair) => format!("{} of {} entries, from {}", repair.keys, repair.of, repair.from),
        None => "none in progress".to_owned(),
    }
}

fn describe_limiter(tokens: Option<u32>, throttled: u64) -> String {
    match tokens {
        Some(tokens) => format!("{tokens} tokens left, {throttled} sends deferred"),
        None => "none".to_owned(),
    }
}

fn describe_access(protection: Protection) -> &'static str {
    match protection {
        Protection::Key => "requires the cluster key or a token",
        Protection::Loopback => "this machine only; no cluster key",
        Protection::None => {
            "INSECURE: anyone who can connect can read and write; create a key with `rumormill keygen`"
        }
    }
}

/// Describes the node's TLS certificate, with a warning if it expires soon.
fn describe_tls(status: &StatusView) -> String {
    const DAY_US: u64 = 24 * 3_600 * 1_000_000;
    let Some(expires_us) = status.certificate_expires_us else {
        let uses_tls = status.protection == Protection::Key;
        return if uses_tls { "self-signed certificate" } else { "none" }.to_owned();
    };
    let left_us = expires_us.saturating_sub(status.at_us);
    match left_us / DAY_US {
        _ if left_us == 0 => "THE CERTIFICATE HAS EXPIRED: browsers reject it; renew it".to_owned(),
        days if Duration::from_micros(left_us) < RENEW_BEFORE => {
            format!("THE CERTIFICATE EXPIRES in {days} days; renew it")
        }
        days => format!("configured certificate, valid for {days} days"),
    }
}

fn describe_strategy(status: &StatusView) -> String {
    let tuning = &status.tuning;
    format!(
        "{}, fanout {}, arity {}, one round every {}",
        tuning.strategy, tuning.fanout, tuning.arity, tuning.interval_us
    )
}

pub(super) fn format_seconds(ms: u64) -> String {
    format!("{}.{} s", ms / 1_000, ms % 1_000 / 100)
}
