//! Starts a rollout: validates the request, selects the participants, surveys them, and writes the plan.

use crate::LOG_TARGET;
use crate::agent::Agent;
use crate::fleet::{ReadinessSurvey, RolloutError, preview_warnings, require_chunks, rollout_view};
use crate::history::format_time;
use crate::history::retention::HistoryLimits;
use crate::keys::capacity::{ExceededLimit, Growth};
use crate::keys::reserved::apply_write;
use crate::keys::write::{ChangeError, parse_byte_list, parse_client_key, to_store_value};
use crate::request::session::{Request, Session, call, require_disk, require_ready, save};
use rumormill_api::access::TokenId;
use rumormill_api::exact::Json;
use rumormill_api::rollouts::{Obstacle, RolloutRequest, RolloutStart};
use rumormill_api::views;
use rumormill_core::engine::SyncState;
use rumormill_core::store::Value;
use rumormill_core::{Duration, Engine, Instant, NodeId, Service, Status, Store, hash, record, service_name};
use rumormill_rollout::{
    self as rollout, Connectivity, InvalidWaves, Options, Plan, Proposal, StartError, Starter, Waves, Write,
};
use std::sync::Arc;
use std::time;
use tracing::info;
use xxhash_rust::xxh3::xxh3_64;

const DEFAULT_WAVES: &str = "1,10%,100%";

pub(super) const DEFAULT_SOAK_MS: u64 = 30_000;

const DEFAULT_DEADLINE_MS: u64 = 15 * 60_000;

/// How long the node waits for the participants' responses. It allows for a few rounds of repair.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum number of participants that a survey names. With more, all nodes of the service respond.
const NAMED_NODES_MAX: usize = 100;

pub(super) const SURVEY_POLL_INTERVAL: time::Duration = time::Duration::from_millis(25);

/// A validated request.
struct StartRequest {
    /// The proposal, without its participants.
    proposal: Proposal,
    waves: Waves,
    excluded_nodes: Vec<NodeId>,
    allows_cut_off: bool,
}

/// Starts a rollout, or previews it if the request is a dry run.
#[derive(Debug, Clone)]
pub struct StartRollout {
    pub key: String,
    pub body: RolloutRequest,
    /// The token whose revocation aborts the rollout.
    pub token: Option<TokenId>,
}

impl Request for StartRollout {
    type Response = RolloutStart;
    type Error = RolloutError;

    async fn run<S: Session>(self, session: S) -> Result<RolloutStart, RolloutError> {
        let Self { key, body, token } = self;
        let starter = token.map_or(Starter::NoToken, |id| Starter::Token(id.to_string()));
        let token_name = session.token_name().unwrap_or_default();
        let request = Arc::new(StartRequest::parse(&key, &body, &token_name, starter)?);
        require_ready(&session).await?;
        let shared = request.clone();
        let (surveyed, _) = call(&session, move |agent, now| shared.plan(agent, now)).await??;
        let hash = plan_hash(&surveyed);
        if body.plan.is_some_and(|expected| expected != hash) {
            return Err(RolloutError::PlanChanged);
        }
        let obstacles = survey_participants(&session, surveyed).await?;
        if !body.dry_run && !obstacles.is_empty() {
            return Err(RolloutError::Obstacles(obstacles));
        }
        if !body.dry_run {
            require_disk(&session).await?;
        }
        let start = call(&session, move |agent, now| {
            let (plan, writes) = request.plan(agent, now)?;
            if plan_hash(&plan) != hash {
                return Err(RolloutError::PlanChanged);
            }
            let warnings = preview_warnings(&plan, &agent.engine);
            let mut response = request.build_response(plan, &agent.engine, now);
            response.warnings = Some(warnings);
            response.obstacles = obstacles;
            if body.dry_run {
                response.rollout.id.clear();
                return Ok(response);
            }
            for write in writes {
                apply_write(write, &mut agent.engine, now);
            }
            let key = &request.proposal.key;
            info!(target: LOG_TARGET, node = %agent.engine.id(), %key, rollout = %response.rollout.id, "started a rollout");
            response.started = true;
            Ok(response)
        });
        let start = start.await??;
        if start.started {
            save(&session).await?;
        }
        Ok(start)
    }
}

