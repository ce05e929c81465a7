//! Checks D2 to D4, and D6. It judges from the files and the services of the machines, and not from the state of `sync`.

use super::site::{Flaw, Site};
use super::support::node_id;
use rumormill_agent::fleet::{Bundle, Step};
use rumormill_api::deployments::DeployStart;
use rumormill_api::inventory::{MachineCause, MachineState};
use rumormill_api::reports::{Evidence, MachineReport, PlaceStage, TrialPhase, TrialProgress};
use rumormill_core::{Duration, Instant};
use std::collections::{BTreeMap, BTreeSet};

/// The time in which `sync` kills a command and switches the link.
const RESTORE_TIME: Duration = Duration::from_secs(5);

/// An attempt does not count if new connections still fail this long after its restore.
const OUTAGE_TIME: Duration = Duration::from_secs(14);

#[derive(Default)]
pub(crate) struct DeployObserver {
    pub(crate) versions: BTreeMap<String, Version>,
    /// The latest switch of each machine to other files than its good ones.
    trials: BTreeMap<usize, ObservedTrial>,
    switched_at: BTreeMap<usize, Instant>,
    /// The flaws of a firewall that each machine would have noticed when it last waited for its turn.
    noticeable_flaws: BTreeMap<usize, Vec<Flaw>>,
    /// The machines whose latest report claims a place.
    claiming: BTreeSet<usize>,
    /// How often each machine has made a new claim.
    pub(crate) claim_counts: BTreeMap<usize, u32>,
}

#[derive(Default)]
struct ObservedTrial {
    version: String,
    noticeable_flaws: Vec<Flaw>,
    /// The node's time at its first response after the restore.
    restored_us: Option<u64>,
    /// Whether the trial counts towards D4. It does not if connecting also fails after the restore.
    counts: bool,
    /// Whether a health check has failed only because of the neighbour's trial.
    was_disturbed: bool,
}

#[derive(Default)]
pub(crate) struct Version {
    pub(crate) canaries: BTreeSet<String>,
    rollout_limit: Duration,
    /// The nodes whose service has passed a check after a whole healthy soak.
    soaked_on: BTreeSet<String>,
    /// Those of them that then had an uplink, or no peer.
    pub(crate) passed_on: BTreeSet<usize>,
    pub(crate) accepted_on: BTreeSet<usize>,
    pub(crate) trials_by_node: BTreeMap<usize, u32>,
}

impl DeployObserver {
    pub(crate) fn observe_start(&mut self, start: DeployStart) {
        let version = self.versions.entry(start.version).or_default();
        if let Some(rollout) = start.rollout {
            version.canaries = rollout.waves.into_iter().flatten().map(|canary| canary.node).collect();
            version.rollout_limit = Duration::from_millis(rollout.deadline_ms);
        }
    }

    pub(crate) fn observe_passed_check(&mut self, site: &Site, now: Instant) {
        let loaded = site.loaded.as_ref().expect("a healthy service has files");
        if now >= loaded.healthy_since + loaded.bundle.soak() {
            self.version(&loaded.bundle).soaked_on.insert(node_id(site.node).to_string());
        }
    }

    pub(crate) fn observe_failed_check(&mut self, site: &Site, now: Instant) {
        if let Some(trial) = self.trials.get_mut(&site.node)
            && site.linked().is_some_and(|linked| linked.bundle.version == trial.version)
        {
            trial.was_disturbed |=
                site.neighbour.breaks_service(now) && site.is_healthy_without_neighbour(now);
        }
    }

    /// Records the results of the node's dials before a trial, and after a restore.
    pub(crate) fn observe_dials(&mut self, progress: &TrialProgress, evidence: &Evidence, site: &Site) {
        let dials = evidence.trial.expect("the node supports turns");
        if progress.phase == TrialPhase::Waiting {
            let mut flaws = Vec::new();
            if dials.turn_since_us.is_some() && dials.dial_passed_since_us >= dials.turn_since_us {
                flaws.push(Flaw::BlocksNewConnections);
            }
            if dials.turn_since_us.is_some() && dials.accepted_us >= dials.turn_since_us {
                flaws.push(Flaw::BlocksIncomingConnections);
            }
            self.noticeable_flaws.insert(site.node, flaws);
            return;
        }
        let Some(trial) = self.trials.get_mut(&site.node) else { return };
        if site.linked().is_some_and(|linked| linked.bundle.version == trial.version) {
            return;
        }
        let restored_us = *trial.restored_us.get_or_insert(evidence.now_us);
        // `sync` starts to observe a little later, when its command has finished.
        let observed_from_us = Some(restored_us + RESTORE_TIME.as_micros());
        let cannot_dial = progress.needs_dial && dials.dial_passed_since_us < observed_from_us;
        let cannot_accept = progress.needs_dial_back && dials.accepted_us < observed_from_us;
        let is_outage = (cannot_dial || cannot_accept)
            && evidence.now_us.abs_diff(restored_us) >= OUTAGE_TIME.as_micros();
        if is_outage && std::mem::take(&mut trial.counts) {
            let version = self.versions.get_mut(&trial.version).expect("a request has created the version");
            version.trials_by_node.entry(site.node).and_modify(|count| *count -= 1);
        }
    }

