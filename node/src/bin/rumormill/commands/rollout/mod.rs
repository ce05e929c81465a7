//! `rumormill rollout`: starts, shows and aborts staged rollouts. The nodes run a rollout without this command.

pub(super) mod describe;
mod diff;
pub(super) mod follow;
mod start;

use crate::args::{RolloutCommand, TargetNode};
use crate::support::connect::{client, count_with_noun, explain_client_error, print_json};
use crate::support::output::print;
use rumormill_api::rollouts::RolloutView;
use rumormill_api::shell::operand;

pub(crate) async fn run(command: RolloutCommand) -> anyhow::Result<()> {
    match command {
        RolloutCommand::Start(args) => start::run(&args).await,
        RolloutCommand::Status { key, follow, target } => print_rollout_status(&key, follow, &target).await,
        RolloutCommand::List(target) => print_rollouts(&target).await,
        RolloutCommand::Abort { key, id, target } => abort_rollout(&key, id.as_deref(), &target).await,
    }
}

async fn print_rollout_status(key: &str, follows: bool, target: &TargetNode) -> anyhow::Result<()> {
    let rollout = client(target)?.rollout(key).await.map_err(explain_client_error)?;
    if follows {
        return follow::print_progress_until_end(rollout, target).await;
    }
    if target.json { print_json(&rollout) } else { print(&describe::format_status(&rollout)) }
}

async fn print_rollouts(target: &TargetNode) -> anyhow::Result<()> {
    let list = client(target)?.rollouts().await.map_err(explain_client_error)?;
    if target.json {
        return print_json(&list);
    }
    if list.omitted > 0 {
        eprintln!("note: the list omits {}", count_with_noun(list.omitted, "older rollout"));
    }
    print(&describe::format_list(&list.rollouts))
}

async fn abort_rollout(key: &str, id: Option<&str>, target: &TargetNode) -> anyhow::Result<()> {
    let rollout = client(target)?.abort_rollout(key, id).await.map_err(explain_client_error)?;
    report_abort(&rollout, target)
}

/// Prints the response to an abort. Fails if the abort is unconfirmed.
pub(super) fn report_abort(rollout: &RolloutView, target: &TargetNode) -> anyhow::Result<()> {
    let key = &rollout.key;
    if target.json {
        print_json(rollout)?;
    }
    anyhow::ensure!(
        rollout.abort_confirmed == Some(true),
        "aborted the rollout of {key} on this node, but no other node has confirmed the abort, so the rollout may continue \
         and commit; run `rumormill rollout abort {argument}` on another node",
        argument = operand(&key)
    );
    if target.json {
        return Ok(());
    }
    print(&format!("aborted the rollout of {key}; its participants restore the stable value\n"))
}
