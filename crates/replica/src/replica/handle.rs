//! The handle of a running replica.

use super::error::{LeaveError, SyncError, WriteError};
use super::logic::{ReplicaLogic, SendState};
use super::members::MemberEvents;
use super::snapshot::Snapshot;
use crate::driver::{Driver, DriverHandle, ExitReason, LEAVE_MAX, LEAVE_POLL_INTERVAL};
use crate::http::auth::authentication::Authenticator;
use rumormill_api::stopped::Stopped;
use rumormill_api::{MemberView, views};
use rumormill_core::engine::Stats;
use rumormill_core::{Address, Instant, Merged, NodeId, Status};
use std::convert::Infallible;
use std::fmt;
use std::net::SocketAddr;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout, timeout_at};

/// How long after the start a read waits for the first sync. It exceeds the 10 s for which a restored replica waits for a peer.
const STARTUP_WAIT: Duration = Duration::from_secs(15);

/// Time for which the other seeds can still accept a replica that one seed has rejected.
const REJECTION_WAIT: Duration = Duration::from_secs(1);

/// One copy of an application's state, which gossips with the others. Start one with [`Replica::builder`].
///
/// Clones refer to the same replica, which runs until [`shutdown`](Self::shutdown). The closures of its methods run on the replica's
/// task, so they must not block, and must own their data (`move`).
pub struct Replica<S: SendState> {
    pub(crate) driver: DriverHandle<ReplicaLogic<S>>,
    pub(super) shared: Arc<Shared>,
}

pub(super) struct Shared {
    pub(super) id: NodeId,
    pub(super) address: Address,
    pub(super) local_addr: SocketAddr,
    pub(super) started_at: tokio::time::Instant,
    pub(super) is_synced: watch::Receiver<bool>,
    pub(super) state_changes: watch::Receiver<()>,
    pub(super) authenticator: Authenticator,
    /// The server has a receiver until it has released its port.
    pub(super) server_guard: watch::Sender<()>,
}

/// The result of [`Replica::changes`].
#[derive(Debug)]
pub struct Changes(watch::Receiver<()>);

impl Changes {
    /// Waits until the state has changed since the previous call, or since [`Replica::changes`]. Several changes can count as one.
    /// This is cancel safe.
    ///
    /// # Errors
    /// Fails if the replica has stopped.
    pub async fn changed(&mut self) -> Result<(), Stopped> {
        self.0.changed().await.map_err(|_| Stopped)
    }
}

impl<S: SendState> Replica<S> {
    /// Returns the replica's name.
    pub fn id(&self) -> &NodeId {
        &self.shared.id
    }

    /// Returns the address that the replica advertises to its peers.
    pub fn address(&self) -> &Address {
        &self.shared.address
    }

    /// Returns the address and the port on which the replica listens.
    pub fn local_addr(&self) -> SocketAddr {
        self.shared.local_addr
    }

    /// Returns a URL that other replicas can [join](super::ReplicaBuilder::join).
    pub fn url(&self) -> String {
        self.address().to_string()
    }

    /// Changes the state, and broadcasts the [news](Merged::news) that `write` returns. It also receives the current time.
    ///
    /// This waits neither for the first sync nor for a peer. A panic in `write` stops the replica, because the state may be inconsistent.
    ///
    /// # Errors
    /// Fails if the replica is leaving, has left or has stopped.
    pub async fn write(
        &self,
        write: impl FnOnce(&mut S, Instant) -> Merged<S::Delta> + Send + 'static,
    ) -> Result<(), WriteError> {
        let Ok(()) = self.try_write(|state, now| Ok::<_, Infallible>(((), write(state, now)))).await?;
        Ok(())
    }

    /// Like [`write`](Self::write), but `write` also returns a value or an error for the caller. If it fails, it must leave the
    /// state unchanged.
    ///
    /// # Errors
    /// Fails like `write`. The inner error is that of the closure.
    pub async fn try_write<T: Send + 'static, E: Send + 'static>(
        &self,
        write: impl FnOnce(&mut S, Instant) -> Result<(T, Merged<S::Delta>), E> + Send + 'static,
    ) -> Result<Result<T, E>, WriteError> {
        self.call(|driver| {
            if !is_active_member(driver) {
                let is_name_taken =
                    matches!(*driver.exit_reason.borrow(), Some(ExitReason::NameTaken { .. }));
                return Err(if is_name_taken { WriteError::NameTaken } else { WriteError::Left });
            }
            if driver.engine().refusing_seed().is_some() {
                return Err(WriteError::Refused);
            }
            let now = driver.now();
            let result = driver.logic.guarded.engine.write(now, |state| write(state, now));
            driver.logic.report_change(now);
            Ok(result)
        })
        .await?
    }

