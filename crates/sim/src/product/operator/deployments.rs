//! Draws deployments, and the faults of the machines that run `sync`.

use super::state::{Fault, Operator};
use crate::product::site::{Files, Flaw};
use crate::product::support::{BUNDLE, SITE, key, node_id, text};
use rumormill_agent::request::{Deploy, ForgetMachine, PurgeKey, ResumeDeployment};
use rumormill_api::access::TokenId;
use rumormill_api::deployments::DeployRequest;
use rumormill_api::inventory::{MachineCause, MachineState};
use rumormill_core::{Duration, Health};

/// The time in which a machine can make four attempts that each lose the uplink, in seconds.
const ATTEMPTS_SECONDS: u32 = 300;

impl Operator {
    pub(super) fn change_bundle(&mut self, node: usize) {
        if !self.cluster.accepts_requests(node) {
            return self.deploy(node);
        }
        match self.picker.between(0, 19) {
            0 => self.cluster.write(node, &key(BUNDLE), self.picker.chance(50).then(|| text("no bundle"))),
            1 if self.has(Fault::Purge) => {
                self.cluster.submit(node, PurgeKey { key: BUNDLE.into() }, None, |_, response| {
                    response.expect("the purge succeeds");
                })
            }
            2..5 => drop(self.cluster.roll_back_key(node, &key(BUNDLE), None)),
            _ => self.deploy(node),
        }
    }

    pub(super) fn deploy(&mut self, node: usize) {
        let mut flaws = vec![
            Flaw::Template,
            Flaw::Check,
            Flaw::FailingCommand,
            Flaw::HangingCommand,
            Flaw::IgnoredReload,
            Flaw::Unhealthy,
            Flaw::Unhealthy,
            Flaw::KillsService,
            Flaw::KillsSync,
        ];
        if self.has(Fault::Partition) {
            flaws.extend(
                [Flaw::CutsUplink, Flaw::BlocksNewConnections, Flaw::BlocksIncomingConnections].repeat(2),
            );
        }
        let mut files = Files { is_late: self.picker.chance(50), ..Files::default() };
        // Most first deployments are sound, so that machines have a bundle to restore.
        let percent = if self.cluster.deploy_observer.versions.is_empty() { 5 } else { 25 };
        for site in self.cluster.sites.keys() {
            if self.picker.chance(percent) {
                files.flaws_by_node.insert(*site, self.picker.pick(&flaws));
            }
        }
        let mut body = DeployRequest::default();
        body.canaries = Some(self.picker.pick(&["1", "1", "1,1", "50%"]).into());
        body.soak_ms = Some(self.picker.pick(&[0, 300, 1_500]));
        body.warm_up_ms = self.picker.pick(&[None, None, Some(500)]);
        body.spread_ms = self.picker.pick(&[None, Some(0), Some(4_000)]);
        body.force = self.picker.chance(8);
        body.no_canaries = !body.force && self.picker.chance(20);
        if body.no_canaries {
            body.canaries = None;
        }
        if !body.force && body.spread_ms.is_some() && self.picker.chance(50) {
            body.max_failures = Some(1);
        }
        body.repair = !body.force && !body.no_canaries && self.picker.chance(15);
        body.dry_run = self.picker.chance(5);
        self.send_deployment(node, body, &files);
    }

    /// Edits a file by hand, or changes the data of a template. Returns `false` if the machine has no `sync`.
    pub(super) fn change_files(&mut self, node: usize) -> bool {
        let Some(site) = self.cluster.sites.get_mut(&node) else { return false };
        match &mut site.process {
            Some(process) if self.picker.chance(60) => process.state.set_outdated(true),
            _ => site.edit(),
        }
        true
    }

    pub(super) fn forget_machine(&mut self, node: usize) -> bool {
        let other = node_id(self.random_node());
        let response = self.cluster.request(node, ForgetMachine { key: BUNDLE.into(), node: other.clone() });
        for machine in self.cluster.agent(node).deployment(&key(BUNDLE)).machines {
            assert!(
                machine.node != other.as_str() || machine.reported_us.is_none(),
                "n{node} lists {machine:?}"
            );
        }
        response == Some(Ok(true))
    }

    pub(super) fn resume_deployment(&mut self, node: usize) -> bool {
        let is_resumed = self.cluster.request(node, ResumeDeployment { key: BUNDLE.into() }) == Some(Ok(()));
        if is_resumed {
            assert_eq!(
                self.cluster.agent(node).deployment(&key(BUNDLE)).halt,
                None,
                "n{node} is still halted"
            );
        }
        is_resumed
    }

