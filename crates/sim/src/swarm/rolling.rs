//! Generates rolling restarts of nodes without disks. The links are slow and sometimes stall, and each store
//! is large enough that copying it takes many messages.
//!
//! An operator stops the next node as soon as the previous one reports `synced`. A scenario is a fixed list
//! of actions, so this module acts as the operator in a simulation and records its actions. The result can be
//! replayed and shrunk like any other scenario.

use super::picker::Picker;
use crate::checkers::Bounds;
use crate::latency::Latency;
use crate::scenario::{Act, Network, Scenario, Timed};
use crate::sim::Sim;
use rumormill_core::engine::SyncState;
use rumormill_core::store::Limits;
use rumormill_core::{Duration, Instant, Strategy, Tuning};

/// Interval at which the simulated operator polls the status of a restarting node.
const POLL: Duration = Duration::from_millis(250);

/// Number of status polls after which the simulated operator abandons the rolling restart. This amounts to
/// three minutes.
const POLLS_MAX: u32 = 720;

struct RestartOperator {
    sim: Sim,
    recorded_acts: Vec<Timed>,
}

impl RestartOperator {
    fn apply_and_record(&mut self, act: Act) {
        if self.sim.apply(act.clone()).is_ok() {
            self.recorded_acts.push(Timed { at_us: self.sim.now().since(Instant::ZERO), act });
        }
    }

    fn wait(&mut self, span: Duration) {
        self.sim.run_until(self.sim.now() + span, u32::MAX);
    }

    fn wait_until(&mut self, holds: impl Fn(&Sim) -> bool) -> Option<()> {
        (0..POLLS_MAX).find_map(|_| {
            self.wait(POLL);
            holds(&self.sim).then_some(())
        })
    }

    /// Restarts one node without its data, and interrupts its first sync up to twice by a partition or by
    /// pausing its peers. Returns `None` if the node does not become synced.
    fn restart_with_interrupted_sync(&mut self, node: u32, picker: &mut Picker) -> Option<()> {
        self.apply_and_record(Act::Leave { node });
        self.wait_until(|sim| !sim.node(node).up)?;
        self.apply_and_record(Act::Restart { node, data: false, moved: false });
        self.wait_until(|sim| {
            sim.node(node).engine.is_some_and(|engine| engine.sync_status().source.is_some())
        })?;
        let peers: Vec<u32> = (0..self.sim.nodes()).filter(|peer| *peer != node).collect();
        for _ in 0..picker.between(0, 2) {
            self.wait(Duration::from_millis(picker.between(0, 3_000)));
            let frozen = if picker.chance(50) { &peers[..] } else { &peers[..1] };
            let is_partition = picker.chance(40);
            if is_partition {
                self.apply_and_record(Act::Partition { groups: vec![vec![node]] });
            } else {
                frozen.iter().for_each(|peer| self.apply_and_record(Act::Pause { node: *peer }));
            }
            self.wait(Duration::from_millis(picker.between(500, 15_000)));
            if is_partition {
                self.apply_and_record(Act::Heal);
            } else {
                frozen.iter().for_each(|peer| self.apply_and_record(Act::Resume { node: *peer }));
            }
            self.apply_and_record(Act::Increment { node: picker.pick(&peers), key: "counter".into(), by: 1 });
        }
        self.wait_until(|sim| is_synced(sim, node))
    }
}

fn is_synced(sim: &Sim, node: u32) -> bool {
    sim.node(node).engine.is_some_and(|engine| engine.sync_status().state == SyncState::Synced)
}

pub(super) fn generate_rolling_restart_scenario(seed: u64, picker: &mut Picker) -> Scenario {
    let nodes = picker.between_u32(2, 4);
    let keys = picker.between(20, 80);
    let strategy = picker.pick(&[Strategy::Hybrid, Strategy::Hybrid, Strategy::Random, Strategy::Plumtree]);
    let network = Network {
        latency: Latency::Fixed(Duration::from_millis(picker.between(1, 60))),
        ..Network::default()
    };
    let mut scenario = Scenario {
        name: format!("swarm-{seed}"),
        seed,
        nodes,
        tuning: Tuning { strategy, ..Tuning::default() },
        network,
        limits: Limits { page_bytes: picker.pick(&[200, 600]), ..Limits::default() },
        ..Scenario::default()
    };
    let sim = Sim::new(scenario.clone()).expect("the drawn settings are valid");
    let mut operator = RestartOperator { sim, recorded_acts: Vec::new() };
    for key in 0..keys {
        let node = picker.between_u32(0, nodes - 1);
        operator.apply_and_record(Act::Set {
            node,
            key: format!("many/{key:02}"),
            value: "x".repeat(150).into(),
        });
    }
    operator.wait(Duration::from_secs(10));
    operator.apply_and_record(Act::Network(Network {
        bandwidth_bytes_per_s: picker.pick(&[600, 2_000, 20_000]),
        ..network
    }));
    // Abandon the rolling restart if a node never becomes synced, as an operator would.
    let _ = (0..nodes).try_for_each(|node| operator.restart_with_interrupted_sync(node, picker));
    operator.apply_and_record(Act::Network(network));
    let quiet_from = operator.sim.now().since(Instant::ZERO);
    let bounds = Bounds::of(&scenario.tuning, &network, nodes, quiet_from);
    scenario.until_us =
        quiet_from + bounds.map_or(Duration::ZERO, |bounds| bounds.equal) + Duration::from_secs(5);
    scenario.acts = operator.recorded_acts;
    scenario
}
