//! Adds the reports of consumers to the inventory, and removes them.

use super::abort::confirm_writes;
use crate::agent::Agent;
use crate::fleet::{
    Applicant, ConsumerName, InvalidReport, LeafIdentity, Pool, Position, RolloutError, Slot, Uplink,
    add_spread_evidence, awaits_pass, consumer_id, find_slot, has_uplink, held_place, initial_places,
    limit_absent_keys, limited_bundle, remember_rejection, remove_machine, validate_report, value_stamp,
    write_report,
};
use crate::history::retention::HistoryLimits;
use crate::keys::write::ChangeError;
use crate::request::session::{Request, Session, call, require_ready, save};
use crate::services::evidence::{
    is_in_maintenance, lacks_service, request_checks, require_healthy, summarize_checks,
};
use rumormill_api::access::Scope;
use rumormill_api::exact::Json;
use rumormill_api::reports::{
    Admission, Evidence, MachineReport, ReportBody, ReportResponse, TrialEvidence, TrialPhase, TrialProgress,
};
use rumormill_api::stopped::Stopped;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Instant, NodeId, Store, service_name};
use rumormill_rollout::Connectivity;

/// How long a response waits for the health checks that it has started. A slower result is part of the next response.
const CHECK_WAIT: std::time::Duration = std::time::Duration::from_millis(100);

/// Stores the report of a local consumer, and returns the evidence for its trial.
#[derive(Debug, Clone)]
pub struct ReportMachine {
    pub body: ReportBody,
    /// The scope of the consumer's token, which limits the reports that this one can replace.
    pub scope: Scope,
}

impl Request for ReportMachine {
    type Response = ReportResponse;
    type Error = RolloutError;

    async fn run<S: Session>(self, session: S) -> Result<ReportResponse, RolloutError> {
        let ReportBody { report, known_stamp, trial, .. } = self.body;
        validate_report(&report).map_err(|error| match error {
            InvalidReport::Key(error) => error.into(),
            error => RolloutError::Invalid(error.to_string()),
        })?;
        require_ready(&session).await?;
        let stored = report.clone();
        let scope = self.scope;
        let register = call(&session, move |agent, now| store_report(stored, &scope, agent, now)).await??;
        // Setting `needs_ack` changes the report, so no earlier acknowledgement includes its write.
        let is_acknowledged = report.needs_ack && confirm_report(&session).await?;
        if let Some(at_us) = trial.as_ref().and_then(|progress| progress.needs_check_at_us) {
            run_checks(&session, report.service.clone(), Instant::from_micros(at_us)).await?;
        }
        call(&session, move |agent, now| {
            let mut response = ReportResponse::default();
            response.evidence = collect_evidence(&report.service, agent, now);
            response.evidence.is_acknowledged = is_acknowledged;
            if let Some(progress) = trial {
                response.evidence.trial = assist_trial(&report, progress, agent, now);
            }
            if let Some(installed) = report.keys.first() {
                let key = Key::new(&installed.key)?;
                add_spread_evidence(
                    &mut response.evidence,
                    &register,
                    &key,
                    &agent.engine,
                    &agent.fleet.leaf_table,
                );
                if agent.fleet.uplink.is_none() {
                    add_admission(&mut response.evidence, &report, &register, &key, agent, now);
                }
            }
            if let Some(known_stamp) = known_stamp
                && let Some(installed) = report.keys.first()
            {
                let key = Key::new(&installed.key)?;
                let store = agent.engine.state();
                response.stamp = value_stamp(&key, store);
                response.purged_until_us =
                    HistoryLimits::new(agent.history.as_deref(), store).purged_until_us(&key);
                if response.stamp != known_stamp {
                    response.value = store.register(&key).map(|value| Json(value.to_raw()));
                }
            }
            if let Some(uplink) = &agent.fleet.uplink {
                add_advice_of_hub(&mut response, &report, uplink, agent.engine.state());
            }
            Ok(response)
        })
        .await?
    }
}

/// Removes a node from the inventory of a key.
#[derive(Debug, Clone)]
pub struct ForgetMachine {
    pub key: String,
    pub node: NodeId,
}

impl Request for ForgetMachine {
    /// Whether the node had reported the key.
    type Response = bool;
    type Error = ChangeError;

