//! The `limit` parameter and the problems that the routes of the history and of revisions share.

use crate::history::HistoryError;
use crate::http::problem::{Failure, problem, unmapped_error};
use axum::http::StatusCode;
use serde::Deserialize;
use utoipa::IntoParams;

/// Maximum value of the `limit` parameter.
const LIMIT_MAX: u32 = 1_000;

/// Default value of the `limit` parameter.
const LIMIT_DEFAULT: u32 = 100;

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(in crate::http) struct HistoryQuery {
    /// Maximum number of versions. The default is 100.
    #[param(minimum = 1, maximum = 1_000)]
    pub(in crate::http) limit: Option<u32>,
}

pub(in crate::http) fn validate_limit(limit: Option<u32>) -> Result<usize, Failure> {
    match limit.unwrap_or(LIMIT_DEFAULT) {
        limit @ 1..=LIMIT_MAX => Ok(limit as usize),
        _ => {
            let detail = format!("limit must be 1 to {LIMIT_MAX}");
            Err(problem(StatusCode::BAD_REQUEST, "invalid-query", "Invalid query", detail))
        }
    }
}

pub(in crate::http) fn history_failure(error: HistoryError) -> Failure {
    let detail = error.to_string();
    let usable = error.usable_times().unwrap_or_default();
    let reason = match error {
        HistoryError::Unrecorded { .. } => Some("unrecorded"),
        HistoryError::AmbiguousTime { .. } => Some("ambiguous-time"),
        HistoryError::Gap { .. } => Some("evicted"),
        HistoryError::Behind { .. } => Some("behind"),
        _ => None,
    };
    #[warn(clippy::wildcard_enum_match_arm)]
    let (status, kind, title) = match error {
        HistoryError::Change(error) => return error.into(),
        HistoryError::Disabled => (StatusCode::CONFLICT, "history-disabled", "History is disabled"),
        HistoryError::NoSuchVersion { .. } | HistoryError::NoEarlierRevision { .. } => {
            (StatusCode::NOT_FOUND, "no-such-version", "No such version")
        }
        HistoryError::PlanChanged => (StatusCode::CONFLICT, "plan-changed", "Keys have changed"),
        HistoryError::RolloutStopped { .. } | HistoryError::Repaired { .. } => {
            (StatusCode::CONFLICT, "rollout-ended", "The rollout has ended")
        }
        HistoryError::Interrupted { .. } => {
            (StatusCode::CONFLICT, "rollback-interrupted", "Rollback interrupted")
        }
        HistoryError::NotRegister { .. } => (StatusCode::CONFLICT, "wrong-kind", "Wrong kind of value"),
        HistoryError::TooOld { .. } => (StatusCode::CONFLICT, "history-too-short", "History is too short"),
        HistoryError::InvalidPrefix { .. } => (StatusCode::BAD_REQUEST, "invalid-query", "Invalid query"),
        HistoryError::PurgeNotSaved { .. } => {
            (StatusCode::INSUFFICIENT_STORAGE, "purge-not-saved", "Purge is not on disk")
        }
        HistoryError::PreviousUnknown { .. }
        | HistoryError::RevisionUnknown { .. }
        | HistoryError::TargetStopped { .. }
        | HistoryError::Unrecorded { .. }
        | HistoryError::AmbiguousTime { .. }
        | HistoryError::Behind { .. }
        | HistoryError::PreviousHadTtl { .. }
        | HistoryError::Gap { .. }
        | HistoryError::NotSynced => (StatusCode::CONFLICT, "history-incomplete", "History is incomplete"),
        _ => return unmapped_error(detail),
    };
    problem(status, kind, title, detail).with_reason(reason).with_usable_rollback_times(usable)
}
