use crate::support::{
    LIMIT, all_equal, all_read, cluster, count_of, holds, node, quick, request, simulated, until,
};
use rumormill_core::{Duration, Health, NodeId, Service, Status, Strategy, Tuning};
use rumormill_node::{ChangeError, Faults, JoinError, NodeHandle};
use rumormill_testkit::testing::free_ports;
use serde_json::json;
use tokio::time::timeout;

#[tokio::test]
async fn write_replicates_to_nodes_that_joined_through_one_seed() {
    let nodes = cluster(3, |builder| builder).await;
    nodes[1].set("colour", "blue").await.expect("set");
    all_read(&nodes, "colour", &json!("blue")).await;
    all_equal(&nodes).await;
}

#[tokio::test(start_paused = true)]
async fn concurrent_increments_are_all_counted() {
    for strategy in [Strategy::Random, Strategy::Tree, Strategy::Hybrid] {
        let cluster = simulated(5, move |builder| builder.tuning(Tuning { strategy, ..quick() })).await;
        let nodes = cluster.nodes();
        for (at, node) in nodes.iter().enumerate() {
            for _ in 0..10 {
                node.increment("hits", at as i64 + 1).await.expect("increment");
            }
        }
        all_read(&nodes, "hits", &json!(150)).await;
        all_equal(&nodes).await;
    }
}

#[tokio::test]
async fn writes_on_both_sides_of_a_partition_converge() {
    let faults = Faults::new();
    let nodes = cluster(5, |builder| builder.faults(faults.clone())).await;
    let ids: Vec<NodeId> = nodes.iter().map(|node| node.id().clone()).collect();
    nodes[0].set("both", "before").await.expect("set");
    all_read(&nodes, "both", &json!("before")).await;

    let (left, right) = nodes.split_at(2);
    faults.cut(&ids[..2], &ids[2..]);
    left[0].set("left", 1).await.expect("set");
    right[0].set("right", 2).await.expect("set");
    left[1].set("both", "from the left").await.expect("set");
    right[1].set("both", "from the right, later").await.expect("set");
    left[0].increment("sum", 10).await.expect("increment");
    right[2].increment("sum", 5).await.expect("increment");
    all_read(left, "sum", &json!(10)).await;
    all_read(right, "sum", &json!(5)).await;
    for (here, there) in [(left, &ids[2..]), (right, &ids[..2])] {
        for node in here {
            for other in there {
                holds(node, other, Status::Down).await;
            }
        }
    }
    assert_eq!(left[0].get("right").await, Ok(None), "no write crosses the partition");

    faults.heal();
    all_read(&nodes, "left", &json!(1)).await;
    all_read(&nodes, "right", &json!(2)).await;
    all_read(&nodes, "both", &json!("from the right, later")).await;
    all_read(&nodes, "sum", &json!(15)).await;
    all_equal(&nodes).await;
    for node in &nodes {
        for id in &ids {
            holds(node, id, Status::Alive).await;
        }
    }
}

#[tokio::test]
async fn stopped_node_is_down_and_alive_again_after_restart() {
    // While the node is stopped, the kernel could assign an ephemeral port to another test.
    let mut nodes = cluster(3, |builder| builder.listen(free_ports(1))).await;
    nodes[0].set("kept", true).await.expect("set");
    nodes[2].increment("hits", 3).await.expect("increment");
    all_read(&nodes, "hits", &json!(3)).await;
    let gone = nodes.pop().expect("three nodes");
    let id = gone.id().clone();
    let address = gone.local_addr();
    gone.shutdown_now().await;
    assert!(gone.status().await.is_err(), "a stopped node returns an error");
    for node in &nodes {
        holds(node, &id, Status::Down).await;
    }

    let back = node(id.as_str()).listen(address.to_string()).join(nodes[0].url());
    let back = back.start().await.expect("its port is free again");
    for node in &nodes {
        holds(node, &id, Status::Alive).await;
    }
    nodes.push(back);
    nodes[2].increment("hits", 4).await.expect("increment");
    all_read(&nodes, "kept", &json!(true)).await;
    // The node restarted without its data, but its earlier increments still count.
    all_read(&nodes, "hits", &json!(7)).await;
}

