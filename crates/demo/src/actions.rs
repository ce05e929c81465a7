//! The effects of the demo's actions on the simulated machines.

use crate::handle::{Failure, NodeHandle};
use crate::node::Node;
use rumormill_agent::convert;
use rumormill_agent::request::{Session, StartRollout};
use rumormill_agent::write::{ChangeError, ValidatedChange, to_store_value};
use rumormill_api::demo::Action;
use rumormill_api::demo::gossip::Effect;
use rumormill_api::demo::shop::{
    CHECK_INTERVAL_MS, CONFIG_KEY, MACHINE_COUNT, RECOVERY_TIMEOUT, SplitWrite, bad_config, bad_rollout,
    good_config, split_writes,
};
use rumormill_api::exact::Json;
use rumormill_core::{Health, Tuning};
use serde_json::Value;
use std::time::Duration;

/// Performs an action that `node` has received.
pub(crate) async fn perform(action: Action, node: &NodeHandle) -> Result<(), Failure> {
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
                node.cluster.lock().stop(index);
            }
        }
        Action::Count | Action::Compete | Action::CrashOne => perform_topic_action(action, node).await?,
        Action::Reset => reset(node).await?,
    }
    Ok(())
}

async fn perform_topic_action(action: Action, own: &NodeHandle) -> Result<(), Failure> {
    let cluster = &own.cluster;
    let others = cluster.lock().nodes.keys().copied().filter(|index| *index != own.index).collect();
    let effects = cluster.lock().planner.plan(action, own.index, others)?;
    for effect in effects {
        match effect {
            Effect::Increment { node, key } => {
                cluster.node(node)?.write(key, ValidatedChange::Increment(1)).await?;
            }
            Effect::Set { node, key, value } => set(&cluster.node(node)?, key, value.into()).await?,
            Effect::Crash { node } => cluster.lock().stop(node),
        }
    }
    Ok(())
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
