//! Lays out the viewer's panels around the parts that the source provides.

use super::driver::{Driver, DriverEvent, ViewerMsg};
use super::model::action::{Side, ViewAction};
use super::model::announce::{announcement, status};
use super::model::state::Viewer;
use super::model::wait::Wait;
use super::panel::events_panel::events;
use super::panel::help::{SourceHelp, help};
use super::panel::inspector::inspector;
use super::panel::message_panel::message;
use super::panel::node_state::state_word;
use super::panel::node_table::{RowActions, node_table};
use super::panel::picture_panel::{Headline, PicturePanel};
use super::panel::statistics_panel::figures;
use super::panel::time_bar::{TimeBarSlots, time_bar};
use super::panel::view_options::options;
use super::picture::overlay::Overlay;
use crate::browser::page;
use crate::browser::time::now_ms;
use crate::draw::views::ViewKind;
use crate::format::group;
use crate::protocol::paths::PathSymbols;
use crate::ui::share::Intent;
use crate::ui::{Announcer, Button, ButtonKind, IconName, Notice, SourceBar, Tone};
use yew::prelude::*;

/// The hint for a run that has not been played yet.
pub const PAUSED_HINT: &str = "Paused at the start. Press Play or Space.";

/// The fixed text of a source.
#[derive(Debug)]
pub struct Labels {
    pub testid: &'static str,
    pub badge: &'static str,
    pub share_button: &'static str,
    pub share_tooltip: &'static str,
    /// The title of the notice for a failed worker.
    pub failure_title: &'static str,
    pub failure_advice: Option<&'static str>,
    pub help: SourceHelp,
}

/// The parts of the page that a source provides.
#[derive(Debug)]
pub struct Slots {
    /// A one-line description of the cluster.
    pub summary: String,
    /// The content between the source bar and the picture.
    pub banner: Html,
    pub notices: Html,
    pub picture: PictureSlots,
    pub side: SideSlots,
    pub time_bar: TimeBarSlots,
    pub dialog: Html,
}

#[derive(Debug, Default)]
pub struct PictureSlots {
    /// The content of the top left corner.
    pub title: Html,
    /// A suggestion of what to do next.
    pub hint: Option<String>,
    /// The controls of the zone view.
    pub zones: Html,
    pub row_actions: Option<RowActions>,
}

#[derive(Debug, Default)]
pub struct SideSlots {
    /// The panel that is shown unless one of the viewer's own is open.
    pub home: Html,
    /// The inspector's controls for the selected node.
    pub node_actions: Html,
    /// Drops the inspected message, if the source supports that.
    pub on_drop: Option<Callback<()>>,
    /// The last section of the statistics panel.
    pub statistics: Html,
}

impl Driver {
    pub fn render(&self, view: &Viewer, overlay: &Overlay, labels: &Labels, slots: Slots) -> Html {
        self.work_started_ms.set(now_ms());
        let on = &self.on_message.reform(ViewerMsg::Action);
        let (tone, status) = status(view);
        let is_home = view.display.side == Side::Home;
        html! {
            <div class="lab" data-testid={labels.testid}
                data-playing={view.playback.playing.to_string()} data-run={view.run.to_string()}>
                <SourceBar badge={labels.badge} facts={slots.summary} status={status.clone()} {tone}>
                    <Button label={labels.share_button} icon={IconName::Share} testid="share-open" title={labels.share_tooltip} disabled={view.is_held}
                        onclick={self.on_message.reform(|()| ViewerMsg::Share(Intent::Open))} />
                    <Button label="Help" icon={IconName::Help} icon_only=true
                        kind={ButtonKind::Quiet} shortcut="?" testid="help-open"
                        onclick={on.reform(|()| ViewAction::Help(true))} />
                </SourceBar>
                { slots.banner }
                <div class={classes!("lab-body", is_home.then_some("at-home"))}>
                    { self.notices(view, labels, slots.notices) }
                    { self.picture(view, slots.picture, on) }
                    { side(view, overlay, slots.side, on) }
                </div>
                { time_bar(view, &self.canvases.chart, overlay, slots.time_bar, self.pace.achieved_speed_ratio(), on) }
                <Announcer text={announcement(view, status)} />
                if view.display.meter {
                    { self.meter() }
                }
                { slots.dialog }
                if view.display.help {
                    { help(view, &labels.help, self.on_event().reform(DriverEvent::EnableShortcuts), on) }
                }
            </div>
        }
    }

    /// Renders the errors of the worker and of the last action, and the source's own notices.
    pub fn notices(&self, view: &Viewer, labels: &Labels, source_notices: Html) -> Html {
        html! {
            <div class="toasts">
                if let Some(why) = &self.error {
                    <Notice tone={Tone::Bad} title={labels.failure_title} testid="failed">
                        <p>{ why }</p>
                        if let Some(advice) = labels.failure_advice {
                            <p>{ advice }</p>
                        }
                        <Button label="Restart" testid="failed-again" onclick={self.on_message.reform(|()| ViewerMsg::Restart)} />
                    </Notice>
                } else if let Some(wait) = view.wait(!self.is_idle()) {
                    { progress(wait) }
                }
                { source_notices }
                if let Some(why) = &view.rejection {
                    <Notice tone={Tone::Warn} title="Action failed" testid="refused"
                        onclose={self.on_message.reform(|()| ViewerMsg::Action(ViewAction::Dismiss))}>{ why }</Notice>
                }
            </div>
        }
    }

