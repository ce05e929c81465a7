//! Host names: that of a headless service, which resolves to the addresses of all pods, and those with the records of a test.

use super::host::Discovery;
use super::state::Cluster;
use crate::product::support::address;
use rumormill_agent::keys::write::to_engine_duration;
use rumormill_core::Address;
use rumormill_core::engine::seed_names::{LOOKUP_INTERVAL, SeedName, is_lookup_due, report_unresolved};
use rumormill_core::hash::part;

/// The part of a resolved address that precedes the number of its machine.
const PIN: &str = "#10.0.0.";

impl Cluster {
    /// Resolves the name among the seeds of a node that is starting, if it has one.
    pub(super) fn start_discovery(&self, node: usize) -> Option<Discovery> {
        let host = &self.hosts[node];
        let address = match &host.settings {
            Some(settings) => settings.seed_name.clone()?,
            None => host.is_pod.then(|| Address::new("ws://pods/gossip").expect("a valid address"))?,
        };
        let name = SeedName::new(address, self.resolve(node));
        Some(Discovery { name, interval_count: 0, next_at: self.now + to_engine_duration(LOOKUP_INTERVAL) })
    }

    pub(super) fn refresh_seeds_if_due(&mut self, node: usize) {
        let now = self.now;
        let due = self.process_mut(node).tasks.discovery.take_if(|discovery| discovery.next_at <= now);
        let Some(mut discovery) = due else { return };
        discovery.interval_count += 1;
        discovery.next_at = now + to_engine_duration(LOOKUP_INTERVAL);
        if is_lookup_due(discovery.interval_count, self.agent(node).engine()) {
            let found = self.resolve(node);
            let endpoint =
                |found: &Address| Some(pinned_machine(found).map_or_else(|| found.clone(), address));
            self.step(node, |agent, now| {
                discovery.name.update(found, endpoint, agent.engine_mut(now), now);
                report_unresolved([&discovery.name], agent.engine_mut(now));
            });
        }
        self.process_mut(node).tasks.discovery = Some(discovery);
    }

    /// Returns the machine that a dial from `node` reaches.
    pub(super) fn route(&self, node: usize, target: &Address) -> Option<usize> {
        if let Some(machines) = self.machines_behind(node, target) {
            let draw = part(target.as_str(), &[self.now.as_micros()]);
            return Some(machines[draw.checked_rem(machines.len() as u64)? as usize]);
        }
        let mut machines = 0..self.hosts.len();
        pinned_machine(target)
            .or_else(|| machines.find(|other| self.hosts[*other].address(*other) == *target))
    }

    /// Returns the addresses of the node's seed name. For a pod, they are its own and those of the running pods.
    fn resolve(&self, node: usize) -> Vec<Address> {
        if self.is_dns_down {
            return Vec::new();
        }
        if let Some(name) =
            self.hosts[node].settings.as_ref().and_then(|settings| settings.seed_name.as_ref())
        {
            let pin = |machine| Address::new(&format!("{name}{PIN}{machine}")).expect("a valid address");
            return self.machines_behind(node, name).into_iter().flatten().map(pin).collect();
        }
        let pods = (0..self.hosts.len()).filter(|other| *other == node || self.is_running(*other));
        pods.map(|pod| self.hosts[pod].address(pod)).collect()
    }

    fn machines_behind(&self, node: usize, name: &Address) -> Option<&Vec<usize>> {
        self.routes.get(&(self.hosts[node].settings.as_ref()?.namespace, name.clone()))
    }
}

fn pinned_machine(address: &Address) -> Option<usize> {
    address.as_str().split_once(PIN)?.1.parse().ok()
}