    async fn run<S: Session>(self, session: S) -> Result<bool, ChangeError> {
        require_ready(&session).await?;
        let forgotten = call(&session, move |agent, now| {
            agent.require_running()?;
            let was_member = remove_machine(&self.node, Some(&self.key), &mut agent.engine, now);
            let leaf = LeafIdentity::admitted(&self.node, agent.engine.state());
            let was_leaf = leaf.is_some_and(|(leaf, _)| leaf.forget_key(&self.key, &mut agent.engine, now));
            Ok::<_, ChangeError>(was_member || was_leaf)
        });
        let had_reported = forgotten.await??;
        save(&session).await?;
        Ok(had_reported)
    }
}

/// Returns the register of the report.
fn store_report(
    mut report: MachineReport,
    scope: &Scope,
    agent: &mut Agent,
    now: Instant,
) -> Result<Key, RolloutError> {
    agent.require_running()?;
    let Slot { register, previous } =
        find_slot(&report, scope, &agent.engine).map_err(|error| RolloutError::Refused(error.to_string()))?;
    if previous.is_none() && report.keys.is_empty() {
        return Ok(register);
    }
    report.rejected_version = remember_rejection(&report, previous.as_ref());
    if let Some(uplink) = &agent.fleet.uplink {
        limit_absent_keys(&mut report);
        uplink
            .check_report(&report, &register, &agent.engine)
            .map_err(|error| RolloutError::Refused(error.to_string()))?;
    } else {
        report.absent_keys.clear();
    }
    agent.fleet.report_leases.renew(register.clone(), now);
    write_report(&report, register.clone(), &mut agent.engine, now);
    Ok(register)
}

fn collect_evidence(service: &str, agent: &Agent, now: Instant) -> Evidence {
    let checks = summarize_checks(&agent.registry, service, now);
    let mut evidence = Evidence::default();
    evidence.generation = agent.engine.state().writer().generation.0;
    evidence.now_us = now.as_micros();
    evidence.is_healthy = require_healthy(&agent.registry, service).is_ok();
    evidence.lacks_service = lacks_service(&agent.registry, service);
    evidence.is_in_maintenance = is_in_maintenance(&agent.registry, service);
    evidence.has_checks = checks.covers_all_instances;
    evidence.passed_since_us = checks.passed_since.map(Instant::as_micros);
    evidence.failed_since_us = checks.failed.map(|failed| failed.since.as_micros());
    if let Some(uplink) = &agent.fleet.uplink {
        evidence.is_connected = uplink.is_connected();
        evidence.has_uplink = Some(uplink.is_connected());
    } else {
        let connectivity = agent.fleet.rollouts.connectivity(&agent.engine);
        evidence.is_connected = connectivity != Connectivity::CutOff;
        evidence.has_uplink = has_uplink(connectivity, &agent.engine);
    }
    evidence
}

/// Runs the service's health checks that have not started since `since`, once that time has come.
async fn run_checks(session: &impl Session, service: String, since: Instant) -> Result<(), Stopped> {
    let request =
        call(session, move |agent, now| since <= now && request_checks(&agent.registry, &service, since));
    if request.await? {
        session.sleep(CHECK_WAIT).await;
    }
    Ok(())
}

/// Adds the admission of a member, if the key's bundle has places.
fn add_admission(
    evidence: &mut Evidence,
    report: &MachineReport,
    register: &Key,
    key: &Key,
    agent: &mut Agent,
    now: Instant,
) {
    let Some(bundle) = limited_bundle(key, agent.engine.state()) else { return };
    if initial_places(key, &bundle, agent.engine.state()).is_none() {
        return;
    }
    evidence.admission = Some(Admission::Waiting);
    evidence.admission_covers_unhealthy = bundle.options.paces_unhealthy();
    evidence.admission_covers_retries = true;
    // Earlier offers could lack the claims that the trial's catch-up has delivered.
    if awaits_pass(report, &bundle.version)
        && let Some(offers) =
            agent.fleet.admissions.offers(key, Duration::ZERO, &agent.engine, &agent.fleet.leaf_table, now)
    {
        let position = Position::new(register.as_str(), report, &bundle.version);
        let pool = Pool::of_health(evidence.is_healthy);
        evidence.admission = Some(offers.admit_member(Applicant { report, position, pool }));
    }
}

