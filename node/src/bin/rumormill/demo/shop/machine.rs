//! One machine of the demo: a node with its Consul and DNS ports, and a shop with its health check.

use super::website::Website;
use crate::config::services::{ConfiguredCheck, ConfiguredInstance, Probe};
use crate::demo::cluster::stop_after_leave;
use crate::server::checks::DeclaredInstances;
use crate::server::start_error;
use rumormill_api::demo::shop::{CHECK_INTERVAL_MS, CONFIG_KEY, SERVICE};
use rumormill_api::demo::stage::SAMPLE_INTERVAL_MS;
use rumormill_api::demo::{DemoKind, DemoView, Endpoints};
use rumormill_node::builder::DEFAULT_LISTEN;
use rumormill_node::checks::{HttpTarget, Schedule, Target};
use rumormill_node::client::Client;
use rumormill_node::consul::ConsulServer;
use rumormill_node::dns::DnsServer;
use rumormill_node::http::DemoControls;
use rumormill_node::{Instance, NodeBuilder, NodeHandle, Service};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio::time::sleep;

/// The system chooses the additional ports, so they cannot collide with a real Consul or another demo.
const FREE_PORT: &str = "127.0.0.1:0";

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) struct Machine {
    pub(super) node: NodeHandle,
    pub(super) shop_address: SocketAddr,
    pub(super) endpoints: Endpoints,
    /// Runs the shop, and ends when the node has stopped.
    task: JoinHandle<()>,
}

impl Machine {
    pub(super) async fn start(
        index: usize,
        builder: NodeBuilder,
        client: Client,
        controls: DemoControls,
    ) -> anyhow::Result<Self> {
        let listener = TcpListener::bind(FREE_PORT).await?;
        let shop_address = listener.local_addr()?;
        let consul = ConsulServer::bind(FREE_PORT).await?;
        let dns = DnsServer::bind(FREE_PORT).await?;
        let endpoints = Endpoints {
            consul_url: format!("http://{}", consul.local_addr()),
            dns_port: dns.local_addr().port(),
        };
        let url = if client.url().ends_with(DEFAULT_LISTEN) { None } else { Some(client.url()) };
        let view = DemoView::new(DemoKind::Shop, url, Some(endpoints.clone()));
        let controls = DemoControls { view, ..controls };
        let builder = builder.demo_controls(controls.clone());
        let node = builder.start_with_consul(consul).await.map_err(start_error::explain)?;
        dns.start(&node, 0).await?;
        let task = tokio::spawn(run_shop(
            index,
            node.clone(),
            client,
            listener,
            declare_shop(shop_address),
            controls,
        ));
        Ok(Self { node, shop_address, endpoints, task })
    }

    /// Stops the node without a leave.
    pub(super) async fn crash(self) {
        self.node.shutdown_now().await;
        // The panic hook has already reported any panic.
        let _ = self.task.await;
    }
}

async fn run_shop(
    index: usize,
    node: NodeHandle,
    client: Client,
    listener: TcpListener,
    instance: ConfiguredInstance,
    controls: DemoControls,
) {
    let website = Website::new(node.clone());
    let mut instances = DeclaredInstances::default();
    let register_and_serve = async {
        // A machine restarts without data, and would fail its first check.
        while node.get(CONFIG_KEY).await == Ok(None) {
            sleep(POLL_INTERVAL).await;
        }
        instances.configure(&[instance], &node).await;
        website.serve(listener).await;
    };
    let sample = async {
        loop {
            // A sample fails only if the node has stopped, which ends the shop.
            let _ = controls.sample(index, &node, website.staged()).await;
            sleep(Duration::from_millis(SAMPLE_INTERVAL_MS)).await;
        }
    };
    tokio::select! {
        _ = node.exited() => {}
        () = register_and_serve => {}
        () = sample => {}
        () = website.consume(client.reusing_connections()) => {}
    }
    instances.stop_checks();
    stop_after_leave(node).await;
    controls.stage.send_modify(|stage| stage.record_stop(index));
}

fn declare_shop(address: SocketAddr) -> ConfiguredInstance {
    let service = Service {
        address: Some(address.ip().to_string()),
        port: Some(address.port()),
        ..Service::new(SERVICE)
    };
    let target = Target::http(HttpTarget::new(&format!("http://{address}/"))).expect("the URL is valid");
    let schedule = Schedule::new(Some(CHECK_INTERVAL_MS), None, Some(1)).expect("the schedule is valid");
    let check = ConfiguredCheck { probe: Probe::Network { target, shows_body: true }, schedule };
    ConfiguredInstance { instance: Instance::new(service), check: Some(check) }
}
