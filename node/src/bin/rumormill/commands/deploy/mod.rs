//! `rumormill deploy`: compares and deploys directories, and shows the inventory.

mod directory;
mod status;
mod diff;
mod wait;
mod apply;

use crate::args::DeployCommand;

pub(crate) async fn run(command: DeployCommand) -> anyhow::Result<()> {
    match command {
        DeployCommand::Diff(args) => diff::run(&args).await,
        DeployCommand::Apply(args) => apply::run(&args).await,
        DeployCommand::Status { key, target } => status::print_inventory(key.as_deref(), &target).await,
        DeployCommand::Forget { key, node, target } => status::forget(&key, &node, &target).await,
    }
}
