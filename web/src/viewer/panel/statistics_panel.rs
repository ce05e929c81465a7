//! The statistics panel: traffic counters, theoretical predictions, and the results of repeating the
//! simulation with many random seeds.

use crate::format::{bytes, group};
use crate::protocol::{Sent, Totals};
use crate::ui::{Fact, Panel, fact_list};
use crate::viewer::model::action::ViewAction;
use crate::viewer::model::state::Viewer;
use crate::viewer::panel::navigation::back;
use crate::viewer::picture::theory_line::TheoryLine;
use yew::prelude::*;

const NO_FORMULA: &str = "No formula covers this write. The formulas assume constant settings, one zone, and no loss, \
    faults or throttling. Random gossip also needs a fanout of 1. Plumtree and rumor mongering have no curve.";

pub fn figures(view: &Viewer, theory: Option<&TheoryLine>, sweep: Html, on: &Callback<ViewAction>) -> Html {
    html! {
        <Panel title="Statistics" testid="figures" scrolls=true actions={back(on)}>
            <div class="stack">
                { fact_list("totals", facts(&view.latest.totals, view.is_of_real_nodes())) }
                { bytes_note() }
                if view.is_of_real_nodes() {
                    <p class="field-hint">{ "Only traced messages are counted, including dashboard traffic. Live nodes do not \
                        trace every message." }</p>
                } else if let Some(sent) = view.write_cost() {
                    <section aria-label="Latest write">
                        <h3>{ if sent.is_complete { "Until all nodes had the latest write" } else { "Since the latest write" } }</h3>
                        <p class="field-hint" data-testid="of-change">{ sent_words(&sent) }</p>
                        <p class="field-hint">{ "Payload messages can carry writes. The others are probes, acknowledgements and digests." }</p>
                    </section>
                }
                if let Some(theory) = theory {
                    <section aria-label="Theoretical model" data-testid="formula">
                        <h3>{ "Theoretical model" }</h3>
                        <p class="field-hint"><i class="key key-theory"></i>{ &theory.summary }</p>
                        <p class="field-hint">{ theory.formula }</p>
                        <p class="field-hint">{ theory.assumptions }</p>
                    </section>
                } else if !view.is_recording() {
                    <p class="field-hint" data-testid="no-formula">{ NO_FORMULA }</p>
                }
                { sweep }
            </div>
        </Panel>
    }
}

/// Renders the note that belongs to every figure in bytes.
pub(super) fn bytes_note() -> Html {
    html! { <p class="field-hint">{ "Sizes exclude TCP, TLS and WebSocket headers." }</p> }
}

fn sent_words(sent: &Sent) -> String {
    let what = if sent.messages == 1 { "message" } else { "messages" };
    let messages = group(sent.messages);
    let payload = group(sent.payload);
    format!("{messages} {what} ({payload} with payload), {}", bytes(sent.bytes))
}

fn facts(totals: &Totals, is_real: bool) -> Vec<Fact> {
    vec![
        ("Messages", group(totals.messages)),
        ("Payload messages", group(totals.payload)),
        ("Bytes", bytes(totals.bytes)),
        // This counts messages lost to random message loss, partitions, stopped receivers and closed links.
        ("Lost", if is_real { "unknown".to_owned() } else { group(totals.lost) }),
        ("Throttled", group(totals.throttled)),
    ]
}