/// Returns the reasons that participants are not ready.
pub(super) async fn survey_participants(
    session: &impl Session,
    plan: Plan,
) -> Result<Vec<Obstacle>, RolloutError> {
    let participants =
        (plan.participants().count() <= NAMED_NODES_MAX).then(|| plan.participants().cloned().collect());
    let request = ReadinessSurvey {
        id: 0,
        service: plan.service.clone(),
        key: plan.key.clone(),
        includes_bystanders: false,
        participants,
    };
    let plan = Arc::new(plan);
    let begun = call(session, move |agent, now| (begin_survey(request, agent, now), now));
    let (survey, started_at) = begun.await?;
    loop {
        session.sleep(SURVEY_POLL_INTERVAL).await;
        let survey = survey.clone();
        let plan = plan.clone();
        let result = call(session, move |agent, now| {
            let engine = &agent.engine;
            let elapsed = now.since(started_at);
            let is_awaited = |node: &NodeId| survey.awaits_response_from(node, engine);
            if elapsed < SURVEY_TIMEOUT && plan.participants().any(is_awaited) {
                return None;
            }
            Some(plan.participants().flat_map(|node| survey.obstacles(node, &plan, engine)).collect())
        });
        if let Some(result) = result.await? {
            return Ok(result);
        }
    }
}

/// Gives a survey its ID, and writes its request.
pub(super) fn begin_survey(mut survey: ReadinessSurvey, agent: &mut Agent, now: Instant) -> ReadinessSurvey {
    agent.fleet.survey_count += 1;
    let writer = agent.engine.state().writer();
    survey.id = hash::part(writer.node.as_str(), &[writer.generation.0, agent.fleet.survey_count]);
    apply_write(survey.request_write(), &mut agent.engine, now);
    survey
}

impl StartRequest {
    fn parse(key: &str, body: &RolloutRequest, token: &str, starter: Starter) -> Result<Self, RolloutError> {
        let key = parse_client_key(key)?;
        Service::new(&body.service).check().map_err(invalid_request)?;
        let proposal = Proposal {
            key,
            value: parse_value(&body.value, body.binary)?,
            service: body.service.clone(),
            waves: Vec::new(),
            soak: Duration::from_millis(body.soak_ms.unwrap_or(DEFAULT_SOAK_MS)),
            deadline: Duration::from_millis(body.deadline_ms.unwrap_or(DEFAULT_DEADLINE_MS)),
            allows_unchecked: body.unchecked,
            token: token.to_owned(),
            options: Options {
                starter,
                warm_up: body.warm_up_ms.map(Duration::from_millis),
                repairs: body.repair,
                known_purge_us: None,
            },
        };
        let waves: Result<Waves, InvalidWaves> = body.waves.as_deref().unwrap_or(DEFAULT_WAVES).parse();
        Ok(Self {
            proposal,
            waves: waves.map_err(invalid_request)?,
            excluded_nodes: body.without.clone(),
            allows_cut_off: body.alone,
        })
    }

    /// Returns the plan for the current members and the current value, and the writes that would start it.
    fn plan(&self, agent: &mut Agent, now: Instant) -> Result<(Plan, [Write; 2]), RolloutError> {
        require_synced(agent)?;
        if agent.fleet.rollouts.connectivity(&agent.engine) == Connectivity::CutOff && !self.allows_cut_off {
            return Err(RolloutError::Refused(
                "this node is cut off from its cluster, whose machines would all receive the value without trying \
                 it; use a connected node, or pass the field `alone` if the other nodes no longer exist".to_owned(),
            ));
        }
        admit_plan(agent)?;
        require_chunks(&self.proposal.key, &self.proposal.value, agent.engine.state())?;
        let waves = self.waves.assign(&self.participants(&agent.engine)?);
        propose(Proposal { waves, ..self.proposal.clone() }, agent, now)
    }

    /// Returns the members that offer the service and are not excluded, in the order of their names.
    fn participants(&self, engine: &Engine<Store>) -> Result<Vec<NodeId>, RolloutError> {
        // A misspelt name would leave the intended node in the rollout.
        if let Some(unknown) = self.excluded_nodes.iter().find(|node| engine.members().member(node).is_none())
        {
            return Err(invalid_request(format!(
                "cannot exclude '{unknown}', because no member has that name"
            )));
        }
        let service = &self.proposal.service;
        let mut nodes = Vec::new();
        for (member, instance) in engine.instances() {
            if member.status != Status::Left && service_name::is_same(&instance.service.name, service) {
                nodes.push(member.id.clone());
            }
        }
        if nodes.is_empty() {
            return Err(RolloutError::Refused(format!(
                "no node offers the service '{service}'; list the services with `rumormill service list`"
            )));
        }
        nodes.dedup();
        nodes.retain(|node| !self.excluded_nodes.contains(node));
        Ok(nodes)
    }

