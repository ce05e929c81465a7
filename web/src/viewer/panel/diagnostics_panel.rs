//! The parts of the node inspector that show a node's timers, and its status in other nodes' member lists.

use crate::format::{group, seconds};
use crate::protocol::diagnostics::{ProbeLine, StatusGroup, SuspicionLine, Timers};
use crate::viewer::panel::node_state::belief_cell;
use rumormill_core::NodeId;
use yew::prelude::*;

/// Renders a node's timers: its next gossip round, pending probes and suspicions.
pub(crate) fn timers(timers: &Timers) -> Html {
    let is_quiet = timers.probes.is_empty() && timers.suspicions.is_empty();
    html! {
        <section aria-label="Timers" data-testid="timers">
            <h3>{ "Timers" }</h3>
            <ul class="lines">
                <li>{ "Next round in " }<b class="num">{ seconds(timers.round_us) }</b></li>
                if timers.timeout_factor > 1 {
                    <li>{ format!("Local health is degraded: probe timeout ×{}", timers.timeout_factor) }</li>
                }
                { for timers.probes.iter().map(probes) }
                { more(timers.probes_omitted, "more pending probes") }
                { for timers.suspicions.iter().map(suspicion) }
                { more(timers.suspicions_omitted, "more suspects") }
                if is_quiet {
                    <li class="muted">{ "No pending probes or suspicions" }</li>
                } else {
                    <li class="muted">{ "Confirmations shorten a suspicion; degraded local health extends timeouts" }</li>
                }
            </ul>
        </section>
    }
}

fn probes(line: &ProbeLine) -> Html {
    let helped = match line.helpers {
        0 => String::new(),
        1 => ", 1 indirect probe".to_owned(),
        more => format!(", {more} indirect probes"),
    };
    html! {
        <li><b>{ line.id.as_str() }</b>
            { format!(": probe pending for {}, times out in {}{helped}", seconds(line.since_us), seconds(line.left_us)) }
        </li>
    }
}

fn suspicion(line: &SuspicionLine) -> Html {
    let confirmed = match line.confirmations {
        0 => String::new(),
        count => format!(", confirmed by {count}"),
    };
    let left = match line.left_us {
        0 => "timed out; one last probe before it is marked down".to_owned(),
        left_us => format!("{} left to refute", seconds(left_us)),
    };
    html! {
        <li class="line-doubt"><b>{ line.id.as_str() }</b>
            { format!(" is suspect{confirmed}: {left}") }
        </li>
    }
}

/// Renders the membership statuses that the other nodes report for the inspected node.
pub(crate) fn peer_views(peer_views: &[StatusGroup]) -> Html {
    html! {
        <section aria-label="Status on other nodes" data-testid="opinions">
            <h3>{ "Status on other nodes" }</h3>
            <ul class="lines">
                { for peer_views.iter().map(status_group) }
                if peer_views.is_empty() {
                    <li class="muted">{ "No reports from other nodes" }</li>
                }
            </ul>
        </section>
    }
}

/// Renders one membership status, the number of nodes that report it, and the first few of their names.
fn status_group(peer_view: &StatusGroup) -> Html {
    let unnamed = peer_view.count.saturating_sub(peer_view.names.len() as u32);
    let names = peer_view.names.iter().map(NodeId::as_str).collect::<Vec<_>>().join(", ");
    let names = match unnamed {
        0 => names,
        more => format!("{names} and {more} more"),
    };
    html! {
        <li class="opinion">{ belief_cell(peer_view.status) }<b class="num">{ group(u64::from(peer_view.count)) }</b>
            <span class="muted">{ names }</span></li>
    }
}

fn more(count: u32, words: &str) -> Html {
    if count == 0 {
        return Html::default();
    }
    html! { <li class="muted">{ format!("{} {words}", group(u64::from(count))) }</li> }
}
