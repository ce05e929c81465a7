//! Drives the `sync` process of each machine, and the health check of its service.

use super::host::Stop;
use super::state::Cluster;
use crate::product::site::{Flaw, Site};
use crate::product::support::{BUNDLE, SITE, key};
use crate::product::truth::FOREVER;
use crate::queue::Scheduled;
use crate::scenario::Act;
use rumormill_agent::fleet::{ConsumerDeclaration, ConsumerId, Step, StepError, manifest_of, missing_chunks};
use rumormill_agent::request::{Publish, ReportMachine};
use rumormill_agent::services::MonitorOwner;
use rumormill_agent::services::network_checks::{CheckTracker, Outcome, Schedule};
use rumormill_api::access::Scope;
use rumormill_api::reports::ReportResponse;
use rumormill_api::rollouts::ConsumerView;
use rumormill_core::{Duration, Health, Service};
use rumormill_rollout::lists_peers;
use std::task::{Context, Waker};

/// The interval of a site's timer, and the duration of most steps.
const SITE_TICK: Duration = Duration::from_millis(100);

const POLL_INTERVAL: Duration = Duration::from_millis(400);

const COMMAND_TIMEOUT: Duration = Duration::from_secs(8);

const CLEANUP_INTERVAL: Duration = Duration::from_secs(5);

const RESTART_DELAY: Duration = Duration::from_secs(1);

/// How long a process runs before a bundle can kill it. It allows for a restore.
const LIFETIME_MIN: Duration = Duration::from_secs(1);

impl Cluster {
    pub(crate) fn install_site(&mut self, node: usize, check_interval: Duration) {
        self.sites.insert(node, Site::new(node, check_interval));
        self.queue.push(self.now, Scheduled::Site { node: node as u32 });
    }

    pub(crate) fn site(&mut self, node: usize) -> &mut Site {
        self.sites.get_mut(&node).expect("the machine runs sync")
    }

    /// Stops the node and `sync` until the next [boot](Self::boot).
    pub(crate) fn switch_off(&mut self, node: usize, stop: Stop) {
        self.stop(node, stop);
        self.site(node).kill_sync(FOREVER);
    }

    /// Starts the node, `sync` and the service of a machine that is off.
    pub(crate) fn boot(&mut self, node: usize) {
        let now = self.now;
        let site = self.site(node);
        site.unload(now);
        site.load(now);
        site.restart_at = now;
        site.check_at = now;
        self.start(node);
    }

    pub(super) fn advance_site(&mut self, node: usize) {
        let now = self.now;
        self.queue.push(now + SITE_TICK, Scheduled::Site { node: node as u32 });
        let site = self.site(node);
        match &site.process {
            None if now >= site.restart_at => site.start_sync(now),
            Some(process)
                if site.shows(Flaw::KillsSync, now)
                    && !site.is_hardened
                    && now >= process.started_at + LIFETIME_MIN =>
            {
                site.kill_sync(now + RESTART_DELAY)
            }
            _ => {}
        }
        self.finish_sync_step(node);
        self.start_sync_step(node);
        self.update_uplink(node);
        self.check_site_health(node);
        self.poll_as_sync(node);
        self.poll_as_neighbour(node);
        self.deploy_observer.check_files(&self.sites[&node], self.now);
    }

    pub(super) fn disconnect_site(&mut self, node: usize, stop: Stop) {
        let Some(site) = self.sites.get_mut(&node) else { return };
        if matches!(stop, Stop::PowerFailure { .. }) {
            site.kill_sync(self.now + RESTART_DELAY);
            site.unload(self.now);
            site.load(self.now);
        }
        self.finish_sync_poll(node, None);
    }

    pub(super) fn cut_broken_uplinks(&mut self) {
        let size = self.hosts.len() as u32;
        for site in self.sites.values().filter(|site| site.is_uplink_cut) {
            let a = site.node as u32;
            for b in (0..size).filter(|b| *b != a && !site.uplink_peers.contains(&(*b as usize))) {
                self.connections.cut_paths(&Act::CutLink { a, b }, size, self.now, &mut self.queue);
            }
        }
    }

    /// Returns `true` if a flaw is in effect on the machine, or on another one that shares its uplink.
    pub(crate) fn breaks_uplink(&self, node: usize, flaw: Flaw) -> bool {
        let Some(site) = self.sites.get(&node) else { return false };
        let mut machines = site.uplink_peers.iter().chain([&node]);
        machines.any(|machine| self.sites[machine].blocks(flaw, self.now))
    }

    fn update_uplink(&mut self, node: usize) {
        let now = self.now;
        let is_cut =
            self.breaks_uplink(node, Flaw::CutsUplink) || self.breaks_uplink(node, Flaw::KillsUplink);
        if std::mem::replace(&mut self.site(node).is_uplink_cut, is_cut) != is_cut {
            for other in 0..self.hosts.len() as u32 {
                self.connections.restore_path(node as u32, other, now, &mut self.queue);
            }
            self.cut_broken_uplinks();
        }
    }

    fn start_sync_step(&mut self, node: usize) {
        let now = self.now;
        let site = self.site(node);
        let is_edited = site.is_edited();
        let Some(process) = &mut site.process else { return };
        process.state.set_modified(is_edited);
        let Some(step) = process.state.next_step(now) else {
            if process.state.is_stopping() && process.step.is_none() {
                site.kill_sync(now + RESTART_DELAY);
            } else if process.step.is_none() && now >= site.cleanup_at {
                site.cleanup_at = now + CLEANUP_INTERVAL;
                site.clean_up();
            }
            return;
        };
        let hangs = step == Step::Reload
            && site.linked().and_then(|linked| site.flaw_of(&linked.bundle)) == Some(Flaw::HangingCommand);
        let ends_at = if hangs { now + COMMAND_TIMEOUT } else { now };
        site.process.as_mut().expect("the process runs").step = Some((step, ends_at));
    }

