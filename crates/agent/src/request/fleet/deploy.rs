//! Deploys a bundle: writes it directly, or selects canaries and starts a rollout among them.

mod warnings;
mod transfer;
mod shortlist;

pub use transfer::ChunkedArchive;

use super::start_rollout::{
    DEFAULT_SOAK_MS, admit_plan, invalid_request, propose, require_synced, survey_participants,
};
use crate::LOG_TARGET;
use crate::agent::Agent;
use crate::error::FlushError;
use crate::fleet::{
    Bundle, BundleFields, BundleOptions, FORMAT, FORMAT_WITH_CHUNKS, FORMAT_WITH_MARKS, RolloutError,
    check_key_length, claim_revision, collect_chunks, has_files, manifest_of, require_chunks,
    rollout_without_value, transfer_limit, value_stamp,
};
use crate::keys::reserved::apply_write;
use crate::keys::write::{ChangeError, ValidatedChange, parse_client_key};
use crate::request::session::{Request, Session, call, require_disk, require_ready, save};
use rumormill_api::access::TokenId;
use rumormill_api::deployments::{DeployAction, DeployRequest, DeployStart};
use rumormill_api::shell::operand;
use rumormill_core::store::{Key, Value};
use rumormill_core::{Instant, NodeId, Service, Store, service_name};
use rumormill_rollout::{Connectivity, DEADLINE_MAX, Options, Proposal, Starter, Status, Waves};
use std::num::NonZeroU32;
use std::sync::Arc;
use tracing::info;
use transfer::CapacitySurvey;

/// Deploys an archive that the driver has validated, or previews that. The body must list all private and literal files.
#[derive(Debug, Clone)]
pub struct Deploy {
    pub key: String,
    pub body: DeployRequest,
    /// A hash of the files in the archive.
    pub digest: String,
    /// Replaces the archive in the body. Except for a dry run, its chunks must have been uploaded.
    pub chunked: Option<ChunkedArchive>,
    /// The token whose revocation aborts the rollout.
    pub token: Option<TokenId>,
}

/// A validated request.
struct Deployment {
    key: Key,
    body: DeployRequest,
    bundle: Bundle,
    chunked: Option<ChunkedArchive>,
    waves: Waves,
    starter: Starter,
    token_name: Option<Arc<str>>,
}

impl Request for Deploy {
    type Response = DeployStart;
    type Error = RolloutError;

    async fn run<S: Session>(self, session: S) -> Result<DeployStart, RolloutError> {
        require_ready(&session).await?;
        if self.body.dry_run {
            return self.start(session).await;
        }
        require_disk(&session).await?;
        let start = self.start(session.clone()).await?;
        save(&session).await?;
        Ok(start)
    }
}

impl Deploy {
    async fn start(self, session: impl Session) -> Result<DeployStart, RolloutError> {
        let created_us = call(&session, |agent, now| agent.engine.state().unix(now).as_micros()).await?;
        let mut deployment = Deployment::parse(self, created_us, session.token_name())?;
        let key = deployment.key.clone();
        let options = deployment.bundle.options.clone();
        deployment.bundle.options =
            call(&session, move |agent, now| record_predecessor(options, &key, agent, now)).await?;
        let deployment = Arc::new(deployment);
        if deployment.chunked.is_some() && !deployment.body.dry_run {
            save_upload(&session, deployment.clone()).await?;
        }
        let shared = deployment.clone();
        let mut start = call(&session, move |agent, now| shared.begin(agent, now)).await??;
        if deployment.body.dry_run {
            preview_transfer(&session, &deployment, &mut start).await?;
        }
        if start.action != DeployAction::Rollout {
            return Ok(start);
        }
        let shared = deployment.clone();
        let shortlist = call(&session, move |agent, now| shared.shortlist(agent, now)).await??;
        let obstacles = survey_participants(&session, shortlist.plan.clone()).await?;
        let waves = shortlist.select(obstacles)?;
        call(&session, move |agent, now| deployment.start_rollout(start, waves, agent, now)).await?
    }
}

