//! The viewer's main panel, which shows the cluster as a diagram or a table, with the controls that choose the
//! visualisation.

use crate::browser::canvas;
use crate::draw::layout::Point;
use crate::draw::uplinks::Uplinks;
use crate::draw::views::ViewKind;
use crate::format::nodes;
use crate::protocol::paths::PathSymbols;
use crate::viewer::model::keys::RING_ID;
use crate::viewer::picture::legend::{legend, matrix_legend, path_legend, role_legend, writes_legend};
use yew::prelude::*;

/// A mouse or touch event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pointer {
    Down,
    /// The pointer moved, whether pressed or not.
    Moved,
    /// The pointer was released or left the cluster diagram.
    Up,
    Click,
}

/// The result that the picture shows, in the style of the stage's headline.
#[derive(Clone, Debug, PartialEq)]
pub struct Headline {
    pub count: String,
    pub detail: &'static str,
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct PicturePanelProps {
    pub view_kind: ViewKind,
    /// The kinds of network fault that the cluster diagram currently shows, so that its legend can explain
    /// them.
    pub fault_symbols: PathSymbols,
    pub uplinks: Uplinks,
    pub has_failing_service: bool,
    pub can_lose_interest: bool,
    /// Whether the open recording lacks the data to tell if some node has received the highlighted write.
    pub has_unknown: bool,
    /// Whether the nodes' actual states are known. They are not in a recording of real nodes, which contains
    /// only the statuses that the nodes reported.
    pub knows_truth: bool,
    pub nodes: u32,
    pub headline: Option<Headline>,
    /// The preset selector or the recording's file name, shown in the top left corner.
    pub source: Html,
    /// A hint that tells the user what to do next. If present, it is shown instead of `caption`.
    pub hint: Option<AttrValue>,
    /// A caption that explains the current visualisation.
    pub caption: Option<AttrValue>,
    /// The controls that choose and configure the visualisation, shown in the top right corner.
    pub options: Html,
    /// A description of the selected node or message, for screen readers.
    pub selection: AttrValue,
    /// The three stacked canvases of the cluster diagram, bottom first.
    pub canvases: [NodeRef; 3],
    /// The node table, which replaces the diagram if the table view is selected.
    pub table: Html,
    pub on_pointer: Callback<(Pointer, Point)>,
}

#[component]
pub fn PicturePanel(props: &PicturePanelProps) -> Html {
    let has_free_corner = matches!(props.view_kind, ViewKind::Ring | ViewKind::Tree | ViewKind::Propagation);
    let is_table = props.view_kind == ViewKind::Table;
    html! {
        <section class={classes!("panel", "lab-picture", format!("of-{}", props.view_kind.as_str()))}
            aria-label="Cluster" data-testid="cluster">
            <header class="picture-head">
                { props.source.clone() }
                <div class="view-options" data-testid="view-options">{ props.options.clone() }</div>
            </header>
            <div class="picture-body" hidden={is_table}>
                { picture(props) }
                if has_free_corner && let Some(Headline { count, detail }) = &props.headline {
                    <p class="stage-title picture-title" data-testid="headline"><b>{ count }</b>{ " " }<span>{ *detail }</span></p>
                }
                if let Some(hint) = &props.hint {
                    <p class="picture-hint" data-testid="hint">{ hint }</p>
                } else if let Some(caption) = &props.caption {
                    <p class="picture-caption" data-testid="caption">{ caption }</p>
                }
                <div class="legends">
                    if props.view_kind.has_positions() {
                        { legend(false, props.has_unknown, props.can_lose_interest) }
                        <div class="legend-group">
                            { role_legend(&props.uplinks, props.has_failing_service) }
                            { path_legend(props.fault_symbols) }
                        </div>
                    } else if props.view_kind == ViewKind::Writes {
                        { writes_legend() }
                    } else if props.view_kind.is_matrix() {
                        { matrix_legend(props.knows_truth) }
                    }
                </div>
            </div>
            if is_table {
                { props.table.clone() }
            }
        </section>
    }
}

fn picture(props: &PicturePanelProps) -> Html {
    let at = |event: &MouseEvent| {
        let (x, y) = canvas::place_of(event);
        Point::new(x, y)
    };
    let onclick = props.on_pointer.reform(move |event: MouseEvent| (Pointer::Click, at(&event)));
    let on = |pointer| props.on_pointer.reform(move |event: PointerEvent| (pointer, at(&event)));
    let label = format!("{} of {}. Arrow keys select a node.", props.view_kind.title(), nodes(props.nodes));
    html! {
        <>
            { for props.canvases[..2].iter().map(|canvas| html! { <canvas class="lab-canvas" ref={canvas} aria-hidden="true"></canvas> }) }
            <canvas class="lab-canvas" ref={&props.canvases[2]}
                id={RING_ID} tabindex="0" role="application" aria-label={label} aria-describedby="ring-selection"
                data-testid="ring" {onclick} onpointerdown={on(Pointer::Down)} onpointermove={on(Pointer::Moved)}
                onpointerup={on(Pointer::Up)} onpointerout={on(Pointer::Up)}>
            </canvas>
            <p class="sr-only" id="ring-selection" aria-live="polite" data-testid="selection">{ &props.selection }</p>
        </>
    }
}
