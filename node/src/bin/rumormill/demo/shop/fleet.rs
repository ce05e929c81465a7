//! The machines of the demo, and the effects of the actions on them.

use super::machine::{Machine, POLL_INTERVAL};
use crate::demo::actions;
use crate::demo::cluster::{DemoCluster, client};
use anyhow::Context;
use futures_util::future::join_all;
use rumormill_api::demo::Action;
use rumormill_api::demo::gossip::Planner;
use rumormill_api::demo::shop::{
    CONFIG_KEY, LARGER_SIDE, MACHINE_COUNT, OUTBOUND_ONLY, RECOVERY_TIMEOUT, SplitWrite, bad_config,
    bad_rollout, good_config, split_writes,
};
use rumormill_api::demo::stage::StageView;
use rumormill_node::http::DemoRequest;
use rumormill_node::{Faults, Health, NodeHandle, NodeId};
use std::collections::BTreeMap;
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};

pub(super) struct Fleet {
    pub(super) cluster: DemoCluster,
    /// The running machines, by the index of their node.
    machines: BTreeMap<usize, Machine>,
    network: Faults,
    requests: mpsc::Sender<DemoRequest>,
    stage: watch::Sender<StageView>,
    split_count: u32,
    planner: Planner,
}

impl Fleet {
    pub(super) fn new(cluster: DemoCluster, requests: mpsc::Sender<DemoRequest>) -> Self {
        Self {
            cluster,
            machines: BTreeMap::new(),
            network: Faults::new(),
            requests,
            stage: watch::Sender::default(),
            split_count: 0,
            planner: Planner::default(),
        }
    }

    pub(super) async fn start(&mut self) -> anyhow::Result<()> {
        self.start_missing_machines().await?;
        self.machines[&0].node.set(CONFIG_KEY, good_config()).await?;
        Ok(())
    }

    pub(super) fn print_endpoints(&self) {
        let Machine { node, shop_address, endpoints, .. } = &self.machines[&0];
        let name = node.id();
        println!("\nShop on {name}:       http://{shop_address}");
        println!("Consul API on {name}: {}", endpoints.consul_url);
        println!("DNS on {name}:        127.0.0.1:{}", endpoints.dns_port);
    }

    /// Performs an action that `node` has received.
    pub(super) async fn perform(&mut self, action: Action, node: &NodeHandle) -> anyhow::Result<()> {
        self.remove_stopped_machines().await;
        match action {
            Action::Push => {
                node.set(CONFIG_KEY, bad_config()).await?;
                Ok(())
            }
            Action::RollOut => self.roll_out_bad_value(node).await,
            Action::Split => self.split(node).await,
            Action::Crash => {
                self.crash_all_except(Some(node.id())).await;
                Ok(())
            }
            Action::Count | Action::Compete | Action::CrashOne => {
                let nodes: Vec<NodeHandle> =
                    self.machines.values().map(|machine| machine.node.clone()).collect();
                actions::perform(action, node, &nodes, &mut self.planner).await
            }
            Action::Reset => self.reset(node).await,
        }
    }

    pub(super) async fn crash_all_except(&mut self, survivor: Option<&NodeId>) {
        let victims = self.machines.extract_if(.., |_, machine| Some(machine.node.id()) != survivor);
        join_all(victims.map(|(_, machine)| machine.crash())).await;
    }

    /// Removes the machines whose nodes have left or crashed, once their shops have stopped too.
    async fn remove_stopped_machines(&mut self) {
        for index in 0..MACHINE_COUNT {
            if let Some(machine) = self.machines.get(&index)
                && !actions::is_running(&machine.node).await
                && let Some(stopped) = self.machines.remove(&index)
            {
                stopped.crash().await;
            }
        }
    }

    async fn roll_out_bad_value(&mut self, node: &NodeHandle) -> anyhow::Result<()> {
        // A rollout needs healthy participants.
        self.reset(node).await?;
        node.start_rollout(CONFIG_KEY, bad_rollout()).await?;
        Ok(())
    }

    async fn split(&mut self, node: &NodeHandle) -> anyhow::Result<()> {
        if self.machines.len() < MACHINE_COUNT {
            self.reset(node).await?;
        }
        let names: Vec<NodeId> = self.machines.values().map(|machine| machine.node.id().clone()).collect();
        let (larger, smaller) = names.split_at(LARGER_SIDE);
        self.network.cut(larger, smaller);
        self.stage.send_modify(|stage| stage.set_split(true));
        // The links close on their own tasks, and must not carry the writes.
        sleep(POLL_INTERVAL).await;
        self.split_count += 1;
        for SplitWrite { writer, key, value } in split_writes(self.split_count) {
            self.machines[&writer].node.set(key, value).await?;
        }
        Ok(())
    }

    async fn reset(&mut self, node: &NodeHandle) -> anyhow::Result<()> {
        for machine in self.machines.values() {
            machine.node.tune(self.cluster.tuning).await?;
        }
        self.network.heal();
        self.stage.send_modify(|stage| stage.set_split(false));
        // The write also ends a running rollout, and the incident of a failed one.
        node.set(CONFIG_KEY, good_config()).await?;
        self.start_missing_machines().await?;
        let recovery = timeout(RECOVERY_TIMEOUT, self.wait_for_recovery(node)).await;
        recovery.context("some shops have not recovered yet; see the Services tab")?
    }

    /// Waits until `node` lists the current shop of every machine as healthy.
    async fn wait_for_recovery(&self, node: &NodeHandle) -> anyhow::Result<()> {
        // A join ends the backoff after a long outage.
        for (_, hub) in self.machines.range(..OUTBOUND_ONLY).filter(|(_, hub)| hub.node.id() != node.id()) {
            node.join(&hub.node.url()).await?;
        }
        loop {
            let catalog = node.catalog().await?;
            let is_healthy = |machine: &Machine| {
                let port = Some(machine.shop_address.port());
                catalog
                    .instances
                    .iter()
                    .any(|instance| instance.port == port && instance.health == Health::Up)
            };
            if self.machines.values().all(is_healthy) {
                return Ok(());
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn start_missing_machines(&mut self) -> anyhow::Result<()> {
        for (index, spec) in self.cluster.specs.iter().enumerate() {
            if self.machines.contains_key(&index) {
                continue;
            }
            let mut builder = self
                .cluster
                .builder(index)
                .faults(self.network.clone())
                .outbound_only(index == OUTBOUND_ONLY);
            for (_, hub) in self.machines.range(..OUTBOUND_ONLY) {
                builder = builder.join(hub.node.url());
            }
            let client = client(spec, self.cluster.keys.as_ref())?;
            let machine = Machine::start(
                index,
                builder,
                client,
                self.requests.clone(),
                self.stage.clone(),
                &self.cluster.specs[OUTBOUND_ONLY],
            )
            .await?;
            self.machines.insert(index, machine);
        }
        Ok(())
    }
}
