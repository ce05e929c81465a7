//! `rumormill demo --manual`: step-by-step gossip. Each input line, typed or piped, makes one node send to
//! one peer.

use super::in_process::node_specs;
use crate::args::DemoArgs;
use crate::os::signals;
use crate::server::start_error;
use crate::support::output;
use anyhow::Context;
use rumormill_core::{Event, MessageKind, NodeId};
use rumormill_node::manual::{Exchange, Heard, ManualCluster};
use std::io::{Write, stdout};
use tokio::io::{AsyncBufReadExt, BufReader};

const HELP: &str = "\
Enter        the next node sends its state to a random peer
text Enter   the next node sets its string to the text, then sends
q Enter      quit
";

pub(crate) async fn run(args: DemoArgs) -> anyhow::Result<()> {
    let specs = node_specs(&args)?;
    let named = specs.iter().map(|spec| Ok((NodeId::new(&spec.name)?, spec.listen)));
    let named = named.collect::<anyhow::Result<Vec<_>>>()?;
    let mut cluster = ManualCluster::start(&named).await.map_err(start_error::explain)?;
    let rows: Vec<_> =
        cluster.nodes().map(|(id, listen)| [id.to_string(), format!("ws://{listen}/gossip")]).collect();
    print!("{}", output::table(["NODE", "GOSSIP"], &rows));
    println!(
        "\nEach node stores one string, initially empty. Nothing is sent until you press Enter.\n{HELP}"
    );
    let outcome = tokio::select! {
        outcome = prompt_loop(&mut cluster) => outcome,
        () = signals::wait_for_termination() => Ok(()),
    };
    cluster.shutdown().await;
    outcome
}

async fn prompt_loop(cluster: &mut ManualCluster) -> anyhow::Result<()> {
    let names: Vec<NodeId> = cluster.nodes().map(|(id, _)| id.clone()).collect();
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    for turn in 0.. {
        let at = turn % names.len();
        print!("{}'s turn> ", names[at]);
        // The prompt is optional, so ignore errors.
        let _ = stdout().flush();
        let Some(line) = lines.next_line().await.context("failed to read stdin")? else {
            println!();
            return Ok(());
        };
        let text = line.trim();
        if text == "q" {
            return Ok(());
        }
        if !text.is_empty() {
            match cluster.set(at, text).await? {
                Ok(()) => println!("  {} sets its string to {text:?}", names[at]),
                Err(error) => println!("  {error}; nothing was set"),
            }
        }
        match cluster.send(at).await? {
            Some(exchange) => print_exchange(&names[at], &exchange),
            None => println!("  {} has no peer to send to", names[at]),
        }
        let values = cluster.values().await?;
        let line: Vec<String> =
            names.iter().zip(values).map(|(name, value)| format!("{name} {value:?}")).collect();
        println!("  now: {}", line.join("  "));
    }
    Ok(())
}

fn print_exchange(from: &NodeId, exchange: &Exchange) {
    println!("  {from} sends to {}, chosen at random", exchange.peer);
    for step in &exchange.steps {
        if let Some(line) = describe_step(step) {
            println!("    {line}");
        }
    }
    let sent = |wanted| {
        exchange.steps.iter().any(|step| matches!(step.event, Event::Sent { kind, .. } if kind == wanted))
    };
    if exchange.complete && sent(MessageKind::Digest) && !sent(MessageKind::Delta) {
        println!("    {} is already ahead; {from} only pushes, so it receives no update", exchange.peer);
    }
    if !exchange.complete {
        println!("    the exchange did not complete; try again");
    }
}

fn describe_step(Heard { node, event, value }: &Heard) -> Option<String> {
    Some(match event {
        Event::Sent { to: Some(to), kind, bytes, cause, .. } => {
            format!("{node} -> {to}  {kind}, {bytes} bytes, cause: {}", cause.as_str())
        }
        Event::Sent { to: None, bytes, .. } => {
            format!("{node} sends a handshake on a new connection, {bytes} bytes")
        }
        Event::Received { from, kind, news: true, .. } if kind.is_payload() => {
            format!("{node} merges the state from {from}: its string is now {value:?}")
        }
        Event::Received { from, kind, .. } if kind.is_payload() => {
            format!("{node} merges the state from {from}: no change")
        }
        Event::LinkUp { peer, dialed: true } => format!("{node} connected to {peer}"),
        Event::LinkDown { peer, reason, .. } => {
            let peer = peer.as_ref().map_or("a node", NodeId::as_str);
            format!("{node} lost its connection to {peer}: {reason}")
        }
        _ => return None,
    })
}
