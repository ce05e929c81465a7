//! Automatic changes of the observed node, and the notices about the connection. Live returns to the previous
//! node if it cannot connect to a chosen one, and fails over if the observed node is unresponsive.
//! [`super::dial::fallback`] decides when to fail over.

use super::component::Live;
use super::dial::address::NodeAddress;
use super::model::knowledge::minority;
use super::model::state::View;
use super::model::time::Time;
use super::msg::Msg;
use super::panel::status;
use super::session::clock_ms;
use crate::{
    browser::page,
    ui::{Notice, Tone},
};
use rumormill_core::{NodeId, Status};
use yew::prelude::*;

/// Maximum time for which the failover notice is shown, in microseconds.
const MOVED_FOR_US: u64 = 15_000_000;

impl Live {
    /// Renders the notices about connection failures and their consequences.
    pub(super) fn notices(&self, ctx: &Context<Self>, view: &View, now_ms: u64) -> Html {
        let (link, connection) = (ctx.link(), self.session.connection());
        let notice = |title: String, words: String, testid: &'static str, onclose: Callback<()>| {
            html! { <Notice tone={Tone::Warn} {title} {testid} {onclose}><p>{ words }</p></Notice> }
        };
        let cluster = self.session.cluster_before().zip(view.status.as_ref()).map(|(before, status)| {
            let words = format!(
                "The node at this address belongs to cluster {0} now; before, a node of cluster {before} answered here. \
                 Everything below is of {0}. Is the address still the right one?",
                status.cluster
            );
            notice("Another cluster".into(), words, "live-other-cluster", link.callback(|()| Msg::AcceptCluster))
        });
        let moved = self.moved_from.as_ref().map(|(lost, _)| {
            let words = "You see the cluster through another member now.".into();
            notice(format!("{lost} does not answer"), words, "live-moved", link.callback(|()| Msg::Moved))
        });
        let unmade = self.unmade.as_ref().map(|(title, why)| {
            notice((*title).into(), why.to_string(), "live-unmade", link.callback(|()| Msg::Unmade))
        });
        let trouble = status::trouble(connection, view.node(), now_ms, &link.callback(|()| Msg::Now));
        let at_risk = view.around.at_risk.warnings(view).into_iter().map(|(run, words)| {
            let onclose = link.callback(move |()| Msg::AcceptLoss(run.clone()));
            notice("Writes may be lost".into(), words, "live-at-risk", onclose)
        });
        let minority = minority(view).filter(|_| !self.knows_minority).map(|(title, words)| {
            notice(title, words, "live-minority", link.callback(|()| Msg::AcceptMinority))
        });
        html! { <div class="live-trouble">{ trouble }{ cluster }{ moved }{ minority }{ unmade }{ for at_risk }</div> }
    }

    /// Returns the members that the dashboard can connect to, each with the address that worked before, or
    /// else its advertised address. While disconnected, members marked as down are appended, because the
    /// observed node may have been the partitioned one.
    pub(super) fn reachable(&self, view: &View) -> Vec<(NodeId, AttrValue)> {
        let mut members = status::addressed_members(view, Status::is_active);
        if !view.is_current() {
            members.extend(status::addressed_members(view, |status| status == Status::Down));
        }
        members.into_iter().map(|(id, at)| (id, self.reached.get(&at).cloned().unwrap_or(at))).collect()
    }

    /// Returns to the previously observed node if connecting to the chosen one has failed.
    pub(super) fn go_back(&mut self, ctx: &Context<Self>) {
        let connection = self.session.connection();
        let trouble = connection.trouble().map(|why| (why, connection.address().map(NodeAddress::label)));
        if connection.is_live() {
            self.back_to = None;
        } else if let Some((why, Some(chosen))) = trouble
            && let Some(before) = self.back_to.take()
        {
            let words = format!("You see the cluster as before. {}", why.explain(&chosen, &page::origin()));
            self.reached.retain(|_, at| *at != chosen);
            self.unmade = Some(("No view from there", words.into()));
            self.look_through(&before, ctx);
        }
    }

    /// Fails over to another member if the observed node is unresponsive, unless the user is viewing
    /// the past.
    pub(super) fn go_on(&mut self, ctx: &Context<Self>) {
        let (connection, now_ms) = (self.session.connection(), clock_ms());
        let late_ms = connection.late_ms(now_ms);
        let view = self.session.model().view.borrow();
        let Some(observed) = view.node().filter(|_| status::is_wanted(connection.phase())) else { return };
        if connection.is_live() && late_ms.is_none() {
            let own = view.members.get(observed).and_then(|member| member.view.address.clone());
            if let Some((own, address)) = own.zip(connection.address().map(NodeAddress::label)) {
                self.reached.retain(|_, at| *at != address);
                self.reached.insert(own.into(), address.into());
            }
            if let Some(lost) = self.fallback.on_word(observed) {
                (self.moved_from, self.is_dirty) = (Some((lost, view.told_at().0)), true);
            }
            // Hide the notice once the lost node has reported to the new observed node, or when the
            // notice expires.
            let reported_us = |id: &_| Some(view.members.get(id)?.view.report.as_ref()?.at_us);
            self.moved_from.take_if(|(lost, since_us)| {
                reported_us(lost) > Some(*since_us) || view.told_at().0 > *since_us + MOVED_FOR_US
            });
            return;
        }
        let members = self.reachable(&view);
        let ids = members.iter().map(|(id, _)| id);
        let next = self.fallback.on_silence(observed, ids, late_ms.unwrap_or_default(), now_ms);
        let address = members.iter().find(|(id, _)| Some(id) == next).map(|(_, at)| at.clone());
        drop(view);
        if let Some(address) = address.filter(|_| self.time == Time::Following) {
            self.look_through(&address, ctx);
        }
    }
}