/// Returns `true` if another node has the stored report. A leaf does not wait, because its consumer repeats the request.
async fn confirm_report(session: &impl Session) -> Result<bool, Stopped> {
    match call(session, |agent, _| agent.fleet.uplink.as_deref().map(Uplink::is_acknowledged)).await? {
        Some(is_acknowledged) => Ok(is_acknowledged),
        None => confirm_writes(session).await,
    }
}

/// Replaces the evidence that a leaf cannot derive from its own store.
fn add_advice_of_hub(response: &mut ReportResponse, report: &MachineReport, uplink: &Uplink, store: &Store) {
    let key = report.keys.first().and_then(|installed| Key::new(&installed.key).ok());
    let advice = key.as_ref().and_then(|key| uplink.advice(key));
    response.purged_until_us = advice.map_or(0, |advice| advice.purged_until_us);
    let Some(bundle) = key.and_then(|key| limited_bundle(&key, store)) else { return };
    let spread = advice.and_then(|advice| advice.spread.as_ref());
    let spread = spread.filter(|spread| spread.version == bundle.version);
    // A hub with another version does not report whether this one is halted.
    if spread.is_none()
        && let Some(trial) = &mut response.evidence.trial
    {
        trial.caught_up_us = None;
    }
    response.evidence.is_halted = spread.is_some_and(|spread| spread.is_halted);
    response.evidence.spread_position_ppm = spread.and_then(|spread| spread.position_ppm);
    let Some(offers) = spread.and_then(|spread| spread.offers.as_ref()) else { return };
    let admission = if uplink.is_acknowledged() {
        let own = offers.iter().find(|offer| offer.consumer == consumer_id(report));
        own.map_or(Admission::Waiting, |offer| offer.admission)
    } else if held_place(report, &bundle.version).is_some() {
        // The advice is for an earlier report. A consumer that acted on it would claim and withdraw in turn.
        Admission::Offered
    } else {
        Admission::Waiting
    };
    response.evidence.admission = Some(admission);
    response.evidence.admission_covers_unhealthy = spread.is_some_and(|spread| spread.covers_unhealthy);
}

/// Grants a turn, and starts the tests that the consumer has requested.
fn assist_trial(
    report: &MachineReport,
    progress: TrialProgress,
    agent: &mut Agent,
    now: Instant,
) -> Option<TrialEvidence> {
    let name = ConsumerName {
        service: service_name::normalize(&report.service),
        key: report.keys.first()?.key.clone(),
        path: report.path.clone(),
    };
    let turn_since = agent.fleet.rollouts.turns.handle_report(name, progress.clone(), now);
    // A result from before the turn could show the effects of another trial.
    let is_queued = progress.phase == TrialPhase::Waiting && turn_since.is_none();
    if let Some(uplink) = &mut agent.fleet.uplink {
        if !is_queued {
            uplink.start_tests(&progress, now);
        }
        let mut evidence = uplink.trial_evidence();
        evidence.turn_since_us = turn_since.map(Instant::as_micros);
        return Some(evidence);
    }
    if progress.needs_dial && !is_queued {
        agent.fleet.dial_test.start(progress.needs_uplink, &agent.engine, now);
    }
    let expects_dial_back =
        progress.needs_dial_back && !is_queued && agent.fleet.dial_back.request(&mut agent.engine, now);
    if progress.needs_catch_up && !is_queued {
        agent.engine.gossip_once(now);
    }
    let is_alone = agent.fleet.rollouts.connectivity(&agent.engine) == Connectivity::Alone;
    let caught_up_at = if is_alone { Some(now) } else { agent.engine.caught_up_at() };
    let mut evidence = TrialEvidence::default();
    evidence.turn_since_us = turn_since.map(Instant::as_micros);
    evidence.dial_passed_since_us = agent.fleet.dial_test.passed_since.map(Instant::as_micros);
    evidence.dial_failed_since_us = agent.fleet.dial_test.failed_since.map(Instant::as_micros);
    evidence.accepted_us = agent.fleet.dial_back.accepted_at.map(Instant::as_micros);
    evidence.expects_dial_back = expects_dial_back;
    evidence.caught_up_us = caught_up_at.map(Instant::as_micros);
    Some(evidence)
}
