//! Automatic changes of the connected node. Live returns to the previous node if it cannot connect to a chosen
//! one, and fails over if the connected node is unresponsive. [`super::dial::failover`] decides when.

use super::component::{ActionError, FailoverNotice, Live};
use super::dial::connection::Phase;
use super::dial::{credentials, parse_address};
use super::model::state::View;
use super::session::clock_ms;
use crate::address::NodeAddress;
use crate::browser::page;
use rumormill_api::Protection;
use rumormill_core::{NodeId, Status};
use yew::prelude::*;

/// Maximum time for which the failover notice is shown, in microseconds.
const NOTICE_US: u64 = 15_000_000;

impl Live {
    /// Returns the members that the dashboard can connect to, each with the address that worked before, or
    /// else its advertised address. Members that are marked as down come last. They may be running on the other side
    /// of a partition.
    pub(super) fn candidates(&self, view: &View) -> Vec<(NodeId, String)> {
        let down = view.members().filter(|member| member.status == Status::Down);
        let members = view.members().filter(|member| member.status.is_active()).chain(down);
        let current = self.session.connection().address();
        let address = |advertised: &String| match self.reached_addresses.get(advertised) {
            Some(reached) => reached.clone(),
            None => current.map_or_else(|| advertised.clone(), |current| current.address_of_peer(advertised)),
        };
        members.filter_map(|member| Some((member.id.clone(), address(member.address.as_ref()?)))).collect()
    }

    /// Returns `true` if the dashboard has failed over from the member at `address`, and it is still inactive.
    pub(super) fn is_abandoned(&self, address: &str) -> bool {
        let view = self.session.model.borrow();
        let address = parse_address(address).ok();
        let inactive = view
            .members()
            .filter(|member| !member.status.is_active() && self.unresponsive_members.contains(&member.id));
        let mut addresses = inactive.filter_map(|member| member.address.as_ref());
        view.is_current()
            && addresses.any(|advertised| {
                parse_address(self.reached_addresses.get(advertised).unwrap_or(advertised)).ok() == address
            })
    }

    /// Returns to the previous node if connecting to the chosen one has failed. If the chosen node only needs a
    /// credential, the user can sign in there instead.
    pub(super) fn return_after_failed_switch(&mut self, ctx: &Context<Self>) {
        let connection = self.session.connection();
        if connection.is_live() || connection.challenge().is_some() {
            self.previous_address = None;
        } else if let Some((failure, chosen)) = connection.failure().zip(connection.address())
            && let Some(previous) = self.previous_address.take()
        {
            self.error = Some(ActionError {
                title: "Cannot switch nodes",
                text: format!("{}: {}.", chosen.label(), failure.title()),
            });
            self.reached_addresses.retain(|_, address| *address != chosen.label());
            self.connect_to(&previous, false, ctx);
        }
    }

    /// Fails over to another member if the connected node is unresponsive.
    pub(super) fn fail_over(&mut self, ctx: &Context<Self>) {
        let connection = self.session.connection();
        let now_ms = clock_ms();
        let view = self.session.model.borrow();
        let late_ms = connection.late_ms(now_ms);
        if *connection.phase() == Phase::Idle {
            return;
        }
        let Some(status) = &view.status else { return };
        if connection.is_live() && late_ms.is_none() {
            if let Some((advertised, address)) =
                status.address.clone().zip(connection.address().map(NodeAddress::label))
            {
                self.reached_addresses.retain(|_, other| *other != address);
                self.reached_addresses.insert(advertised, address);
            }
            if let Some(lost) = self.failover.on_message(&status.node) {
                self.unresponsive_members.insert(lost.clone());
                self.failover_notice = Some(FailoverNotice { lost, since_us: view.updated_us() });
                self.is_dirty = true;
            }
            // Hide the notice once the lost node has reported to the new node, or when the notice expires.
            let reported_us = |id: &_| Some(view.members.get(id)?.view.report.as_ref()?.at_us);
            self.failover_notice.take_if(|FailoverNotice { lost, since_us }| {
                reported_us(lost) > Some(*since_us) || view.updated_us() > *since_us + NOTICE_US
            });
            return;
        }
        let mut candidates = self.candidates(&view);
        if view.is_current() {
            candidates
                .retain(|(id, _)| view.members.get(id).is_some_and(|member| member.view.status.is_active()));
        }
        let is_signed_in = |address: &str| {
            let has_credential = |address: NodeAddress| credentials::get(&address.observe_url()).is_some();
            parse_address(address)
                .is_ok_and(|address| status.protection != Protection::Key || has_credential(address))
        };
        // Members that need a sign-in come last. Another machine accepts a token only over TLS.
        let (mut candidates, others): (Vec<_>, Vec<_>) =
            candidates.into_iter().partition(|(_, address)| is_signed_in(address));
        candidates.extend(others.into_iter().filter(|(_, address)| {
            parse_address(address).is_ok_and(|address| address.is_secure() || address.is_loopback())
        }));
        let ids = candidates.iter().map(|(id, _)| id);
        let next = self.failover.on_timeout(&status.node, ids, late_ms.unwrap_or_default(), now_ms);
        let address = candidates.iter().find(|(id, _)| Some(id) == next).map(|(_, address)| address.clone());
        drop(view);
        // Do not replace an address that the user is typing.
        if let Some(address) = address
            && !page::has_focus(super::component::ADDRESS_ID)
        {
            self.connect_to(&address, false, ctx);
        }
    }
}
