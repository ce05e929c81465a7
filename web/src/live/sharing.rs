//! Live's share dialog. It creates a link to the current tab, exports files, and collects the members' traces
//! for a recording.

use super::component::{ActionError, Live, Sharing};
use super::csv::traffic;
use super::model::link::Tab;
use super::model::nodes_tab::members;
use super::model::overview_tab::fleet;
use super::msg::Msg;
use super::screen::Screen;
use super::session::clock_ms;
use super::tabs::nodes::MEMBER_FIELDS;
use crate::browser::{files, page};
use crate::draw::palette::Palette;
use crate::ui::csv;
use crate::ui::share::{Copied, Export, Intent, LINK_ID, REFUSED, field, offers, section};
use crate::ui::{Button, Dialog, IconName};
use yew::prelude::*;

/// File name of the recording that is built from the members' traces.
const RECORDING: &str = "rumormill-live.jsonl";

/// Maximum number of members whose traces are collected. The node runs at most 64 queries for one dashboard.
const RECORDED_MAX: usize = 24;

impl Live {
    pub(super) fn on_share(&mut self, intent: Intent, ctx: &Context<Self>) {
        match intent {
            Intent::Open => self.sharing = Some(Sharing::default()),
            Intent::Close => self.sharing = None,
            Intent::Copy(field) => {
                let copied = ctx.link().callback(move |done| Msg::Copied(Copied { field, done }));
                files::copy(&page::address_with(&self.link.href()), move |done| copied.emit(done));
            }
            Intent::Save(export) => self.export(export, ctx),
        }
    }

    pub(super) fn on_copied(&mut self, copied: Copied) {
        if !copied.done {
            files::select_text(copied.field);
        }
        if let Some(sharing) = &mut self.sharing {
            sharing.last_copy = Some(copied);
        }
    }

    /// Requests the members' traces, to save them as a file or to open them in Replay. In a large cluster, the
    /// connected node and the members with incidents take precedence.
    pub(super) fn collect_recording(&mut self, is_export: bool) {
        let mut members = self.queryable();
        let view = self.session.model.borrow();
        let rank = |id| {
            (Some(&id) != view.node(), view.queries.incidents.all.iter().all(|record| record.view.node != id))
        };
        rumormill_core::sort::sort_by(&mut members, |a, b| rank(a.clone()).cmp(&rank(b.clone())));
        members.truncate(RECORDED_MAX);
        drop(view);
        self.error = None;
        self.exports_recording = is_export;
        self.session.request_traces(&members);
    }

    pub(super) fn on_recording(&mut self, recording: Result<String, String>, ctx: &Context<Self>) {
        self.is_dirty = true;
        if self.exports_recording {
            // The file is saved even if the user has closed the dialog in the meantime.
            return self
                .on_exported(recording.map(|lines| files::save(RECORDING, "application/x-ndjson", &lines)));
        }
        match recording.and_then(|lines| {
            files::from_text(RECORDING, &lines).ok_or_else(|| "the browser cannot create a file".into())
        }) {
            Ok(file) if self.is_active => {
                self.has_shared_copy = true;
                ctx.props().on_file.emit(file);
            }
            // Do not open Replay if the user has left Live in the meantime.
            Ok(_) => {}
            Err(why) => {
                self.error = Some(ActionError {
                    title: "Cannot open Replay",
                    text: format!("Failed to collect the traces: {why}."),
                })
            }
        }
    }

    fn export(&mut self, export: Export, ctx: &Context<Self>) {
        let model = self.session.model.clone();
        let is_saved = match export {
            Export::Picture => files::save_picture(
                "rumormill-live.png",
                &[&self.canvas],
                Palette::of(ctx.props().is_dark).background,
            ),
            Export::Nodes => {
                let table = csv::table(MEMBER_FIELDS, &members::rows(&model.borrow(), clock_ms()));
                files::save("rumormill-live.members.csv", "text/csv", &table)
            }
            Export::Curve => {
                let rates = &model.borrow().rates;
                files::save(
                    "rumormill-live.traffic.csv",
                    "text/csv",
                    &traffic(rates.seconds(), rates.newest()),
                )
            }
            Export::Trace => return self.collect_recording(true),
            // A live cluster has no scenario to export.
            Export::Scenario => false,
        };
        self.on_exported(Ok(is_saved));
    }

    fn on_exported(&mut self, is_saved: Result<bool, String>) {
        if let Some(sharing) = &mut self.sharing {
            sharing.error = is_saved
                .map_or_else(|why| Some(why.into()), |is_saved| (!is_saved).then_some(REFUSED.into()));
        }
    }

    pub(super) fn share_dialog(&self, screen: &Screen) -> Html {
        let Some(sharing) = &self.sharing else { return Html::default() };
        let on = screen.on.reform(Msg::Share);
        let view = screen.view();
        let no_data = view.status.is_none().then_some("Connect to a node first");
        let has_graph = (self.link.tab == Tab::Overview && !fleet::needs_tiles(&view))
            || (self.link.tab == Tab::Gossip && self.link.view.is_some_and(|view| view.has_positions()));
        let no_graph = (!has_graph).then_some("Open a tab with a graph first");
        let (recording, no_recording) = match (view.is_current(), view.queries.recording.is_some()) {
            (false, _) => ("Recording", Some("Connect to a node first")),
            (true, true) => ("Collecting…", Some("The traces are being collected")),
            (true, false) => ("Recording", None),
        };
        let files = [
            (Export::Picture, "Graph", "save-picture", no_data.or(no_graph)),
            (Export::Nodes, "Nodes", "save-members", no_data),
            (Export::Curve, "Traffic", "save-traffic", no_data),
            (Export::Trace, recording, "save-recording", no_recording),
        ];
        let mut error = sharing.error.clone();
        if error.is_none() && !view.queries.missing_from_recording.is_empty() {
            error = Some(
                format!(
                    "The recording has no trace from {}. Export it again to retry.",
                    view.queries.missing_from_recording
                )
                .into(),
            );
        }
        let link = field(
            LINK_ID,
            "Link",
            &page::address_with(&self.link.href()).into(),
            "copy-link",
            sharing.last_copy,
            &on,
        );
        let replay = html! {
            <p><Button label="Open in Replay" icon={IconName::Replay} testid="live-replay" idle={no_recording.is_some()} onclick={screen.send(|| Msg::Replay)} /></p>
        };
        html! {
            <Dialog title="Share and export" testid="live-export" onclose={on.reform(|()| Intent::Close)}>
                { section("Link", "The link opens this tab and selection on the same node. It contains no credential.", link) }
                { section("Files", "The graph of Overview or Gossip as PNG, the nodes and the connected node’s traffic as CSV, and \
                    the nodes’ recent events as a recording for Replay.", offers(&files, error.as_ref(), &on)) }
                { section("Replay", "Steps through the recent events of all nodes.", replay) }
            </Dialog>
        }
    }
}
