//! Bundles that are stored in chunks: real configuration directories, and slow links.

use crate::fixture::Fixture;
use crate::machines::{Node, add_machine, add_router, directory, in_namespace, recipe, run, start_hubs};
use crate::slow_links::{limit_rate, wire_bytes};
use crate::until_within;
use rumormill_core::rng::Rng;
use serde_json::Value;
use std::fs;
use std::thread::sleep;
use std::time::{Duration, Instant};

const SERVICE: &str = "services: [{name: shop, check: {command: ['true'], interval_ms: 500}}]";

const APPLY: &str = "deploy apply shop/conf src --service shop --create --soak 1s --yes";

/// The time limit of a transfer, for a busy machine.
const TRANSFER_LIMIT: Duration = Duration::from_secs(300);

/// The packages, and the directories in them.
const DEBIAN_DIRECTORIES: [(&str, &str); 3] = [
    ("fail2ban", "etc/fail2ban"),
    ("modsecurity-crs", "usr/share/modsecurity-crs"),
    ("freeradius-config", "etc/freeradius/3.0"),
];

/// An outbound-only node behind its own router, with `sync`.
struct Site {
    name: String,
    node: Node,
    _sync: Node,
}

impl Site {
    fn start(number: u8) -> Self {
        let name = format!("site{number}");
        fs::write(directory().join("node.yaml"), SERVICE).expect("write the configuration");
        add_machine(&name, &add_router(number), &format!("192.168.{number}.2"));
        let node =
            Node::spawn(&name, &name, "", &format!("{} --config ../node.yaml", recipe("At each site")));
        node.wait_for_log("state=synced");
        let sync =
            Node::spawn(&format!("sync{number}"), &name, "", "rumormill sync shop/conf live --service shop");
        Self { name, node, _sync: sync }
    }

    fn live(&self) -> String {
        format!("{}/live/", self.name.replace("site", "sync"))
    }

    fn store_bytes(&self) -> u64 {
        let status: Value = serde_json::from_str(&self.node.run("status --json")).expect("JSON");
        status["store"]["bytes"].as_u64().expect("a number")
    }
}

/// Writes files that cannot be compressed.
fn write_random_files(count: usize, file_bytes: usize) {
    let mut rng = Rng::new(1);
    for number in 0..count {
        let bytes: Vec<u8> = (0..file_bytes).map(|_| rng.below(256) as u8).collect();
        fs::write(directory().join(format!("src/{number}")), bytes).expect("write the file");
    }
}

fn deploy_first_bundle(hub: &Node, sites: usize) {
    run("mkdir .git src; echo one > src/conf");
    hub.wait_for_output("deploy status shop/conf", "pending", sites);
    hub.run(&format!("{APPLY} --wait {sites}"));
}

pub(crate) fn debian_directories_arrive_exactly() {
    let packages = std::env::var("E2E_DEBIAN_PACKAGES").expect("the probe has found the packages");
    let fixture = Fixture::new("debian-directories", SERVICE);
    let _sync = fixture.spawn("exec rumormill sync shop/conf live --service shop");
    for (package, path) in DEBIAN_DIRECTORIES {
        fixture.run(&format!("rm -rf src; mkdir -p .git; cp -a '{packages}/{package}/{path}' src; find src -type d -empty -delete"));
        fixture.run(&format!("rumormill {APPLY} --wait 1"));
        assert!(
            fixture.run("rumormill get shop/conf").starts_with(r#"{"bundle":3,"#),
            "{package} needs no chunks"
        );
        assert_eq!(fixture.run("diff -r --no-dereference src live/"), "", "{package}");
        let executables = |root: &str| fixture.run(&format!("cd {root}; find . -type f -perm -u+x | sort"));
        assert_eq!(executables("live"), executables("src"), "{package}");
    }
}

pub(crate) fn small_change_of_12_mb_sends_less_than_100_kb() {
    in_namespace("deployments::large::small_change_of_12_mb_sends_less_than_100_kb", || {
        let hubs = start_hubs();
        let site = Site::start(1);
        deploy_first_bundle(&hubs[0], 1);
        write_random_files(3_000, 4_000);
        hubs[0].run(&format!("{APPLY} --wait 1"));
        limit_rate(1, 2_000, 300);
        for file in ["conf", "1500", "2999"] {
            run(&format!("head -c 600 /dev/urandom >> src/{file}"));
            let before = received_bytes();
            let both_before = wire_bytes();
            let outcome: Value =
                serde_json::from_str(&hubs[0].run(&format!("{APPLY} --wait 1 --json"))).expect("JSON");
            let received = received_bytes() - before;
            println!(
                "measured: {} bytes of chunks, {received} received, {} in both directions",
                outcome["transfer_bytes"],
                wire_bytes() - both_before
            );
            assert!(received < 100_000, "{received} bytes");
            assert_eq!(run(&format!("diff -r src {}", site.live())), "");
        }
    });
}

/// Returns the bytes that the first site has received, with all headers.
fn received_bytes() -> u64 {
    let queues: Vec<Value> =
        serde_json::from_str(&run("tc -n router1 -s -j qdisc show dev lan")).expect("JSON");
    queues[0]["bytes"].as_u64().expect("a number")
}

pub(crate) fn two_mb_reach_slow_sites_despite_disconnections() {
    in_namespace("deployments::large::two_mb_reach_slow_sites_despite_disconnections", || {
        let hubs = start_hubs();
        let [canary, other] = [1, 2].map(Site::start);
        deploy_first_bundle(&hubs[0], 2);
        limit_rate(1, 256, 300);
        limit_rate(2, 256, 300);
        write_random_files(100, 20_000);
        let minimum = Duration::from_millis(2_000_000 * 8 / 256);

        let started_at = Instant::now();
        let command = format!("sh -c 'cd ..; exec rumormill {APPLY} --without site2 --wait 2'");
        let mut apply = Node::spawn("apply", "hub1", "", &command);
        for (received, address) in [(300_000, "203.0.113.201"), (700_000, "203.0.113.202")] {
            until_within(TRANSFER_LIMIT, "a part of the chunks", || {
                sleep(Duration::from_millis(500));
                (other.store_bytes() > received).then_some(())
            });
            // The router returns with another address, which breaks all connections.
            run(&format!(
                "ip -n router2 address flush dev uplink; sleep 3
                ip -n router2 address add {address}/24 dev uplink
                ip -n router2 route add default via 203.0.113.1"
            ));
        }
        until_within(TRANSFER_LIMIT, "the canary's chunks", || {
            sleep(Duration::from_millis(500));
            (canary.store_bytes() > 2_000_000).then_some(())
        });
        let elapsed = started_at.elapsed();
        println!("measured: 2 MB at 256 kbit/s in {elapsed:.1?}, and {} bytes", received_bytes());
        assert!(elapsed < 2 * minimum, "{elapsed:?}");

        let status =
            until_within(TRANSFER_LIMIT, "the deployment", || apply.running.0.try_wait().expect("a process"));
        assert!(status.success(), "{}", apply.log());
        assert!(apply.log().contains("site1"), "{}", apply.log());
        for site in [&canary, &other] {
            assert_eq!(run(&format!("diff -r src {}", site.live())), "");
        }
        assert!(!canary.node.log().contains("status=down"), "{}", canary.node.log());
        for hub in &hubs {
            let log = hub.log();
            let mut deaths = log.lines().filter(|line| line.contains("status=down"));
            assert!(deaths.all(|line| line.contains("member=site2")), "{log}");
        }
    });
}