#[tokio::test(start_paused = true)]
async fn node_that_left_rejects_writes() {
    let cluster = simulated(3, |builder| builder).await;
    let nodes = cluster.nodes();
    let leaver = &nodes[1];
    leaver.leave().await.expect("leave");
    leaver.leave().await.expect("leaving twice is fine");
    for node in &nodes {
        holds(node, leaver.id(), Status::Left).await;
    }
    assert_eq!(leaver.set("late", 1).await, Err(ChangeError::Left));
    assert_eq!(leaver.increment("late", 1).await, Err(ChangeError::Left));
    assert_eq!(leaver.status().await.expect("the node still responds").status, Status::Left);
    nodes[0].set("after", 1).await.expect("set");
    all_read(&[nodes[0].clone(), nodes[2].clone()], "after", &json!(1)).await;
    timeout(LIMIT, leaver.shutdown()).await.expect("it stops");
}

#[tokio::test]
#[ignore = "second tier"]
async fn thirty_nodes_do_not_form_a_full_mesh() {
    // No node fails in this test, but thirty nodes on a busy machine can be slow to respond.
    let tuning = Tuning {
        interval_us: Duration::from_millis(250),
        probe_us: Duration::from_secs(5),
        link_idle_us: Duration::from_secs(1),
        ..Tuning::default()
    };
    let nodes = cluster(30, |builder| builder.tuning(tuning)).await;
    nodes[7].set("spread", true).await.expect("set");
    all_read(&nodes, "spread", &json!(true)).await;
    // A node needs links to the members up to ten positions away in each direction and to its recent gossip
    // partners. A full mesh has 29.
    for node in &nodes {
        until(&format!("{} to close its idle links", node.id()), async || {
            (node.status().await.expect("the node is running").totals.links <= 25).then_some(())
        })
        .await;
    }
}

#[tokio::test]
async fn join_resolves_host_names() {
    let first = node("first").start().await.expect("start");
    let name = format!("http://localhost:{}", first.local_addr().port());
    let second = node("second").join(&name).start().await.expect("start");
    holds(&first, second.id(), Status::Alive).await;
    let third =
        node("third").join("http://no-such-name.invalid:7700").start().await.expect("it starts alone");
    third.join(&name).await.expect("an address");
    holds(&first, third.id(), Status::Alive).await;
    // A node whose seed name resolves only to itself is alive as a cluster of one.
    let address = free_ports(1);
    let own = format!("http://{}", address.replace("127.0.0.1", "localhost"));
    let alone = node("alone").listen(address).join(own).start().await.expect("start");
    holds(&alone, alone.id(), Status::Alive).await;
}

/// hashicorp/serf #62.
#[tokio::test]
async fn loopback_node_refuses_to_join_a_remote_seed() {
    // This address is reserved for documentation (RFC 5737), so it is not local.
    let elsewhere = "http://192.0.2.1:7700";
    let refused = node("local").join(elsewhere).start().await.expect_err("the node listens on loopback only");
    assert!(refused.to_string().contains("cannot reach this one at ws://127.0.0.1"), "{refused}");
    let alone = node("alone").start().await.expect("start");
    assert!(
        alone
            .join(elsewhere)
            .await
            .expect_err("the node listens on loopback only")
            .to_string()
            .contains("--advertise")
    );
}

#[tokio::test]
async fn request_for_another_node_is_rejected() {
    let node = node("here").start().await.expect("start");
    for (meant, status) in [("here", 200), ("there", 421)] {
        let answer = request(&node, "GET", "/api/v1/config", &[("rumormill-node", meant)], "").await;
        assert_eq!(answer.status, status, "{}", answer.body);
    }
}

#[tokio::test]
async fn join_waits_for_a_late_seed_and_connects_existing_clusters() {
    let address = free_ports(1);
    let early = node("early").join(&address).start().await.expect("a node starts alone");
    assert_eq!(early.status().await.expect("the node is running").status, Status::Joining);
    let later = node("later").listen(address).start().await.expect("start");
    holds(&early, later.id(), Status::Alive).await;
    assert_eq!(early.status().await.expect("the node is running").status, Status::Alive);

    let others = cluster(2, |builder| builder).await;
    others[0].join(&early.url()).await.expect("join");
    for node in others.iter().chain([&early, &later]) {
        until("the two clusters to merge", async || (count_of(node, Status::Alive).await == 4).then_some(()))
            .await;
    }
}

#[tokio::test]
async fn node_that_joins_itself_keeps_running() {
    let alone = node("alone").start().await.expect("start");
    assert_eq!(alone.join(&alone.url()).await, Err(JoinError::Myself));
    until("the node to dial itself", async || {
        (crate::support::metric(&alone, "rumormill_links_closed_total{code=\"myself\"}").await > 0)
            .then_some(())
    })
    .await;
    holds(&alone, alone.id(), Status::Alive).await;
    alone.set("still", "fine").await.expect("set");
}

