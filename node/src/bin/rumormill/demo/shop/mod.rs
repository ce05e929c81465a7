//! `rumormill demo --scenario shop`: five machines, each with a node and a small web shop, that a visitor breaks and repairs
//! from the dashboard.

mod website;
mod machine;
mod fleet;

use super::actions::next_request;
use super::in_process::{announce_dashboard, configure, print_nodes};
use crate::args::DemoArgs;
use crate::os::signals;
use crate::support::exit::ExitError;
use fleet::Fleet;
use rumormill_agent::observe::demo::Director;
use rumormill_api::demo::DemoKind;
use rumormill_api::demo::shop::MACHINE_COUNT;
use rumormill_node::http::DemoRequest;
use tokio::sync::mpsc;

pub(crate) async fn run(args: DemoArgs) -> anyhow::Result<()> {
    if usize::from(args.nodes) != MACHINE_COUNT || args.process_per_node {
        let message = "--scenario shop runs five nodes in one process; remove --nodes and --processes";
        return Err(ExitError::usage(message.to_owned()));
    }
    let mut cluster = configure(&args)?;
    let requests = cluster.add_controls(DemoKind::Shop);
    let mut fleet = Fleet::new(cluster);
    let outcome = tokio::select! {
        () = signals::wait_for_termination() => Ok(()),
        outcome = start_and_serve(&args, &mut fleet, requests) => outcome,
    };
    if outcome.is_ok() {
        println!("stopping");
    }
    fleet.crash_all_except(None).await;
    outcome
}

async fn start_and_serve(
    args: &DemoArgs,
    fleet: &mut Fleet,
    mut requests: mpsc::Receiver<DemoRequest>,
) -> anyhow::Result<()> {
    fleet.start().await?;
    print_nodes(&fleet.cluster.specs, |_| std::process::id());
    fleet.print_endpoints();
    announce_dashboard(args, &fleet.cluster.specs, fleet.cluster.keys.as_ref()).await?;
    let mut director = Director::default();
    while let Some(request) = next_request(&mut requests, &mut director, fleet).await {
        let DemoRequest { action, arguments, node, response } = request;
        let outcome = fleet.perform(&mut director, action, arguments, &node).await;
        director.publish(fleet).await;
        // The client may have disconnected.
        let _ = response.send(outcome.map_err(Into::into));
    }
    Ok(())
}
