//! Sends the same random filters to Consul and to a node.

use crate::http::Client;
use crate::node::Node;
use crate::random::Random;
use crate::reference::{normalize, start_consul};
use crate::until;
use serde_json::{Value, json};
use url::form_urlencoded::byte_serialize;

const FILTERS_PER_ENDPOINT: usize = 300;

// The selectors of each kind of element. The last one of each list does not exist.
const NODE: &str = "Node Address Datacenter Meta.env TaggedAddresses TaggedAddresses.lan Name";
const SERVICE: &str = "ID Service Kind Tags Address Port Meta Meta.env Meta[`a-b`] Weights.Passing EnableTagOverride \
    TaggedAddresses.lan.Port Connect.Native tags";
const CHECK: &str = "Node CheckID Name Status Notes ServiceID ServiceName ServiceTags Type ModifyIndex";
const CATALOG_ENTRY: &str = "Node NodeMeta.env ServiceID ServiceName ServiceTags ServiceAddress ServicePort \
    ServiceMeta ServiceMeta.env ServiceWeights.Warning ServiceTaggedAddresses[\"lan\"].Address Port";
const HEALTH_ENTRY: &str = "Node.Node Service Service.ID Service.Tags Service.Port Service.Meta Service.Meta.env \
    Checks Checks.Status Checks.ServiceTags Checks.ServiceID Service.Name";

const VALUES: &str = r#"web prod PROD pro env lan passing "critical" ttl 80 "81" 1 `127.0.0.1` "" false"#;

pub(crate) fn random_filters_select_the_same_elements_as_in_consul() {
    let node = Node::start("filters", json!({}));
    let (consul, _program) = start_consul("filters");
    register_instances(&node.consul);
    register_instances(&consul);
    let mut random = Random::new(0);
    for (path, selectors) in [
        ("catalog/nodes", NODE),
        ("catalog/node/filters", SERVICE),
        ("catalog/node-services/filters", SERVICE),
        ("catalog/service/web", CATALOG_ENTRY),
        ("health/service/web", HEALTH_ENTRY),
        ("health/checks/web", CHECK),
        ("health/node/filters", CHECK),
        ("health/state/any", CHECK),
        ("agent/services", SERVICE),
        ("agent/checks", CHECK),
    ] {
        let mut valid_count = 0;
        for _ in 0..FILTERS_PER_ENDPOINT {
            let filter = expression(&mut random, selectors);
            let expected = select(&consul, path, &filter, 500);
            assert_eq!(select(&node.consul, path, &filter, 400), expected, "{path}: {filter}");
            valid_count += usize::from(expected.is_some());
        }
        assert!(valid_count > FILTERS_PER_ENDPOINT / 5, "{path}: only {valid_count} filters were valid");
    }
}

fn register_instances(client: &Client) {
    client.register(&json!({
        "Name": "web", "Address": "127.0.0.1", "Port": 80, "Tags": ["prod", "web"],
        "Meta": { "env": "prod", "a-b": "" }, "Check": { "TTL": "1h", "Status": "passing", "Notes": "prod" },
        "TaggedAddresses": { "lan": { "Address": "127.0.0.1", "Port": 81 } },
    }));
    client.register(&json!({
        "Name": "web", "ID": "web-2", "Address": "127.0.0.2", "Port": 81,
        "Weights": { "Passing": 80, "Warning": 0 }, "Check": { "TTL": "1h" },
    }));
    until("the catalog to be current", || {
        client.get("/v1/health/checks/web").filter(|body| body.contains("web-2"))
    });
}

/// Returns the filtered response, or `None` if it has the status with which this server rejects a filter.
fn select(client: &Client, path: &str, filter: &str, rejection: u16) -> Option<Value> {
    let encoded: String = byte_serialize(filter.as_bytes()).collect();
    let response = client.send("GET", &format!("/v1/{path}?filter={encoded}"), "").expect("a response");
    if response.status == rejection {
        return None;
    }
    assert_eq!(response.status, 200, "{path}: {filter}: {}", response.body);
    Some(normalize(serde_json::from_str(&response.body).expect("JSON")))
}

fn expression(random: &mut Random, selectors: &str) -> String {
    let mut text = condition(random, selectors);
    for _ in 0..random.below(4) {
        text = match random.below(4) {
            0 => format!("not {text}"),
            1 => format!("({text})"),
            2 => format!("{} and {text}", condition(random, selectors)),
            _ => format!("{} or {text}", condition(random, selectors)),
        };
    }
    text
}

fn condition(random: &mut Random, selectors: &str) -> String {
    let selector = pick_word(random, selectors);
    let value = pick_word(random, VALUES);
    let negation = random.pick(&["", "not "]);
    match random.below(9) {
        0..2 => format!("{selector} == {value}"),
        2..4 => format!("{selector}!={value}"),
        4..6 => format!("{value} {negation}in {selector}"),
        6..8 => format!("{selector} {negation}contains {value}"),
        _ => format!("{selector} is {negation}empty"),
    }
}

fn pick_word<'a>(random: &mut Random, words: &'a str) -> &'a str {
    let words: Vec<&str> = words.split(' ').collect();
    random.pick(&words)
}
