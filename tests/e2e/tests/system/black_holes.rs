//! Real TCP on paths that drop packets without an error. The simulator covers the times and the other cases.

use crate::fixture::Group;
use crate::network::{Machine, Network};
use crate::until_within;
use std::thread::sleep;
use std::time::Duration;

const SUCCESS: &str = "exit status: 0";

struct Cluster<'a> {
    network: &'a Network,
    machines: Vec<Machine<'a>>,
    _nodes: Vec<Group>,
}

impl<'a> Cluster<'a> {
    fn start(network: &'a Network, count: u8) -> Self {
        let machines: Vec<Machine<'_>> = (1..=count).map(|number| add_machine(network, number)).collect();
        let nodes = machines.iter().map(|machine| start_node(machine, &machines[0])).collect();
        for machine in &machines {
            machine.wait_for(
                &format!("test $(rumormill members | grep -c ' alive ') = {count}; rumormill keys"),
                SUCCESS,
            );
        }
        Self { network, machines, _nodes: nodes }
    }

    /// Drops the packets that a machine receives from others, if they match the `condition`.
    fn drop_packets(&self, index: usize, condition: &str) {
        let name = &self.machines[index].name;
        self.network.configure(&format!(
            "ip netns exec {name} nft 'add rule t input iifname uplink {condition} drop'"
        ));
    }

    fn heal(&self, index: usize) {
        self.network
            .configure(&format!("ip netns exec {} nft flush chain t input", self.machines[index].name));
    }

    fn write_large_value(&self) {
        let output = self.machines[0].run(&format!("rumormill set large {} >/dev/null", "x".repeat(3_000)));
        assert_eq!(output, SUCCESS);
    }
}

fn add_machine(network: &Network, number: u8) -> Machine<'_> {
    let machine = network.add_machine(number);
    let name = &machine.name;
    // With segmentation offload, a filter would see several segments as one packet.
    network.configure(&format!(
        "ip -n {name} link set uplink gso_max_segs 1
        ip netns exec {name} nft 'add table t; add chain t input {{ type filter hook input priority 0; }}'"
    ));
    machine
}

fn start_node(machine: &Machine<'_>, seed: &Machine<'_>) -> Group {
    let Machine { name, address, .. } = machine;
    machine.spawn(&format!(
        "exec rumormill run --in-memory --name {name} --listen 0.0.0.0:7700 --advertise http://{address}:7700 --join {}:7700",
        seed.address
    ))
}

/// Returns one of the kernel's TCP counters.
fn tcp_counter(machine: &Machine<'_>, name: &str) -> u64 {
    let table = machine.run("grep TcpExt /proc/net/netstat");
    let mut rows = table.lines().map(str::split_whitespace);
    let mut counters = rows.next().expect("the names").zip(rows.next().expect("the values"));
    counters.find(|(counter, _)| *counter == name).expect("a counter").1.parse().expect("a number")
}

pub(crate) fn forgotten_connections_and_a_small_mtu_are_repaired() {
    let network = Network::new("black-holes-repaired");
    let cluster = Cluster::start(&network, 3);
    let [first, second, third] = &cluster.machines[..] else { unreachable!() };
    let write = r#"curl -s -o /dev/null -w 'HTTP %{http_code}' --oauth2-bearer "$(rumormill token --role write)" \
        -X PUT 'localhost:7700/api/v1/keys/key?acks=2' --json '{"value":1}'"#;
    first.wait_for(write, "HTTP 200");
    // On a busy machine, the nodes could otherwise replace their link before the next write.
    let names = [&first.name, &second.name];
    for (name, other) in names.into_iter().zip([&second.address, &first.address]) {
        network.configure(&format!(
            "ip netns exec {name} nft 'add table dials; add chain dials input {{ type filter hook input priority 0; }}; \
             add rule dials input ip saddr {other} tcp flags syn drop'"
        ));
    }
    let ports =
        first.run(&format!("ss -Htn state established dst {} | grep -oE ':[0-9]{{5}}'", second.address));
    for port in ports.lines().filter_map(|line| line.strip_prefix(':')) {
        for index in [0, 1] {
            cluster.drop_packets(index, &format!("tcp sport {port}"));
            cluster.drop_packets(index, &format!("tcp dport {port}"));
        }
    }
    let response = first.run(write);
    assert!(response.contains("HTTP 202"), "{response} with the ports {ports}");
    for name in names {
        network.configure(&format!("ip netns exec {name} nft delete table dials"));
    }
    first.wait_for(write, "HTTP 200");

    cluster.drop_packets(2, "ip length > 1400");
    cluster.write_large_value();
    third.wait_for("rumormill get large", SUCCESS);
}

