//! The phases of a run: random actions, healing, and the checks of the healed cluster.

use super::state::{Counts, Fault, Operator};
use crate::product::cluster::Stop;
use crate::product::support::{CONFIG, SHOP, key};
use crate::scenario::Symptom;
use rumormill_agent::request::StartRollout;
use rumormill_api::exact::Json;
use rumormill_api::rollouts::RolloutRequest;
use rumormill_core::Duration;

const ACTIONS: usize = 120;

/// Number of actions after which each node plans rollbacks.
const CHECK_INTERVAL: usize = 30;

/// The time after which a leave has ended, stalled frames have arrived, and a node has dropped a killed consumer.
const QUIET_TIME: Duration = Duration::from_secs(11);

#[derive(Debug, PartialEq)]
pub(crate) struct Outcome {
    pub(crate) counts: Counts,
    pub(crate) trace_hash: u64,
}

/// Runs one seed, and panics if a guarantee is broken.
pub(crate) fn run_seed(seed: u64, is_verbose: bool) -> Outcome {
    let mut operator = Operator::new(seed, is_verbose);
    operator.set(0, &key(CONFIG));
    operator.deploy(0);
    for number in 1..=ACTIONS {
        operator.act();
        let pause_max_ms = operator.picker.pick(&[1, 10, 10, 100, 100, 1_000, 1_000, 4_000]);
        operator.cluster.run(Duration::from_micros(operator.picker.between(0, pause_max_ms * 1_000)));
        if number % CHECK_INTERVAL == 0 {
            operator.check_rollbacks();
        }
    }
    operator.heal();
    operator.cluster.merge_held_nodes();
    operator.settle_sites();
    operator.check_healed();
    operator.check_rollbacks();
    for rollout in operator.cluster.observer.rollouts.values() {
        let name = if rollout.is_committed { "rollout: committed" } else { "rollout: stopped" };
        *operator.counts.entry(name.into()).or_default() += 1;
    }
    operator.count_trials();
    if operator.picker.chance(50) {
        operator.check_good_rollout()
    } else {
        operator.check_lasting_crash()
    }
    Outcome { counts: operator.counts, trace_hash: operator.cluster.trace_hash }
}

impl Operator {
    fn act(&mut self) {
        let node = self.random_node();
        if !self.cluster.is_running(node) {
            self.start_node(node);
        } else if !self.try_fault(node) {
            self.send_request(node);
        }
    }

    /// Ends all faults, and starts all nodes.
    fn heal(&mut self) {
        let cluster = &mut self.cluster;
        cluster.log(0, format_args!("is healed with all others"));
        cluster.isolate(&[]);
        cluster.connections.network.loss_ppm = 0;
        // The health of a service in a crash loop would never settle.
        for defect in &mut cluster.environment.value_defects {
            if defect.symptom == Symptom::CrashLoop {
                defect.symptom = Symptom::FailsChecks;
            }
        }
        for node in 0..cluster.hosts.len() {
            cluster.connections.set_read_delay(node as u32, None);
            // From now on, a fatal value only fails the checks.
            cluster.hosts[node].service.crashes_caused_by_values = u32::MAX;
            if cluster.hosts[node].wall_offset_us != 0 {
                cluster.set_clock(node, 0);
            }
            if !cluster.is_running(node) {
                cluster.start(node);
            }
            cluster.set_consumer_running(node, true);
        }
        cluster.run(QUIET_TIME);
        for node in 0..cluster.hosts.len() {
            if !cluster.is_running(node) {
                cluster.start(node);
            }
        }
    }

    fn check_healed(&mut self) {
        assert!(self.may_hold_nodes || !self.cluster.has_held_node, "an ordinary run has held a node back");
        self.cluster.run_until_all_pass(|cluster, node| {
            cluster.abort_deployments();
            cluster.merge_held_nodes();
            cluster.check_healed(node)?;
            if cluster.process(node).is_synced() {
                cluster.check_purges(node)?;
            }
            for revocation in &self.revocations {
                let may_be_lost = cluster.hosts[revocation.node].crash_count > revocation.crash_count;
                if !may_be_lost && !cluster.agent(node).revoked_tokens().contains(&revocation.token) {
                    return Err(format!("n{node} accepts the revoked token {}", revocation.token));
                }
            }
            Ok(())
        });
    }

    /// G7: without faults, a good rollout commits.
    fn check_good_rollout(&mut self) {
        // A node refuses to roll out a key whose timestamp is in the future.
        if self.has(Fault::WrongClock) {
            return self.check_lasting_crash();
        }
        let config = key(CONFIG);
        // A node can accept a loss only after its own first sync has timed out.
        self.cluster.run_until_all_pass(|cluster, node| {
            cluster.accept_loss_if_incomplete(node);
            if cluster.process(node).is_synced() { Ok(()) } else { Err(format!("n{node} is not synced")) }
        });
        for node in self.cluster.running() {
            self.clear_obstacles(node);
        }
        self.cluster.write(0, &config, None);
        self.set(0, &config);
        self.cluster.run(Duration::from_secs(3));
        self.check_healed();

        let value = self.next_value("value");
        let mut body = RolloutRequest::new(SHOP, Json(value.to_raw()));
        body.soak_ms = Some(100);
        body.waves = Some("1".into());
        let response = self.cluster.request(0, StartRollout { key: CONFIG.into(), body, token: None });
        response.expect("the node keeps running").expect("G7: a good rollout starts");
        self.check_healed();
        assert_eq!(
            self.cluster.store(0).register(&config),
            Some(&value),
            "G7: {:?}",
            self.cluster.rollout(0)
        );
        // A flaw can kill `sync` after the healing, and its node must first drop that consumer.
        let starts = self
            .cluster
            .sites
            .values()
            .map(|site| site.process.as_ref().map_or(site.restart_at, |process| process.started_at));
        let quiet_at = starts.max().expect("a machine runs sync") + QUIET_TIME;
        self.cluster.run(quiet_at.since(self.cluster.now));
        self.check_good_deployment();
    }

    fn check_lasting_crash(&mut self) {
        self.cluster.stop(self.cluster.hosts.len() - 1, Stop::Kill);
        self.cluster.run_until_all_pass(|cluster, node| cluster.check_incidents(node));
    }
}