/// Returns the number of failures that halts the deployment. A forced one has no trials that could fail.
fn failure_limit(body: &DeployRequest) -> Result<Option<NonZeroU32>, RolloutError> {
    if body.no_failure_limit && body.max_failures.is_some() {
        return Err(invalid_request("a deployment cannot both have and not have a limit on failures"));
    }
    let limit = NonZeroU32::new(body.max_failures.unwrap_or(1))
        .ok_or_else(|| invalid_request("the maximum number of failures must be at least 1"))?;
    Ok(if body.no_failure_limit || body.force { None } else { Some(limit) })
}

/// Adds the key's version if it has not reached all machines. After the next deployment, the reports no longer show its results.
fn record_predecessor(mut options: BundleOptions, key: &Key, agent: &Agent, now: Instant) -> BundleOptions {
    let Some(bundle) = Bundle::read(key, agent.engine.state()) else { return options };
    let inventory = agent.inventory();
    if inventory.is_unproven(key, &bundle, now) {
        options.replaces_unproven = Some(bundle.version);
    } else if inventory.is_stopped(key, &bundle) {
        options.replaces_stopped = Some(bundle.version);
    } else if inventory.is_unfinished(key, &bundle) {
        options.replaces_unfinished = Some(bundle.version);
    }
    options
}

/// Adds the size of the missing chunks to a preview. Fails if they would fill the store of a member.
async fn preview_transfer(
    session: &impl Session,
    deployment: &Deployment,
    start: &mut DeployStart,
) -> Result<(), RolloutError> {
    let Some(archive) = deployment.chunked.clone() else { return Ok(()) };
    let key = deployment.key.clone();
    let is_unchanged = start.action == DeployAction::Unchanged;
    let transfer = call(session, move |agent, _| {
        let store = agent.engine.state();
        let deployed = Bundle::read(&key, store).and_then(|bundle| manifest_of(&bundle));
        // Another release has compressed the same files differently, so these chunks would never be used.
        let is_needless = is_unchanged && deployed != Some(archive.manifest);
        (!is_needless).then(|| archive.transfer(&key, store))
    });
    let Some(transfer) = transfer.await? else { return Ok(()) };
    start.transfer_bytes = Some(transfer.bytes);
    if transfer.bytes > 0 {
        let survey = CapacitySurvey::run(session, deployment.key.clone(), transfer).await?;
        start.warnings.extend(survey.judge(transfer, deployment.body.ignore_capacity)?);
    }
    Ok(())
}

/// Waits until the upload's claim and chunks are on disk, so that this node can restore them after a crash.
async fn save_upload(session: &impl Session, deployment: Arc<Deployment>) -> Result<(), RolloutError> {
    call(session, move |agent, now| deployment.claim_chunks(agent, now)).await??;
    match session.flush().await {
        Ok(()) | Err(FlushError::NoDisk) => Ok(()),
        Err(FlushError::Stopped(stopped)) => Err(stopped.into()),
        Err(FlushError::Refused(reason)) => {
            Err(RolloutError::Refused(format!("failed to save the chunks: {reason}; use another node")))
        }
    }
}

impl Deployment {
    fn parse(request: Deploy, created_us: u64, token_name: Option<Arc<str>>) -> Result<Self, RolloutError> {
        let Deploy { key, body, digest, chunked, token } = request;
        let key = parse_client_key(&key)?;
        if chunked.is_some() {
            check_key_length(&key).map_err(invalid_request)?;
        }
        Service::new(&body.service).check().map_err(invalid_request)?;
        if body.canary_tag.as_ref().is_some_and(|tag| !tag.contains('=')) {
            return Err(invalid_request("the tag of the canaries must have the form NAME=VALUE"));
        }
        let soak_ms = body.soak_ms.unwrap_or(DEFAULT_SOAK_MS);
        let warm_up_ms = body.warm_up_ms.unwrap_or_default();
        let max_failures = failure_limit(&body)?;
        let options = BundleOptions {
            try_keys: body.try_keys,
            max_failures,
            admission_spread_ms: max_failures.map(|_| body.spread_ms.unwrap_or(0)),
            repair: body.repair,
            ..BundleOptions::default()
        };
        let has_marks = !body.private.is_empty() || !body.literal.is_empty();
        let (format, archive) = match &chunked {
            Some(archive) => (FORMAT_WITH_CHUNKS, archive.manifest.to_string()),
            None if has_marks => (FORMAT_WITH_MARKS, body.archive.clone()),
            None => (FORMAT, body.archive.clone()),
        };
        let fields = BundleFields {
            format,
            revision: body.revision.clone().unwrap_or_else(|| digest.chars().take(12).collect()),
            service: body.service.clone(),
            created_us,
            soak_ms,
            warm_up_ms,
            spread_ms: body.spread_ms.unwrap_or(options.default_spread_ms(warm_up_ms, soak_ms)),
            unchecked: body.unchecked,
            force: body.force,
            digest,
            archive,
        };
        Ok(Self {
            key,
            chunked,
            bundle: Bundle::new(fields, options).map_err(invalid_request)?,
            waves: body.canaries.as_deref().unwrap_or("1").parse::<Waves>().map_err(invalid_request)?,
            starter: token.map_or(Starter::NoToken, |id| Starter::Token(id.to_string())),
            body,
            token_name,
        })
    }

