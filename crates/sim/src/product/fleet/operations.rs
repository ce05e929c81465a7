//! The operator's actions, and its record of each machine's faults.

use super::plan::{Condition, Plan};
use super::setup::{start_deployment, start_fleet};
use crate::product::cluster::{Cluster, Stop};
use crate::product::operator::Counts;
use crate::product::site::{Files, Flaw};
use crate::product::support::BUNDLE;
use crate::product::truth::FOREVER;
use crate::swarm::picker::Picker;
use rumormill_agent::request::{ResumeStall, SetNodeMaintenance};
use rumormill_api::deployments::DeployRequest;
use rumormill_core::{Duration, Instant};
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Operator {
    pub(super) picker: Picker,
    pub(super) plan: Plan,
    pub(super) cluster: Cluster,
    pub(super) counts: Counts,
    pub(super) machines: Vec<usize>,
    pub(super) version: String,
    /// The machines that are off, with the times of their boots.
    boots: BTreeMap<usize, Instant>,
    pub(super) broken: BTreeSet<usize>,
    pub(super) in_maintenance: BTreeSet<usize>,
    /// The machines that have entered maintenance during the deployment.
    pub(super) maintained: BTreeSet<usize>,
    /// The machines that have crashed during the deployment.
    pub(super) crashed: BTreeSet<usize>,
    pub(super) resume_count: usize,
}

impl Operator {
    /// Prepares the machines, and starts the deployment.
    pub(super) fn new(seed: u64, is_verbose: bool) -> Self {
        let mut picker = Picker::new("fleet", seed);
        let plan = Plan::draw(&mut picker);
        let mut cluster = start_fleet(&plan.layout, seed);
        cluster.is_verbose = is_verbose;
        cluster.log(0, format_args!("follows {plan:?}"));
        let mut operator = Self {
            picker,
            plan,
            machines: cluster.sites.keys().copied().collect(),
            cluster,
            counts: Counts::new(),
            version: String::new(),
            boots: BTreeMap::new(),
            broken: BTreeSet::new(),
            in_maintenance: BTreeSet::new(),
            maintained: BTreeSet::new(),
            crashed: BTreeSet::new(),
            resume_count: 0,
        };
        operator.prepare_machines();
        operator.deploy();
        operator
    }

    pub(super) fn count(&mut self, name: &str) {
        *self.counts.entry(name.to_owned()).or_default() += 1;
    }

    /// Injects the faults of one second.
    pub(super) fn disturb(&mut self) {
        let node = self.picker.pick(&self.machines);
        let now = self.cluster.now;
        match self.picker.between(0, 99) {
            0..2 if self.plan.has(Condition::Outage) => {
                let until = now + Duration::from_secs(self.picker.pick(&[2, 6, 30]));
                self.cluster.log(0, format_args!("sees an outage of {}", until.since(now)));
                for site in self.cluster.sites.values_mut() {
                    site.broken_until = site.broken_until.max(until);
                }
            }
            2..12 if self.plan.has(Condition::Maintenance) => {
                self.set_maintenance(node, !self.in_maintenance.contains(&node));
            }
            12..15 if self.plan.has(Condition::Crash) && self.cluster.is_running(node) => {
                self.crashed.insert(node);
                let until = now + Duration::from_secs(self.picker.pick(&[1, 10, 40]));
                if self.picker.chance(50) {
                    self.switch_off(node, Stop::PowerFailure { kept_percent: 100 }, until);
                } else {
                    self.cluster.log(node, format_args!("loses its sync"));
                    self.cluster.site(node).kill_sync(until);
                }
            }
            // A key that a failing template reads changes often, which provokes retries.
            50.. if self.plan.flaw == Some(Flaw::Template) => self.change_template_data(),
            _ => {}
        }
    }

    pub(super) fn boot_due_machines(&mut self) {
        let now = self.cluster.now;
        let due: Vec<usize> = self.boots.extract_if(.., |_, at| *at <= now).map(|(node, _)| node).collect();
        for node in due {
            self.cluster.boot(node);
            self.count("boot");
        }
    }

    /// Ends the maintenance of all running machines.
    pub(super) fn end_maintenance(&mut self) {
        for node in self.in_maintenance.clone() {
            self.set_maintenance(node, false);
        }
    }

    pub(super) fn is_calm(&self) -> bool {
        self.boots.is_empty() && self.in_maintenance.is_empty()
    }

    pub(super) fn set_template_key(&mut self) {
        for site in self.cluster.sites.values_mut() {
            site.has_template_key = true;
        }
        self.change_template_data();
    }

    pub(super) fn resume_stall(&mut self) {
        if self.cluster.request(0, ResumeStall { key: BUNDLE.into() }) == Some(Ok(())) {
            self.resume_count += 1;
            self.count("resumed stall");
        }
    }

    fn prepare_machines(&mut self) {
        let deployment_at = self.cluster.now + Duration::from_secs(15);
        let off_percent = self.picker.pick(&[40, 100]);
        let boot_gap = Duration::from_secs(self.picker.pick(&[0, 9]));
        let broken_percent = self.picker.pick(&[30, 30, 100]);
        let mut boot_at = deployment_at + Duration::from_secs(self.picker.between(1, 20));
        for node in self.machines.clone() {
            let site = self.cluster.site(node);
            site.start_time = self.plan.start_time;
            if self.plan.has(Condition::Broken) && self.picker.chance(broken_percent) {
                self.broken.insert(node);
                site.is_degraded = true;
                if self.picker.chance(50) {
                    site.broken_until = FOREVER;
                }
            }
            if self.plan.has(Condition::Boot) && self.picker.chance(off_percent) {
                self.switch_off(node, Stop::Shutdown, boot_at);
                boot_at = boot_at + boot_gap;
            }
        }
        self.cluster.run(deployment_at.since(self.cluster.now));
    }

    fn deploy(&mut self) {
        let mut files = Files::default();
        for (node, site) in &self.cluster.sites {
            let is_spared = self.plan.layout.has_shared_uplink && site.uplink_peers.is_empty();
            if let Some(flaw) = self.plan.flaw
                && !is_spared
            {
                files.flaws_by_node.insert(*node, flaw);
            }
        }
        let mut body = DeployRequest::default();
        body.max_failures = self.plan.limit.map(|limit| limit as u32);
        body.repair = self.plan.is_repair;
        body.warm_up_ms = Some(self.plan.start_time.as_millis());
        if self.plan.limit.is_none() {
            body.spread_ms = Some(self.picker.pick(&[1_000, 10_000, 30_000]));
        }
        self.version = start_deployment(&mut self.cluster, "second", &files, body);
    }

    fn switch_off(&mut self, node: usize, stop: Stop, boot_at: Instant) {
        self.cluster.switch_off(node, stop);
        self.boots.insert(node, boot_at);
    }

    fn set_maintenance(&mut self, node: usize, is_on: bool) {
        if !self.cluster.accepts_requests(node) {
            return;
        }
        let request = SetNodeMaintenance { reason: is_on.then(|| "repairs".to_owned()) };
        self.cluster.request(node, request).expect("the node runs").expect("the node has a disk");
        if is_on {
            self.in_maintenance.insert(node);
            self.maintained.insert(node);
        } else {
            self.in_maintenance.remove(&node);
        }
    }

    fn change_template_data(&mut self) {
        for process in self.cluster.sites.values_mut().filter_map(|site| site.process.as_mut()) {
            process.state.handle_data_change();
        }
    }
}
