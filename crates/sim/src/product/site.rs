//! The model of a machine that runs `sync`: its directories, its service, and the flaws of bundles.

use super::neighbour::Neighbour;
use super::support::{BUNDLE, SITE};
use rumormill_agent::fleet::{
    Bundle, Installer, InstallerConfig, Journal, Release, Step, StoredReleases, manifest_of,
};
use rumormill_api::inventory::MachineCause;
use rumormill_core::{Duration, Health, Instant};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The time after the soak at which [`Flaw::FailsAfterPass`] shows. It exceeds the rest of a trial.
const LATE_FAILURE_DELAY: Duration = Duration::from_secs(28);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Flaw {
    Template,
    Check,
    FailingCommand,
    HangingCommand,
    /// The service keeps its old files, and would not start with these. The command notices that, as in the manual's recipes.
    IgnoredReload,
    Unhealthy,
    /// The service stays down after the restore.
    KillsService,
    CutsUplink,
    /// The uplink stays down after the restore.
    KillsUplink,
    /// Established links stay up.
    BlocksNewConnections,
    BlocksIncomingConnections,
    KillsSync,
    /// The service fails some time after it has passed its trial.
    FailsAfterPass,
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
    pub(crate) state: Installer,
    pub(crate) started_at: Instant,
    /// The running step, and its end.
    pub(crate) step: Option<(Step, Instant)>,
    /// `None` while a request is pending.
    pub(crate) poll_at: Option<Instant>,
    /// The version of the large bundle whose files are in memory.
    fetched_version: Option<String>,
}

#[derive(Default)]
pub(crate) struct Site {
    pub(crate) node: usize,
    journal: Journal,
    releases: BTreeMap<u64, Release>,
    link: Option<u64>,
    edited_releases: BTreeSet<u64>,
    retired_releases: BTreeSet<u64>,
    pub(crate) cleanup_at: Instant,
    /// Whether the service resolves the link only when it starts, as a container does.
    pub(crate) holds_directory: bool,
    /// The release that the service has loaded last.
    opened_release: Option<u64>,
    pub(crate) neighbour: Neighbour,
    pub(crate) process: Option<SyncProcess>,
    pub(crate) restart_at: Instant,
    pub(crate) loaded: Option<LoadedBundle>,
    pub(crate) check_interval: Duration,
    pub(crate) check_at: Instant,
    pub(crate) disk_full_until: Instant,
    /// The end of an outage of the service that no bundle has caused.
    pub(crate) broken_until: Instant,
    /// The time that the service needs to start, after a boot and after each change of its files.
    pub(crate) start_time: Duration,
    started_at: Instant,
    /// Whether the service is degraded whenever it would be up.
    pub(crate) is_degraded: bool,
    /// Whether the key exists that a bundle with [`Flaw::Template`] reads.
    pub(crate) has_template_key: bool,
    /// The other machines behind the same router. A bundle that breaks the uplink of one breaks it for all.
    pub(crate) uplink_peers: Vec<usize>,
    /// The flaws whose effects have outlasted their bundles.
    lasting_flaws: Vec<Flaw>,
    pub(crate) is_uplink_cut: bool,
    /// The number of times that the node lacked a chunk.
    pub(crate) waits_for_chunks: u32,
    /// Whether flaws can no longer cut the uplink or kill `sync`, so that the cluster can settle.
    pub(crate) is_hardened: bool,
}

impl Site {
    pub(crate) fn new(node: usize, check_interval: Duration) -> Self {
        Self { node, check_interval, ..Self::default() }
    }

