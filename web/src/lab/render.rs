//! Renders the Lab's state into its panels.

use super::component::{Lab, Msg};
use super::model::action::{Action, Side, ViewKind};
use super::model::guide::guide;
use super::model::presets;
use super::model::state::LinkNote;
use super::model::state::View;
use super::model::status::ClusterStatus;
use super::model::views::no_write;
use super::panel::events_panel::events;
use super::panel::help::help;
use super::panel::home_panel::{HomePanel, ways};
use super::panel::inspector::inspector;
use super::panel::message_panel::message;
use super::panel::node_state::state_word;
use super::panel::node_table::node_table;
use super::panel::picture_panel::PicturePanel;
use super::panel::settings_panel::SettingsPanel;
use super::panel::statistics_panel::figures;
use super::panel::story_panel::story;
use super::panel::time_bar::time_bar;
use super::picture::chart::Chart;
use super::share_state::ShareMsg;
use crate::browser::{files::Given, page};
use crate::format::{group, nodes};
use crate::lab::panel::recording_panel::{in_words, no_recording, recording};
use crate::lab::panel::sweep::Sweep;
use crate::protocol::Spread;
use crate::protocol::paths::{PathSymbols, paths_cut_words};
use crate::ui::share::Intent;
use crate::ui::{Announcer, Button, ButtonKind, IconName, Notice, Select, SourceBar, Tone};
use std::rc::Rc;
use yew::prelude::*;

impl Lab {
    pub(super) fn render(&self, ctx: &Context<Self>, on: &Callback<Action>) -> Html {
        let view = self.view.borrow();
        let recorded = ctx.props().is_replay;
        if recorded && view.replay.is_none() {
            return self.render_empty(ctx, &view, on);
        }
        let (tone, words) = status(&view);
        let theory =
            self.theory.as_ref().filter(|_| view.shows_theory()).map(|theory| theory.summary.as_str());
        let on_share = ctx.link().callback(|()| Msg::Share(ShareMsg::Intent(Intent::Open)));
        html! {
            <div class="lab" data-testid={if recorded { "replay" } else { "lab" }}
                data-playing={view.playing.to_string()} data-run={view.run.to_string()}>
                <SourceBar badge={if recorded { "REPLAY" } else { "SIM" }} facts={facts(&view)} status={words.clone()} {tone}>
                    <Button label={if recorded { "Export" } else { "Share" }} icon={IconName::Share} testid="share-open"
                        title={if recorded { "Export the view as PNG or CSV" } else { "Share a link to this run, or export it" }}
                        onclick={&on_share} />
                    <Button label="Help" icon={IconName::Help} icon_only=true
                        kind={ButtonKind::Quiet} shortcut="?" testid="help-open"
                        onclick={on.reform(|()| Action::Help(true))} />
                </SourceBar>
                if let Some(words) = &view.model_of {
                    <p class="lab-model" data-testid="lab-model">
                        <b>{ "This is a model, not a prediction. " }</b>{ words }
                    </p>
                }
                { view.story_caption().map(|caption| story(caption, on, on_share)) }
                <div class={classes!("lab-body", (view.side == Side::Home).then_some("at-home"), view.story_step().map(|_| "in-story"))}>
                    { self.notices(ctx, &view, on) }
                    { self.picture(ctx, &view, on) }
                    { self.side(ctx, &view, on) }
                </div>
                { time_bar(&view, &self.canvas_set.chart, theory, self.chart_values(), self.pace.shortfall(), on) }
                <Announcer text={announced(&view, words)} />
                if view.meter {
                    { self.meter() }
                }
                { self.share_dialog(ctx) }
                if view.help {
                    { help(&view, on) }
                }
            </div>
        }
    }

    /// Returns a callback that describes the time bar's chart at a horizontal position from 0 to 1.
    fn chart_values(&self) -> Callback<f64, String> {
        let (view, theory, band) = (Rc::clone(&self.view), self.theory.clone(), self.band.clone());
        Callback::from(move |position| {
            Chart::of(&view.borrow(), theory.as_deref(), band.as_deref()).values_at(position)
        })
    }

    /// Renders the Replay section while no recording is open.
    fn render_empty(&self, ctx: &Context<Self>, view: &View, on: &Callback<Action>) -> Html {
        let is_loading = view.has_chosen_file && view.not_opened.is_none() && self.failed.is_none();
        let (facts, status) = if is_loading {
            ("Opening the recording…", "Loading")
        } else {
            ("No recording is open", "Idle")
        };
        html! {
            <div class="lab" data-testid="replay">
                <SourceBar badge="REPLAY" {facts} {status} tone={Tone::Still} />
                <div class="replay-none">
                    { self.notices(ctx, view, on) }
                    if !is_loading { { no_recording(&on_file(on)) } }
                </div>
            </div>
        }
    }

