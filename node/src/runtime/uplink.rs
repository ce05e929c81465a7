//! Performs the dials of a leaf, and carries its messages.

use super::logic::{CallAgent, StoreCaller};
use crate::leaf_uplink::{LeafFile, dial_hub};
use bytes::Bytes;
use rumormill_agent::fleet::{ConnectionId, UplinkInput, UplinkOutput};
use rumormill_api::stopped::Stopped;
use rumormill_replica::net::connector::Connector;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::mpsc::{self, UnboundedReceiver, UnboundedSender};
use tokio::task::{AbortHandle, JoinSet};
use tokio_tungstenite::tungstenite::Error;

pub(crate) struct UplinkTask {
    pub(crate) file: LeafFile,
    pub(crate) connector: Connector,
    pub(crate) caller: StoreCaller,
}

/// The agent has at most three outstanding requests, which bounds the queues.
struct OpenConnection {
    frames: UnboundedSender<Bytes>,
    task: AbortHandle,
}

impl UplinkTask {
    /// Runs until the driver exits.
    pub(crate) async fn run(self, mut outputs: UnboundedReceiver<UplinkOutput>) {
        let shared = Arc::new(self);
        let mut connections: BTreeMap<ConnectionId, OpenConnection> = BTreeMap::new();
        let mut tasks = JoinSet::new();
        while let Some(output) = outputs.recv().await {
            match output {
                UplinkOutput::Dial { connection, hub } => {
                    let (frames, queue) = mpsc::unbounded_channel();
                    let task = tasks.spawn(shared.clone().run_connection(connection, hub, queue));
                    connections.insert(connection, OpenConnection { frames, task });
                }
                UplinkOutput::Send { connection, frame } => {
                    // The send fails only if the task has reported the end of the connection.
                    let _ = connections.get(&connection).map(|open| open.frames.send(frame));
                }
                UplinkOutput::Close { connection } => {
                    if let Some(open) = connections.remove(&connection) {
                        open.task.abort();
                    }
                }
            }
            while tasks.try_join_next().is_some() {}
            connections.retain(|_, open| !open.task.is_finished());
        }
    }

    async fn run_connection(
        self: Arc<Self>,
        id: ConnectionId,
        hub: usize,
        mut queue: UnboundedReceiver<Bytes>,
    ) -> Result<(), Stopped> {
        let (url, _) = &self.file.hubs[hub];
        let report = |input| self.caller.call_agent(move |agent, now| agent.handle_uplink(id, input, now));
        let mut connection = match dial_hub(&self.file, hub, &self.connector).await {
            Ok(connection) => connection,
            Err(error) => return report(UplinkInput::Down(format!("{url}: {error}"))).await,
        };
        report(UplinkInput::Up).await?;
        let error = loop {
            tokio::select! {
                Some(frame) = queue.recv() => if let Err(error) = connection.send(frame).await {
                    break error;
                },
                received = connection.receive() => match received {
                    Ok(frame) => report(UplinkInput::Received(frame)).await?,
                    Err(error) => break error,
                },
            }
        };
        let cause = match error {
            Error::Io(error) if error.kind() != std::io::ErrorKind::UnexpectedEof => error.to_string(),
            _ => "the connection was closed".to_owned(),
        };
        report(UplinkInput::Down(format!("{url}: {cause}"))).await
    }
}
