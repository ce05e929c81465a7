//! The model of a machine that runs `sync`: its directories, its service, and the flaws of bundles.

use super::support::{BUNDLE, SITE};
use rumormill_agent::deploy::Bundle;
use rumormill_agent::sync::{Journal, Release, Step, SyncConfig, SyncState};
use rumormill_api::inventory::MachineCause;
use rumormill_core::{Duration, Instant};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Flaw {
    Template,
    Check,
    FailingCommand,
    HangingCommand,
    Unhealthy,
    CutsUplink,
    KillsSync,
}

/// The content of a simulated archive.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Files {
    pub(crate) flaws_by_node: BTreeMap<usize, Flaw>,
    /// Whether the service shows the flaw only at the end of the soak.
    pub(crate) is_late: bool,
}

pub(crate) struct LoadedBundle {
    pub(crate) bundle: Bundle,
    /// The time of the load, or of the latest failed health check.
    pub(crate) healthy_since: Instant,
    flaw: Option<Flaw>,
    flaw_shows_at: Instant,
}

pub(crate) struct SyncProcess {
    pub(crate) state: SyncState,
    pub(crate) started_at: Instant,
    /// The running step, and its end.
    pub(crate) step: Option<(Step, Instant)>,
    /// `None` while a request is pending.
    pub(crate) poll_at: Option<Instant>,
}

#[derive(Default)]
pub(crate) struct Site {
    pub(crate) node: usize,
    journal: Journal,
    releases: BTreeMap<u64, Release>,
    link: Option<u64>,
    edited_releases: BTreeSet<u64>,
    pub(crate) process: Option<SyncProcess>,
    pub(crate) restart_at: Instant,
    pub(crate) loaded: Option<LoadedBundle>,
    pub(crate) check_interval: Duration,
    pub(crate) check_at: Instant,
    pub(crate) disk_full_until: Instant,
    /// The end of an outage of the service that no bundle has caused.
    pub(crate) broken_until: Instant,
    pub(crate) is_uplink_cut: bool,
    /// Whether flaws can no longer cut the uplink or kill `sync`, so that the cluster can settle.
    pub(crate) is_hardened: bool,
}

impl Site {
    pub(crate) fn new(node: usize, check_interval: Duration) -> Self {
        Self { node, check_interval, ..Self::default() }
    }

    pub(crate) fn linked(&self) -> Option<&Release> {
        Some(self.releases.get(&self.link?).expect("D1: the link points to a release"))
    }

    pub(crate) fn good(&self) -> Option<&Release> {
        Some(self.releases.get(&self.journal.good_release?).expect("the good release is kept"))
    }

    pub(crate) fn edit(&mut self) {
        self.edited_releases.extend(self.link);
    }

    pub(crate) fn is_edited(&self) -> bool {
        self.link.is_some_and(|number| self.edited_releases.contains(&number))
    }

    pub(crate) fn start_sync(&mut self, now: Instant) {
        let config = SyncConfig {
            key: BUNDLE.into(),
            service: SITE.into(),
            path: "/site".into(),
            seed: self.node as u64,
        };
        let state =
            SyncState::new(config, self.journal.clone(), self.good().cloned(), self.linked().cloned(), now);
        self.process = Some(SyncProcess { state, started_at: now, step: None, poll_at: Some(now) });
    }

    pub(crate) fn kill_sync(&mut self, restart_at: Instant) {
        self.process = None;
        self.restart_at = restart_at;
    }

    /// Makes the service read the directory.
    pub(crate) fn load(&mut self, now: Instant) {
        let Some(Release { bundle, .. }) = self.linked().cloned() else { return };
        if self.loaded.as_ref().is_some_and(|loaded| loaded.bundle == bundle) {
            return;
        }
        let flaw_shows_at = if files_of(&bundle).is_late { now + bundle.soak() } else { now };
        self.loaded =
            Some(LoadedBundle { flaw: self.flaw_of(&bundle), bundle, healthy_since: now, flaw_shows_at });
    }

    pub(crate) fn flaw_of(&self, bundle: &Bundle) -> Option<Flaw> {
        files_of(bundle).flaws_by_node.remove(&self.node)
    }

    pub(crate) fn shows(&self, flaw: Flaw, now: Instant) -> bool {
        self.loaded.as_ref().is_some_and(|loaded| loaded.flaw == Some(flaw) && now >= loaded.flaw_shows_at)
    }

    pub(crate) fn is_healthy(&self, now: Instant) -> bool {
        self.loaded.is_some() && now >= self.broken_until && !self.shows(Flaw::Unhealthy, now)
    }

    /// Applies the effect of a step.
    pub(crate) fn perform(&mut self, step: &Step, now: Instant) -> Result<(), MachineCause> {
        match step {
            Step::Save(_) | Step::Prepare(_) if now < self.disk_full_until => return Err(MachineCause::Disk),
            Step::Save(journal) => self.journal = journal.clone(),
            Step::Prepare(release) => return self.prepare(release),
            Step::Switch(release) => self.link = Some(release.number),
            Step::Reload => {
                self.load(now);
                let flaw = self.loaded.as_ref().and_then(|loaded| loaded.flaw);
                if matches!(flaw, Some(Flaw::FailingCommand | Flaw::HangingCommand)) {
                    return Err(MachineCause::Command);
                }
            }
        }
        Ok(())
    }

    fn prepare(&mut self, release: &Release) -> Result<(), MachineCause> {
        let used = self.process.as_ref().expect("a process runs the step").state.used_releases();
        self.releases.retain(|number, _| used.contains(number));
        assert_eq!(
            self.releases.insert(release.number, release.clone()),
            None,
            "D1: a used release was overwritten"
        );
        self.edited_releases.remove(&release.number);
        match self.flaw_of(&release.bundle) {
            Some(Flaw::Template) => Err(MachineCause::Template),
            Some(Flaw::Check) => Err(MachineCause::Check),
            _ => Ok(()),
        }
    }
}

fn files_of(bundle: &Bundle) -> Files {
    serde_json::from_str(&bundle.fields.archive).expect("the operator wrote the archive")
}
