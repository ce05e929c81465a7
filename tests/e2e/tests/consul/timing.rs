//! Tests that measure time. They print their figures, and must run one at a time on an otherwise idle machine.

use crate::node::Node;
use crate::servers::Server;
use crate::until;
use crate::{prometheus, recipe};
use rumormill_testkit::usage;
use serde_json::json;
use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

pub(crate) fn recipe_keeps_serving_when_one_of_two_machines_fails() {
    const CLIENTS: usize = 4;
    const LOAD_BEFORE: Duration = Duration::from_secs(2);
    const LOAD_AFTER: Duration = Duration::from_secs(8);
    let machines = recipe::start();
    let backends = machines.each_ref().map(|machine| machine.backend.address);
    let targets: BTreeSet<String> = backends.iter().map(ToString::to_string).collect();
    for machine in &machines {
        for backend in backends {
            until("Traefik to use both backends", || {
                machine.traefik.get("/").filter(|body| *body == Server::body(backend))
            });
        }
        until("Prometheus to find both backends", || {
            prometheus::targets(&machine.prometheus).filter(|found| *found == targets)
        });
    }

    let [survivor, victim] = machines;
    let end = Instant::now() + LOAD_BEFORE + LOAD_AFTER;
    let load = || {
        let mut outcomes = Vec::new();
        while Instant::now() < end {
            outcomes.push((survivor.traefik.get("/").is_some(), Instant::now()));
            thread::sleep(Duration::from_millis(5));
        }
        outcomes
    };
    let (killed, outcomes) = thread::scope(|scope| {
        let clients = [(); CLIENTS].map(|()| scope.spawn(load));
        thread::sleep(LOAD_BEFORE);
        let killed = Instant::now();
        drop(victim);
        (killed, clients.into_iter().flat_map(|client| client.join().expect("no panic")).collect::<Vec<_>>())
    });
    let failures: Vec<Instant> = outcomes.iter().filter(|(is_ok, _)| !is_ok).map(|(_, at)| *at).collect();
    let last =
        failures.iter().max().expect("requests to the dead backend fail at first").duration_since(killed);
    println!(
        "\n{} of {} requests failed, the last {last:.2?} after the kill",
        failures.len(),
        outcomes.len()
    );
    assert!(failures.iter().all(|at| *at >= killed));
    assert!(last <= Duration::from_secs(2));
    assert_eq!(survivor.write_key(), "true");
}

pub(crate) fn change_reaches_a_client_on_another_node_within_30_ms() {
    const CHANGES: usize = 101;
    let writer = Node::start("latency-writer", json!({}));
    writer.consul.register(&json!({ "Name": "web" }));
    let reader = writer.peer("latency-reader", json!({}));
    for (read, write) in [("kv/k?raw", "kv/k"), ("health/service/web?passing", "agent/service/register")] {
        let measure = |number: usize| {
            let query = reader.consul.start_blocking_query(&format!("/v1/{read}"));
            reader.wait_until_blocked(1);
            let marker = format!("change-{number}");
            let started = Instant::now();
            writer
                .consul
                .put(&format!("/v1/{write}"), &json!({ "Name": "web", "Tags": [marker] }).to_string());
            assert!(query.finish().expect("a response").body.contains(&marker));
            let elapsed = started.elapsed();
            // Keep the rate of changes below that at which nodes batch or throttle them.
            thread::sleep(Duration::from_millis(50));
            elapsed
        };
        let mut times: Vec<Duration> = (0..CHANGES).map(measure).collect();
        times.sort();
        let median = times[CHANGES / 2];
        let high = times[CHANGES * 9 / 10];
        println!("\n{read}: median {median:.1?}, 90th percentile {high:.1?}, of {CHANGES} changes");
        assert!(median <= Duration::from_millis(30));
    }
}

pub(crate) fn thousand_blocked_queries_cost_little_memory_and_cpu_time() {
    const WINDOW: Duration = Duration::from_secs(20);
    let other = Node::start("idle-other", json!({}));
    (0..500).for_each(|number| {
        other.consul.register(&json!({ "Name": format!("service-{number}"), "Port": 80 }))
    });
    (0..500).for_each(|number| other.consul.put(&format!("/v1/kv/app-{number}/key"), "value"));
    let node = other.peer("idle", json!({}));
    let pid = node.program.running.id();
    let memory_mb = || usage::resident_bytes(pid).expect("the node is running") as f64 / 1e6;
    let cpu_percent = || {
        let before = usage::cpu_time(pid).expect("the node is running");
        thread::sleep(WINDOW);
        let after = usage::cpu_time(pid).expect("the node is running");
        100.0 * after.saturating_sub(before).div_duration_f64(WINDOW)
    };

    let idle_percent = cpu_percent();
    let idle_mb = memory_mb();
    // All queries differ, so that none share any state.
    let paths = (0..500)
        .flat_map(|n| [format!("/v1/health/service/service-{n}?stale"), format!("/v1/kv/app-{n}/?recurse")]);
    let queries: Vec<_> = paths.map(|path| node.consul.start_blocking_query(&path)).collect();
    node.wait_until_blocked(queries.len());
    let percent = cpu_percent();
    let mb = memory_mb();
    println!(
        "\nno queries: {idle_mb:.1} MB, {idle_percent:.2} % of a core; 1,000 blocked: {mb:.1} MB, {percent:.2} %"
    );
    assert_eq!(node.blocked_queries(), queries.len());
    assert!(mb - idle_mb < 50.0);
    assert!(percent - idle_percent < 1.0);
}
