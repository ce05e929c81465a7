//! The content of the panel that shows the details of a selected node in a recording.

use crate::format::{bytes, group};
use crate::protocol::{EntryLine, NodeInternals};
use crate::ui::{Column, Fact, Table, fact_list};
use crate::viewer::panel::statistics_panel::bytes_note;
use yew::prelude::*;

/// Renders a node's recorded keys, membership view and counters.
pub fn recorded_details(inside: &NodeInternals, members: Html) -> Html {
    html! {
        <>
            <section aria-label="Changed keys">
                <h3>{ "Changed keys" }</h3>
                if inside.entries.is_empty() {
                    <p class="field-hint">{ "No key changes are recorded on this node yet." }</p>
                } else {
                    <Table caption="Keys that changed on this node" testid="changed-keys"
                        columns={vec![Column::text("Key"), Column::text("Last changed"), Column::text("From")]}>
                        { for inside.entries.iter().map(key_row) }
                    </Table>
                }
            </section>
            { members }
            <section aria-label="Recorded totals">
                <h3>{ "Recorded totals" }</h3>
                { fact_list("node-facts", facts(inside)) }
                { bytes_note() }
            </section>
        </>
    }
}

fn key_row(entry: &EntryLine) -> Html {
    let from = entry.author.as_ref().map_or("this node", |author| author.as_str());
    html! {
        <tr key={format!("{}{}", entry.key, entry.is_counter)}>
            <td class="mono">{ &entry.key }</td><td class="num">{ &entry.value }</td><td class="muted">{ from }</td>
        </tr>
    }
}

fn facts(inside: &NodeInternals) -> Vec<Fact> {
    vec![
        ("Throttled", group(inside.throttled)),
        ("Links", crate::format::nodes(inside.linked.len() as u32)),
        ("Rounds", group(inside.rounds)),
        ("Sent", format!("{} messages, {}", group(inside.messages[0]), bytes(inside.bytes[0]))),
        ("Received", format!("{} messages, {}", group(inside.messages[1]), bytes(inside.bytes[1]))),
    ]
}
