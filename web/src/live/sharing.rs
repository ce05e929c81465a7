//! Live's share dialog. It creates a link to the current view, exports files, and requests the members'
//! traces for a recording.

use super::component::Live;
use super::model::knowledge;
use super::model::state::View;
use super::msg::Msg;
use super::panel::members::MEMBER_FIELDS;
use super::session::Model;
use crate::{
    browser::{files, page},
    draw::palette::Palette,
    route::{Route, Section},
    share::{
        csv,
        dialog::{Copied, Export, Intent, LINK_ID, REFUSED, field, offers, part},
    },
    ui::Dialog,
};
use yew::prelude::*;

/// File name of the recording that is built from the members' traces.
pub(super) const RECORDING: &str = "rumormill-live.jsonl";

/// The state of the open share dialog.
#[derive(Debug, Default)]
pub(super) struct Sharing {
    /// The error of the latest export, if it failed.
    unsaved: Option<AttrValue>,
    copied: Option<Copied>,
}

impl Live {
    pub(super) fn on_share(&mut self, intent: Intent, ctx: &Context<Self>) {
        match intent {
            Intent::Open => self.sharing = Some(Sharing::default()),
            Intent::Close => self.sharing = None,
            Intent::Copy(field) => {
                let copied = ctx.link().callback(move |done| Msg::Copied(Copied { field, done }));
                files::copy(&self.share_link(), move |done| copied.emit(done));
            }
            Intent::Save(export) => self.save(export, ctx),
        }
    }

    pub(super) fn on_copied(&mut self, copied: Copied) {
        if !copied.done {
            files::select_text(copied.field);
        }
        if let Some(sharing) = &mut self.sharing {
            sharing.copied = Some(copied);
        }
    }

    /// Saves a collected recording as a file if the user requested an export. Otherwise returns it unchanged.
    pub(super) fn save_past(&mut self, past: Result<String, String>) -> Option<Result<String, String>> {
        if !std::mem::take(&mut self.saves_past) {
            return Some(past);
        }
        let unsaved = match past {
            Ok(lines) => {
                let is_saved = files::save(RECORDING, "application/x-ndjson", &lines);
                (!is_saved).then_some(REFUSED.into())
            }
            Err(why) => Some(why.into()),
        };
        // The file is saved even if the user has closed the dialog in the meantime.
        if let Some(sharing) = &mut self.sharing {
            sharing.unsaved = unsaved;
        }
        None
    }

    fn save(&mut self, export: Export, ctx: &Context<Self>) {
        let is_saved = match export {
            Export::Picture => {
                let ground = Palette::of(ctx.props().is_dark).ground;
                files::save_picture("rumormill-live.png", &[&self.picture], ground)
            }
            Export::Nodes => {
                files::save("rumormill-live.members.csv", "text/csv", &members(self.shown_model()))
            }
            Export::Curve => {
                files::save("rumormill-live.traffic.csv", "text/csv", &traffic(self.shown_model()))
            }
            Export::Trace => {
                self.ask_past();
                self.saves_past = true;
                if let Some(sharing) = &mut self.sharing {
                    sharing.unsaved = None;
                }
                return;
            }
            // A live cluster has no scenario to export.
            Export::Scenario => false,
        };
        if let Some(sharing) = &mut self.sharing {
            sharing.unsaved = (!is_saved).then_some(REFUSED.into());
        }
    }

    fn share_link(&self) -> String {
        page::address_with(&Route::to(Section::Live, &self.link().to_string()).to_string())
    }

    pub(super) fn export_dialog(&self, ctx: &Context<Self>, view: &View) -> Html {
        let Some(sharing) = &self.sharing else { return Html::default() };
        let on = ctx.link().callback(Msg::Share);
        let no_data = view.status.is_none().then_some("No node has spoken yet");
        let no_picture = (!self.shown.is_drawn()).then_some("This view is text: choose one that is drawn");
        let (recording, no_recording) = match (view.is_current(), view.around.past.is_some()) {
            (false, _) => ("Recording", Some("There is no connection to ask through")),
            (true, true) => ("Asking…", Some("The members are being asked")),
            (true, false) => ("Recording", None),
        };
        let files = [
            (Export::Picture, "Picture", "save-picture", no_data.or(no_picture)),
            (Export::Nodes, "Members", "save-members", no_data),
            (Export::Curve, "Traffic", "save-traffic", no_data),
            (Export::Trace, recording, "save-recording", no_recording),
        ];
        let link = field(LINK_ID, "Link", &self.share_link().into(), "copy-link", sharing.copied, &on);
        html! {
            <Dialog title="Share and export" testid="live-export" onclose={on.reform(|()| Intent::Close)}>
                { part("A link to this view", "Whoever opens it looks through the same node, with the same view and selection, \
                    if the node can be reached from there and lets them in.", link) }
                { part("Files", "Picture: what is drawn, as PNG. Members, and the node’s traffic second by second: tables as CSV. \
                    Recording: what the members remember, a line of JSON each, to be replayed.", offers(&files, sharing.unsaved.as_ref(), &on)) }
            </Dialog>
        }
    }
}

/// Returns the member table as CSV. It uses the model's time, so that it matches the displayed diagram.
fn members(model: &Model) -> String {
    csv::table(MEMBER_FIELDS, &knowledge::rows(&model.view.borrow(), model.now_ms()))
}

/// Returns the traffic rates up to the model's time as CSV.
fn traffic(model: &Model) -> String {
    let view = model.view.borrow();
    csv::traffic(view.rates.seconds(), view.rates.newest())
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{own, reported, snapshot, status};
    use super::*;

    #[test]
    fn csv_exports_use_the_displayed_time() {
        let mut view = View::default();
        let members_then = vec![own("a"), reported("b", 5, 1_000_000)];
        view.apply(snapshot(1_000_000, status("a", 5), members_then), 1_000);
        let shown = Model::of(view, 3_500, 3_500_000);
        let table = members(&shown);
        let of_b = table.lines().find(|line| line.starts_with("b,")).expect("b should have a row");
        assert!(of_b.ends_with(",2500"), "the report's age is relative to the displayed time: {of_b}");
        assert!(traffic(&shown).starts_with("second,"));
    }
}
