//! Delivers the engine's acknowledgement events to the tasks that wait for them.

use rumormill_core::engine::{AckEvent, AckId};
use rumormill_core::{NodeId, Writer};
use std::collections::HashMap;
use tokio::sync::{mpsc, oneshot};

/// A request to find out when `peer` has the writes of `writer` up to `sequence`.
pub(crate) struct AckQuery {
    pub(crate) peer: NodeId,
    pub(crate) writer: Writer,
    pub(crate) sequence: u32,
}

/// The receivers of acknowledgement events. The engine ends every wait, so no entry remains for long.
#[derive(Default)]
pub(crate) struct AckReceivers {
    waiters: HashMap<AckId, oneshot::Sender<u32>>,
    queries: Option<mpsc::UnboundedSender<AckQuery>>,
}

impl AckReceivers {
    /// Returns a receiver for the result of a wait.
    pub(crate) fn subscribe(&mut self, id: AckId) -> oneshot::Receiver<u32> {
        let (sender, receiver) = oneshot::channel();
        self.waiters.insert(id, sender);
        receiver
    }

    /// Returns the receiver of all queries.
    pub(crate) fn subscribe_to_queries(&mut self) -> mpsc::UnboundedReceiver<AckQuery> {
        let (sender, receiver) = mpsc::unbounded_channel();
        self.queries = Some(sender);
        receiver
    }

    /// Passes an event to its receiver, unless that has been dropped.
    pub(crate) fn deliver(&mut self, event: AckEvent) {
        match event {
            AckEvent::Done { id, acks, .. } => {
                let _ = self.waiters.remove(&id).map(|caller| caller.send(acks));
            }
            AckEvent::Query { peer, writer, sequence, .. } => {
                let _ =
                    self.queries.as_ref().map(|queries| queries.send(AckQuery { peer, writer, sequence }));
            }
            _ => {}
        }
    }
}
