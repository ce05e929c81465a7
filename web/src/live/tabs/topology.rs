//! The views of the Gossip tab that show the cluster graph at full size.

use super::matrix::matrix;
use crate::draw::views::ViewKind;
use crate::live::graph::{
    canvas::Graph,
    input::{MESH_MAX, tree_of_strategy},
};
use crate::live::model::link::Link;
use crate::live::model::shortcuts::VIEW_ID;
use crate::live::msg::Msg;
use crate::live::panel::cells::key_link;
use crate::live::screen::Screen;
use crate::ui::{Button, Choice, Select};
use std::rc::Rc;
use yew::prelude::*;

/// The views that the selector lists first, after the stage.
const COMMON: [ViewKind; 2] = [ViewKind::Ring, ViewKind::Propagation];

/// Renders the selector for the views of the Gossip tab.
fn view_selector(screen: &Screen, shown: ViewKind) -> Html {
    let has_tree = tree_of_strategy(&screen.view()).is_some();
    let others = ViewKind::all()
        .filter(|kind| kind.is_live() && !COMMON.contains(kind) && (has_tree || *kind != ViewKind::Tree));
    let mut options = vec![Choice::new("", "Stage")];
    options.extend(COMMON.into_iter().chain(others).map(|kind| Choice::new(kind.as_str(), kind.title())));
    let link = screen.link.clone();
    let onchange = screen
        .on
        .reform(move |name: String| Msg::Open(Link { view: ViewKind::parse(&name), ..link.clone() }));
    html! {
        <>
            <label class="sr-only" for={VIEW_ID}>{ "View" }</label>
            <Select testid={VIEW_ID} id={VIEW_ID} value={shown.as_str()} {options} common_count={COMMON.len() + 1} {onchange} />
        </>
    }
}

pub(in crate::live) fn topology(screen: &Rc<Screen>, requested: ViewKind) -> Html {
    // Some strategies have no tree that can be computed in advance.
    let lacks_tree = requested == ViewKind::Tree && tree_of_strategy(&screen.view()).is_none();
    let kind = if lacks_tree { ViewKind::Propagation } else { requested };
    html! {
        <section class="panel live-topology" aria-label="Topology" data-testid="live-topology">
            <header class="panel-head">
                <p class="live-caption" data-testid="live-caption">{ caption(screen, kind) }</p>
                { view_selector(screen, kind) }
                <Button label="Open in the simulator" title="Simulate a copy of this cluster" testid="live-lab-copy" onclick={screen.send(|| Msg::OpenInLab)} />
            </header>
            if kind == ViewKind::Matrix { { matrix(screen) } } else { <Graph screen={Rc::clone(screen)} view={kind} /> }
        </section>
    }
}

fn caption(screen: &Screen, kind: ViewKind) -> Html {
    let view = screen.view();
    if let Some(key) = &screen.link.key
        && !screen.claims.covers(key)
    {
        return format!("The key {key} is outside the scope of this token.").into();
    }
    let by_health = Link { key: None, ..screen.link.clone() };
    let replicas = if kind == ViewKind::Matrix { None } else { view.queries.replicas.as_ref() };
    let key = replicas.map(|replicas| {
        html! { <>{ " " }{ key_link(screen, &replicas.key) }{ format!(": {}. ", replicas.summary(&view)) }<a href={by_health.href()}>{ "Show health" }</a></> }
    });
    let text: Html = match (kind, &view.queries.propagation) {
        (ViewKind::Ring, _) if screen.rows.len() > MESH_MAX => {
            "Point at a node to see its connections.".into()
        }
        (ViewKind::Ring, _) => {
            let responding = view.queryable().filter(|member| {
                member.is_self
                    || view.queries.reports.get(&member.id).is_some_and(|report| report.error.is_none())
            });
            format!(
                "Open connections, as reported by {} of {} running nodes.",
                responding.count(),
                screen.summary.nodes_up
            )
            .into()
        }
        (ViewKind::Tree, _) => "The route that the gossip strategy computes for a write.".into(),
        (ViewKind::Propagation, Some(propagation)) => html! {
            <>{ "The route that the latest write to " }{ key_link(screen, &propagation.key) }{ format!(" took from {}.", propagation.write.writer.node) }</>
        },
        (ViewKind::Propagation, None) => "Write a key to see the route that the write takes.".into(),
        (ViewKind::Matrix, _) => "Each row shows one node’s member list.".into(),
        (ViewKind::Zones, _) => "Nodes by zone, with the round-trip time from the connected node.".into(),
        _ => "Nodes by name.".into(),
    };
    html! { <>{ text }{ key }</> }
}
