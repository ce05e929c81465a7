//! Adds the reports of consumers to the inventory, removes them, and lifts the halts that they cause.

use super::abort::confirm_writes;
use super::session::{Request, Session, call, require_ready};
use crate::agent::Agent;
use crate::deploy::slots::{Slot, find_slot};
use crate::deploy::{KEYS_MAX, PATH_BYTES_MAX, REVISION_BYTES_MAX, halt, registers};
use crate::history::retention::HistoryLimits;
use crate::rollouts::RolloutError;
use crate::rollouts::turns::ConsumerName;
use crate::services::evidence::{is_in_maintenance, require_healthy, summarize_checks};
use crate::tokens::Scope;
use crate::write::{ChangeError, parse_client_key};
use rumormill_api::exact::Json;
use rumormill_api::reports::{
    Evidence, MachineReport, ReportBody, ReportResponse, TrialEvidence, TrialPhase, TrialProgress,
};
use rumormill_core::rollout::Connectivity;
use rumormill_core::store::Key;
use rumormill_core::{Instant, NodeId, Service, service_name};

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
        validate(&report)?;
        require_ready(&session).await?;
        let stored = report.clone();
        let scope = self.scope;
        let register = call(&session, move |agent, now| store_report(stored, &scope, agent, now)).await??;
        // Setting `needs_ack` changes the report, so no earlier acknowledgement includes its write.
        let is_acknowledged = report.needs_ack && confirm_writes(&session).await?;
        call(&session, move |agent, now| {
            let mut response = ReportResponse::default();
            response.evidence = collect_evidence(&report.service, agent, now);
            response.evidence.is_acknowledged = is_acknowledged;
            if let Some(progress) = trial {
                response.evidence.trial = assist_trial(&report, progress, agent, now);
            }
            if let Some(installed) = report.keys.first() {
                let key = Key::new(&installed.key)?;
                halt::add_spread_evidence(&mut response.evidence, &register, &key, &agent.engine);
            }
            if let Some(known_stamp) = known_stamp
                && let Some(installed) = report.keys.first()
            {
                let key = Key::new(&installed.key)?;
                let store = agent.engine.state();
                response.stamp = registers::value_stamp(&key, store);
                response.purged_until_us =
                    HistoryLimits::new(agent.history.as_deref(), store).purged_until_us(&key);
                if response.stamp != known_stamp {
                    response.value = store.register(&key).map(|value| Json(value.to_raw()));
                }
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
        call(&session, move |agent, now| {
            agent.require_member()?;
            Ok(registers::remove_machine(&self.node, Some(&self.key), &mut agent.engine, now))
        })
        .await?
    }
}

/// Lets the remaining machines try a halted bundle.
#[derive(Debug, Clone)]
pub struct ResumeDeployment {
    pub key: String,
}

impl Request for ResumeDeployment {
    type Response = ();
    type Error = RolloutError;

    async fn run<S: Session>(self, session: S) -> Result<(), RolloutError> {
        let key = parse_client_key(&self.key)?;
        require_ready(&session).await?;
        call(&session, move |agent, now| {
            agent.require_member()?;
            let lifted = halt::lift_halt(&key, &mut agent.engine, now);
            lifted.map_err(|error| RolloutError::Refused(format!("cannot resume '{key}': {error}")))
        })
        .await?
    }
}

fn validate(report: &MachineReport) -> Result<(), RolloutError> {
    Service::new(&report.service).check().map_err(|error| RolloutError::Invalid(error.to_string()))?;
    for installed in &report.keys {
        parse_client_key(&installed.key)?;
    }
    let labels = report.keys.iter().flat_map(|installed| [&installed.version, &installed.revision]);
    let has_long_label =
        labels.chain([&report.failed_version]).flatten().any(|label| label.len() > REVISION_BYTES_MAX);
    if report.keys.len() > KEYS_MAX || report.path.len() > PATH_BYTES_MAX || has_long_label {
        return Err(RolloutError::Invalid(format!(
            "a report can have {KEYS_MAX} keys, a path of {PATH_BYTES_MAX} bytes, \
             and versions of {REVISION_BYTES_MAX} bytes"
        )));
    }
    Ok(())
}

/// Returns the register of the report.
fn store_report(
    mut report: MachineReport,
    scope: &Scope,
    agent: &mut Agent,
    now: Instant,
) -> Result<Key, RolloutError> {
    agent.require_member()?;
    let Slot { register, previous } =
        find_slot(&report, scope, &agent.engine).map_err(|error| RolloutError::Refused(error.to_string()))?;
    if previous.is_none() && report.keys.is_empty() {
        return Ok(register);
    }
    report.rejected_version = halt::remember_rejection(&report, previous.as_ref());
    agent.report_leases.renew(register.clone(), now);
    registers::write_report(&report, register.clone(), &mut agent.engine, now);
    Ok(register)
}

fn collect_evidence(service: &str, agent: &Agent, now: Instant) -> Evidence {
    let checks = summarize_checks(&agent.registry, service, now);
    let mut evidence = Evidence::default();
    evidence.generation = agent.engine.state().writer().generation.0;
    evidence.now_us = now.as_micros();
    evidence.is_healthy = require_healthy(&agent.registry, service).is_ok();
    evidence.is_in_maintenance = is_in_maintenance(&agent.registry, service);
    evidence.has_checks = checks.covers_all_instances;
    evidence.passed_since_us = checks.passed_since.map(Instant::as_micros);
    evidence.failed_since_us = checks.failed.map(|failed| failed.since.as_micros());
    evidence.is_connected = agent.rollouts.connectivity(&agent.engine) != Connectivity::CutOff;
    evidence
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
    let turn_since = agent.rollouts.turns.handle_report(name, progress.clone(), now);
    // A result from before the turn could show the effects of another trial.
    let is_queued = progress.phase == TrialPhase::Waiting && turn_since.is_none();
    if progress.needs_dial && !is_queued {
        agent.dial_test.start(&agent.engine, now);
    }
    let expects_dial_back =
        progress.needs_dial_back && !is_queued && agent.dial_back.request(&mut agent.engine, now);
    if progress.needs_catch_up && !is_queued {
        agent.engine.gossip_once(now);
    }
    let is_alone = agent.rollouts.connectivity(&agent.engine) == Connectivity::Alone;
    let caught_up_at = if is_alone { Some(now) } else { agent.engine.caught_up_at() };
    let mut evidence = TrialEvidence::default();
    evidence.turn_since_us = turn_since.map(Instant::as_micros);
    evidence.dial_passed_since_us = agent.dial_test.passed_since.map(Instant::as_micros);
    evidence.dial_failed_since_us = agent.dial_test.failed_since.map(Instant::as_micros);
    evidence.accepted_us = agent.dial_back.accepted_at.map(Instant::as_micros);
    evidence.expects_dial_back = expects_dial_back;
    evidence.caught_up_us = caught_up_at.map(Instant::as_micros);
    Some(evidence)
}