    /// Returns what `read` finds in the state.
    ///
    /// A replica that has just started first waits for its [first sync](Self::synced), so that it does not report the cluster's data
    /// as absent. Afterwards, a read can still lack the writes that have not arrived, for example during a partition.
    ///
    /// # Errors
    /// Fails like [`synced`](Self::synced), or if the replica is not synced 15 s after its start.
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
    ) -> Result<T, SyncError> {
        self.check_exclusion().await?;
        if !*self.shared.is_synced.borrow() {
            match timeout_at(self.shared.started_at + STARTUP_WAIT, self.synced()).await {
                Ok(result) => result?,
                Err(_) => {
                    self.check_rejection().await?;
                    let awaited_seeds = self.call(|driver| driver.engine().awaited_seeds()).await?;
                    return Err(SyncError::NotSynced { awaited_seeds });
                }
            }
        }
        Ok(self.peek(read).await?)
    }

    /// Like [`read`](Self::read), but does not wait for the first sync. The state can lack any of the cluster's data.
    ///
    /// # Errors
    /// Fails if the replica has stopped.
    pub async fn peek<T: Send + 'static>(
        &self,
        read: impl FnOnce(&S) -> T + Send + 'static,
    ) -> Result<T, Stopped> {
        // A read cannot damage the state, so its panic concerns only the caller.
        let result =
            self.call(|driver| catch_unwind(AssertUnwindSafe(|| read(driver.engine().state())))).await?;
        Ok(result.unwrap_or_else(|panic| resume_unwind(panic)))
    }

    /// Waits until the replica is [synced](Self::synced) and its state satisfies `condition`, without a time limit. A state that lasts
    /// only briefly can be missed.
    ///
    /// # Errors
    /// Fails like `synced`.
    pub async fn wait_for(
        &self,
        mut condition: impl FnMut(&S) -> bool + Send + 'static,
    ) -> Result<(), SyncError> {
        self.synced().await?;
        let mut changes = self.changes();
        loop {
            let is_satisfied;
            (is_satisfied, condition) = self.peek(|state| (condition(state), condition)).await?;
            if is_satisfied {
                return Ok(());
            }
            tokio::select! {
                biased;
                Ok(()) = changes.changed() => {}
                reason = self.exited() => return Err(reason.into()),
            }
        }
    }

    /// Follows the changes of the state from now on, whichever replica makes them. A change is a new [`version`](crate::State::version), or
    /// an entry in [`Merged::changes`].
    pub fn changes(&self) -> Changes {
        let mut receiver = self.shared.state_changes.clone();
        receiver.mark_unchanged();
        Changes(receiver)
    }

    /// Waits until the first sync has ended, without a time limit.
    ///
    /// A replica without seeds waits 1.5 s for its former peers. Otherwise it needs the state of a synced peer, or a response from every seed. A
    /// [restored](super::ReplicaBuilder::restore) replica that has been synced before waits at most 10 s for a peer, unless one rejects it.
    /// A transfer that has begun must end, so if its only source is lost, the replica waits for [`accept_data_loss`](Self::accept_data_loss).
    ///
    /// # Errors
    /// Fails if a seed has rejected the replica and no peer can replace that seed, if another member has the replica's name, or if it
    /// has stopped.
    pub async fn synced(&self) -> Result<(), SyncError> {
        self.check_exclusion().await?;
        let mut is_synced = self.shared.is_synced.clone();
        let mut was_rejected = false;
        loop {
            tokio::select! {
                biased;
                true = async { is_synced.wait_for(|is_synced| *is_synced).await.is_ok() } => return Ok(()),
                reason = self.exited() => return Err(reason.into()),
                () = sleep(REJECTION_WAIT) => {}
            }
            match self.check_rejection().await {
                Err(error) if was_rejected => return Err(error),
                result => was_rejected = result.is_err(),
            }
        }
    }

    /// Ends the wait for seeds that do not respond or reject the replica's key, or for a transfer that has stalled for two minutes. The replica is then
    /// synced with the state that it has. Returns `false` if it was not waiting, or if a seed of another cluster refuses it.
    ///
    /// Use this for the first replica of a new cluster, or if all others are permanently lost.
    ///
    /// # Errors
    /// Fails if the replica has stopped.
    pub async fn accept_data_loss(&self) -> Result<bool, Stopped> {
        self.call(|driver| {
            if driver.engine().refusing_seed().is_some() {
                return false;
            }
            let was_rejected = !*driver.logic.is_synced.borrow() && driver.dial_errors.rejection().is_some();
            driver.dial_errors.ignore_rejections();
            driver.logic.guarded.accept_data_loss(driver.clock.now()) || was_rejected
        })
        .await
    }

    /// Returns the state as bytes for [`restore`](super::ReplicaBuilder::restore). In addition to the result of
    /// [`marshal`](crate::State::marshal), they contain the kind of state, the identity of the cluster and a checksum.
    ///
    /// # Errors
    /// Fails if the replica has stopped. It still works after [`leave`](Self::leave).
    pub async fn save(&self) -> Result<Vec<u8>, Stopped> {
        let snapshot = self.call(|driver| Snapshot {
            kind: driver.engine().config().state_kind.clone().unwrap_or_default(),
            marshalled_state: driver.engine().state().marshal(),
            provenance: driver.logic.guarded.provenance(),
        });
        Ok(snapshot.await?.encode())
    }

    /// Returns all known members, including this replica and those that are down or have left, ordered by name.
    ///
    /// # Errors
    /// Fails if the replica has stopped.
    pub async fn members(&self) -> Result<Vec<MemberView>, Stopped> {
        self.call(|driver| views::members(driver.engine(), driver.now())).await
    }

    /// Follows the members that appear or change their status from now on.
    ///
    /// # Errors
    /// Fails if the replica has stopped.
    pub async fn member_events(&self) -> Result<MemberEvents<S>, Stopped> {
        MemberEvents::start(self.driver.clone()).await
    }

    /// Returns the numbers of messages and bytes that the replica has sent and received.
    ///
    /// # Errors
    /// Fails if the replica has stopped.
    pub async fn stats(&self) -> Result<Stats, Stopped> {
        self.call(|driver| driver.engine().stats().clone()).await
    }

    /// Hands the state to a peer and leaves the cluster, within about five seconds. The replica then still serves reads.
    ///
    /// # Errors
    /// Fails if no peer that stays has confirmed all writes, so the last replica of a cluster with data cannot leave. The replica then
    /// remains a member. Also fails if it has stopped.
    pub async fn leave(&self) -> Result<(), LeaveError> {
        self.call(|driver| {
            // The error means that a leave has already begun.
            let _ = driver.logic.guarded.engine.leave_if_replicated(LEAVE_MAX, driver.clock.now());
        })
        .await?;
        loop {
            match timeout(LEAVE_POLL_INTERVAL, self.exited()).await {
                Ok(ExitReason::Left) => return Ok(()),
                Ok(_) => return Err(Stopped.into()),
                Err(_) if self.call(|driver| is_active_member(driver)).await? => {
                    return Err(LeaveError::Unconfirmed);
                }
                Err(_) => {}
            }
        }
    }

    /// Hands the state to a peer, leaves the cluster and stops. The handoff takes at most five seconds, and ends after two without progress.
    ///
    /// If no peer confirms all writes, this logs a warning and stops anyway. [`leave`](Self::leave) fails instead.
    pub async fn shutdown(&self) {
        self.driver.hand_off().await;
        self.shutdown_now().await;
    }

    /// Stops the replica without a handoff, closes its links and releases its port. The writes that no peer has received are lost.
    /// Unless the replica has left, its peers mark it as down.
    pub async fn shutdown_now(&self) {
        self.driver.stop();
        self.driver.exited().await;
        self.shared.server_guard.closed().await;
    }

    /// Waits until the replica has left, has lost a name conflict, has been shut down or has failed, and returns the reason.
    pub async fn exited(&self) -> ExitReason {
        self.driver.exit_reason().await
    }

    /// Fails if the replica is out of its cluster against the application's will, so that its state will not change again.
    async fn check_exclusion(&self) -> Result<(), SyncError> {
        if !self.driver.has_exit_reason() {
            return Ok(());
        }
        match self.exited().await.into() {
            SyncError::Stopped(_) => Ok(()),
            error => Err(error),
        }
    }

    async fn check_rejection(&self) -> Result<(), SyncError> {
        // Until then, a peer that has accepted the replica may end its own first sync, and so replace the seed.
        let is_overdue = self.shared.started_at.elapsed() >= STARTUP_WAIT;
        let rejection = self.call(move |driver| {
            let errors = &driver.dial_errors;
            match errors.rejection() {
                None if is_overdue => errors.rejection_by_awaited_seed(driver.engine()).cloned(),
                rejection => rejection.cloned(),
            }
        });
        match rejection.await? {
            Some((seed, reason)) => Err(SyncError::rejected(seed, reason)),
            None => Ok(()),
        }
    }

    pub(super) async fn call<T: Send + 'static>(
        &self,
        call: impl FnOnce(&mut Driver<ReplicaLogic<S>>) -> T + Send + 'static,
    ) -> Result<T, Stopped> {
        self.driver.call(call).await.ok_or(Stopped)
    }
}

fn is_active_member<S: SendState>(driver: &Driver<ReplicaLogic<S>>) -> bool {
    let engine = driver.engine();
    !engine.is_stopped() && engine.members().status(engine.id()).is_none_or(Status::is_active)
}

impl<S: SendState> Clone for Replica<S> {
    fn clone(&self) -> Self {
        Self { driver: self.driver.clone(), shared: self.shared.clone() }
    }
}

impl<S: SendState> fmt::Debug for Replica<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replica")
            .field("id", self.id())
            .field("address", self.address())
            .finish_non_exhaustive()
    }
}
