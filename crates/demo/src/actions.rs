//! The effects of the demo's actions on the simulated machines.

use crate::cluster::PendingAction;
use crate::handle::{Failure, NodeHandle, SharedCluster, until};
use crate::node::Node;
use crate::text::node_id;
use rumormill_agent::keys::convert;
use rumormill_agent::keys::write::{ChangeError, ValidatedChange, to_engine_duration, to_store_value};
use rumormill_agent::observe::demo::{DemoError, Director, Machines};
use rumormill_agent::request::{Session, StartRollout};
use rumormill_api::demo::Action;
use rumormill_api::demo::gossip::{ActionArguments, DemoStatus};
use rumormill_api::demo::shop::{
    CHECK_INTERVAL_MS, CONFIG_KEY, MACHINE_COUNT, RECOVERY_TIMEOUT, SplitWrite, bad_config, bad_rollout,
    good_config, split_writes,
};
use rumormill_api::exact::Json;
use rumormill_core::{Health, NodeId, Tuning};
use serde_json::Value;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Requests an action that `node` has received, and waits for its outcome.
pub(crate) async fn request(
    action: Action,
    arguments: ActionArguments,
    node: &NodeHandle,
) -> Result<(), Failure> {
    let outcome = Arc::new(OnceLock::new());
    let pending = PendingAction { action, arguments, receiver: node.index, outcome: Arc::clone(&outcome) };
    node.cluster.lock().actions.push_back(pending);
    Ok(until(|| outcome.get().cloned()).await?)
}

/// Performs the requested actions, and advances the running experiment between them.
pub(crate) async fn serve(mut cluster: SharedCluster) {
    let mut director = Director::default();
    loop {
        let next_step_at = cluster.lock().now + to_engine_duration(director.interval());
        let wait_for_work = || {
            let mut cluster = cluster.lock();
            let is_step_due = cluster.now >= next_step_at;
            let pending = cluster.actions.pop_front();
            (pending.is_some() || is_step_due).then_some(pending)
        };
        let Some(pending) = until(wait_for_work).await else {
            director.advance(&mut cluster).await;
            continue;
        };
        let outcome = perform(&mut director, cluster.clone(), &pending).await;
        director.publish(&mut cluster).await;
        pending.outcome.get_or_init(|| outcome.map_err(|error| error.to_string()));
    }
}

async fn perform(
    director: &mut Director,
    mut cluster: SharedCluster,
    pending: &PendingAction,
) -> Result<(), Failure> {
    let PendingAction { action, arguments, receiver, .. } = pending;
    let node = &cluster.node(*receiver)?;
    cluster.lock().stage.is_off_tour = !action.belongs_to_shop();
    if action.belongs_to_shop() {
        director.interrupt(&mut cluster).await;
    }
    match action {
        Action::Push => set(node, CONFIG_KEY, bad_config()).await?,
        Action::RollOut => {
            // A rollout needs healthy participants.
            reset(node).await?;
            node.request(StartRollout { key: CONFIG_KEY.into(), body: bad_rollout(), token: None }).await?;
        }
        Action::Split => split(node).await?,
        Action::Crash => {
            for index in (0..MACHINE_COUNT).filter(|index| *index != node.index) {
                cluster.lock().stop(index);
            }
        }
        Action::Reset => reset(node).await?,
        _ => director.perform(&mut cluster, *action, arguments.clone(), node.index).await?,
    }
    Ok(())
}

impl Machines for SharedCluster {
    fn names(&self) -> Vec<NodeId> {
        (0..MACHINE_COUNT).map(node_id).collect()
    }

    fn session(&self, index: usize) -> Option<impl Session + use<>> {
        self.node(index).ok()
    }

    async fn crash(&mut self, index: usize) {
        self.lock().stop(index);
    }

    async fn restart(&mut self, index: usize, _seed: usize) -> Result<(), DemoError> {
        self.lock().start_node(index);
        Ok(())
    }

    fn set_split(&mut self, is_split: bool) {
        self.lock().set_split(is_split);
    }

    fn is_split(&self) -> bool {
        self.lock().stage.is_split
    }

    fn publish(&mut self, status: DemoStatus) {
        self.lock().status = status;
    }
}

async fn split(node: &NodeHandle) -> Result<(), Failure> {
    if node.cluster.lock().nodes.len() < MACHINE_COUNT {
        reset(node).await?;
    }
    let number = {
        let cluster = &mut *node.cluster.lock();
        cluster.set_split(true);
        cluster.split_count += 1;
        cluster.split_count
    };
    for SplitWrite { writer, key, value } in split_writes(number) {
        set(&node.cluster.node(writer)?, key, value).await?;
    }
    Ok(())
}

async fn reset(node: &NodeHandle) -> Result<(), Failure> {
    for running in (0..MACHINE_COUNT).filter_map(|index| node.cluster.node(index).ok()) {
        running.call_agent(|agent, now| agent.engine_mut(now).tune(Tuning::default(), now))??;
    }
    // The write also ends a running rollout, and the incident of a failed one.
    set(node, CONFIG_KEY, good_config()).await?;
    let hubs = {
        let cluster = &mut *node.cluster.lock();
        cluster.set_split(false);
        cluster.start_missing_nodes();
        cluster.hub_addresses(node.index)
    };
    // A join ends the backoff after a long outage.
    for hub in hubs {
        node.call_agent(|agent, now| agent.engine_mut(now).join(hub, now))?;
    }
    // The node may still list the health that the shops had before they failed.
    node.sleep(Duration::from_millis(CHECK_INTERVAL_MS)).await;
    if !node.wait_for(lists_all_shops_as_healthy, RECOVERY_TIMEOUT).await? {
        return Err("some shops have not recovered yet; see the Services tab".into());
    }
    Ok(())
}

fn lists_all_shops_as_healthy(node: &Node) -> bool {
    let instances = convert::instances(node.agent.engine());
    instances.iter().filter(|instance| instance.health == Health::Up).count() == MACHINE_COUNT
}

async fn set(node: &NodeHandle, key: &str, value: Value) -> Result<(), ChangeError> {
    let change = ValidatedChange::Set(to_store_value(&Json::from(value))?, None);
    node.write(key, change).await.map(drop)
}