#[tokio::test]
async fn nodes_of_another_cluster_stay_apart() {
    let here = node("here").start().await.expect("start");
    let there = node("there").cluster("other").join(here.url()).start().await.expect("start");
    for node in [&here, &there] {
        until("one of the two to refuse the other", async || {
            let closed = crate::support::metric(node, "rumormill_links_closed_total{code=\"cluster\"}").await;
            let broken = crate::support::metric(node, "rumormill_links_broken_total").await;
            (closed + broken > 0).then_some(())
        })
        .await;
    }
    assert_eq!(count_of(&here, Status::Alive).await, 1);
    assert_eq!(there.status().await.expect("the node is running").status, Status::Joining);
}

#[tokio::test(start_paused = true)]
async fn slow_watcher_skips_to_the_latest_value() {
    let cluster = simulated(2, |builder| builder).await;
    let nodes = cluster.nodes();
    let mut watch = nodes[1].watch("app/").await.expect("watch");
    nodes[0].set("other", 1).await.expect("set");
    nodes[0].set("app/a", 1).await.expect("set");
    let event = timeout(LIMIT, watch.next()).await.expect("in time").expect("the node is running");
    assert_eq!((event.key.as_str(), event.entry.map(|entry| entry.value)), ("app/a", Some(json!(1))));
    assert_eq!(event.from.as_ref(), Some(nodes[0].id()));

    for count in 0..1_000 {
        nodes[1].set("app/a", count).await.expect("set");
    }
    let mut seen = 0;
    let last = loop {
        let event = timeout(LIMIT, watch.next()).await.expect("in time").expect("the node is running");
        seen += 1;
        if event.entry.as_ref().is_some_and(|entry| entry.value == json!(999)) {
            break event;
        }
    };
    assert!(seen < 1_000, "a slow watcher skips outdated values, but it saw {seen}");
    assert_eq!(last.from, None, "written at the watched node");

    nodes[1].shutdown_now().await;
    assert_eq!(timeout(LIMIT, watch.next()).await.expect("in time"), None, "the stream ends with the node");
}

#[tokio::test]
async fn runtime_tuning_is_applied_or_rejected_as_a_whole() {
    let node: NodeHandle = node("tuned").start().await.expect("start");
    let tuning = Tuning { strategy: Strategy::Tree, fanout: 3, ..quick() };
    node.tune(tuning).await.expect("tune");
    assert_eq!(node.tuning().await, Ok(tuning));
    node.tune(Tuning { fanout: 1_000, ..tuning }).await.expect_err("out of range");
    assert_eq!(node.tuning().await, Ok(tuning));
}

