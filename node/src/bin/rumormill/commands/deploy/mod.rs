//! `rumormill deploy`: compares, deploys and rolls back directories, and shows the inventory.

mod directory;
mod deployed;
mod status;
mod diff;
mod wait;
mod apply;
mod abort;
mod history;
mod rollback;

use crate::args::DeployCommand;

pub(crate) async fn run(command: DeployCommand) -> anyhow::Result<()> {
    match command {
        DeployCommand::Diff(args) => diff::run(&args).await,
        DeployCommand::Apply(args) => apply::run(&args).await,
        DeployCommand::Status { key, target } => status::print_inventory(key.as_deref(), &target).await,
        DeployCommand::History(args) => history::run(&args).await,
        DeployCommand::Abort { key, target } => abort::run(&key, &target).await,
        DeployCommand::Rollback(args) => rollback::run(&args).await,
        DeployCommand::Resume { key, stalled, target } => status::resume(&key, stalled, &target).await,
        DeployCommand::Forget { key, node, target } => status::forget(&key, &node, &target).await,
    }
}
