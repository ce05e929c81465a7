//! Follows the changes of a replica's member list.

use super::logic::{ReplicaLogic, SendState};
use crate::driver::DriverHandle;
use rumormill_api::MemberEvent;
use rumormill_api::stopped::Stopped;
use rumormill_core::{Incarnation, NodeId, Status};
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use tokio::sync::watch;

/// The result of [`Replica::member_events`](super::Replica::member_events).
///
/// If a member changes faster than the events are read, intermediate states are skipped, but the latest one is always delivered.
pub struct MemberEvents<S: SendState> {
    driver: DriverHandle<ReplicaLogic<S>>,
    changes: watch::Receiver<()>,
    known: BTreeMap<NodeId, (Status, Incarnation)>,
    pending: VecDeque<MemberEvent>,
}

impl<S: SendState> MemberEvents<S> {
    pub(super) async fn start(driver: DriverHandle<ReplicaLogic<S>>) -> Result<Self, Stopped> {
        let changes = driver.call(|driver| driver.logic.member_changes.subscribe()).await.ok_or(Stopped)?;
        let mut events = Self { driver, changes, known: BTreeMap::new(), pending: VecDeque::new() };
        events.read_members().await.ok_or(Stopped)?;
        events.pending.clear();
        Ok(events)
    }

    /// Waits for the next event. Returns `None` when the replica has stopped. This is cancel safe.
    pub async fn next(&mut self) -> Option<MemberEvent> {
        while self.pending.is_empty() {
            // The change counts as seen only once the list has been read.
            let mut changes = self.changes.clone();
            changes.changed().await.ok()?;
            self.read_members().await?;
            self.changes = changes;
        }
        self.pending.pop_front()
    }

    async fn read_members(&mut self) -> Option<()> {
        let read = self.driver.call(|driver| {
            let members = driver.engine().members().iter();
            let members = members.map(|member| (member.id.clone(), (member.status, member.incarnation)));
            (members.collect::<BTreeMap<_, _>>(), driver.clock.unix_now().as_micros())
        });
        let (members, at_us) = read.await?;
        for (id, &(status, incarnation)) in &members {
            let was = self.known.get(id).copied();
            if was != Some((status, incarnation)) {
                let was = was.map(|(status, _)| status);
                self.pending.push_back(MemberEvent { at_us, id: id.clone(), incarnation, status, was });
            }
        }
        self.known = members;
        Some(())
    }
}

impl<S: SendState> fmt::Debug for MemberEvents<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MemberEvents").finish_non_exhaustive()
    }
}
