//! Write acknowledgements. After a local write, this module polls the HTTP API of other members until enough
//! of them have received it.

use super::peers;
use crate::handle::{NodeHandle, Stopped};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use rumormill_api::{Role, SeenView};
use rumormill_core::{NodeId, Status, Writer};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};

/// Maximum number of acknowledgements that a write can wait for. The limit is low because each node is polled
/// repeatedly.
pub(super) const ACKS_MAX: u32 = 16;

/// Time limit for collecting acknowledgements.
const ACKS_TIMEOUT: Duration = Duration::from_secs(2);

/// Polling interval for a node that does not have the write yet. It is a few times the usual propagation
/// delay.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Number of additional nodes to poll, in case some are slow.
const SPARE: usize = 2;

/// Returns the number of other nodes that confirm having all of this node's writes so far. Returns as soon as
/// `wanted` nodes have confirmed, or after [`ACKS_TIMEOUT`].
pub(super) async fn wait(node: &NodeHandle, wanted: u32) -> Result<u32, Stopped> {
    let until = Instant::now() + ACKS_TIMEOUT;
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
    // Rotate the selection to spread the polling load.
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

/// Polls `other` until it has the first `writes` writes of `writer`. Returns `false` if no client can be
/// created for it.
async fn has(node: &NodeHandle, other: &NodeId, writer: &Writer, writes: u32) -> bool {
    let Ok(client) = peers::client(node, other, Role::Read).await else { return false };
    let path = format!("seen/{}/{}", writer.node, writer.generation.0);
    loop {
        if let Ok(SeenView { writes: seen }) = client.get(&path).await
            && seen >= writes
        {
            return true;
        }
        sleep(POLL_INTERVAL).await;
    }
}
