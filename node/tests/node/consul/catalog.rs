use super::{Agent, check_error, column, index};
use crate::support::node;
use rumormill_node::{Health, Service};
use serde_json::{Value, json};

/// Removes the indexes from all objects, after checking their ranges.
fn without_indexes(mut value: Value) -> Value {
    match &mut value {
        Value::Array(values) => values.iter_mut().for_each(|value| *value = without_indexes(value.take())),
        Value::Object(fields) => {
            if let Some(created) = fields.remove("CreateIndex") {
                let modified = fields.remove("ModifyIndex").and_then(|index| index.as_u64());
                assert_eq!((created, modified.map(|index| index >> 32)), (json!(1), Some(1)));
            }
            fields.values_mut().for_each(|value| *value = without_indexes(value.take()));
        }
        _ => {}
    }
    value
}

#[tokio::test]
async fn native_service_is_presented_in_consuls_format() {
    let agent = Agent::launch(node("a").tag("zone", "east"), |server| server.datacenter("lab")).await;
    let tags = [("v".to_owned(), "2".to_owned()), ("canary".to_owned(), String::new())].into();
    let web = Service { port: Some(80), tags, ..Service::new("web") }.with_health(Health::Degraded, "cold");
    agent.node.publish(web).await.expect("a valid service");
    let unusable = Service { address: Some("not a host".to_owned()), ..Service::new("unusable") };
    agent.node.publish(unusable).await.expect("a valid service");
    let read = async |path: &str| without_indexes(agent.json(path).await);

    let id = read("agent/self").await["Config"]["NodeID"].clone();
    let lengths: Vec<usize> = id.as_str().expect("a string").split('-').map(str::len).collect();
    assert_eq!(lengths, [8, 4, 4, 4, 12]);
    let addresses = json!({ "lan": "127.0.0.1", "wan": "127.0.0.1" });
    let node = json!({
        "ID": id, "Node": "a", "Address": "127.0.0.1", "Datacenter": "lab", "TaggedAddresses": addresses,
        "Meta": { "zone": "east" },
    });
    let tags = json!(["canary", "v=2"]);
    let meta = json!({ "canary": "", "v": "2" });
    let weights = json!({ "Passing": 1, "Warning": 1 });
    let service = json!({
        "ID": "web", "Service": "web", "Tags": tags, "Address": "127.0.0.1", "Port": 80, "Meta": meta,
        "Weights": weights, "EnableTagOverride": false,
    });
    let serf = json!({
        "Node": "a", "CheckID": "serfHealth", "Name": "Serf Health Status", "Status": "passing", "Notes": "",
        "Output": "The node is reachable", "ServiceID": "", "ServiceName": "", "ServiceTags": [], "Type": "",
    });
    let check = json!({
        "Node": "a", "CheckID": "service:web", "Name": "Service 'web' check", "Status": "warning", "Notes": "",
        "Output": "cold", "ServiceID": "web", "ServiceName": "web", "ServiceTags": tags, "Type": "",
    });
    let flat = json!({
        "ID": id, "Node": "a", "Address": "127.0.0.1", "Datacenter": "lab", "TaggedAddresses": addresses,
        "NodeMeta": { "zone": "east" }, "ServiceID": "web", "ServiceName": "web", "ServiceTags": tags,
        "ServiceAddress": "127.0.0.1", "ServicePort": 80, "ServiceMeta": meta, "ServiceWeights": weights,
        "ServiceEnableTagOverride": false,
    });
    let port = agent.node.local_addr().port();
    let member = json!({
        "Name": "a", "Addr": "127.0.0.1", "Port": port, "Status": 1,
        "ProtocolMin": 1, "ProtocolMax": 5, "ProtocolCur": 2, "DelegateMin": 2, "DelegateMax": 5, "DelegateCur": 4,
        "Tags": { "zone": "east", "dc": "lab", "role": "node", "build": "1.8.0:rumormill" },
    });
    // The agent returns the address as it was registered.
    let mut registered = service.clone();
    registered["Address"] = json!("");
    let mut hashed = registered.clone();
    hashed["ContentHash"] = json!(agent.json("agent/service/web").await["ModifyIndex"].to_string());
    for (path, expected) in [
        ("catalog/datacenters", json!(["lab"])),
        ("catalog/nodes?dc=lab", json!([node])),
        ("catalog/node/a", json!({ "Node": node, "Services": { "web": service } })),
        ("catalog/node/missing", Value::Null),
        ("catalog/services", json!({ "web": tags })),
        ("catalog/service/WEB", json!([flat])),
        ("health/service/web", json!([{ "Node": node, "Service": service, "Checks": [serf, check] }])),
        ("health/service/web?passing", json!([])),
        ("health/service/unusable", json!([])),
        ("health/checks/web", json!([check])),
        ("health/node/a", json!([serf, check])),
        ("health/state/any", json!([serf, check])),
        ("health/state/warning", json!([check])),
        ("health/state/critical", json!([])),
        ("agent/members?segment=_all", json!([member])),
        ("agent/services", json!({ "web": registered })),
        ("agent/service/web", hashed),
        ("agent/checks", json!({ "service:web": check })),
        ("status/leader", json!(format!("127.0.0.1:{port}"))),
        ("status/peers", json!([format!("127.0.0.1:{port}")])),
    ] {
        assert_eq!(read(path).await, expected, "{path}");
    }
    check_error(&agent.get("agent/service/missing").await, 404, "missing");
    assert!(read("agent/self").await.as_object().expect("an object").values().all(Value::is_object));
}

