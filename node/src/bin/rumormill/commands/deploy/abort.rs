//! `rumormill deploy abort`: aborts the rollout in which the canaries test a bundle.

use crate::args::TargetNode;
use crate::commands::rollout::report_abort;
use crate::support::connect::{client, explain_client_error};
use hyper::StatusCode;
use rumormill_api::shell::operand;
use rumormill_node::client::ClientError;

pub(super) async fn run(key: &str, target: &TargetNode) -> anyhow::Result<()> {
    let response = client(target)?.abort_rollout(key, None).await;
    let rollout = response.map_err(|error| explain_abort_error(error, key))?;
    report_abort(&rollout, target)
}

fn explain_abort_error(mut error: ClientError, key: &str) -> anyhow::Error {
    let has_no_canaries = matches!(error.status(), Some(StatusCode::NOT_FOUND | StatusCode::CONFLICT));
    if has_no_canaries && let ClientError::Refused(problem) = &mut error {
        problem.detail = format!(
            "no canary is testing a bundle of '{key}'; to undo a committed deployment, run `rumormill deploy rollback {}`",
            operand(&key)
        );
    }
    explain_client_error(error)
}
