//! Waiting for other nodes: a write that was made here is asked for at other members, by their API, until enough of them
//! say that they have it.

use super::peers;
use crate::handle::{NodeHandle, Stopped};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use rumormill_api::{Role, SeenView};
use rumormill_core::{NodeId, Status, Writer};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};

/// Most nodes that a write can wait for. A guess: each is asked, again and again.
pub(super) const ACKS_MAX: u32 = 16;

/// How long a write waits for them.
const PATIENCE: Duration = Duration::from_secs(2);

/// How soon a node that does not have a write is asked again. A guess: a few times what a write takes to arrive.
const ASK_AGAIN: Duration = Duration::from_millis(20);

/// How many more nodes are asked than are needed, for some may be slow. A guess.
const SPARE: usize = 2;

/// How many other nodes say that they have all that this node has written by now. Comes back when they are as many as
/// wanted, or after two seconds.
pub(super) async fn wait(node: &NodeHandle, wanted: u32) -> Result<u32, Stopped> {
    let until = Instant::now() + PATIENCE;
    let (writer, writes, mut others) = node
        .call(|driver| {
            let engine = &driver.engine;
            let others = engine.members().iter().filter(|member| {
                member.status == Status::Alive && member.address.is_some() && member.id != *engine.id()
            });
            let others: Vec<NodeId> = others.map(|member| member.id.clone()).collect();
            (engine.state().writer().clone(), engine.state().sequence(), others)
        })
        .await?;
    // Others each time, so that none has all the questions.
    let first = writes as usize % others.len().max(1);
    others.rotate_left(first);
    others.truncate(wanted as usize + SPARE);
    let mut asked: FuturesUnordered<_> =
        others.iter().map(|other| has(node, other, &writer, writes)).collect();
    let mut reached = 0;
    while reached < wanted
        && let Ok(Some(has_all)) = timeout_at(until, asked.next()).await
    {
        reached += u32::from(has_all);
    }
    Ok(reached)
}

/// Comes back when another node has all these writes, or if it cannot be asked.
async fn has(node: &NodeHandle, other: &NodeId, writer: &Writer, writes: u32) -> bool {
    let Ok(client) = peers::client(node, other, Role::Read).await else { return false };
    let path = format!("seen/{}/{}", writer.node, writer.generation.0);
    loop {
        if let Ok(SeenView { writes: seen }) = client.get(&path).await
            && seen >= writes
        {
            return true;
        }
        sleep(ASK_AGAIN).await;
    }
}
