//! A rolling update of pods without volumes keeps all keys, even if DNS or the network fails meanwhile.

use super::run::Run;
use crate::product::cluster::Stop;
use rumormill_agent::request::Leave;
use rumormill_core::{Duration, Instant};

/// A fault that lasts longer than an update would take without it.
#[derive(Debug, Clone, Copy)]
struct Outage {
    /// Whether the new pods reach only each other, as with a wrong key. Otherwise DNS is down.
    separates_new_pods: bool,
    until: Instant,
}

impl Run {
    pub(super) fn update_pods(&mut self) {
        let pods = self.nodes();
        for pod in &pods {
            self.cluster.hosts[*pod].is_pod = true;
            self.cluster.start(*pod);
            self.pause();
        }
        self.converge();
        for _ in 0..self.picker.between(1, 30) {
            let pod = self.picker.pick(&pods);
            self.create(pod, "key");
        }
        let expected = self.converge();

        let duration = Duration::from_secs(self.picker.pick(&[0, 150]));
        let outage =
            Outage { separates_new_pods: self.picker.chance(50), until: self.cluster.now + duration };

        // Like a StatefulSet, the update replaces the next pod once all are ready.
        for pod in pods.iter().rev() {
            self.disturb_pods(outage);
            self.remove_pod(*pod);
            self.continue_outage(outage);
            self.pause();
            self.cluster.start(*pod);
            while self.cluster.agent(*pod).check_ready().is_err() {
                self.cluster.run(Duration::from_millis(self.picker.between(100, 10_000)));
                if self.picker.chance(10) {
                    self.disturb_pods(outage);
                }
                // Another replacement, as after an eviction, meets this one.
                let empty = pods.iter().filter(|other| self.contents(**other) != expected).count();
                let other = self.picker.pick(&pods);
                if empty + 1 < pods.len() && self.picker.chance(10) {
                    self.cluster.stop(other, Stop::Wipe);
                    self.continue_outage(outage);
                    self.cluster.start(other);
                    self.count("evicted pod");
                }
            }
            let has_survived = pods.iter().any(|other| self.contents(*other) == expected);
            assert!(has_survived, "the update has lost the data when n{pod} became ready");
            self.await_ready_pods(outage);
        }
        self.cluster.is_dns_down = false;
        self.heal(&pods);
        assert_eq!(self.converge(), expected);
        self.count("rolling update");
    }

    fn await_ready_pods(&mut self, outage: Outage) {
        while self.nodes().into_iter().any(|pod| self.cluster.agent(pod).check_ready().is_err()) {
            self.cluster.run(Duration::from_secs(5));
            self.disturb_pods(outage);
        }
    }

    /// Returns `false` if the outage has ended.
    fn continue_outage(&mut self, outage: Outage) -> bool {
        if self.cluster.now >= outage.until {
            return false;
        }
        if outage.separates_new_pods {
            let is_new =
                |pod: &usize| !self.cluster.is_running(*pod) || self.cluster.hosts[*pod].start_count > 1;
            let new_pods: Vec<u32> = self.nodes().into_iter().filter(is_new).map(|pod| pod as u32).collect();
            self.cluster.isolate(&new_pods);
        } else {
            self.cluster.is_dns_down = true;
        }
        true
    }

    fn disturb_pods(&mut self, outage: Outage) {
        if self.continue_outage(outage) {
            return;
        }
        self.cluster.is_dns_down = self.picker.chance(40);
        if self.cluster.is_dns_down {
            self.count("DNS outage");
        }
        if self.picker.chance(30) {
            self.disturb_network();
        } else {
            self.heal(&[]);
        }
    }

    fn remove_pod(&mut self, pod: usize) {
        if self.picker.chance(70) {
            self.cluster
                .request(pod, Leave { limit: Duration::from_secs(5), is_forced: true, is_permanent: false });
            self.cluster.run(Duration::from_secs(6));
        }
        if self.cluster.is_running(pod) {
            self.cluster.stop(pod, Stop::Wipe);
        }
    }
}
