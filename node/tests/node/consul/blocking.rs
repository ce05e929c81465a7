use super::{Agent, check_error, column, index, with_parameter};
use crate::support::{all_equal, node, until};
use futures_util::future::join_all;
use rumormill_node::rlimit;
use serde_json::json;

const STEP: u64 = 1 << 32;

#[tokio::test]
async fn index_follows_the_fingerprint_and_the_clients_step() {
    let agent = Agent::start(node("a")).await;
    for path in ["kv/missing", "kv/?keys", "catalog/services", "health/service/missing"] {
        let plain = agent.get(path).await;
        let first = index(&plain);
        assert_eq!(first / STEP, 1);
        for (name, value) in
            [("knownleader", "true"), ("lastcontact", "0"), ("effective-consistency", "stale")]
        {
            assert_eq!(plain.headers[&format!("x-consul-{name}")], value);
        }
        let outdated = first ^ 1;
        for (parameters, expected) in [
            ("index=".to_owned(), first),
            ("index=0&stale".to_owned(), first),
            ("index=-1&consistent".to_owned(), first),
            (format!("index={}", first + (1 << 46)), first),
            (format!("index={outdated}"), first + STEP),
            (format!("index={}", outdated + 16_382 * STEP), first),
            (format!("index={}&wait=1ms", first + 7 * STEP), first + 7 * STEP),
        ] {
            let response = agent.get(&with_parameter(path, &parameters)).await;
            let actual = (response.status, &response.body, index(&response));
            assert_eq!(actual, (plain.status, &plain.body, expected), "{path} {parameters}");
        }
    }
    assert_eq!(agent.metric("consistent_reads_total").await, 4);
}

#[tokio::test]
async fn client_that_alternates_between_nodes_sees_each_change_once() {
    let a = Agent::start(node("a")).await;
    let agents = [a.peer("b").await, a.peer("c").await, a];
    for path in ["kv/app/port", "kv/app?recurse", "health/service/web", "catalog/service/web"] {
        let mut known = index(&agents[0].get(path).await);
        for change in 1..=4_usize {
            for agent in &agents {
                let is_current =
                    async || (index(&agent.get(path).await) % STEP == known % STEP).then_some(());
                until("all nodes to have the same index", is_current).await;
            }
            let reader = &agents[change % 3];
            let query = reader.spawn_query(path, known);
            reader.wait_until_blocked(1).await;
            match path.starts_with("kv") {
                true => drop(agents[0].put("kv/app/port", change.to_string()).await),
                false => agents[0].register(json!({ "Name": "web", "Port": change })).await,
            }
            let response = query.await.expect("a response");
            assert_eq!(response.body, agents[0].get(path).await.body, "{path}");
            assert_eq!(index(&response) / STEP, known / STEP + 1);
            known = index(&response);
        }
    }
}

#[tokio::test]
async fn unrelated_writes_and_unchanged_heartbeats_wake_no_query() {
    let agent = Agent::start(node("a")).await;
    agent.register(json!({ "Name": "web", "Check": { "TTL": "1h" } })).await;
    agent.put("agent/check/pass/service:web?note=fine", "").await;
    let mut queries = Vec::new();
    for path in ["kv/app", "kv/app/?recurse", "health/service/web", "health/state/any"] {
        queries.push(agent.start_blocking_query(path).await);
    }
    for number in 0..1_000 {
        agent.node.set(&format!("apple/{number}"), number).await.expect("the write succeeds");
    }
    for _ in 0..20 {
        agent.put("agent/check/pass/service:web?note=fine", "").await;
    }
    assert_eq!((agent.metric("wakeups_total").await, agent.metric("blocked_queries").await), (0, 4));

    agent.put("kv/app", "1").await;
    agent.put("kv/app/x", "1").await;
    agent.put("agent/check/warn/service:web", "").await;
    for response in join_all(queries).await {
        assert_eq!(index(&response.expect("a response")) / STEP, 2);
    }
}

#[tokio::test]
async fn service_change_wakes_only_the_queries_of_that_service() {
    let agent = Agent::start(node("a")).await;
    agent.register(json!({ "Name": "db" })).await;
    let mut unrelated = Vec::new();
    for path in
        ["health/service/db", "health/checks/db", "catalog/service/db", "catalog/nodes", "health/node/b"]
    {
        unrelated.push(agent.start_blocking_query(path).await);
    }
    let query = agent.start_blocking_query("health/service/web").await;
    agent.register(json!({ "Name": "cache" })).await;
    agent.register(json!({ "Name": "Web" })).await;
    assert_eq!(column(&query.await.expect("a response").json(), "/Service/ID"), json!(["Web"]));
    assert_eq!(agent.metric("wakeups_total").await, 1);
}

#[tokio::test]
async fn instance_that_changes_its_service_ends_the_queries_of_both() {
    let agent = Agent::start(node("a")).await;
    agent.register(json!({ "ID": "one", "Name": "web" })).await;
    let old = agent.start_blocking_query("catalog/service/web").await;
    let new = agent.start_blocking_query("catalog/service/db").await;
    agent.register(json!({ "ID": "one", "Name": "db" })).await;
    assert_eq!(old.await.expect("a response").json(), json!([]));
    assert_eq!(column(&new.await.expect("a response").json(), "/ServiceID"), json!(["one"]));
}