    fn picture(&self, view: &Viewer, slots: PictureSlots, on: &Callback<ViewAction>) -> Html {
        let view_kind = view.display.view_kind;
        let table = match view_kind {
            ViewKind::Table => node_table(view, slots.row_actions.as_ref(), on),
            _ => Html::default(),
        };
        // The ring view draws a partition as a line, and the other views circle the separated nodes.
        let is_partitioned = view.latest.partition_sides > 1;
        let is_ring = view_kind == ViewKind::Ring;
        let fault_symbols = PathSymbols {
            partition_circles: is_partitioned && !is_ring,
            border: is_partitioned && is_ring,
            ..view.latest.fault_symbols
        };
        let hint = if view_kind.has_positions() && !page::is_embedded() { slots.hint } else { None };
        html! {
            <PicturePanel {view_kind} {fault_symbols} has_unknown={view.latest.has_unknown} knows_truth={!view.is_of_real_nodes()}
                uplinks={self.frame.uplinks.clone()} has_failing_service={view.failing_count() > 0}
                can_lose_interest={view.scenario().is_some_and(|scenario| scenario.interest > 0)}
                nodes={view.nodes()} headline={headline(view)} source={slots.title} hint={hint.map(AttrValue::from)}
                caption={view.caption(self.canvases.rows()).map(AttrValue::from)} options={options(view, slots.zones, on)}
                selection={selection(view)} canvases={self.canvases.canvases.clone()} {table}
                on_pointer={self.on_message.reform(|(pointer, at)| ViewerMsg::Pointer(pointer, at))} />
        }
    }

    fn meter(&self) -> Html {
        let figures = self.meter.figures();
        let text = format!(
            "{:.0} frames/s · page {:.1} ms p50, {:.1} ms p95, {:.1} ms max · worker {:.1} ms p95",
            figures.frames_per_s,
            figures.work_p50_ms,
            figures.work_p95_ms,
            figures.work_max_ms,
            figures.tick_p95_ms
        );
        html! {
            <p class="meter mono" data-testid="meter" data-p95={format!("{:.2}", figures.work_p95_ms)}
                data-p50={format!("{:.2}", figures.work_p50_ms)} data-max={format!("{:.2}", figures.work_max_ms)}
                data-fps={format!("{:.1}", figures.frames_per_s)} data-tick={format!("{:.2}", figures.tick_p95_ms)}>
                { text }
            </p>
        }
    }
}

/// Renders a progress bar. The style sheet reveals it after a delay, so that a short wait shows nothing.
fn progress(wait: Wait) -> Html {
    html! {
        <label class="wait" data-testid="wait">
            { wait.label }
            <progress max="100" value={wait.percent.map(|percent| percent.to_string())} />
        </label>
    }
}

fn side(view: &Viewer, overlay: &Overlay, slots: SideSlots, on: &Callback<ViewAction>) -> Html {
    let panel = match (view.display.side, view.selection.node) {
        (Side::Chosen, _) if view.selection.message.is_some() => message(view, slots.on_drop, on),
        (Side::Chosen, Some(node)) if node < view.nodes() => inspector(view, node, slots.node_actions, on),
        (Side::Events, _) => events(view, on),
        (Side::Figures, _) => Html::default(),
        _ => slots.home,
    };
    html! {
        <div class="lab-side">
            { panel }
            // Hide the statistics panel instead of unmounting it. It may be repeating the simulation with
            // many random seeds, and unmounting would stop that work.
            <div class="lab-figures" hidden={view.display.side != Side::Figures}>
                { figures(view, overlay.theory.as_deref(), slots.statistics, on) }
            </div>
        </div>
    }
}

/// Returns the number of nodes that have the write, or `None` before the first write.
fn headline(view: &Viewer) -> Option<Headline> {
    let spread = &view.latest.spread;
    spread.since_us?;
    Some(Headline {
        count: format!("{} of {}", group(spread.informed), group(spread.up)),
        detail: if view.latest.has_unknown { "are known to have the write" } else { "nodes have the write" },
    })
}

fn selection(view: &Viewer) -> String {
    match &view.latest.detail {
        Some(detail) if Some(detail.node) == view.selection.node => {
            let latest = match (view.latest.spread.since_us, detail.arrival) {
                (None, _) => "",
                (Some(_), Some(_)) => ", has the write",
                (Some(_), None) if view.is_unrecorded(detail.node) || detail.internals.is_none() => "",
                (Some(_), None) => ", does not have the write",
            };
            let state = state_word(detail.state).to_ascii_lowercase();
            format!("Node {} selected: {state}{latest}", detail.id)
        }
        // The worker has not sent this node's details yet, so announce only its name for now.
        _ => match view.selection.node.and_then(|node| view.name(node)) {
            Some(id) => format!("Node {id} selected"),
            None => "No node selected".to_owned(),
        },
    }
}
