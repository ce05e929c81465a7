//! Shows which nodes have the selected key, and how its latest write reached them.

use crate::draw::views::ViewKind;
use crate::live::graph::symbols::{health_label, labelled};
use crate::live::model::link::Link;
use crate::live::model::nodes_tab::members::{Health, MemberRow};
use crate::live::model::sources::replicas::Replica;
use crate::live::panel::cells::{self, node_link, note};
use crate::live::screen::Screen;
use crate::ui::Panel;
use rumormill_core::sort::sort_by;
use yew::prelude::*;

/// Maximum number of rows. Nodes without the current version come first.
const ROWS_MAX: usize = 100;

pub(super) fn replication(screen: &Screen, key: &str) -> Html {
    let view = screen.view();
    let Some(replicas) = view.queries.replicas.as_ref().filter(|replicas| replicas.key == key) else {
        return Html::default();
    };
    let propagation = view.queries.propagation.as_ref().filter(|propagation| propagation.key == key);
    let mut rows: Vec<&MemberRow> = screen.rows.iter().filter(|row| row.is_expected()).collect();
    let order = |row: &MemberRow| {
        (
            row.replica == Some(Replica::Same),
            propagation.and_then(|write| Some(write.arrival(&row.id)?.at_us)),
        )
    };
    sort_by(&mut rows, |a, b| order(a).cmp(&order(b)));
    let row = |row: &&MemberRow| {
        let replica = row.replica.unwrap_or(Replica::Unknown);
        html! {
            <tr key={row.id.as_str()} data-testid="live-replica" data-member={row.id.to_string()} data-replica={replica.as_str()}>
                <td>{ node_link(screen, &row.id) }</td>
                <td>{ if row.health.is_up() { labelled(Health::Alive, replica.into(), replica.as_str()) } else { health_label(row.health) } }</td>
                if let Some(propagation) = propagation { <td>{ propagation.describe(&row.id) }</td> }
            </tr>
        }
    };
    let columns = ["Node", "Value", "Latest write"];
    let columns = &columns[..2 + usize::from(propagation.is_some())];
    let view_kind = if propagation.is_some() { ViewKind::Propagation } else { ViewKind::Ring };
    let graph = Link { key: Some(key.to_owned()), ..screen.link.to_graph(view_kind) };
    html! {
        <Panel title="Replication" testid="live-replication" actions={html! { <a class="live-more" href={graph.href()} data-testid="live-key-graph">{ "Show graph" }</a> }}>
            <p data-testid="live-replication-summary">{ replicas.summary(&view) }</p>
            { cells::table("Replicas of the key", "live-replica-table", columns, rows.iter().take(ROWS_MAX).map(row).collect()) }
            if propagation.is_none() { { note("The connected node has no record of how the latest write spread.") } }
        </Panel>
    }
}
