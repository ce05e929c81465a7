//! The panel that summarises a recording, and the placeholder shown while no recording is open.

use super::file::BYTES_MAX;
use crate::browser::files::{self, Given};
use crate::format::{group, nodes, seconds, zone};
use crate::lab::wire::recording_summary::RecordingSummary as Recorded;
use crate::ui::{Button, ButtonKind, Fact, IconName, Panel, fact_list};
use rumormill_core::Instant;
use yew::prelude::*;

/// The `id` of the file input.
const FILE_ID: &str = "trace-file";

/// Renders the button that opens a trace file. It is styled as the primary action if `is_first` is set.
fn open_trace(is_first: bool, on_file: &Callback<Given>) -> Html {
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
pub fn no_recording(on_file: &Callback<Given>) -> Html {
    html! {
        <section class="panel replay-empty" aria-label="No recording" data-testid="replay-empty">
            <h2>{ "Replay a recording" }</h2>
            <p>
                { "A recording contains the events of a cluster. Replay plays it forwards and backwards \
                    in all views of the Lab. The file is not uploaded." }
            </p>
            <div class="replay-open">
                { open_trace(true, on_file) }
                <span class="muted">{ "or drop the file anywhere on the page" }</span>
            </div>
            <h3>{ "Sources of recordings" }</h3>
            <dl class="replay-sources">
                <dt>{ "Lab" }</dt><dd>{ "Share, then Recording" }</dd>
                <dt>{ "Scenario" }</dt><dd><code>{ "rumormill sim run FILE --trace OUT" }</code></dd>
                <dt>{ "Live node" }</dt><dd>{ "GET " }<code>{ "/api/v1/trace" }</code></dd>
            </dl>
        </section>
    }
}

/// Renders the panel that summarises a recording and lists the data missing from it.
pub fn recording(recorded: &Recorded, on_file: &Callback<Given>, ways: Html) -> Html {
    html! {
        <Panel key="recording" title="Recording" testid="recording" scrolls=true class="lab-setup">
            <div class="stack">
                { fact_list("recording-facts", facts(recorded)) }
                <div class="buttons">{ open_trace(false, on_file) }</div>
                if !recorded.gaps.is_empty() {
                    <section aria-label="Missing data" data-testid="recording-gaps">
                        <h3>{ "Missing data" }</h3>
                        <ul class="gaps">{ for recorded.gaps.iter().map(|gap| html! { <li>{ gap }</li> }) }</ul>
                    </section>
                }
                <nav class="ways" aria-label="More">{ ways }</nav>
                <section aria-label="Limitations">
                    <h3>{ "Limitations" }</h3>
                    <ul class="gaps">
                        <li>{ "Values are not recorded. A node counts as having a write once the key has \
                            changed on that node." }</li>
                        <li>{ "Rate limit tokens, send queues and peer selection are not recorded. The \
                            cause of a missing write is inferred from sent, lost and throttled messages \
                            and from partitions." }</li>
                        if recorded.is_live {
                            <li>{ "Times between nodes are approximate, because each node has its own clock." }</li>
                        }
                        <li>{ "Recordings are read-only." }</li>
                    </ul>
                </section>
            </div>
        </Panel>
    }
}

fn facts(recorded: &Recorded) -> Vec<Fact> {
    let mut facts: Vec<Fact> = vec![("File", recorded.name.clone())];
    if !recorded.of.is_empty() {
        facts.push(("Source", recorded.of.clone()));
    }
    facts.push(("Nodes", group(recorded.names.len() as u64)));
    facts.push(("Events", group(recorded.records)));
    facts.push(("Duration", seconds(recorded.span_us)));
    if let Some(time) = time_of_day(recorded, 0) {
        facts.push(("Start", format!("{time} {}", zone())));
    }
    facts
}

/// Returns the time of day at `at_us` after the start of a recording, or `None` if the recording uses
/// simulated time.
pub fn time_of_day(recorded: &Recorded, at_us: u64) -> Option<String> {
    recorded
        .first_us
        .map(|first_us| crate::format::time_of_day(Instant::from_micros(first_us.saturating_add(at_us))))
}

/// Returns a one-line summary of the recording.
pub fn in_words(recorded: &Recorded) -> String {
    let nodes = nodes(recorded.names.len() as u32);
    format!(
        "{} · {nodes} · {} events · {}",
        recorded.name,
        group(recorded.records),
        // Use a non-breaking space, so that the number of seconds and its unit stay on one line.
        seconds(recorded.span_us).replace(' ', "\u{a0}")
    )
}