#[tokio::test]
async fn services_replicate_and_go_down_with_their_node() {
    let nodes = cluster(3, |builder| builder).await;
    let body = r#"{"name": "http", "health": "degraded", "reason": "cold cache", "port": 8080, "tags": {"version": "2"}}"#;
    let answer =
        request(&nodes[1], "POST", "/api/v1/services", &[("content-type", "application/json")], body).await;
    assert_eq!(answer.status, 200, "{}", answer.body);
    let sees = async |at: usize, health: Health, reason: &str| {
        until(&format!("{} to see the service health", nodes[at].id()), async || {
            let services = nodes[at].catalog().await.expect("the node is running").instances.clone();
            let found =
                services.iter().find(|service| service.name == "http" && service.node == *nodes[1].id());
            found.filter(|service| service.health == health && service.reason.contains(reason)).map(drop)
        })
        .await;
    };
    sees(0, Health::Degraded, "cold cache").await;
    sees(2, Health::Degraded, "cold cache").await;
    let listed = request(&nodes[2], "GET", "/api/v1/services", &[], "").await.json();
    let service = &listed["services"][0];
    assert_eq!((&service["health"], &service["port"]), (&json!("degraded"), &json!(8080)));
    assert_eq!((&service["address"], &service["tags"]["version"]), (&json!("127.0.0.1"), &json!("2")));
    nodes[1].publish(Service::new("http")).await.expect("a service");
    sees(0, Health::Up, "").await;
    nodes[1].shutdown_now().await;
    sees(0, Health::Down, "").await;

    for (body, part) in [
        (r#"{"name": "a b", "health": "up"}"#, "letters"),
        (r#"{"name": "a", "health": "well"}"#, "degraded"),
        (r#"{"name": "a", "ttl_ms": 0}"#, "leave it out"),
        (r#"{"name": "a", "tags": {"": "x"}}"#, "the name of a tag"),
    ] {
        let answer =
            request(&nodes[0], "POST", "/api/v1/services", &[("content-type", "application/json")], body)
                .await;
        assert_eq!(answer.status, 422, "{}", answer.body);
        assert!(answer.body.contains(part), "{}", answer.body);
    }
    assert!(nodes[0].publish(Service::new("mine")).await.is_ok());
    assert!(nodes[0].withdraw("mine").await.expect("the node is running"), "the entry exists");
    assert!(!nodes[0].withdraw("mine").await.expect("the node is running"));
    let gone = request(&nodes[0], "DELETE", "/api/v1/services/mine", &[], "").await;
    assert_eq!((gone.status, gone.body.contains("no service 'mine'")), (404, true), "{}", gone.body);
    nodes[0].ready().await.expect("the node is running");
    let ready = request(&nodes[0], "GET", "/readyz", &[], "").await;
    assert_eq!((ready.status, ready.body.as_str()), (200, "ready\n"));
    nodes[0].leave().await.expect("the node is running");
    assert_eq!(request(&nodes[0], "GET", "/readyz", &[], "").await.status, 503);
}

#[tokio::test]
async fn partition_heals_after_forget_ms_without_a_live_seed() {
    let faults = Faults::new();
    let tuning = Tuning { forget_us: quick().probe_us * 10, ..quick() };
    let mut nodes = cluster(3, |builder| builder.faults(faults.clone()).tuning(tuning)).await;
    let seed = nodes.remove(0);
    seed.leave().await.expect("leave");
    seed.shutdown_now().await;

    faults.cut(&[nodes[0].id().clone()], &[nodes[1].id().clone()]);
    for node in &nodes {
        until("the node to purge all other members", async || {
            (node.members().await.expect("the node is running").len() == 1).then_some(())
        })
        .await;
    }
    nodes[0].set("during", 1).await.expect("set");
    faults.heal();
    all_read(&nodes, "during", &json!(1)).await;
    holds(&nodes[0], nodes[1].id(), Status::Alive).await;
    holds(&nodes[1], nodes[0].id(), Status::Alive).await;
}

/// Returns the reason of the node's open incident about another cluster.
async fn refusal(node: &NodeHandle) -> Option<String> {
    let list = request(node, "GET", "/api/v1/incidents", &[], "").await.json();
    let mut incidents = list["incidents"].as_array().expect("an array").iter();
    let open = incidents.find(|incident| incident["state"] == "refused" && incident["until_us"].is_null())?;
    Some(open["reason"].as_str().expect("a reason").to_owned())
}

/// Starts a node without seeds, which is a cluster of its own because it has a value of `db`.
async fn cluster_with_data(name: &str, db: &str) -> NodeHandle {
    let node = node(name).start().await.expect("start");
    node.set("db", db).await.expect("set");
    node
}

#[tokio::test]
async fn clusters_with_data_merge_only_on_request() {
    let production = cluster_with_data("production", "production").await;
    let staging = cluster_with_data("staging", "staging").await;
    let replica = node("replica").join(production.url()).start().await.expect("start");
    all_read(std::slice::from_ref(&replica), "db", &json!("production")).await;

    let refused = staging.join(&replica.url()).await;
    assert_eq!(refused, Err(JoinError::OtherCluster { peer: replica.id().clone() }));
    let body = json!({"url": staging.url()}).to_string();
    let problem = request(&production, "POST", "/api/v1/join", &[], &body).await.json();
    assert_eq!(problem["status"], 409, "{problem}");
    for node in [&replica, &staging] {
        let reason = until("the incident", async || refusal(node).await).await;
        assert!(reason.contains("--merge"), "{reason}");
    }
    assert_eq!(staging.members().await.expect("the node is running").len(), 1);
    assert_eq!(replica.members().await.expect("the node is running").len(), 2);
    all_read(&[production.clone(), replica.clone()], "db", &json!("production")).await;

    let merged = request(&production, "POST", "/api/v1/join?merge=true", &[], &body).await.json();
    assert_eq!(merged["found"], "staging");
    let nodes = [production, staging, replica];
    all_read(&nodes, "db", &json!("staging")).await;
    for node in &nodes {
        until("the end of the incident", async || refusal(node).await.is_none().then_some(())).await;
    }
}

#[tokio::test]
async fn clusters_that_share_a_name_refuse_each_other() {
    let production = cluster_with_data("a", "production").await;
    let staging = cluster_with_data("a", "staging").await;
    let replica = node("b").join(staging.url()).start().await.expect("start");
    all_read(std::slice::from_ref(&replica), "db", &json!("staging")).await;
    for node in [&staging, &replica] {
        let refused = node.join(&production.url()).await;
        assert_eq!(refused, Err(JoinError::OtherCluster { peer: production.id().clone() }));
    }
    all_read(&[production], "db", &json!("production")).await;
}
