//! The panel that summarises a recording, and the placeholder shown while no recording is open.

use crate::browser::files::{self, LoadedFile};
use crate::format::{counted, group, listed, nodes, seconds, zone};
use crate::protocol::recording_summary::{Incident, RecordingSummary as Recorded};
use crate::route::{Route, Section};
use crate::ui::{Button, ButtonKind, Fact, IconName, Notice, Panel, Tone, fact_list};
use crate::worker::recording::file::BYTES_MAX;
use rumormill_core::NodeId;
use yew::prelude::*;

/// The `id` of the file input.
const FILE_ID: &str = "trace-file";

/// Maximum number of missing members that are named.
const MISSING_NAMES_MAX: usize = 24;

/// Renders the button that opens a trace file. It is styled as the primary action if `is_first` is set.
fn open_trace(is_first: bool, on_file: &Callback<LoadedFile>) -> Html {
    let on_file = on_file.clone();
    let onchange = Callback::from(move |event: Event| {
        let on_file = on_file.clone();
        files::chosen(&event, BYTES_MAX, move |given| on_file.emit(given));
    });
    let (label, kind) = if is_first {
        ("Open a recording", ButtonKind::Primary)
    } else {
        ("Open another", ButtonKind::Plain)
    };
    html! {
        <>
            <Button {label} icon={IconName::Open} {kind} testid="open-trace" onclick={Callback::from(|()| files::choose(FILE_ID))} />
            <input type="file" id={FILE_ID} class="sr-only" tabindex="-1" aria-label="Recording file" {onchange}
                accept=".jsonl,.ndjson,.json,.txt,.yaml,.yml,application/json" data-testid="trace-file" />
        </>
    }
}

/// Renders the placeholder that is shown until a recording is opened.
pub(super) fn no_recording(on_file: &Callback<LoadedFile>) -> Html {
    html! {
        <section class="panel replay-empty" aria-label="No recording" data-testid="replay-empty">
            <h2>{ "Replay a recording" }</h2>
            <p>
                { "A recording contains the events of a cluster. Replay plays it forwards and backwards \
                    in all views of the simulator. The file is not uploaded." }
            </p>
            <div class="replay-open">
                { open_trace(true, on_file) }
                <span class="muted">{ "or drop the file anywhere on the page" }</span>
            </div>
            <h3>{ "Sources of recordings" }</h3>
            <dl class="replay-sources">
                <dt>{ "Simulator" }</dt><dd>{ "Share, then Recording" }</dd>
                <dt>{ "Scenario" }</dt><dd><code>{ "rumormill sim run FILE --trace OUT" }</code></dd>
                <dt>{ "Live node" }</dt><dd>{ "GET " }<code>{ "/api/v1/trace" }</code></dd>
            </dl>
        </section>
    }
}

/// Renders the panel that summarises a recording and lists its incidents. `now_us` is the playback position.
pub(super) fn recording(
    recorded: &Recorded,
    now_us: u64,
    on_file: &Callback<LoadedFile>,
    on_seek: Callback<u64>,
    panel_links: Html,
) -> Html {
    let incidents = recorded.incidents.iter().rev().map(|&Incident { at_us, is_critical, ref text }| {
        html! {
            <li>
                <button type="button" class="incident" aria-current={(at_us == now_us).then_some("time")}
                    onclick={on_seek.reform(move |_| at_us)}>
                    <i class={classes!("mark-incident", is_critical.then_some("is-critical"))}></i>
                    <time class="num">{ recorded.time(at_us) }</time>{ " " }<span>{ text }</span>
                </button>
            </li>
        }
    });
    html! {
        <Panel key="recording" title="Recording" testid="recording" scrolls=true class="lab-setup">
            <div class="stack">
                { missing_members(&recorded.missing) }
                <section aria-label="Incidents" data-testid="recording-incidents">
                    <h3>{ "Incidents" }</h3>
                    if recorded.incidents.is_empty() {
                        <p class="field-hint">{ "None recorded." }</p>
                    } else {
                        <ol class="recorded-incidents">{ for incidents }</ol>
                    }
                </section>
                <nav class="ways" aria-label="More">{ panel_links }</nav>
                { fact_list("recording-facts", facts(recorded)) }
                <div class="buttons">{ open_trace(false, on_file) }</div>
                <div class="caveats">
                    if !recorded.gaps.is_empty() {
                        <details data-testid="recording-gaps">
                            <summary data-testid="show-gaps">{ format!("Missing data ({})", recorded.gaps.len()) }</summary>
                            <ul class="gaps">{ for recorded.gaps.iter().map(|gap| html! { <li>{ gap }</li> }) }</ul>
                        </details>
                    }
                    <details>
                        <summary>{ "Limitations" }</summary>
                        <ul class="gaps">
                            <li>{ "Recordings are read-only and contain no values." }</li>
                            <li>{ "Rate limit tokens, send queues and peer selection are not recorded. The \
                                cause of a missing write is derived from sent, lost and throttled messages \
                                and from partitions." }</li>
                            if recorded.is_live {
                                <li>{ "Times between nodes are approximate, because each node has its own clock." }</li>
                            }
                        </ul>
                    </details>
                </div>
            </div>
        </Panel>
    }
}

/// Renders a warning that names the members whose traces could not be collected, if there are any.
fn missing_members(missing: &[NodeId]) -> Html {
    if missing.is_empty() {
        return Html::default();
    }
    let mut names: Vec<&str> = missing.iter().take(MISSING_NAMES_MAX).map(NodeId::as_str).collect();
    let others = counted(missing.len() - names.len(), "other member", "other members");
    if missing.len() > names.len() {
        names.push(&others);
    }
    html! {
        <Notice tone={Tone::Warn} title="Incomplete recording" testid="recording-missing">
            <p>
                { format!("The events of {} were not collected. To retry, press Replay in ", listed(&names)) }
                <a href={Route::to(Section::Live, "").to_string()}>{ "Live" }</a>{ "." }
            </p>
        </Notice>
    }
}

fn facts(recorded: &Recorded) -> Vec<Fact> {
    let mut facts: Vec<Fact> = vec![("File", recorded.name.clone())];
    if !recorded.description.is_empty() {
        facts.push(("Source", recorded.description.clone()));
    }
    facts.push(("Nodes", group(recorded.names.len() as u64)));
    facts.push(("Events", group(recorded.records)));
    facts.push(("Duration", seconds(recorded.span_us)));
    if recorded.first_us.is_some() {
        facts.push(("Start", format!("{} {}", recorded.time(0), zone())));
    }
    facts
}

/// Returns a one-line summary of the recording.
pub(super) fn summary_line(recorded: &Recorded) -> String {
    let nodes = nodes(recorded.names.len() as u32);
    format!(
        "{} · {nodes} · {} events · {}",
        recorded.name,
        group(recorded.records),
        // Use a non-breaking space, so that the number of seconds and its unit stay on one line.
        seconds(recorded.span_us).replace(' ', "\u{a0}")
    )
}
