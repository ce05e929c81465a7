//! The picture of the cluster, with the choice of the view in its corner; in the table view the table that stands for it.

use crate::browser::canvas;
use crate::draw::layout::Point;
use crate::format::nodes;
use crate::lab::model::action::ViewKind;
use crate::lab::model::keys::RING_ID;
use crate::lab::picture::legend::{legend, matrix_legend, path_legend, writes_legend};
use crate::lab::wire::paths::PathSigns;
use yew::prelude::*;

/// What a mouse or a finger does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pointer {
    Down,
    /// It moves, pressed or not.
    Moved,
    /// It is released, or leaves the picture.
    Up,
    Click,
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct PicturePanelProps {
    pub view_kind: ViewKind,
    /// Which signs of paths stand in the picture.
    pub signs: PathSigns,
    /// Are there nodes of which it is not known what they have?
    pub has_unknown: bool,
    /// Is it known who is really up?
    pub knows_truth: bool,
    pub nodes: u32,
    /// What stands in the left corner: what is looked at.
    pub source: Html,
    /// What to do next, if that is worth a line.
    pub hint: Option<AttrValue>,
    /// How the view is to be read, if that is not plain.
    pub caption: Option<AttrValue>,
    /// What stands in the right corner: the view, and what can be chosen for it.
    pub options: Html,
    /// The selection in words, for screen readers.
    pub selection: AttrValue,
    /// The canvases, the lowest first.
    pub canvases: [NodeRef; 3],
    /// The table, if it is in sight.
    pub table: Html,
    pub on_pointer: Callback<(Pointer, Point)>,
}

#[component]
pub fn PicturePanel(props: &PicturePanelProps) -> Html {
    let is_table = props.view_kind == ViewKind::Table;
    html! {
        <section class={classes!("panel", "lab-picture", format!("of-{}", props.view_kind.as_str()))}
            aria-label="The cluster" data-testid="cluster">
            <header class="picture-head">
                { props.source.clone() }
                <div class="view-options" data-testid="view-options">{ props.options.clone() }</div>
            </header>
            <div class="picture-body" hidden={is_table}>
                { picture(props) }
                if let Some(hint) = &props.hint {
                    <p class="picture-hint" data-testid="hint">{ hint }</p>
                } else if let Some(caption) = &props.caption {
                    <p class="picture-caption" data-testid="caption">{ caption }</p>
                }
                <div class="legends">
                    if props.view_kind.has_places() {
                        { legend(false, props.has_unknown) }
                        { path_legend(props.signs) }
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