    /// Renders the side panel.
    fn side(&self, ctx: &Context<Self>, view: &View, on: &Callback<Action>) -> Html {
        let recorded = view.replay.is_some();
        let panel = match (view.side, view.selected) {
            (Side::Chosen, _) if view.message.is_some() => message(view, on),
            (Side::Chosen, Some(node)) if node < view.nodes() => inspector(view, node, on),
            (Side::Events, _) => events(view, on),
            (Side::Settings, _) if !recorded => html! {
                <SettingsPanel setup={view.setup.clone()} errors={view.errors.clone()} slow_motion={view.slow_motion}
                    wants_new_run={view.wants_new_run()} on={on.clone()} />
            },
            (Side::Figures, _) => Html::default(),
            _ => match &view.replay {
                Some(recorded) => {
                    recording(recorded, view.now_us, &on_file(on), on.reform(Action::Seek), ways(on))
                }
                None => html! {
                    <HomePanel setup={view.setup.clone()} errors={view.errors.clone()} preset={view.preset} own_name={view.own_name.clone()}
                        wants_new_run={view.wants_new_run()} is_cut={view.spread.has_cuts()} on={on.clone()} />
                },
            },
        };
        let sweep = if recorded {
            Html::default()
        } else {
            html! {
                <Sweep plan={view.plan()} playing={view.playing} on_band={ctx.link().callback(Msg::Band)}
                    on_open={on.reform(Action::Open)} />
            }
        };
        html! {
            <div class="lab-side">
                { panel }
                // Hide the statistics panel instead of unmounting it. It may be repeating the simulation with
                // many random seeds, and unmounting would stop that work.
                <div class="lab-figures" hidden={view.side != Side::Figures}>
                    { figures(view, self.theory.as_deref(), sweep, on) }
                </div>
            </div>
        }
    }

    fn picture(&self, ctx: &Context<Self>, view: &View, on: &Callback<Action>) -> Html {
        let table = if view.view_kind == ViewKind::Table { node_table(view, on) } else { Html::default() };
        // The ring view draws a partition as a line, and the other views circle the separated nodes.
        let (is_parted, is_ring) = (view.parts > 1, view.view_kind == ViewKind::Ring);
        let signs = PathSymbols { parts: is_parted && !is_ring, border: is_parted && is_ring, ..view.signs };
        html! {
            <PicturePanel view_kind={view.view_kind} signs={signs} has_unknown={view.has_unknown} knows_truth={!view.is_of_real_nodes()} nodes={view.nodes()} source={source(view, on)} hint={hint(view).filter(|_| view.view_kind.has_positions())}
                caption={view.caption(self.canvas_set.rows()).map(AttrValue::from)} options={super::panel::view_options::options(view, on)}
                selection={selection(view)} canvases={self.canvas_set.canvases.clone()} {table}
                on_pointer={ctx.link().callback(Msg::Pointer)} />
        }
    }