pub(crate) fn small_segments_let_a_tls_handshake_pass() {
    let network = Network::new("black-holes-handshake");
    let mut cluster = Cluster::start(&network, 1);
    cluster.drop_packets(0, "ip length > 576");
    cluster.write_large_value();
    cluster.machines.push(add_machine(&network, 2));
    cluster.drop_packets(1, "ip length > 576");
    let joiner = &cluster.machines[1];
    let _node = start_node(joiner, &cluster.machines[0]);
    until_within(Duration::from_secs(90), "the first sync", || {
        sleep(Duration::from_secs(1));
        joiner.run("rumormill status").contains("synced").then_some(())
    });
    joiner.wait_for("rumormill get large", SUCCESS);
}

pub(crate) fn replication_that_no_segment_size_repairs_is_reported() {
    // A TLS handshake would not pass, and the node would be down instead of behind.
    let network = Network::new("black-holes-reported").insecure();
    let cluster = Cluster::start(&network, 3);
    let [healthy, _, stale] = &cluster.machines[..] else { unreachable!() };
    healthy.run("rumormill set small 1");
    stale.wait_for("rumormill get small", SUCCESS);
    // The nodes exchange the identity of a cluster with data in their next rounds.
    sleep(Duration::from_secs(3));
    cluster.drop_packets(2, "ip length > 560");
    cluster.write_large_value();
    let complete = "curl -fs 'localhost:7700/readyz?complete'";
    until_within(Duration::from_secs(180), "the report", || {
        sleep(Duration::from_secs(1));
        healthy.run("rumormill incr writes");
        stale.run("rumormill status").contains("Replication to web03 is stalled").then_some(())
    });
    for (script, part) in [
        ("rumormill status", "cut off (the writes from"),
        ("cat log", "check the MTU"),
        (complete, "exit status: 22"),
        ("curl -fs localhost:7700/readyz", SUCCESS),
        ("curl -s localhost:7700/metrics | grep '^rumormill_replication_stalled_seconds [1-9]'", SUCCESS),
        ("rumormill backup", "cannot back up: the writes from"),
        ("rumormill backup --force", SUCCESS),
    ] {
        let output = stale.run(script);
        assert!(output.contains(part), "{script}: {output}");
    }
    assert!(healthy.run(&format!("{complete}; rumormill backup")).ends_with(SUCCESS));
    cluster.heal(2);
    stale.wait_for(
        &format!("rumormill get large; {complete}; ! rumormill status | grep -e behind -e stalled"),
        SUCCESS,
    );
}

pub(crate) fn lost_broadcast_needs_no_retransmission_timeout() {
    let network = Network::new("black-holes-loss");
    let cluster = Cluster::start(&network, 2);
    let [writer, reader] = &cluster.machines[..] else { unreachable!() };
    // Only the rumors have this size, so the first transmission of each is lost.
    cluster.drop_packets(1, "ip length 1000-1300 numgen inc mod 2 0");
    for number in 0..10 {
        writer.run(&format!("rumormill set key/{number} {}", "x".repeat(1_000)));
        reader.wait_for(&format!("rumormill get key/{number}"), SUCCESS);
        sleep(Duration::from_millis(100));
    }
    // A round's summary can reveal a loss too, but only by chance.
    let recoveries = tcp_counter(writer, "TCPSackRecovery");
    assert!(recoveries >= 8, "{recoveries} of 10 losses were revealed by a later segment");
}
