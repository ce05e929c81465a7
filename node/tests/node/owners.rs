use crate::support::{LIMIT, check_problem, cluster, node, request, simulated};
use rumormill_api::OwnerList;
use rumormill_core::{NodeId, Status};
use rumormill_node::client::Client;
use rumormill_node::owners::owners;
use serde_json::json;
use tokio::time::timeout;

#[tokio::test]
async fn ownership_is_balanced_and_only_lost_nodes_keys_move() {
    let own =
        node("model").start().await.expect("start").members().await.expect("the node is running").remove(0);
    let member = |name| {
        let mut view = own.clone();
        view.id = NodeId::new(name).expect("a name");
        view
    };
    let before = ["a", "b", "c", "d", "e"].map(member);
    assert_eq!(
        json!(owners("cron", 9, &before)),
        json!(["a", "e", "c", "d", "b"]),
        "the order is stable across versions"
    );
    let mut after = before.clone();
    after[0].status = Status::Down;
    after[1].address = None;
    after[2].status = Status::Suspect;
    let mut firsts = Vec::new();
    for key in (0..5_000).map(|number| format!("job/{number}")) {
        let mut order = owners(&key, 5, &before);
        firsts.push(order[0].clone());
        order.retain(|node| node.as_str() >= "c");
        assert_eq!(owners(&key, 5, &after), order);
    }
    for member in &before {
        let share = firsts.iter().filter(|first| **first == member.id).count();
        assert!((900..1_100).contains(&share), "{} has {share}", member.id);
    }
}

#[tokio::test]
async fn nodes_agree_on_owners_and_watch_reports_failover() {
    let nodes = cluster(3, |builder| builder).await;
    let order = nodes[0].owners("a/b", 3).await.expect("the node is running");
    let [first, last] = [0, 2].map(|at| nodes.iter().find(|node| *node.id() == order[at]).expect("a member"));
    assert_eq!(
        request(last, "GET", "/api/v1/owners/a/b?n=2", &[], "").await.json()["owners"],
        json!(order[..2])
    );
    check_problem(&request(last, "GET", "/api/v1/owners/a?n=0", &[], "").await, 400, "invalid-query", "n");
    let client = Client::new(&last.url()).expect("a URL");
    let mut watch = client.subscribe("watch/owners/a/b", None).await.expect("the node responds");
    let mut next = async || {
        let list = timeout(LIMIT, watch.next_as::<OwnerList>()).await.expect("in time");
        list.expect("the peer reads").flatten().map(|list| list.owners)
    };
    assert_eq!(next().await.as_deref(), Some(&order[..1]));
    first.shutdown_now().await;
    assert_eq!(next().await.as_deref(), Some(&order[1..2]));
    last.shutdown_now().await;
    assert_eq!(next().await, None);
}

#[tokio::test(start_paused = true)]
async fn tag_change_triggers_cluster_update() {
    let cluster = simulated(1, |builder| builder).await;
    let node = cluster.node(0);
    let mut watch = node.watch_catalog().await.expect("the node is running");
    assert!(watch.next().await.expect("the initial state").members[0].tags.is_empty());
    node.set_tags([("rack".into(), "7".into())].into()).await.expect("a tag");
    let cluster = timeout(LIMIT, watch.next()).await.expect("in time").expect("the node is running");
    assert_eq!(cluster.members[0].tags["rack"], "7");
}