    fn build_response(&self, plan: Plan, engine: &Engine<Store>, now: Instant) -> RolloutStart {
        let store = engine.state();
        let stable = store.register(&plan.key);
        let mut response = RolloutStart::default();
        response.plan = plan_hash(&plan);
        response.stable = stable.map(|value| Json(value.to_raw()));
        response.stable_binary = matches!(stable, Some(Value::Bytes(_)));
        let status = rollout::Status::initial(store, plan, self.proposal.value.clone());
        response.rollout = rollout_view(&status, engine, now);
        response
    }
}

pub(super) fn require_synced(agent: &Agent) -> Result<(), RolloutError> {
    agent.require_member()?;
    if agent.engine.sync_status().state != SyncState::Synced {
        return Err(RolloutError::Refused("this node is missing data; use a node that is synced".to_owned()));
    }
    Ok(())
}

/// Fails if the store is full.
pub(super) fn admit_plan(agent: &mut Agent) -> Result<(), ChangeError> {
    agent.capacity.admit_write(agent.engine.state(), || Growth::Data).map_err(ExceededLimit::into_error)
}

/// Returns the plan for a proposal, and the writes that would start it.
pub(super) fn propose(
    mut proposal: Proposal,
    agent: &Agent,
    now: Instant,
) -> Result<(Plan, [Write; 2]), RolloutError> {
    let store = agent.engine.state();
    let limits = HistoryLimits::new(agent.history.as_deref(), store);
    proposal.options.known_purge_us = Some(limits.purged_until_us(&proposal.key));
    rollout::start(proposal.clone(), store, now).map_err(|error| explain_start_error(&error, &proposal))
}

fn explain_start_error(error: &StartError, proposal: &Proposal) -> RolloutError {
    match error {
        StartError::Running(other) => RolloutError::Refused(describe_blocking_rollout(other, proposal)),
        StartError::NoParticipants => RolloutError::Refused(format!(
            "every node that offers '{}' is excluded; exclude fewer nodes",
            proposal.service
        )),
        StartError::KeyTooLong | StartError::TooLarge | StartError::Deadline(_) => invalid_request(error),
        _ => RolloutError::Refused(error.to_string()),
    }
}

fn describe_blocking_rollout(other: &Plan, proposal: &Proposal) -> String {
    let starter = match (other.token.as_str(), &other.options.starter) {
        ("", Starter::Token(id)) => format!("the token with the ID {id}"),
        ("", _) => "a client without a named token".to_owned(),
        (name, Starter::Token(id)) => format!("the token '{name}' (ID {id})"),
        (name, _) => format!("the token '{name}'"),
    };
    let deadline = format_time(other.deadline_at().as_micros());
    let origin = format!("started by {starter}, with its deadline at {deadline}");
    if other.key == proposal.key {
        return format!("a rollout of '{}' is running, {origin}; wait until it ends, or abort it", other.key);
    }
    // The other key may be outside the client's scope.
    format!(
        "a rollout of another key is running for '{}', {origin}; wait until it ends, or have a client with \
         access to that key find it with `rumormill rollout list` and abort it",
        other.service
    )
}

fn parse_value(value: &Json, is_binary: bool) -> Result<Value, RolloutError> {
    if !is_binary {
        return Ok(to_store_value(value)?);
    }
    let bytes = parse_byte_list(value).map_err(invalid_request)?;
    Ok(Value::bytes(&bytes).map_err(ChangeError::from)?)
}

/// Hashes the parts of a plan that an operator reviews, and that the request does not determine.
fn plan_hash(plan: &Plan) -> String {
    views::format_hash(xxh3_64(&record::encode(&(plan.base, &plan.waves))))
}

pub(super) fn invalid_request(reason: impl ToString) -> RolloutError {
    RolloutError::Invalid(reason.to_string())
}
