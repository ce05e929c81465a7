//! The machines of the demo, and the effects of the actions on them.

use super::machine::{Machine, POLL_INTERVAL};
use crate::demo::actions;
use crate::demo::cluster::{DemoCluster, client};
use anyhow::Context;
use futures_util::future::join_all;
use rumormill_agent::observe::demo::{DemoError, Director, Machines};
use rumormill_agent::request::Session;
use rumormill_api::demo::Action;
use rumormill_api::demo::gossip::{ActionArguments, DemoStatus};
use rumormill_api::demo::shop::{
    CONFIG_KEY, MACHINE_COUNT, OUTBOUND_ONLY, RECOVERY_TIMEOUT, SplitWrite, bad_config, bad_rollout,
    good_config, split_writes,
};
use rumormill_node::http::DemoControls;
use rumormill_node::{Health, NodeHandle, NodeId};
use std::collections::BTreeMap;
use tokio::time::{sleep, timeout};

pub(super) struct Fleet {
    pub(super) cluster: DemoCluster,
    /// The running machines, by the index of their node.
    machines: BTreeMap<usize, Machine>,
    split_count: u32,
}

impl Fleet {
    /// The cluster must have controls.
    pub(super) fn new(cluster: DemoCluster) -> Self {
        Self { cluster, machines: BTreeMap::new(), split_count: 0 }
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
    pub(super) async fn perform(
        &mut self,
        director: &mut Director,
        action: Action,
        arguments: ActionArguments,
        node: &NodeHandle,
    ) -> anyhow::Result<()> {
        self.remove_stopped_machines().await;
        self.controls().stage.send_modify(|stage| stage.is_off_tour = !action.belongs_to_shop());
        if action.belongs_to_shop() {
            director.interrupt(self).await;
        }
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
            Action::Reset => self.reset(node).await,
            _ => {
                let own = self.cluster.index_of(node);
                Ok(director.perform(self, action, arguments, own).await?)
            }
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
        self.set_split(true);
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
        self.set_split(false);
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
        for index in 0..MACHINE_COUNT {
            if !self.machines.contains_key(&index) {
                self.start_machine(index).await?;
            }
        }
        Ok(())
    }

    async fn start_machine(&mut self, index: usize) -> anyhow::Result<()> {
        let builder = self.cluster.builder(index).faults(self.cluster.network.clone());
        let mut builder =
            builder.outbound_only(index == OUTBOUND_ONLY).found_cluster(self.machines.is_empty());
        for (_, hub) in self.machines.range(..OUTBOUND_ONLY) {
            builder = builder.join(hub.node.url());
        }
        let client = client(&self.cluster.specs[index], self.cluster.keys.as_ref())?;
        let machine = Machine::start(index, builder, client, self.controls().clone()).await?;
        self.machines.insert(index, machine);
        Ok(())
    }

    fn controls(&self) -> &DemoControls {
        self.cluster.controls.as_ref().expect("the shop has controls")
    }
}

impl Machines for Fleet {
    fn names(&self) -> Vec<NodeId> {
        self.cluster.names()
    }

    fn session(&self, index: usize) -> Option<impl Session + use<>> {
        self.machines.get(&index).map(|machine| DemoControls::session(&machine.node))
    }

    async fn crash(&mut self, index: usize) {
        if let Some(machine) = self.machines.remove(&index) {
            machine.crash().await;
        }
    }

    async fn restart(&mut self, index: usize, _seed: usize) -> Result<(), DemoError> {
        self.start_machine(index).await.map_err(|error| DemoError::Restart(error.into()))
    }

    fn set_split(&mut self, is_split: bool) {
        self.cluster.set_split(is_split);
        self.controls().stage.send_modify(|stage| stage.set_split(is_split));
    }

    fn is_split(&self) -> bool {
        self.cluster.is_split
    }

    fn publish(&mut self, status: DemoStatus) {
        self.cluster.publish(status);
    }
}
