use super::{Agent, check_error, column, index};
use crate::support::node;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::json;

/// Starts a node with the critical instance `old` and the passing instance `new` of the service `web`.
async fn start() -> Agent {
    let agent = Agent::start(node("a")).await;
    let old = json!({
        "Name": "web", "ID": "old", "Port": 80, "Tags": ["prod", "é \"x\""],
        "Meta": { "env": "staging", "a-b": "" }, "Check": { "TTL": "1h" },
    });
    agent.register(old).await;
    agent.register(json!({ "Name": "web", "ID": "new", "Port": 81 })).await;
    agent
}

fn path_with_filter(path: &str, filter: &str) -> String {
    format!("{path}?filter={}", utf8_percent_encode(filter, NON_ALPHANUMERIC))
}

#[tokio::test]
async fn operators_select_instances() {
    let agent = start().await;
    let cases: &[(&str, &[&str])] = &[
        ("Service.Port==80", &["old"]),
        ("Service.Port != `80`", &["new"]),
        ("prod in Service.Tags", &["old"]),
        ("pro in Service.Tags or PROD in Service.Tags", &[]),
        (r#"Service.Tags not contains "é \"x\"""#, &["new"]),
        ("Service.Tags is empty", &["new"]),
        ("Service.Meta is not empty", &["old"]),
        ("env not in Service.Meta", &["new"]),
        (r#"Service["Meta"].env contains tag"#, &["old"]),
        (r#"Service.Meta["a-b"] == """#, &["old"]),
        ("Service.Meta.env != staging", &["new"]),
        (r#"Service.Kind == "" and Service.Connect.Native == false"#, &["new", "old"]),
        ("Checks.Status != critical", &["new", "old"]),
        ("not Checks.Status == critical", &["new"]),
        ("Service.ID == old or Service.ID == new and Service.Port == 81", &["new", "old"]),
        ("(Service.ID == old or Service.ID == new) and Service.Port == 81", &["new"]),
        ("not Service.ID == old and Service.Port == 80", &[]),
        (r#""not" in Node.Node"#, &[]),
    ];
    for (filter, expected) in cases {
        let entries = agent.json(&path_with_filter("health/service/web", filter)).await;
        assert_eq!(column(&entries, "/Service/ID"), json!(expected), "{filter}");
    }
}

#[tokio::test]
async fn every_list_applies_and_validates_its_filter() {
    let agent = start().await;
    for (path, filter, selected) in [
        ("catalog/nodes", "Node == a", "dc1"),
        ("catalog/node/a", "Port == 80", "prod"),
        ("catalog/node-services/a", "Port == 80", "prod"),
        ("catalog/services", "ServicePort == 80", "prod"),
        ("catalog/service/web", "ServiceMeta.env == staging", "prod"),
        ("health/checks/web", "Status == critical", "prod"),
        ("health/node/a", "ServiceID == old", "prod"),
        ("health/state/any", "prod in ServiceTags", "prod"),
        ("agent/services", "ID == old", "prod"),
        ("agent/checks", "Type == ttl", "prod"),
        ("agent/members", "Name == a", "dc1"),
    ] {
        let matching = agent.json(&path_with_filter(path, filter)).await;
        assert!(matching.to_string().contains(selected), "{path}: {matching}");
        let others = agent.json(&path_with_filter(path, &format!("not {filter}"))).await;
        assert!(!others.to_string().contains(selected), "{path}: {others}");
        check_error(&agent.get(&path_with_filter(path, "Colour == red")).await, 400, "'Colour' is unknown");
    }
}

#[tokio::test]
async fn invalid_filter_gets_400_even_without_instances() {
    let agent = Agent::start(node("a")).await;
    for (filter, cause) in [
        (" ", "expected a selector"),
        ("Service.Prot == 1", "replace 'Prot' with one of ID, Service"),
        ("Service.Tags.first == a", "has no fields"),
        ("Service.Meta. != a", "empty name"),
        ("Checks == a", "is incomplete"),
        ("Service.Tags != a", "is a collection"),
        ("Service.Port != http", "is a number"),
        ("Service.Port > 1", "unexpected character at '> 1'"),
        ("Service.ID like a", "but found 'like'"),
        ("Service.ID not matches a", "no regular expressions"),
        ("Service.ID ==", "expected a value"),
        ("Service.ID == é", "double quotes"),
        ("Service.ID == \"a", "no closing quote"),
        ("Service.ID == `a", "no closing backtick"),
        ("(Service.ID == a", "expected ')'"),
        ("Service.ID == a AND Service.ID == b", "but found 'AND'"),
    ] {
        check_error(&agent.get(&path_with_filter("health/service/web", filter)).await, 400, cause);
    }
    check_error(&agent.get("catalog/nodes?filter=Node==a&filter=Node==b").await, 400, "only one filter");
}

#[tokio::test]
async fn delete_with_a_filter_is_rejected() {
    let agent = Agent::start(node("a")).await;
    agent.put("kv/k", "kept").await;
    let response = agent.send("DELETE", "kv/?recurse&filter=&filter=Key==x", &[], b"").await;
    check_error(&response, 400, "has no filter");
    assert_eq!(agent.get("kv/k?raw").await.body, "kept");
}

#[tokio::test]
async fn length_nesting_and_conditions_are_limited() {
    let agent = Agent::start(node("a")).await;
    let check = async |limit: usize, build: fn(usize) -> String| {
        agent.json(&path_with_filter("catalog/nodes", &build(limit))).await;
        let response = agent.get(&path_with_filter("catalog/nodes", &build(limit + 1))).await;
        check_error(&response, 400, &format!("than {limit} "));
    };
    check(4_096, |bytes| format!("ID=={}", "a".repeat(bytes - 4))).await;
    check(16, |depth| format!("{}ID==a{}", "(".repeat(depth), ")".repeat(depth))).await;
    check(16, |depth| format!("{}ID==a", "not ".repeat(depth))).await;
    check(32, |count| vec!["ID==a"; count].join(" or ")).await;
}

#[tokio::test]
async fn blocked_query_ends_only_if_its_selection_changes() {
    let agent = start().await;
    let old_path = path_with_filter("health/service/web", "Service.ID == old");
    let old_index = index(&agent.get(&old_path).await);
    let old_query = agent.start_blocking_query(&old_path).await;
    let new_query =
        agent.start_blocking_query(&path_with_filter("health/service/web", "Service.ID == new")).await;

    agent.put("agent/service/deregister/new", "").await;
    assert_eq!(new_query.await.expect("a response").json(), json!([]));
    assert_eq!(index(&agent.get(&old_path).await), old_index);
    agent.put("agent/service/deregister/old", "").await;
    assert_eq!(old_query.await.expect("a response").json(), json!([]));
}

#[tokio::test]
async fn node_services_lists_the_instances_of_a_node() {
    let agent = start().await;
    let listing = agent.json("catalog/node-services/a").await;
    assert_eq!(listing["Node"]["Node"], "a");
    assert_eq!(column(&listing["Services"], "/ID"), json!(["new", "old"]));
    assert_eq!(agent.json("catalog/node-services/b").await, json!({ "Node": null, "Services": null }));
}
