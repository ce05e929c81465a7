//! Converts the state of rollouts to the types of the API.

use rumormill_api::exact::Json;
use rumormill_api::rollouts::{
    FailureView, ParticipantState, ParticipantView, RolloutState, RolloutView, StagedValue,
};
use rumormill_core::store::Value;
use rumormill_core::{Duration, Engine, Instant, NodeId, Store};
use rumormill_rollout::{
    Cause, Circumstance, Failure, INCIDENT_SPAN, REPORT_RETENTION, Report, Stage, Staged, Status,
    failed_value, running_generation,
};

/// How long a commit that won against a failure is an incident. The two meet only when their partition has healed.
const CONTESTED_COMMIT_SPAN: Duration = Duration::from_secs(24 * 3_600);

/// Describes a rollout as this node sees it.
pub(crate) fn rollout_view(status: &Status, engine: &Engine<Store>, now: Instant) -> RolloutView {
    let mut view = rollout_without_value(status, engine, now);
    if status.is_running() {
        view.value = status.value.as_ref().map(|value| Json(value.to_raw()));
    } else if view.state == RolloutState::Failed {
        // The plan has the value until a node closes it.
        let value = status.value.clone().or_else(|| failed_value(engine.state(), &status.plan.key));
        view.binary = matches!(value, Some(Value::Bytes(_)));
        view.failed_value = value.map(|value| Json(value.to_raw()));
    }
    view
}

/// Describes a rollout for a list.
pub(crate) fn rollout_without_value(status: &Status, engine: &Engine<Store>, now: Instant) -> RolloutView {
    let unix = engine.state().unix(now);
    let plan = &status.plan;
    let mut view = RolloutView::default();
    view.id = plan.id.to_string();
    view.key = plan.key.to_string();
    view.service.clone_from(&plan.service);
    view.state = state(status);
    view.binary = status.is_running() && matches!(status.value, Some(Value::Bytes(_)));
    view.token.clone_from(&plan.token);
    view.started_us = plan.id.stamp.0;
    let failed_at = status.failure.as_ref().map(|failure| failure.at);
    view.ended_us = status.committed_at.or(failed_at).map(Instant::as_micros);
    view.soak_ms = plan.soak.as_millis();
    view.deadline_ms = plan.deadline.as_millis();
    view.unchecked = plan.allows_unchecked;
    view.warm_up_ms = plan.options.warm_up.map(Duration::as_millis);
    view.repair = plan.options.repairs;
    for wave in &plan.waves {
        view.waves.push(wave.iter().map(|node| participant(status, node, engine, unix)).collect());
    }
    view.failure = status.outcome(unix).failure.as_ref().map(failure);
    if view.state == RolloutState::Failed && has_recent_failure(status, unix) {
        view.fingerprint = Some(plan.target.fingerprint);
    }
    view.is_incident = is_incident(status, unix);
    view
}

pub(super) fn state(status: &Status) -> RolloutState {
    match status.stage() {
        Stage::Live | Stage::AwaitingBase => RolloutState::Running,
        Stage::Committed => RolloutState::Committed,
        Stage::Stopped(Cause::Abort) => RolloutState::Aborted,
        Stage::Stopped(Cause::Write) => RolloutState::Cancelled,
        Stage::Stopped(_) => RolloutState::Failed,
    }
}

pub(super) fn staged_value(staged: &Staged<'_>, now: Instant) -> StagedValue {
    let Staged { plan, value, expires_at, .. } = *staged;
    let remaining_ms = expires_at.since(now).as_millis();
    let mut view =
        StagedValue::new(plan.id.to_string(), plan.key.to_string(), Json(value.to_raw()), remaining_ms);
    view.binary = matches!(value, Value::Bytes(_));
    view.repair = plan.options.repairs;
    view
}

pub(super) fn is_incident(status: &Status, unix: Instant) -> bool {
    let is_committed = status.stage() == Stage::Committed;
    let final_version = if is_committed { status.plan.target } else { status.plan.base };
    status.current == Some(final_version) && has_recent_failure(status, unix)
}

/// Returns `true` if the rollout is an incident unless its key has been written since.
pub(super) fn has_recent_failure(status: &Status, unix: Instant) -> bool {
    let Some(failure) = &status.failure else { return false };
    let span = match state(status) {
        // Every node that is cut off records a missed deadline, which is no evidence against the value.
        RolloutState::Committed if failure.cause != Cause::Deadline => CONTESTED_COMMIT_SPAN,
        RolloutState::Committed | RolloutState::Failed => INCIDENT_SPAN,
        _ => return false,
    };
    let ended_at = status.committed_at.unwrap_or_default().max(failure.at);
    unix < ended_at + span
}

fn participant(status: &Status, node: &NodeId, engine: &Engine<Store>, unix: Instant) -> ParticipantView {
    let reports_expire_at = status.plan.deadline_at() + REPORT_RETENTION;
    let own_failure = status.failure.as_ref().filter(|failure| failure.node.as_ref() == Some(node));
    let mut view = ParticipantView::default();
    view.node = node.to_string();
    view.state = match status.reports.get(node) {
        Some(Report::Failed(_)) => ParticipantState::Failed,
        _ if own_failure.is_some_and(|failure| failure.cause != Cause::Deadline) => ParticipantState::Failed,
        _ if status.stage() == Stage::Committed => ParticipantState::Passed,
        Some(Report::Passed) => ParticipantState::Passed,
        Some(Report::Started) => ParticipantState::Started,
        None if unix < reports_expire_at => ParticipantState::Waiting,
        None => ParticipantState::Unknown,
    };
    if status.is_running() {
        let running = running_generation(engine, node);
        view.is_down = running.is_none() || status.has_lost(node, running, engine.state());
    }
    view
}

fn failure(failure: &Failure) -> FailureView {
    let node = failure.node.as_ref().map_or("a participant", NodeId::as_str);
    let (cause, detail) = match failure.cause {
        Cause::Check => ("check", format!("the health check failed on {node}")),
        Cause::Command => ("command", format!("a consumer on {node} could not apply the value")),
        Cause::Consumer => {
            ("consumer", format!("a consumer on {node} stopped, started or removed the value"))
        }
        Cause::Restart => ("restart", format!("{node} restarted after it had started the rollout")),
        Cause::Disk => ("disk", format!("{node} could not record the start on its disk")),
        Cause::Deadline if failure.node.is_none() => {
            ("deadline", "the deadline expired before the commit".to_owned())
        }
        Cause::Deadline => ("deadline", format!("{node} had not passed when the deadline expired")),
        Cause::Abort if failure.output.is_empty() => ("abort", "an operator aborted the rollout".to_owned()),
        Cause::Abort => ("abort", format!("the token '{}' aborted the rollout", failure.output)),
        Cause::Write => ("write", "a client wrote or deleted the key".to_owned()),
    };
    let mut view = FailureView::default();
    view.node = failure.node.as_ref().map(NodeId::to_string);
    view.cause = cause.to_owned();
    view.detail = match failure.circumstance {
        Some(Circumstance::ParticipantLost) => {
            format!("{node} had received the value, and was down or unreachable when the deadline expired")
        }
        Some(Circumstance::TokenRevoked) => "the token that started the rollout was revoked".to_owned(),
        Some(Circumstance::ConcurrentRollout) => {
            "a rollout of another key started for the service at the same time; start this one again"
                .to_owned()
        }
        None => detail,
    };
    if failure.cause != Cause::Abort {
        view.output.clone_from(&failure.output);
    }
    view
}
