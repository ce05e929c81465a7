//! Sites on slow and metered links. The tests print their measurements, which `docs/reference/networks.md` reports.

use crate::machines::{Node, add_machine, add_router, directory, in_namespace, recipe, run, start_hubs};
use crate::{until, until_within};
use base64::prelude::{BASE64_STANDARD, Engine};
use rumormill_core::rng::Rng;
use serde_json::{Value, json};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Limits both directions at a site's router, whose queues hold `queue_ms` of traffic.
pub(crate) fn limit_rate(site: u8, kbit_per_s: u64, queue_ms: u64) {
    for device in ["uplink", "lan"] {
        run(&format!(
            "tc -n router{site} qdisc add dev {device} root tbf rate {kbit_per_s}kbit burst 3k latency {queue_ms}ms"
        ));
    }
}

/// Returns the bytes that have passed the first site's link in both directions, with all headers.
pub(crate) fn wire_bytes() -> u64 {
    let queues: Vec<Value> = serde_json::from_str(&run("tc -n router1 -s -j qdisc")).expect("JSON");
    queues.iter().filter(|queue| queue["kind"] == "tbf").filter_map(|queue| queue["bytes"].as_u64()).sum()
}

fn write_random_values(node: &Node, prefix: &str, count: u64, value_bytes: usize) {
    let mut rng = Rng::new(count);
    let mut entries = Vec::new();
    for number in 0..count {
        let value: Vec<u8> = (0..value_bytes).map(|_| b'a' + rng.below(26) as u8).collect();
        entries.push(json!({ "key": format!("{prefix}/{number}"), "flags": 0, "value": BASE64_STANDARD.encode(value) }));
    }
    std::fs::write(directory().join("values.json"), json!(entries).to_string()).expect("write the values");
    node.run("restore values.json");
}

fn key_count(node: &Node) -> u64 {
    let status: Value = serde_json::from_str(&node.run("status --json")).expect("JSON");
    status["store"]["keys"].as_u64().expect("a number")
}

/// The start of a transfer of 1 MB.
struct Transfer {
    started_at: Instant,
    bytes_before: u64,
}

impl Transfer {
    fn start() -> Self {
        Self { started_at: Instant::now(), bytes_before: wire_bytes() }
    }

    /// Waits until the receiver has `keys` keys. The time limit is for a busy machine; the simulator checks the duration.
    fn finish(self, what: &str, receiver: &Node, keys: u64) {
        until_within(Duration::from_secs(300), what, || {
            sleep(Duration::from_millis(500));
            (key_count(receiver) == keys).then_some(())
        });
        let bytes = wire_bytes() - self.bytes_before;
        println!("measured: {what}: {bytes} bytes in {:.1?}", self.started_at.elapsed());
        assert!((1_000_000..=1_500_000).contains(&bytes), "{what}: {bytes} bytes");
    }
}

fn check_transfers(kbit_per_s: u64, queue_ms: u64) {
    let hubs = start_hubs();
    hubs[0].wait_for_output("members", "alive", 2);
    write_random_values(&hubs[0], "first", 1_000, 1_000);
    until("the second hub's copy", || (key_count(&hubs[1]) == 1_000).then_some(()));
    let router = add_router(1);
    limit_rate(1, kbit_per_s, queue_ms);
    let link = format!("{kbit_per_s} kbit/s with a queue of {queue_ms} ms");

    let transfer = Transfer::start();
    let site = Node::start("At each site", "site", &router, "192.168.1.2");
    site.wait_for_log("started");
    transfer.finish(&format!("{link}, first sync"), &site, 1_000);

    let transfer = Transfer::start();
    write_random_values(&site, "up", 1_000, 1_000);
    transfer.finish(&format!("{link}, from the site"), &hubs[1], 2_000);

    let transfer = Transfer::start();
    write_random_values(&hubs[1], "down", 20, 50_000);
    transfer.finish(&format!("{link}, to the site"), &site, 2_020);
    for node in [&hubs[0], &hubs[1], &site] {
        assert!(!node.log().contains("status=down"), "{}", node.log());
    }
}

pub(crate) fn transfers_at_64_kbit() {
    in_namespace("slow_links::transfers_at_64_kbit", || check_transfers(64, 300));
}

pub(crate) fn transfers_at_64_kbit_with_deep_queues() {
    in_namespace("slow_links::transfers_at_64_kbit_with_deep_queues", || check_transfers(64, 30_000));
}

pub(crate) fn transfers_at_256_kbit() {
    in_namespace("slow_links::transfers_at_256_kbit", || check_transfers(256, 300));
}