    /// Chooses the action, and performs it unless it is a rollout.
    fn begin(&self, agent: &mut Agent, now: Instant) -> Result<DeployStart, RolloutError> {
        require_synced(agent)?;
        let mut start = DeployStart::default();
        start.plan = value_stamp(&self.key, agent.engine.state());
        if self.body.plan.as_ref().is_some_and(|expected| *expected != start.plan) {
            return Err(RolloutError::PlanChanged);
        }
        let existing = Bundle::read(&self.key, agent.engine.state());
        start.action = self.choose_action(existing.as_ref(), agent)?;
        if start.action == DeployAction::Write {
            self.require_reported_service(agent)?;
        }
        let bundle = match &existing {
            Some(existing) if start.action == DeployAction::Unchanged => {
                start.warnings.extend(warnings::differing_options(existing, &self.bundle));
                existing
            }
            _ => {
                start.warnings.extend(warnings::withdrawn_files(&self.key, &self.bundle, agent, now));
                &self.bundle
            }
        };
        start.warnings.extend(agent.inventory().describe_unreported_leaves(&self.key, &self.body.service));
        start.version.clone_from(&bundle.version);
        start.revision.clone_from(&bundle.fields.revision);
        if self.body.dry_run {
            return Ok(start);
        }
        // A purge may have deleted chunks while they were saved.
        self.claim_chunks(agent, now)?;
        if start.action == DeployAction::Write {
            agent.apply_change(
                &self.key,
                ValidatedChange::Set(self.value(), None),
                self.token_name.clone(),
                now,
            )?;
            claim_revision(&self.key, true, &mut agent.engine, now);
        }
        collect_chunks(&self.key, agent.fleet.chunks.grace, &mut agent.engine, now);
        Ok(start)
    }

    /// Renews the claim of a large bundle. Fails if the node lacks one of its chunks.
    fn claim_chunks(&self, agent: &mut Agent, now: Instant) -> Result<(), ChangeError> {
        let Some(manifest) = manifest_of(&self.bundle) else { return Ok(()) };
        agent.require_member()?;
        require_chunks(&self.key, &self.value(), agent.engine.state())?;
        agent.fleet.chunks.claim_upload(&self.key, manifest, &mut agent.engine, now);
        Ok(())
    }

    fn choose_action(&self, existing: Option<&Bundle>, agent: &Agent) -> Result<DeployAction, RolloutError> {
        let Self { key, body, .. } = self;
        if body.force {
            return Ok(DeployAction::Write);
        }
        self.require_no_conflict(agent)?;
        let store = agent.engine.state();
        let refusal = match existing {
            Some(existing) if self.repeats(existing, store) => {
                return Ok(DeployAction::Unchanged);
            }
            Some(_) if body.no_canaries => return Ok(DeployAction::Write),
            // A canary needs a bundle to restore, so this is still the first deployment.
            Some(_) if body.retry && !agent.inventory().has_good_bundle(key) => {
                return Ok(DeployAction::Write);
            }
            Some(_) => return Ok(DeployAction::Rollout),
            None if store.get(key).next().is_some() => {
                format!(
                    "the value of '{key}' is not a bundle; use another key, or delete this one and pass the field `create`; \
                     the field `force` replaces the value, but skips all trials"
                )
            }
            None if body.create => return Ok(DeployAction::Write),
            None => format!("'{key}' does not exist; pass the field `create` for the first deployment"),
        };
        Err(RolloutError::Refused(refusal))
    }

