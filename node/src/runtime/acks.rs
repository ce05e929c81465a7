//! Delivers the results of waits for acknowledgements to the tasks that started them.

use rumormill_core::engine::AckId;
use std::collections::HashMap;
use tokio::sync::oneshot;

/// The receivers of the results. The engine ends every wait, so no entry remains for long.
#[derive(Default)]
pub(crate) struct AckReceivers(HashMap<AckId, oneshot::Sender<u32>>);

impl AckReceivers {
    /// Returns a receiver for the result of a wait.
    pub(crate) fn subscribe(&mut self, id: AckId) -> oneshot::Receiver<u32> {
        let (sender, receiver) = oneshot::channel();
        self.0.insert(id, sender);
        receiver
    }

    /// Passes the result of a wait to its receiver, unless that has been dropped.
    pub(crate) fn deliver(&mut self, id: AckId, acks: u32) {
        if let Some(receiver) = self.0.remove(&id) {
            let _ = receiver.send(acks);
        }
    }
}