    pub(crate) fn linked(&self) -> Option<&Release> {
        let number = self.link?;
        assert!(!self.retired_releases.contains(&number), "D1: the link points to a retired release");
        Some(self.releases.get(&number).expect("D1: the link points to a release"))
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
        let config = InstallerConfig {
            key: BUNDLE.into(),
            service: SITE.into(),
            path: "/site".into(),
            seed: self.node as u64,
        };
        let stored = StoredReleases {
            journal: self.journal.clone(),
            good: self.good().cloned(),
            previous: self.journal.previous_release.and_then(|number| self.releases.get(&number).cloned()),
            active: self.linked().cloned(),
            last_number: self.releases.keys().copied().max().max(self.journal.previous_release).unwrap_or(0),
        };
        let state = Installer::new(config, stored, now);
        self.process = Some(SyncProcess {
            state,
            started_at: now,
            step: None,
            poll_at: Some(now),
            fetched_version: None,
        });
    }

    pub(crate) fn kill_sync(&mut self, restart_at: Instant) {
        self.process = None;
        self.restart_at = restart_at;
    }

    /// Makes the service read the directory.
    pub(crate) fn load(&mut self, now: Instant) {
        let Some(Release { number, bundle }) = self.linked().cloned() else { return };
        self.opened_release = Some(number);
        if self.loaded.as_ref().is_some_and(|loaded| loaded.bundle == bundle) {
            return;
        }
        self.unload(now);
        self.started_at = now + self.start_time;
        let flaw = self.flaw_of(&bundle);
        let flaw_shows_at = match flaw {
            Some(Flaw::FailsAfterPass) => self.started_at + bundle.soak() + LATE_FAILURE_DELAY,
            _ if files_of(&bundle).is_late => now + bundle.soak(),
            _ => now,
        };
        self.loaded = Some(LoadedBundle { flaw, bundle, healthy_since: now, flaw_shows_at });
    }

    pub(crate) fn unload(&mut self, now: Instant) {
        for flaw in [Flaw::KillsService, Flaw::KillsUplink] {
            if self.blocks(flaw, now) {
                self.lasting_flaws.push(flaw);
            }
        }
        self.loaded = None;
    }

    pub(crate) fn flaw_of(&self, bundle: &Bundle) -> Option<Flaw> {
        files_of(bundle).flaws_by_node.remove(&self.node)
    }

    pub(crate) fn shows(&self, flaw: Flaw, now: Instant) -> bool {
        let is_loaded = self
            .loaded
            .as_ref()
            .is_some_and(|loaded| loaded.flaw == Some(flaw) && now >= loaded.flaw_shows_at);
        is_loaded || self.lasting_flaws.contains(&flaw)
    }

    /// Returns `true` if a flaw is in effect that ends when the machine is hardened.
    pub(crate) fn blocks(&self, flaw: Flaw, now: Instant) -> bool {
        self.shows(flaw, now) && !self.is_hardened
    }

    pub(crate) fn health(&self, now: Instant) -> Health {
        if !self.is_healthy_without_neighbour(now) || self.neighbour.breaks_service(now) {
            Health::Down
        } else if self.is_degraded {
            Health::Degraded
        } else {
            Health::Up
        }
    }

    pub(crate) fn is_healthy_without_neighbour(&self, now: Instant) -> bool {
        let Some(loaded) = &self.loaded else { return false };
        let has_started = loaded.flaw != Some(Flaw::IgnoredReload) && now >= self.started_at;
        let has_files =
            !self.holds_directory || self.opened_release.is_some_and(|number| self.has_files(number));
        let breaking_flaws = [Flaw::Unhealthy, Flaw::KillsService, Flaw::FailsAfterPass];
        let is_flawed = breaking_flaws.into_iter().any(|flaw| self.shows(flaw, now));
        has_started && has_files && now >= self.broken_until && !is_flawed
    }

    /// Ends the flaws that would keep the cluster from settling.
    pub(crate) fn harden(&mut self, now: Instant) {
        self.is_hardened = true;
        self.lasting_flaws.clear();
        self.disk_full_until = now;
        self.broken_until = now;
        self.neighbour.wants_turn = false;
    }

    /// Restarts the service without its hold on a directory.
    pub(crate) fn release_directory(&mut self, now: Instant) {
        if std::mem::take(&mut self.holds_directory) {
            self.load(now);
        }
    }