    /// Fails if a rollout of the key is running, or if this node would not know of one. A hub whose sites are all switched off
    /// is also cut off, so `no_canaries` accepts that.
    fn require_no_conflict(&self, agent: &Agent) -> Result<(), RolloutError> {
        let key = &self.key;
        let is_cut_off = agent.fleet.rollouts.connectivity(&agent.engine) == Connectivity::CutOff;
        if is_cut_off && !self.body.no_canaries {
            let refusal = "this node is cut off from its cluster; use a connected node; if all others are offline, pass \
                           the field `no_canaries`, and each machine tests the bundle when it returns"
                .to_owned();
            return Err(RolloutError::Refused(refusal));
        }
        if Status::read(agent.engine.state(), key).is_some_and(|status| status.is_running()) {
            let refusal = format!(
                "a rollout of '{key}' is running; wait until it ends, or run `rumormill rollout abort {argument}`",
                argument = operand(&key)
            );
            return Err(RolloutError::Refused(refusal));
        }
        Ok(())
    }

    /// Fails if machines report the key, but none for this service. Without canaries, nothing else detects a misspelt name.
    fn require_reported_service(&self, agent: &Agent) -> Result<(), RolloutError> {
        let Self { key, body, .. } = self;
        let inventory = agent.inventory();
        let Some(first) = inventory.first_report(key) else { return Ok(()) };
        if inventory.is_reported_for(key, &body.service) {
            return Ok(());
        }
        Err(RolloutError::Refused(format!(
            "no machine reports '{key}' for the service '{}', but {} does for '{}'; check both names",
            body.service, first.node, first.report.service
        )))
    }

    fn repeats(&self, existing: &Bundle, store: &Store) -> bool {
        let has_same_files = existing.fields.digest == self.bundle.fields.digest;
        // Another release can compress the same files differently, and its upload then does not replace lost chunks.
        let is_usable =
            existing.fields.archive == self.bundle.fields.archive || has_files(&self.key, existing, store);
        has_same_files
            && is_usable
            && service_name::is_same(&existing.fields.service, &self.body.service)
            && !self.body.retry
    }

    fn start_rollout(
        &self,
        mut start: DeployStart,
        waves: Vec<Vec<NodeId>>,
        agent: &mut Agent,
        now: Instant,
    ) -> Result<DeployStart, RolloutError> {
        // The key and the node's connections may have changed during the survey.
        if value_stamp(&self.key, agent.engine.state()) != start.plan {
            return Err(RolloutError::PlanChanged);
        }
        require_synced(agent)?;
        self.require_no_conflict(agent)?;
        admit_plan(agent)?;
        let (plan, writes) = propose(self.proposal(waves), agent, now)?;
        let status = Status::initial(agent.engine.state(), plan, self.value());
        let rollout = start.rollout.insert(rollout_without_value(&status, &agent.engine, now));
        if self.body.dry_run {
            rollout.id.clear();
            return Ok(start);
        }
        self.claim_chunks(agent, now)?;
        for write in writes {
            apply_write(write, &mut agent.engine, now);
        }
        info!(target: LOG_TARGET, node = %agent.engine.id(), key = %self.key, rollout = %rollout.id, "started a deployment");
        Ok(start)
    }

    fn proposal(&self, waves: Vec<Vec<NodeId>>) -> Proposal {
        let transfer_time = transfer_limit(self.chunked.as_ref().map_or(0, ChunkedArchive::bytes));
        Proposal {
            key: self.key.clone(),
            value: self.value(),
            service: self.body.service.clone(),
            soak: self.bundle.soak(),
            deadline: DEADLINE_MAX.min(transfer_time + self.bundle.trial_limit() * waves.len() as u64),
            waves,
            allows_unchecked: self.body.unchecked,
            token: self.token_name.as_deref().unwrap_or_default().to_owned(),
            options: Options {
                starter: self.starter.clone(),
                warm_up: self.body.warm_up_ms.map(|_| self.bundle.warm_up()),
                repairs: self.body.repair,
                known_purge_us: None,
            },
        }
    }

    fn value(&self) -> Value {
        Value::Json(self.bundle.to_json().into())
    }
}
