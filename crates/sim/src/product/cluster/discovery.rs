//! The name of a headless service, which resolves to the addresses of all pods.

use super::host::Discovery;
use super::state::Cluster;
use rumormill_agent::keys::write::to_engine_duration;
use rumormill_core::Address;
use rumormill_core::engine::seed_names::{LOOKUP_INTERVAL, SeedName, is_lookup_due, report_unresolved};

impl Cluster {
    /// Resolves the name for a pod that is starting.
    pub(super) fn start_discovery(&self, node: usize) -> Discovery {
        let address = Address::new("ws://pods/gossip").expect("a valid address");
        let name = SeedName::new(address, self.resolve(node));
        Discovery { name, interval_count: 0, next_at: self.now + to_engine_duration(LOOKUP_INTERVAL) }
    }

    pub(super) fn refresh_seeds_if_due(&mut self, node: usize) {
        let now = self.now;
        let due = self.process_mut(node).tasks.discovery.take_if(|discovery| discovery.next_at <= now);
        let Some(mut discovery) = due else { return };
        discovery.interval_count += 1;
        discovery.next_at = now + to_engine_duration(LOOKUP_INTERVAL);
        if is_lookup_due(discovery.interval_count, self.agent(node).engine()) {
            let found = self.resolve(node);
            self.step(node, |agent, now| {
                discovery.name.update(found, |address| Some(address.clone()), agent.engine_mut(now), now);
                report_unresolved([&discovery.name], agent.engine_mut(now));
            });
        }
        self.process_mut(node).tasks.discovery = Some(discovery);
    }

    /// Returns the addresses of the running pods and of `node`, or nothing during an outage.
    fn resolve(&self, node: usize) -> Vec<Address> {
        if self.is_dns_down {
            return Vec::new();
        }
        let pods = (0..self.hosts.len()).filter(|other| *other == node || self.is_running(*other));
        pods.map(|pod| self.hosts[pod].address(pod)).collect()
    }
}
