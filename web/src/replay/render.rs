//! Renders Replay: the viewer with the summary of a recording, or a placeholder if none is open.

use super::component::{Msg, Replay};
use super::keys;
use super::panel::{no_recording, recording, summary_line};
use super::state::FileStatus;
use crate::protocol::recording_summary::RecordingSummary;
use crate::ui::share::{Intent, offers, section};
use crate::ui::{Dialog, Notice, SourceBar, Tone, key_list};
use crate::viewer::driver::ViewerMsg;
use crate::viewer::export;
use crate::viewer::model::action::ViewAction;
use crate::viewer::model::state::Viewer;
use crate::viewer::panel::help::SourceHelp;
use crate::viewer::panel::navigation::panel_links;
use crate::viewer::panel::time_bar::TimeBarSlots;
use crate::viewer::picture::chart::Chart;
use crate::viewer::picture::overlay::Overlay;
use crate::viewer::render::{Labels, PAUSED_HINT, PictureSlots, SideSlots, Slots};
use yew::prelude::*;

const LABELS: Labels = Labels {
    testid: "replay",
    badge: "REPLAY",
    share_button: "Export",
    share_tooltip: "Export the view as PNG or CSV",
    failure_title: "Replay failed",
    failure_advice: Some("Restart, then open the file again."),
    help: SourceHelp { title: "Replay help", introduction: None, shortcuts },
};

impl Replay {
    pub(super) fn render(&self, ctx: &Context<Self>) -> Html {
        let viewer = &self.state.viewer;
        let Some(summary) = viewer.recording() else { return self.placeholder(ctx) };
        let on = ctx.link().callback(Msg::Viewer).reform(ViewerMsg::Action);
        let on_file = ctx.link().callback(Msg::OpenFile);
        let title = html! { <p class="picture-source">{ &summary.name }</p> };
        let home =
            recording(summary, viewer.latest.now_us, &on_file, on.reform(ViewAction::Seek), panel_links(&on));
        let slots = Slots {
            summary: summary_line(summary),
            banner: Html::default(),
            notices: self.file_error(ctx),
            picture: PictureSlots { title, hint: hint(summary, viewer), ..PictureSlots::default() },
            side: SideSlots { home, ..SideSlots::default() },
            time_bar: TimeBarSlots {
                chart_values: chart_values(ctx),
                branches: Html::default(),
                on_fork: None,
            },
            dialog: self.export_dialog(ctx),
        };
        self.driver.render(viewer, &Overlay::default(), &LABELS, slots)
    }

    fn placeholder(&self, ctx: &Context<Self>) -> Html {
        let is_loading = self.state.file == FileStatus::Loading && self.driver.error.is_none();
        let facts = if is_loading { "Opening the recording…" } else { "No recording is open" };
        let status = if is_loading { "Loading" } else { "Idle" };
        html! {
            <div class="lab" data-testid={LABELS.testid}>
                <SourceBar badge={LABELS.badge} {facts} {status} tone={Tone::Still} />
                <div class="replay-none">
                    { self.driver.notices(&self.state.viewer, &LABELS, self.file_error(ctx)) }
                    if !is_loading {
                        { no_recording(&ctx.link().callback(Msg::OpenFile)) }
                    }
                </div>
            </div>
        }
    }

    fn file_error(&self, ctx: &Context<Self>) -> Html {
        let FileStatus::Failed { name, error } = &self.state.file else { return Html::default() };
        html! {
            <Notice tone={Tone::Bad} title={format!("Failed to open “{name}”")} testid="not-opened"
                onclose={ctx.link().callback(|()| Msg::DismissFile)}>{ error }</Notice>
        }
    }

    fn export_dialog(&self, ctx: &Context<Self>) -> Html {
        let Some(dialog) = &self.dialog else { return Html::default() };
        let on = ctx.link().callback(Msg::Viewer).reform(ViewerMsg::Share);
        let files = export::offers(&self.state.viewer, dialog.record.as_deref());
        html! {
            <Dialog title="Export" testid="share" onclose={on.reform(|()| Intent::Close)}>
                { section("Files", export::HINT, offers(&files, dialog.error.as_ref(), &on)) }
            </Dialog>
        }
    }
}

fn shortcuts() -> Html {
    html! { <><h3>{ "Timeline" }</h3>{ key_list(&keys::HELP) }</> }
}

fn chart_values(ctx: &Context<Replay>) -> Callback<f64, String> {
    let link = ctx.link().clone();
    Callback::from(move |position| {
        let Some(replay) = link.get_component() else { return String::new() };
        Chart::of(&replay.state.viewer, None, None).values_at(position)
    })
}

/// Describes the position at which the recording opened, while playback is paused there.
fn hint(summary: &RecordingSummary, viewer: &Viewer) -> Option<String> {
    if viewer.latest.now_us != summary.initial_position_us || !viewer.playback.is_idle() {
        return None;
    }
    Some(match summary.incidents.last() {
        // Omit the output of a failed check, which can be long.
        Some(incident) => {
            format!("Latest incident: {}", incident.text.split(": ").next().unwrap_or_default())
        }
        None if summary.initial_position_us > 0 => {
            "Paused just before the last write. Press Play or Space.".to_owned()
        }
        None => PAUSED_HINT.to_owned(),
    })
}