    fn notices(&self, ctx: &Context<Self>, view: &View, on: &Callback<Action>) -> Html {
        html! {
            <div class="toasts">
                if let Some(why) = &self.failed {
                    <Notice tone={Tone::Bad} title={if ctx.props().is_replay { "Replay failed" } else { "Simulation failed" }} testid="failed">
                        <p>{ why }</p>
                        if ctx.props().is_replay {
                            <p>{ "Restart, then open the file again." }</p>
                        }
                        <Button label="Restart" testid="failed-again"
                            onclick={ctx.link().callback(|()| Msg::Again)} />
                    </Notice>
                }
                if let Some((name, why)) = &view.not_opened {
                    <Notice tone={Tone::Bad} title={format!("Failed to open “{name}”")} testid="not-opened"
                        onclose={on.reform(|()| Action::DismissFile)}>{ why }</Notice>
                }
                if let Some(note) = &view.link_note {
                    { link_note(note, view.seeking_link, on) }
                }
                if let Some(why) = &view.refused {
                    <Notice tone={Tone::Warn} title="Action failed" testid="refused"
                        onclose={on.reform(|()| Action::Dismiss)}>{ why }</Notice>
                }
            </div>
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

/// Renders the preset selector or the recording's file name.
fn source(view: &View, on: &Callback<Action>) -> Html {
    if let Some(recorded) = &view.replay {
        return html! { <p class="picture-source">{ &recorded.name }</p> };
    }
    let own = view.preset.is_empty().then(|| ("".into(), view.own_name.clone().into()));
    let presets = presets::all().iter().map(|preset| {
        let changed = if view.changed && preset.name == view.preset { " (modified)" } else { "" };
        (AttrValue::from(preset.name), AttrValue::from(format!("{}{changed}", preset.title)))
    });
    html! {
        <div class="picture-source">
            <label class="sr-only" for="preset">{ "Preset" }</label>
            <Select testid="preset" id="preset" value={view.preset} options={own.into_iter().chain(presets).collect::<Vec<_>>()}
                onchange={on.reform(Action::Preset)} />
            <Button label="Restart run" icon={IconName::Restart} icon_only=true kind={ButtonKind::Quiet} testid="start-over"
                title="Restart the run and discard your actions. Those of the preset, link or story are replayed"
                onclick={on.reform(|()| Action::StartOver)} />
        </div>
    }
}

fn link_note(note: &LinkNote, is_seeking_link: bool, on: &Callback<Action>) -> Html {
    let (tone, title, words) = match note {
        LinkNote::Opened(_) if is_seeking_link => {
            (Tone::Still, "Shared run", "Seeking to the shared time…".to_owned())
        }
        LinkNote::Opened(acts) => {
            let acts = match acts {
                0 => "no actions".to_owned(),
                1 => "1 action".to_owned(),
                more => format!("{} actions", group(*more as u64)),
            };
            let words = format!(
                "Restored the run at the shared time, with {acts}. Press Play to continue, or g to go \
                 to the start."
            );
            (Tone::Still, "Shared run", words)
        }
        LinkNote::Partly(lost) => (Tone::Warn, "Incomplete link", lost.clone()),
        LinkNote::Refused(why) => (Tone::Bad, "Failed to open the link", why.clone()),
    };
    let first = matches!(note, LinkNote::Refused(_)).then(|| &presets::all()[0]);
    html! {
        <Notice {tone} {title} testid="link-note" onclose={on.reform(|()| Action::DismissLink)}>
            <p>{ words }</p>
            if let Some(preset) = first {
                <Button label={format!("Open “{}”", preset.title)} testid="link-preset"
                    onclick={on.reform(move |()| Action::Preset(preset.name.to_owned()))} />
            }
        </Notice>
    }
}

/// Returns the colour and text of the cluster status indicator. For a recording, the text only counts the
/// nodes that have the write, because recordings do not show whether the cluster has converged.
fn status(view: &View) -> (Tone, String) {
    let cluster_status = view.cluster_status();
    let Spread { since_us, informed, up, cut, paths_cut, .. } = view.spread;
    if view.replay.is_none() || up == 0 {
        return (cluster_status.tone(), cluster_status.words(&view.spread));
    }
    let away = view.nodes().saturating_sub(up);
    let parted = if cut { "Partitioned, " } else { "" };
    let tone = match (since_us, informed == up) {
        _ if cut || away > 0 => Tone::Warn,
        (None, _) => Tone::Still,
        (_, true) => Tone::Good,
        _ => Tone::Busy,
    };
    let words = match since_us {
        None if cut => "Partitioned".to_owned(),
        None => no_write(true).to_owned(),
        Some(_) => {
            // Write "known to have" if the count is a lower bound, because nodes that were not recorded may
            // also have the write.
            let have = if (view.write.is_none() && !view.has_unknown) || informed == up {
                "have"
            } else {
                "known to have"
            };
            format!("{parted}{} of {} {have} the write", group(u64::from(informed)), group(u64::from(up)))
        }
    };
    let words = if away > 0 { format!("{words}, {away} not running") } else { words };
    match paths_cut {
        0 => (tone, words),
        count => (tone, format!("{words}, {}", paths_cut_words(count))),
    }
}

fn on_file(on: &Callback<Action>) -> Callback<Given> {
    on.reform(|given| Action::OpenFile(Box::new(given)))
}

fn facts(view: &View) -> String {
    if let Some(recorded) = &view.replay {
        return in_words(recorded);
    }
    let Some(scenario) = &view.scenario else { return "No run".to_owned() };
    if view.story_step().is_some() {
        // The story has not explained strategies, packet loss or seeds.
        return format!("Simulation of {}", nodes(scenario.nodes));
    }
    let tuning = &scenario.tuning;
    format!(
        "{} · {} · {}% loss · seed {}",
        tuning.strategy,
        nodes(scenario.nodes),
        f64::from(scenario.network.loss_ppm) / 10_000.0,
        scenario.seed
    )
}

/// Returns the text that screen readers announce: the cluster status, the gossip round, the node that the
/// most peers suspect, and any automatic change of visualisation.
fn announced(view: &View, words: String) -> String {
    let words = spoken(view, words);
    let is_switched = view.is_fresh() && view.view_kind == ViewKind::Grid && !view.view_kind_is_own;
    match view.caption(0).filter(|_| is_switched) {
        Some(caption) => format!("{words}. {caption}"),
        None => words,
    }
}

/// Returns the status text for screen readers. It includes the gossip round only while a write spreads and
/// when it completes, so that an idle cluster causes no repeated announcements.
fn spoken(view: &View, words: String) -> String {
    let Spread { informed, up, complete_us, .. } = view.spread;
    let round = |us: u64| us / view.interval_us().max(1);
    let counts = || format!("{} of {} have the write", group(u64::from(informed)), group(u64::from(up)));
    let stands = match view.cluster_status() {
        _ if view.replay.is_some() => words,
        ClusterStatus::Spreading => format!("Round {}: {}", round(view.now_us), counts()),
        ClusterStatus::Settling | ClusterStatus::Converged => match complete_us {
            Some(us) => format!("Round {}: {}. {words}", round(us), counts()),
            None => words,
        },
        _ => words,
    };
    match &view.suspect {
        Some((node, by)) => format!("{stands}; {node} suspected by {}", group(u64::from(*by))),
        None => stands,
    }
}

/// Returns the hint shown on the cluster diagram: either how to start playback, or what to try next in the
/// default preset.
fn hint(view: &View) -> Option<AttrValue> {
    if view.story.is_some() || page::is_embedded() {
        return None;
    }
    if let Some(words) = guide(view) {
        return Some(words.into());
    }
    if let Some(recorded) = &view.replay {
        let is_opened = view.now_us == recorded.opens_us && !view.playing && view.goal_us.is_none();
        is_opened.then(|| match recorded.incidents.last() {
            // Omit the output of a failed check, which can be long.
            Some(incident) => {
                format!("Latest incident: {}", incident.text.split(": ").next().unwrap_or_default()).into()
            }
            None if recorded.opens_us > 0 => "Paused just before the last write. Press Play or Space.".into(),
            None => "Paused at the start. Press Play or Space.".into(),
        })
    } else if view.is_fresh() && !view.playing && view.goal_us.is_none() {
        Some("Paused at the start. Press Play or Space.".into())
    } else {
        None
    }
}

fn selection(view: &View) -> String {
    match &view.detail {
        Some(detail) if Some(detail.node) == view.selected => {
            let latest = match (view.spread.since_us, detail.learned) {
                (None, _) => "",
                (Some(_), Some(_)) => ", has the write",
                (Some(_), None) if view.is_unrecorded(detail.node) || detail.inside.is_none() => "",
                (Some(_), None) => ", does not have the write",
            };
            let state = state_word(detail.state).to_ascii_lowercase();
            format!("Node {} selected: {state}{latest}", detail.id)
        }
        // The worker has not sent this node's details yet, so announce only its name for now.
        _ => match view.selected.and_then(|node| view.name(node)) {
            Some(id) => format!("Node {id} selected"),
            None => "No node selected".to_owned(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn announcement_includes_round_and_most_suspected_node() {
        let (mut view, _) = View::new();
        let text_of = |view: &View| spoken(view, status(view).1);
        (view.reported_run, view.spread.up) = (view.run, 100);
        assert_eq!(text_of(&view), "No writes yet");
        view.now_us = 6_400_000;
        view.spread = Spread {
            since_us: Some(500_000),
            informed: 74,
            up: 100,
            pending: true,
            repairs: true,
            ..Spread::default()
        };
        assert_eq!(text_of(&view), "Round 6: 74 of 100 have the write");
        view.suspect = view.name(12).map(|id| (id, 3));
        assert_eq!(text_of(&view), "Round 6: 74 of 100 have the write; n12 suspected by 3");
        (view.spread.informed, view.spread.converged) = (100, true);
        (view.spread.complete_us, view.suspect) = (Some(7_100_000), None);
        view.now_us = 60_000_000;
        assert_eq!(text_of(&view), "Round 7: 100 of 100 have the write. Converged, 100 of 100");
    }
}
