//! Two clusters exchange nothing, and each of them ends whole.

use super::run::{Node, Run};
use rumormill_agent::keys::reserved::is_listed;
use rumormill_core::{Duration, Status};
use std::collections::BTreeSet;

/// The time within which a condition must hold. It allows for a stalled first sync, and the longest backoff of a seed.
const SETTLING_SECONDS_MAX: u64 = 200;

impl Run {
    /// Panics if a running node has a key or a member of another cluster.
    pub(super) fn check_separation(&self) {
        for node in (0..self.nodes.len()).filter(|node| self.is_running(*node)) {
            let Node { cluster, machine, .. } = self.nodes[node];
            for key in self.keys(machine) {
                assert!(
                    key.starts_with(&format!("{cluster}/")),
                    "n{machine} of cluster {cluster} has the key {key}"
                );
            }
            for member in self.sim.agent(machine).engine().members().iter() {
                // A node whose clock is behind raises its generation.
                let owner = self.processes.get(&(member.id.clone(), member.generation));
                assert!(
                    owner.is_none_or(|owner| *owner == cluster),
                    "n{machine} of cluster {cluster} lists {member:?}"
                );
            }
        }
    }

    /// Ends all faults, and runs until both clusters are whole.
    pub(super) fn settle(&mut self) {
        self.isolate(&[]);
        for cluster in 0..2 {
            self.publish(cluster);
        }
        for cluster in 0..2 {
            self.await_whole(cluster);
        }
    }

    /// Runs until the running nodes of a cluster are ready, list each other, and have the same keys, including the replicated ones.
    pub(super) fn await_whole(&mut self, cluster: usize) {
        let mut machines = self.machines_of(cluster);
        machines.retain(|machine| self.sim.is_running(*machine));
        self.run_until(|run| {
            machines.iter().try_for_each(|machine| run.check_whole(cluster, *machine, &machines))
        });
        // The keys need a moment to reach the disks.
        self.run(Duration::from_millis(200));
        self.replicated_keys[cluster] = self.keys(machines[0]);
    }

    /// Runs until the node has an open incident with this state.
    pub(super) fn await_incident(&mut self, node: usize, state: &str) {
        let machine = self.nodes[node].machine;
        self.run_until(|run| {
            let incidents = run.sim.process_mut(machine).agent.incidents().incidents;
            let is_open =
                incidents.iter().any(|incident| incident.state == state && incident.until_us.is_none());
            if is_open { Ok(()) } else { Err(format!("n{machine} has no incident '{state}'")) }
        });
    }

    fn run_until(&mut self, mut check: impl FnMut(&mut Self) -> Result<(), String>) {
        let deadline = self.sim.now + Duration::from_secs(SETTLING_SECONDS_MAX);
        while let Err(problem) = check(self) {
            assert!(self.sim.now < deadline, "{problem}");
            self.run(Duration::from_secs(1));
        }
    }

    fn check_whole(&self, cluster: usize, machine: usize, machines: &[usize]) -> Result<(), String> {
        if !self.sim.accepts_requests(machine) {
            return Err(self.sim.describe_refusal(machine));
        }
        let members = self.sim.agent(machine).engine().members();
        for other in machines {
            let own = self.sim.agent(*other).engine();
            let generation = own.members().member(own.id()).map(|member| member.generation);
            let member = members.member(own.id());
            if member
                .is_none_or(|member| member.status != Status::Alive || Some(member.generation) != generation)
            {
                return Err(format!("n{machine} lists n{other} as {member:?}"));
            }
        }
        let keys = self.keys(machine);
        if keys != self.keys(machines[0]) || !keys.is_superset(&self.replicated_keys[cluster]) {
            return Err(format!("n{machine} has only the keys {keys:?}"));
        }
        Ok(())
    }

    fn keys(&self, machine: usize) -> BTreeSet<String> {
        self.sim
            .store(machine)
            .iter()
            .map(|entry| entry.key.to_string())
            .filter(|key| is_listed(key))
            .collect()
    }
}