    pub(super) fn disturb_site(&mut self, node: usize) {
        let now = self.cluster.now;
        let until = now + Duration::from_millis(self.picker.pick(&[0, 500, 3_000, 25_000]));
        let Some(site) = self.cluster.sites.get_mut(&node) else { return };
        match (self.picker.between(0, 6), &mut site.process) {
            (0, Some(process)) => process.state.handle_stop(now),
            (1, _) => site.disk_full_until = until,
            (2, _) => site.broken_until = until,
            (3 | 4, _) => site.neighbour.wants_turn = true,
            _ => site.kill_sync(until),
        }
    }

    /// Lets the machines use up their attempts, and then ends the flaws that would keep the cluster from settling.
    pub(super) fn settle_sites(&mut self) {
        for _ in 0..ATTEMPTS_SECONDS {
            if self.cluster.needs_resume(0) && self.resume_deployment(0) {
                self.count("ResumeDeployment");
            }
            if !self.cluster.sites.keys().any(|node| self.has_trial_ahead(*node)) {
                break;
            }
            self.cluster.abort_deployments();
            self.cluster.run(Duration::from_secs(1));
        }
        for site in self.cluster.sites.values_mut() {
            site.harden(self.cluster.now);
            site.release_directory(self.cluster.now);
        }
    }

    pub(super) fn count_trials(&mut self) {
        let mut names = Vec::new();
        for version in self.cluster.deploy_observer.versions.values() {
            names.push(if version.canaries.is_empty() {
                "deployment: direct"
            } else {
                "deployment: canaries"
            });
            for (node, count) in &version.trials_by_node {
                names.push(if version.accepted_on.contains(node) {
                    "trial: passed"
                } else {
                    "trial: failed"
                });
                if *count == 3 {
                    names.push("trial: third");
                }
            }
        }
        for name in names {
            self.count(name);
        }
    }

    /// Without faults, a forced bundle repairs every machine, and a sound one then passes everywhere.
    pub(super) fn check_good_deployment(&mut self) {
        for force in [true, false] {
            let mut body = DeployRequest::default();
            body.soak_ms = Some(100);
            body.force = force;
            let revision = self.send_deployment(0, body, &Files::default());
            self.cluster.run_until_all_pass(|cluster, node| {
                let view = cluster.agent(node).deployment(&key(BUNDLE));
                let is_done = view.revision.as_ref() == Some(&revision)
                    && view.machines.iter().all(|machine| machine.is_confirmed);
                if is_done { Ok(()) } else { Err(format!("n{node} shows {view:?} instead of {revision}")) }
            });
        }
        if self.faults.is_empty() {
            self.check_idle_fleet();
        }
    }

    /// An idle fleet writes no reports, also after the time of a lease.
    fn check_idle_fleet(&mut self) {
        let before = self.cluster.agent(0).deployment(&key(BUNDLE));
        self.cluster.run(Duration::from_secs(25));
        assert_eq!(self.cluster.agent(0).deployment(&key(BUNDLE)), before);
    }

    fn has_trial_ahead(&self, node: usize) -> bool {
        let machines = self.cluster.agent(node).deployment(&key(BUNDLE)).machines;
        let own = machines.iter().find(|machine| machine.node == node_id(node).as_str());
        let is_open = own.is_some_and(|own| match own.state {
            MachineState::Failing => {
                matches!(
                    own.cause,
                    Some(MachineCause::Uplink | MachineCause::NewConnection | MachineCause::Interrupted)
                )
            }
            state => matches!(state, MachineState::Pending | MachineState::Trying),
        });
        let node_checks = self.cluster.agent(node).registry().node_checks();
        is_open
            && node_checks.iter().all(|check| check.health == Health::Up)
            && self.cluster.sites[&node].good().is_some()
    }

    /// Returns the revision.
    fn send_deployment(&mut self, node: usize, mut body: DeployRequest, files: &Files) -> String {
        self.value_count += 1;
        let digest = format!("r{}", self.value_count);
        body.service = SITE.into();
        body.create = true;
        body.archive = serde_json::to_string(files).expect("the files encode");
        let token = self.valid_token(node);
        let token_name = token.as_ref().map(TokenId::to_string);
        let is_dry_run = body.dry_run;
        body.no_failure_limit = body.max_failures.is_none();
        let request = Deploy { key: BUNDLE.into(), body, digest: digest.clone(), chunked: None, token };
        self.cluster.submit(node, request, token_name.as_deref(), move |cluster, response| {
            if let Ok(start) = response
                && !is_dry_run
            {
                cluster.deploy_observer.observe_start(start);
            }
        });
        digest
    }
}
