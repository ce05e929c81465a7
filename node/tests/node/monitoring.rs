//! Tests that the alert rules and the Grafana dashboard use only existing metrics, and tests of the clock
//! offset metric.

use crate::support::{cluster, node, request, until};
use rumormill_core::Codec;
use rumormill_node::NodeHandle;
use std::collections::BTreeSet;
use std::time::{SystemTime, UNIX_EPOCH};
use tokio::net::TcpListener;
use tokio_tungstenite::accept_hdr_async;
use tokio_tungstenite::tungstenite::handshake::server::{Request, Response};

#[cfg(target_os = "linux")]
const ALERTS: &str = include_str!("../../../deploy/prometheus/alerts.yml");
#[cfg(target_os = "linux")]
const DASHBOARD: &str = include_str!("../../../deploy/grafana/rumormill.json");

/// Returns the metric names that occur in a text.
#[cfg(target_os = "linux")]
fn metric_names(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !(c.is_ascii_alphanumeric() || c == '_'));
    words.filter(|word| word.starts_with("rumormill_") || word.starts_with("process_")).collect()
}

/// The `process_*` metrics exist only on Linux.
#[tokio::test]
#[cfg(target_os = "linux")]
async fn dashboard_and_alerts_use_existing_metrics() {
    // The disk metrics exist only on a node with a data directory, and the clock offset only on one with a peer.
    let data = rumormill_testkit::testing::data_directory("monitored");
    let peer = node("peer").start().await.expect("start");
    let node = node("monitored").data_dir(data).join(peer.url()).start().await.expect("start");
    ahead_s(&node).await;
    let mut page = request(&node, "GET", "/metrics", &[], "").await.body;
    page += &crate::trust::certificates::metrics_with_certificate().await;
    page += &metrics_of_a_leaf().await;
    let exported: BTreeSet<&str> = page
        .lines()
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.split(['{', ' ']).next())
        .collect();
    for (place, text) in [("alerts", ALERTS), ("dashboard", DASHBOARD)] {
        let named = metric_names(text);
        assert!(named.len() > 5, "{place} names {named:?}");
        let unknown: Vec<_> = named.difference(&exported).collect();
        assert!(unknown.is_empty(), "{place}: unknown metrics {unknown:?}");
    }
    serde_json::from_str::<serde_json::Value>(DASHBOARD).expect("the dashboard is JSON");
}

#[cfg(target_os = "linux")]
async fn metrics_of_a_leaf() -> String {
    let hub = node("no-hub").start().await.expect("start");
    let mut credential = rumormill_api::leaves::NewLeaf::default();
    credential.id = format!("{:016x}", 1);
    credential.key = rumormill_node::trust::Key::random().to_secret_text();
    let name = rumormill_core::NodeId::new("leaf").expect("a valid name");
    let file = rumormill_node::leaf_uplink::LeafFile::encode(&name, credential, vec![hub.url().to_string()]);
    let leaf = node("leaf").leaf(file.parse().expect("a valid file")).start().await.expect("start");
    request(&leaf, "GET", "/metrics", &[], "").await.body
}

/// Waits until the node reports its clock offset from its peers, and returns it in seconds.
async fn ahead_s(node: &NodeHandle) -> f64 {
    until("the clock offset metric", async || {
        let page = request(node, "GET", "/metrics", &[], "").await.body;
        let value = page.lines().find_map(|line| line.strip_prefix("rumormill_clock_ahead_seconds "));
        value.map(|value| value.parse().expect("a number"))
    })
    .await
}

#[tokio::test]
async fn clock_offset_from_a_peer_is_reported() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address");
    // A fake peer whose clock is one hour ahead. It only completes the WebSocket handshake.
    tokio::spawn(async move {
        let mut links = Vec::new();
        while let Ok((stream, _)) = listener.accept().await {
            let answer = |_: &Request, mut response: Response| {
                let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970");
                let clock = (now.as_micros() + 3_600_000_000).to_string().parse().expect("digits");
                let spoken = Codec::Postcard.subprotocol().parse().expect("a name");
                response.headers_mut().insert("sec-websocket-protocol", spoken);
                response.headers_mut().insert("rumormill-clock", clock);
                Ok(response)
            };
            links.push(accept_hdr_async(stream, answer).await);
        }
    });
    let late = node("late").join(format!("http://{address}")).start().await.expect("start");
    let ahead_s = ahead_s(&late).await;
    assert!((-3_660.0..=-3_540.0).contains(&ahead_s), "{ahead_s}");
}

#[tokio::test]
async fn nodes_on_one_machine_report_no_clock_offset() {
    // Every node except the first has dialled a peer.
    let nodes = cluster(3, |builder| builder).await;
    let ahead_s = ahead_s(&nodes[1]).await;
    assert!(ahead_s.abs() < 60.0, "{ahead_s}");
}