    /// Applies the effect of a step. `has_chunks` is `true` if the node responds with all chunks that the step reads.
    pub(crate) fn perform(
        &mut self,
        step: &Step,
        has_chunks: bool,
        now: Instant,
    ) -> Result<(), MachineCause> {
        match step {
            Step::Save(_) | Step::Prepare { .. } | Step::RetireAllBut(_) if now < self.disk_full_until => {
                return Err(MachineCause::Disk);
            }
            Step::Save(journal) => self.journal = journal.clone(),
            Step::Fetch(_) if !has_chunks => {
                self.waits_for_chunks += 1;
                return Err(MachineCause::Chunks);
            }
            Step::Fetch(bundle) => {
                self.process.as_mut().expect("a process runs").fetched_version = Some(bundle.version.clone());
            }
            Step::Prepare { release, .. } => return self.prepare(release),
            Step::Reuse(release) => {
                assert_eq!(self.releases[&release.number].bundle.version, release.bundle.version);
                self.retired_releases.remove(&release.number);
                if self.edited_releases.contains(&release.number) {
                    return Err(MachineCause::Disk);
                }
                return self.check(release);
            }
            Step::Complete(_) => unreachable!("no program removes a simulated release"),
            Step::Switch(release) => {
                self.retired_releases.remove(&release.number);
                self.link = Some(release.number);
            }
            Step::Reload => return self.reload(now),
            Step::RetireAllBut(number) => self.retire_all_but(&[*number]),
        }
        Ok(())
    }

    /// Removes and retires releases, as the worker does between its steps.
    pub(crate) fn clean_up(&mut self) {
        self.remove_unused_releases();
        self.retire_all_but(&self.installer().used_releases());
    }

    fn reload(&mut self, now: Instant) -> Result<(), MachineCause> {
        let linked = self.linked().expect("a reload follows a switch");
        let flaw = self.flaw_of(&linked.bundle);
        let is_running = self.loaded.is_some();
        if !(is_running && (self.holds_directory || flaw == Some(Flaw::IgnoredReload))) {
            self.load(now);
        }
        match flaw {
            Some(Flaw::FailingCommand | Flaw::HangingCommand | Flaw::IgnoredReload) => {
                Err(MachineCause::Command)
            }
            _ => Ok(()),
        }
    }

    fn prepare(&mut self, release: &Release) -> Result<(), MachineCause> {
        let fetched_version = &self.process.as_ref().expect("a process runs").fetched_version;
        let has_files = manifest_of(&release.bundle).is_none()
            || fetched_version.as_ref() == Some(&release.bundle.version);
        assert!(has_files, "C5: {release:?} has used an attempt before its chunks were fetched");
        self.remove_unused_releases();
        assert_eq!(
            self.releases.insert(release.number, release.clone()),
            None,
            "D1: a used release was overwritten"
        );
        self.edited_releases.remove(&release.number);
        self.retired_releases.remove(&release.number);
        self.check(release)
    }

    fn check(&self, release: &Release) -> Result<(), MachineCause> {
        match self.flaw_of(&release.bundle) {
            Some(Flaw::Template) if !self.has_template_key => Err(MachineCause::Template),
            Some(Flaw::Check) => Err(MachineCause::Check),
            _ => Ok(()),
        }
    }

    fn remove_unused_releases(&mut self) {
        let kept = self.installer().kept_releases();
        self.releases.retain(|number, _| kept.contains(number));
        self.opened_release.take_if(|number| !kept.contains(number));
    }

    fn retire_all_but(&mut self, used: &[u64]) {
        self.retired_releases.extend(self.releases.keys().filter(|number| !used.contains(number)));
    }

    fn has_files(&self, number: u64) -> bool {
        !self.retired_releases.contains(&number)
    }

    fn installer(&self) -> &Installer {
        &self.process.as_ref().expect("a process runs").state
    }
}

fn files_of(bundle: &Bundle) -> Files {
    if manifest_of(bundle).is_some() {
        return Files::default();
    }
    serde_json::from_str(&bundle.fields.archive).expect("the operator wrote the archive")
}
