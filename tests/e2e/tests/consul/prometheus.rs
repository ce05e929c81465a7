//! Service discovery in Prometheus and VictoriaMetrics.

use crate::changes::{SERVICE, Target, sees_every_change};
use crate::http::Client;
use crate::outside::command;
use rumormill_testkit::Guard;
use rumormill_testkit::testing::free_ports;
use rumormill_testkit::testing::write_token;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::net::SocketAddr;

/// Returns the addresses of a scraper's active targets.
pub(crate) fn targets(scraper: &Client) -> Option<BTreeSet<String>> {
    let response: Value = serde_json::from_str(&scraper.get("/api/v1/targets")?).ok()?;
    let active = response["data"]["activeTargets"].as_array()?.iter();
    active.map(|target| Some(target["labels"]["instance"].as_str()?.to_owned())).collect()
}

/// Starts a scraper with one job. The last of its `arguments` is completed with the listen address.
fn start(
    target: &Target,
    mut job: Value,
    program: &str,
    arguments: &str,
) -> impl Fn(SocketAddr) -> bool + use<> {
    let listen = free_ports(1);
    job["job_name"] = "services".into();
    // JSON is valid YAML.
    fs::write(target.directory.join("scrape.yml"), json!({ "scrape_configs": [job] }).to_string())
        .expect("a file");
    let program =
        Guard::start_in(command(program).args(format!("{arguments}{listen}").split(' ')), &target.directory);
    move |backend| {
        let _running = &program;
        targets(&Client::new(&listen)) == Some([backend.to_string()].into())
    }
}

const PROMETHEUS: &str = "--config.file=scrape.yml --web.listen-address=";

pub(crate) fn consul_sd_sees_every_change() {
    sees_every_change("consul-sd", |target| {
        let discovery = json!({ "server": target.consul, "token": write_token(), "refresh_interval": "1s" });
        start(target, json!({ "consul_sd_configs": [discovery] }), "prometheus", PROMETHEUS)
    });
}

pub(crate) fn http_sd_sees_every_change() {
    sees_every_change("http-sd", |target| {
        // Prometheus 2.34 does not apply the default type here.
        let authorization = json!({ "type": "Bearer", "credentials": write_token() });
        let url = format!("http://{}/api/v1/prometheus/targets?service={SERVICE}", target.native);
        let discovery = json!({ "url": url, "authorization": authorization, "refresh_interval": "1s" });
        start(target, json!({ "http_sd_configs": [discovery] }), "prometheus", PROMETHEUS)
    });
}

pub(crate) fn victoria_metrics_sees_every_change() {
    let arguments = "-promscrape.config=scrape.yml -promscrape.consulSDCheckInterval=2s -storageDataPath=data \
                     -memory.allowedBytes=64MB -httpListenAddr=";
    sees_every_change("victoria", |target| {
        let discovery = json!({ "server": target.consul, "token": write_token() });
        start(target, json!({ "consul_sd_configs": [discovery] }), "victoria-metrics", arguments)
    });
}