    pub(crate) fn observe_claim(&mut self, report: &MachineReport, node: usize) {
        let is_claiming =
            report.place.iter().chain(&report.spare_place).any(|place| place.stage == PlaceStage::Claimed);
        if !is_claiming {
            self.claiming.remove(&node);
        } else if self.claiming.insert(node) {
            *self.claim_counts.entry(node).or_default() += 1;
        }
    }

    /// Checks that no bundle is rejected for the failure of another.
    pub(crate) fn check_report(&self, report: &MachineReport, site: &Site) {
        let Some(trial) = self.trials.get(&site.node) else { return };
        let blames_service = matches!(report.cause, Some(MachineCause::Health | MachineCause::OldFiles));
        let is_rejected =
            report.state == MachineState::Rejected && report.failed_version.as_ref() == Some(&trial.version);
        assert!(
            !(is_rejected && blames_service && trial.was_disturbed),
            "D6: n{} has rejected {} during the trial of another bundle",
            site.node,
            trial.version
        );
    }

    /// Records that the machine has an uplink, or needs none.
    pub(crate) fn observe_contact(&mut self, site: &Site, now: Instant) {
        let Some(loaded) = &site.loaded else { return };
        let mut noticeable =
            self.trials.get(&site.node).into_iter().flat_map(|trial| &trial.noticeable_flaws);
        if noticeable.any(|flaw| site.blocks(*flaw, now)) {
            return;
        }
        let version = self.version(&loaded.bundle);
        let has_failed =
            matches!(site.flaw_of(&loaded.bundle), Some(Flaw::FailingCommand | Flaw::HangingCommand));
        if version.soaked_on.contains(node_id(site.node).as_str()) && !has_failed {
            version.passed_on.insert(site.node);
        }
    }

    /// Checks a step before it takes effect.
    pub(crate) fn check_step(&mut self, step: &Step, site: &Site, now: Instant) {
        let node = site.node;
        match step {
            Step::Prepare { release, .. } => {
                let Version { canaries, soaked_on, .. } = self.version(&release.bundle);
                let is_allowed = canaries.contains(node_id(node).as_str()) || canaries.is_subset(soaked_on);
                assert!(
                    is_allowed,
                    "D2: n{node} has {release:?}, but of {canaries:?} only {soaked_on:?} passed"
                );
            }
            Step::Switch(release)
                if site.linked().is_none_or(|linked| linked.bundle.version != release.bundle.version) =>
            {
                self.switched_at.insert(node, now);
                let noticeable_flaws = self.noticeable_flaws.remove(&node).unwrap_or_default();
                let has_passed = self.version(&release.bundle).passed_on.contains(&node);
                let counts = !release.bundle.fields.force && !has_passed;
                if site.good().is_some_and(|good| good.bundle.version != release.bundle.version) {
                    let version = release.bundle.version.clone();
                    self.trials.insert(
                        node,
                        ObservedTrial { version, noticeable_flaws, counts, ..ObservedTrial::default() },
                    );
                }
                let version = self.version(&release.bundle);
                if counts {
                    let trials = version.trials_by_node.entry(node).or_default();
                    *trials += 1;
                    assert!(*trials <= 3, "D4: n{node} tries {release:?} a fourth time");
                }
            }
            _ => {}
        }
    }

    /// Checks that the fallback has passed, and that no other version outlasts its time limit.
    pub(crate) fn check_files(&mut self, site: &Site, now: Instant) {
        let node = site.node;
        let Some(good) = site.good() else { return };
        let version = self.version(&good.bundle);
        assert!(
            good.bundle.fields.force || version.passed_on.contains(&node),
            "D3: n{node} keeps {good:?} without a pass"
        );
        version.accepted_on.insert(node);
        // On a full disk, the journal does not show a rollback to a version that has passed.
        if let Some(process) = &site.process
            && let Some(linked) = site.linked()
            && linked.bundle.version != good.bundle.version
            && !(now < site.disk_full_until
                && self.versions[&linked.bundle.version].accepted_on.contains(&node))
        {
            let since = process.started_at.max(self.switched_at[&node]);
            let version = self.version(&linked.bundle);
            let is_canary = version.canaries.contains(node_id(node).as_str());
            let staged_limit = if is_canary { version.rollout_limit } else { Duration::ZERO };
            let limit = staged_limit + linked.bundle.trial_limit() + RESTORE_TIME;
            assert!(now <= since + limit, "D3: n{node} still tries {linked:?}");
        }
    }

    fn version(&mut self, bundle: &Bundle) -> &mut Version {
        self.versions.get_mut(&bundle.version).expect("a request has created the version")
    }
}