pub(crate) fn transfers_at_2000_kbit() {
    in_namespace("slow_links::transfers_at_2000_kbit", || check_transfers(2_000, 300));
}

/// The queue is so deep that a whole batch waits in it, in front of the probes of the other hub.
pub(crate) fn link_that_slows_down_during_a_first_sync_marks_no_node_down() {
    in_namespace("slow_links::link_that_slows_down_during_a_first_sync_marks_no_node_down", || {
        let keys = 400;
        let hubs = start_hubs();
        hubs[0].wait_for_output("members", "alive", 2);
        write_random_values(&hubs[0], "key", keys, 50_000);
        until("the second hub's copy", || (key_count(&hubs[1]) == keys).then_some(()));
        let address = "203.0.113.21";
        add_machine("member", "internet", address);
        let set_rate = |rate: &str| {
            run(&format!(
                "tc -n internet qdisc replace dev to-member root tbf rate {rate} burst 16k limit 2m"
            ))
        };
        set_rate("12mbit");
        let member = Node::spawn("member", "member", address, recipe("On each hub"));
        member.wait_for_output("members", "alive", 3);
        until("the batches to grow", || (key_count(&member) >= keys / 10).then_some(()));

        set_rate("256kbit");
        sleep(Duration::from_secs(25));
        assert!(key_count(&member) < keys, "the sync ended before the link slowed down");
        set_rate("100mbit");
        until("the rest of the sync", || (key_count(&member) == keys).then_some(()));
        for node in [&hubs[0], &hubs[1], &member] {
            assert!(!node.log().contains("status=down"), "{}", node.log());
        }
    });
}

fn check_handoff(peer_recipe: &str) {
    add_machine("hub", "internet", "203.0.113.11");
    let hub = Node::spawn(
        "hub",
        "hub",
        "",
        "rumormill run --listen 0.0.0.0:7700 --advertise 203.0.113.11:7700 --leave-timeout-ms 25000",
    );
    let peers = [1, 2].map(|number| {
        let peer =
            Node::start(peer_recipe, &format!("peer{number}"), "internet", &format!("203.0.113.2{number}"));
        run(&format!(
            "tc -n internet qdisc add dev to-peer{number} root tbf rate 2mbit burst 3k latency 300ms"
        ));
        peer
    });
    hub.wait_for_output("members", "alive", 3);
    write_random_values(&hub, "key", 100, 20_000);
    run(&format!("kill {}", hub.running.0.id()));
    hub.wait_for_log("status=left");
    assert_eq!(peers.iter().map(key_count).max(), Some(100), "{}", hub.log());
}

pub(crate) fn handoff_to_slow_sites_loses_nothing() {
    in_namespace("slow_links::handoff_to_slow_sites_loses_nothing", || check_handoff("At each site"));
}

pub(crate) fn handoff_to_slow_members_loses_nothing() {
    in_namespace("slow_links::handoff_to_slow_members_loses_nothing", || check_handoff("On each hub"));
}

/// Returns the idle traffic of the first site in 30 days, in MB. It is extrapolated from ten minutes.
pub(crate) fn measure_monthly_traffic(what: &str, site: &Node, hub: &Node) -> u64 {
    site.wait_for_output("members", ", hub", 1);
    site.assert_write_reaches(hub, "before");
    let megabytes = measure_idle_traffic(what);
    hub.assert_write_reaches(site, "after");
    megabytes
}

/// Returns the traffic of the first router in 30 days, in MB.
pub(crate) fn measure_idle_traffic(what: &str) -> u64 {
    sleep(Duration::from_secs(5));
    limit_rate(1, 2_000, 300);
    let seconds = 600;
    sleep(Duration::from_secs(seconds));
    let megabytes = wire_bytes() * 30 * 86_400 / seconds / 1_000_000;
    println!("measured: {what}: {megabytes} MB a month, from {seconds} s");
    megabytes
}

fn check_idle_traffic(site_recipe: &str, megabytes_max: u64) {
    let hubs = start_hubs();
    let site = Node::start(site_recipe, "site", &add_router(1), "192.168.1.2");
    assert!(measure_monthly_traffic(site_recipe, &site, &hubs[0]) <= megabytes_max);
}

pub(crate) fn idle_site_uses_less_than_1_gb_a_month() {
    in_namespace("slow_links::idle_site_uses_less_than_1_gb_a_month", || {
        check_idle_traffic("At each site", 1_000)
    });
}

pub(crate) fn metered_site_uses_less_than_100_mb_a_month() {
    in_namespace("slow_links::metered_site_uses_less_than_100_mb_a_month", || {
        check_idle_traffic("At a metered site", 100)
    });
}
