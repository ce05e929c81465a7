//! Reads a replica for the dashboard. The trait hides the type of the state, so that the server is compiled only once.

use crate::http::auth::access::member_addresses;
use crate::replica::handle::Replica;
use crate::replica::logic::SendState;
use crate::trust::KeyProofs;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use rumormill_api::sample::{Cursor, Sample};
use rumormill_api::stopped::Stopped;
use rumormill_api::{MemberView, StatusView, SyncView, views};
use rumormill_core::{Address, NodeId};
use serde::Serialize;
use std::sync::Arc;

type Reading<'a, T> = BoxFuture<'a, Result<T, Stopped>>;

/// The JSON is the reply to `PeerQuery::Members`.
#[derive(Serialize)]
pub(in crate::replica) struct Overview {
    pub(super) status: Box<StatusView>,
    pub(super) members: Vec<MemberView>,
}

pub(in crate::replica) trait Source: Send + Sync {
    fn id(&self) -> &NodeId;

    fn overview(&self) -> Reading<'_, Overview>;

    fn sample(&self, after: Cursor) -> Reading<'_, Sample>;

    /// Returns the address of a member, if it has one, and the keys with which to connect to it.
    fn route_to(&self, member: NodeId) -> Reading<'_, (Option<Address>, Option<Arc<KeyProofs>>)>;

    fn member_addresses(&self) -> Reading<'_, Vec<Address>>;

    fn stopped(&self) -> BoxFuture<'_, ()>;
}

impl<S: SendState> Source for Replica<S> {
    fn id(&self) -> &NodeId {
        &self.shared.id
    }

    fn overview(&self) -> Reading<'_, Overview> {
        let protection = self.shared.authenticator.protection();
        let read = self.call(move |driver| {
            let now = driver.now();
            driver.logic.recorder.survey(&mut driver.logic.guarded.engine, now);
            let mut status =
                views::status(driver.engine(), protection, driver.clock.uptime().as_millis() as u64, now);
            status.sync = Some(SyncView::of_engine(driver.engine(), now));
            Overview { status: Box::new(status), members: views::members(driver.engine(), now) }
        });
        read.boxed()
    }

    fn sample(&self, after: Cursor) -> Reading<'_, Sample> {
        let protection = self.shared.authenticator.protection();
        let read = self.call(move |driver| {
            let now = driver.now();
            let recorder = &mut driver.logic.recorder;
            let engine = &mut driver.logic.guarded.engine;
            let mut sample = Sample::new(&views::status(engine, protection, 0, now));
            sample.entry = Some(recorder.entry(engine.state()));
            sample.activity = Some(recorder.activity(after, engine, now));
            sample
        });
        read.boxed()
    }

    fn route_to(&self, member: NodeId) -> Reading<'_, (Option<Address>, Option<Arc<KeyProofs>>)> {
        let read = self.call(move |driver| {
            let address = driver.engine().members().member(&member).and_then(|member| member.address.clone());
            (address, driver.proofs.clone())
        });
        read.boxed()
    }

    fn member_addresses(&self) -> Reading<'_, Vec<Address>> {
        self.call(|driver| member_addresses(driver.engine(), driver.now())).boxed()
    }

    fn stopped(&self) -> BoxFuture<'_, ()> {
        self.driver.exited().boxed()
    }
}
