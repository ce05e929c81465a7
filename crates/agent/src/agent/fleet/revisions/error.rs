//! The errors of `deploy history` and `deploy rollback`.

use crate::history::{HistoryError, command_arguments};
use crate::keys::write::ChangeError;
use rumormill_api::stopped::Stopped;

/// The reason that the revisions of a key were not listed or rolled back.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum RevisionError {
    #[error("this node has no bundle of '{key}' in its history; check the key's name, or use another node")]
    NoBundle { key: String },
    #[error(
        "this node has no revision '{revision}' of '{key}'; select one from `rumormill deploy history`, or use another node"
    )]
    NoSuchRevision { key: String, revision: String },
    #[error(
        "the revision '{revision}' of '{key}' names bundles with different files; pass one of their versions to the field `to`, \
         newest first: {}",
        .versions.join(", ")
    )]
    Ambiguous { key: String, revision: String, versions: Vec<String> },
    #[error(
        "nothing was changed: the latest deployment of '{key}' ended without a commit, so there is nothing to undo; {}",
        describe_older_version(.key, .older_version.as_deref())
    )]
    RolloutStopped { key: String, older_version: Option<String> },
    #[error(
        "nothing was changed: the previous bundle of '{key}' was broken, and a deployment has repaired it; {}",
        describe_older_version(.key, .older_version.as_deref())
    )]
    Repaired { key: String, older_version: Option<String> },
    #[error(
        "the key, its rollout or the hand edits have changed since the preview; review the rollback again"
    )]
    PlanChanged,
    #[error(transparent)]
    History(#[from] HistoryError),
}

fn describe_older_version(key: &str, version: Option<&str>) -> String {
    match version {
        Some(version) => format!(
            "to restore the previous revision anyway, run `rumormill deploy rollback {}`",
            command_arguments(key, version)
        ),
        None => "this node does not know an earlier revision".to_owned(),
    }
}

impl From<ChangeError> for RevisionError {
    fn from(error: ChangeError) -> Self {
        Self::History(error.into())
    }
}

impl From<Stopped> for RevisionError {
    fn from(error: Stopped) -> Self {
        Self::History(error.into())
    }
}