#[tokio::test]
async fn instances_are_ordered_and_filtered_by_tags_node_tags_and_health() {
    let b = Agent::start(node("b").tag("zone", "a:b")).await;
    let a = b.peer("a").await;
    b.register(json!({ "Name": "web", "ID": "2", "Tags": ["y", "X"] })).await;
    b.register(json!({ "Name": "Web", "ID": "3", "Tags": ["x"], "Check": { "TTL": "1h" } })).await;
    b.register(json!({ "Name": "web", "ID": "1", "Tags": ["z"] })).await;
    a.register(json!({ "Name": "web", "ID": "4", "Tags": ["y"] })).await;
    a.wait_for_field("health/service/web", "/Service/ID", json!(["4", "1", "2", "3"])).await;
    for (parameters, ids) in [
        ("tag=x", json!(["2", "3"])),
        ("tag=x&tag=Y", json!(["2"])),
        ("node-meta=zone:a:b", json!(["1", "2", "3"])),
        ("node-meta=zone:a:b&node-meta=rack:1", json!([])),
    ] {
        assert_eq!(column(&a.json(&format!("health/service/web?{parameters}")).await, "/Service/ID"), ids);
        assert_eq!(column(&a.json(&format!("catalog/service/web?{parameters}")).await, "/ServiceID"), ids);
    }
    for (passing, count) in [("passing", 3), ("passing=1", 3), ("passing=True", 3), ("passing=false", 4)] {
        assert_eq!(
            a.json(&format!("health/service/web?{passing}")).await.as_array().map(Vec::len),
            Some(count)
        );
    }
    assert_eq!(a.json("catalog/services").await, json!({ "Web": ["x"], "web": ["X", "y", "z"] }));
    assert_eq!(column(&a.json("catalog/nodes?node-meta=zone:a:b").await, "/Node"), json!(["b"]));
    assert_eq!(a.json("agent/services").await.as_object().map(serde_json::Map::len), Some(1));
    let nodes = a.json("catalog/nodes").await;
    assert_ne!(nodes[0]["ID"], nodes[1]["ID"]);
}

#[tokio::test]
async fn failed_node_is_critical_and_node_that_left_is_omitted() {
    let a = Agent::start(node("a")).await;
    let b = a.peer("b").await;
    let c = a.peer("c").await;
    for agent in [&a, &b, &c] {
        agent.register(json!({ "Name": "web" })).await;
    }
    a.wait_for_field("health/service/web?passing", "/Node/Node", json!(["a", "b", "c"])).await;
    c.node.leave().await.expect("the node is running");
    a.wait_for_field("agent/members", "/Status", json!([1, 1, 3])).await;
    b.node.shutdown_now().await;
    a.wait_for_field("agent/members", "/Status", json!([1, 4, 3])).await;
    assert_eq!(column(&a.json("health/service/web?passing").await, "/Node/Node"), json!(["a"]));
    assert_eq!(
        column(&a.json("health/service/web").await, "/Checks/0/Status"),
        json!(["passing", "critical"])
    );
    assert_eq!(column(&a.json("catalog/nodes").await, "/Node"), json!(["a", "b"]));
}

#[tokio::test]
async fn check_changes_with_the_address_port_or_metadata_of_its_instance() {
    let agent = Agent::start(node("a")).await;
    let mut service = json!({ "Name": "web" });
    agent.register(service.clone()).await;
    for (field, value) in
        [("Port", json!(81)), ("Address", json!("127.0.0.2")), ("Meta", json!({ "v": "2" }))]
    {
        let before = agent.get("health/state/any").await;
        service[field] = value;
        agent.register(service.clone()).await;
        let after = agent.get("health/state/any").await;
        assert!(after.body != before.body, "{field}");
        assert!(index(&after) != index(&before), "{field}");
    }
}

#[tokio::test]
async fn instance_without_checks_does_not_hide_a_check_of_another_instance() {
    let agent = Agent::start(node("a")).await;
    agent.register(json!({ "Name": "web", "Checks": [{ "TTL": "1h" }, { "TTL": "1h" }] })).await;
    agent.register(json!({ "Name": "web", "ID": "web:1" })).await;
    assert_eq!(agent.json("agent/checks").await["service:web:1"]["Status"], "critical");
}