    fn finish_sync_step(&mut self, node: usize) {
        let now = self.now;
        let Some(process) = &mut self.site(node).process else { return };
        let is_cancelled = process.state.must_cancel_step(now);
        let Some((step, _)) = process.step.take_if(|(_, ends_at)| *ends_at <= now || is_cancelled) else {
            return;
        };
        self.deploy_observer.check_step(&step, &self.sites[&node], now);
        let has_chunks = match &step {
            Step::Fetch(bundle) if self.accepts_requests(node) => {
                let manifest = manifest_of(bundle).expect("only a large bundle is fetched");
                missing_chunks(&key(BUNDLE), manifest, self.store(node)).is_empty()
            }
            _ => false,
        };
        let result = self.site(node).perform(&step, has_chunks, now);
        self.log(node, format_args!("sync: {step:?}: {result:?}"));
        let process = self.site(node).process.as_mut().expect("the process runs");
        process.state.finish_step(result.map_err(|cause| StepError { cause, output: "failed".into() }), now);
    }

    fn check_site_health(&mut self, node: usize) {
        let now = self.now;
        if !self.is_running(node) {
            return;
        }
        if now < self.sites[&node].check_at {
            return self.run_requested_check(node);
        }
        let site = self.site(node);
        site.check_at = now + site.check_interval;
        let health = site.health(now);
        if health == Health::Up {
            self.deploy_observer.observe_passed_check(&self.sites[&node], now);
        } else {
            if let Some(loaded) = &mut site.loaded {
                loaded.healthy_since = now;
            }
            self.deploy_observer.observe_failed_check(&self.sites[&node], now);
        }
        let process = self.process_mut(node);
        let tracker = process.tasks.site_check.get_or_insert_with(|| {
            let tracker = CheckTracker::new(Schedule::new(None, None, Some(1)).expect("a valid schedule"));
            process.agent.add_monitor(MonitorOwner::Instance(SITE.into()), tracker.recent_runs());
            tracker
        });
        if let Some(report) = tracker.record(Outcome::new(health, health.to_string()), now, now) {
            let service = Service::new(SITE).with_health(report.health, "");
            self.submit(node, Publish { service }, None, |_, response| response.expect("a valid service"));
        }
    }

    fn run_requested_check(&mut self, node: usize) {
        let Some(tracker) = &self.process(node).tasks.site_check else { return };
        if tracker.poll_request(&mut Context::from_waker(Waker::noop())).is_pending() {
            return;
        }
        let site = &self.sites[&node];
        let health = site.health(self.now);
        tracker.record_requested(&Outcome::new(health, health.to_string()), self.now);
        if health == Health::Up {
            self.deploy_observer.observe_passed_check(site, self.now);
        }
    }

    fn poll_as_sync(&mut self, node: usize) {
        let now = self.now;
        let Some(process) = &mut self.site(node).process else { return };
        if process.state.is_stopping() || process.poll_at.take_if(|at| *at <= now).is_none() {
            return;
        }
        let started_at = process.started_at;
        let id = ConsumerId { name: format!("sync {started_at:?}"), token: None };
        let declaration =
            ConsumerDeclaration::new(id, process.state.consumer_body(), Scope::ALL).expect("a valid request");
        let body = process.state.report_body();
        if !self.accepts_requests(node) {
            return self.finish_sync_poll(node, None);
        }
        let received = declaration.received_rollout;
        let number =
            self.step(node, |agent, now| agent.renew_consumer(declaration, now)).expect("few consumers");
        let view = self.step(node, |agent, now| agent.consumer_view(number, received, now));
        self.deploy_observer.check_report(&body.report, &self.sites[&node]);
        self.deploy_observer.observe_claim(&body.report, node);
        let progress = body.trial.clone().expect("sync reports its progress");
        self.submit(node, ReportMachine { body, scope: Scope::ALL }, None, move |cluster, response| {
            let site = &cluster.sites[&node];
            let is_alone =
                cluster.hosts[node].leaf.is_none() && lists_peers(cluster.agent(node).engine()) != Some(true);
            if !site.is_uplink_cut || is_alone {
                cluster.deploy_observer.observe_contact(site, cluster.now);
            }
            if site.process.as_ref().is_some_and(|process| process.started_at == started_at) {
                if let Ok(response) = &response {
                    cluster.deploy_observer.observe_dials(&progress, &response.evidence, site);
                }
                cluster.finish_sync_poll(node, response.ok().map(|response| (view, response)));
            }
        });
    }

    fn poll_as_neighbour(&mut self, node: usize) {
        let now = self.now;
        if !self.accepts_requests(node) {
            return;
        }
        let Some(body) = self.site(node).neighbour.next_report(now) else { return };
        let phase = body.trial.as_ref().expect("the neighbour reports its progress").phase;
        self.submit(node, ReportMachine { body, scope: Scope::ALL }, None, move |cluster, response| {
            let now = cluster.now;
            if let Ok(response) = response {
                cluster.site(node).neighbour.handle_response(phase, &response, now);
            }
        });
    }

    fn finish_sync_poll(&mut self, node: usize, responses: Option<(ConsumerView, ReportResponse)>) {
        let now = self.now;
        let Some(process) = &mut self.site(node).process else { return };
        process.poll_at = Some(now + POLL_INTERVAL);
        match responses {
            _ if process.state.is_stopping() => {}
            Some((view, response)) => process.state.handle_responses(view, response, now),
            None => drop(process.state.handle_request_failure("no connection", now)),
        }
    }
}