#[tokio::test]
async fn failed_node_wakes_only_the_queries_of_its_services() {
    let agent = Agent::start(node("a")).await;
    let other = Agent::start(node("b").join(agent.node.local_addr().to_string())).await;
    agent.register(json!({ "Name": "db" })).await;
    other.register(json!({ "Name": "web" })).await;
    let path = "health/service/web?passing";
    until("the instance", async || (agent.get(path).await.json() != json!([])).then_some(())).await;
    let mut unrelated = Vec::new();
    for number in 0..20 {
        unrelated.push(agent.start_blocking_query(&format!("health/service/db?tag={number}")).await);
    }
    let query = agent.start_blocking_query(path).await;
    other.node.shutdown_now().await;
    assert_eq!(query.await.expect("a response").json(), json!([]));
    // The node is suspected first, and then marked as down.
    assert!(agent.metric("wakeups_total").await <= 2);
}

#[tokio::test]
async fn equal_queries_share_one_evaluation() {
    let agent = Agent::start(node("a")).await;
    let known = index(&agent.get("kv/k?raw").await);
    let queries: Vec<_> = (0..50).map(|step| agent.spawn_query("kv/k?raw", known + step * STEP)).collect();
    agent.wait_until_blocked(50).await;
    agent.put("kv/k", "v").await;
    for (step, response) in (2..).zip(join_all(queries).await) {
        let response = response.expect("a response");
        assert_eq!((response.body.as_str(), index(&response) / STEP), ("v", step));
    }
    assert_eq!(agent.metric("wakeups_total").await, 1);
}

#[tokio::test]
async fn rewrite_of_the_same_value_and_delete_end_a_query() {
    let agent = Agent::start(node("a")).await;
    agent.put("kv/k", "v").await;
    for (method, status) in [("PUT", 200), ("DELETE", 404)] {
        let query = agent.start_blocking_query("kv/k").await;
        agent.write(method, "kv/k", "v").await;
        let response = query.await.expect("a response");
        assert_eq!((response.status, index(&response) / STEP), (status, 2));
    }
}

#[tokio::test]
async fn disconnect_releases_the_slot_and_the_subscription() {
    let agent = Agent::start(node("a")).await;
    let followers = async || crate::support::metric(&agent.node, "rumormill_followers").await;
    let before = followers().await;
    let query = agent.start_blocking_query("kv/k").await;
    assert_eq!(followers().await, before + 1);
    query.abort();
    agent.wait_until_blocked(0).await;
    until("the subscription to end", async || (followers().await == before).then_some(())).await;
}

#[tokio::test]
async fn blocked_requests_receive_the_current_state_when_the_node_leaves_or_stops() {
    let a = Agent::start(node("a")).await;
    let b = a.peer("b").await;
    a.put("kv/k", "v").await;
    all_equal(&[a.node.clone(), b.node.clone()]).await;
    let queries = [a.start_blocking_query("kv/k?raw").await, b.start_blocking_query("kv/k?raw").await];
    a.node.leave().await.expect("the node is running");
    b.node.shutdown_now().await;
    for response in join_all(queries).await {
        let response = response.expect("a response");
        assert_eq!((response.body.as_str(), index(&response) / STEP), ("v", 1));
    }
}

#[tokio::test]
async fn leaving_node_does_not_withdraw_its_instances_from_its_own_clients() {
    let agent = Agent::start(node("a")).await;
    let _peer = agent.peer("b").await;
    agent.register(json!({ "Name": "web" })).await;
    let before = agent.get("health/service/web?passing").await;
    let query = agent.start_blocking_query("health/service/web?passing").await;
    agent.node.leave().await.expect("the node is running");
    let response = query.await.expect("a response");
    assert_eq!((&response.body, index(&response)), (&before.body, index(&before)));
    for path in ["health/service/web", "catalog/services?index=1", "agent/services"] {
        check_error(&agent.get(path).await, 503, "leaving");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_beyond_the_limit_get_429_while_other_requests_still_work() {
    let files = rlimit::raise_limit().unwrap_or(u64::MAX);
    let limit = (files / 4).min(2_560) * 4 / 5;
    assert!(limit >= 1_000, "this test needs a limit of at least 5,000 open files, not {files}");
    let agent = Agent::start(node("a")).await;
    let known = index(&agent.get("kv/k?raw").await);
    let mut queries = Vec::new();
    while (queries.len() as u64) < limit {
        // Connect in batches that fit in the listen backlog.
        let batch = 100.min(limit - queries.len() as u64);
        queries.extend((0..batch).map(|_| agent.spawn_query("kv/k?raw", known)));
        agent.wait_until_blocked(queries.len() as u64).await;
    }
    check_error(&agent.get(&format!("kv/k?index={known}")).await, 429, "blocking queries");
    assert_eq!(agent.get("kv/k?index=1").await.status, 404);
    agent.put("kv/k", "v").await;
    for response in join_all(queries).await {
        assert_eq!(response.expect("a response").body, "v");
    }
}
