//! `rumormill rollout`: starts, shows and aborts staged rollouts. The nodes run a rollout without this command.

mod describe;
mod diff;
mod follow;
mod start;

use super::connect::{client, count, explain_rollout_error, print_json};
use crate::args::{RolloutCommand, Target};
use crate::support::output::print;

pub(crate) async fn run(command: RolloutCommand) -> anyhow::Result<()> {
    match command {
        RolloutCommand::Start(args) => start::run(&args).await,
        RolloutCommand::Status { key, follow, target } => status(&key, follow, &target).await,
        RolloutCommand::List(target) => list(&target).await,
        RolloutCommand::Abort { key, id, target } => abort(&key, id.as_deref(), &target).await,
    }
}

async fn status(key: &str, follows: bool, target: &Target) -> anyhow::Result<()> {
    let rollout = client(target)?.rollout(key).await.map_err(explain_rollout_error)?;
    if follows {
        return follow::run(rollout, target).await;
    }
    if target.json { print_json(&rollout) } else { print(&describe::status(&rollout)) }
}

async fn list(target: &Target) -> anyhow::Result<()> {
    let list = client(target)?.rollouts().await.map_err(explain_rollout_error)?;
    if target.json {
        return print_json(&list);
    }
    if list.omitted > 0 {
        eprintln!("note: the list omits {}", count(list.omitted, "older rollout"));
    }
    print(&describe::list(&list.rollouts))
}

async fn abort(key: &str, id: Option<&str>, target: &Target) -> anyhow::Result<()> {
    let rollout = client(target)?.abort_rollout(key, id).await.map_err(explain_rollout_error)?;
    if target.json {
        return print_json(&rollout);
    }
    print(&format!("aborted the rollout of {key}; its participants restore the stable value\n"))
}
