//! The canvas component for all graphical views of the members. The canvas is a single tab stop, and contains
//! a list of the members for screen readers. It is repainted on an animation frame only if something has
//! changed or is moving.

use super::input::{self, MESH_MAX, PULSE_MS};
use super::symbols::{self, Fill};
use crate::browser::time::{Frames, now_ms};
use crate::browser::{Listener, canvas::place_of, page};
use crate::draw::keys::step;
use crate::draw::layout::Edge;
use crate::draw::nodes::WriteState;
use crate::draw::{figure::Figure, layout::Point, painter::Painter, scene::Scene, views::ViewKind};
use crate::live::model::nodes_tab::members::MemberRow;
use crate::live::model::nodes_tab::zones;
use crate::live::model::sources::flash::{Flash, TRAVEL_MS};
use crate::live::msg;
use crate::live::screen::Screen;
use rumormill_core::NodeId;
use std::rc::Rc;
use yew::prelude::*;

/// Maximum distance from a member at which a click or tap selects it, in pixels. It allows for the width of
/// a finger.
const REACH_PX: f32 = 14.0;

/// Maximum number of messages that are animated concurrently. More would obscure the graph.
const FLASHES_MAX: usize = 400;

#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct GraphProps {
    pub screen: Rc<Screen>,
    pub view: ViewKind,
}

#[derive(Debug)]
pub(in crate::live) enum Msg {
    Frame,
    ReducedMotion(bool),
    Hover(PointerEvent),
    Click(PointerEvent),
    Key(KeyboardEvent),
}

#[derive(Debug, Default)]
pub(in crate::live) struct Graph {
    painter: Painter,
    figure: Figure,
    fills: Vec<Fill>,
    connections: Vec<Edge>,
    /// The member under the pointer or the keyboard cursor. Its connections are highlighted.
    selected: Option<NodeId>,
    flashes: Vec<Flash>,
    is_still: bool,
    /// Whether anything other than the time has changed since the last paint.
    is_changed: bool,
    /// The number of messages in the last paint.
    painted: usize,
    frames: Option<Frames>,
    _motion: Option<Listener>,
}

impl Component for Graph {
    type Message = Msg;
    type Properties = GraphProps;

    fn create(ctx: &Context<Self>) -> Self {
        let on_motion = ctx.link().callback(Msg::ReducedMotion);
        let _motion = page::on_media_change(page::REDUCED_MOTION, move |is_still| on_motion.emit(is_still));
        let selected = ctx.props().screen.link.member.clone();
        let mut graph =
            Self { is_still: page::matches(page::REDUCED_MOTION), selected, _motion, ..Self::default() };
        graph.read_model(ctx.props());
        graph
    }

    fn changed(&mut self, ctx: &Context<Self>, _old: &GraphProps) -> bool {
        self.read_model(ctx.props());
        true
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        let screen = &ctx.props().screen;
        let hit = |event: &PointerEvent| {
            let (x, y) = place_of(event);
            self.figure.layout.hit(Point::new(x, y), REACH_PX)
        };
        let (selected, opens) = match message {
            Msg::Frame => {
                self.paint(ctx.props());
                if self.flashes.is_empty() {
                    // The next render resumes the frames.
                    self.frames = None;
                }
                return false;
            }
            Msg::ReducedMotion(is_still) => {
                self.is_still = is_still;
                self.is_changed = true;
                return false;
            }
            Msg::Hover(event) => (hit(&event), false),
            Msg::Click(event) => (hit(&event), true),
            Msg::Key(event) if event.key() == "Enter" => (self.selected_index(screen), true),
            Msg::Key(event) => {
                let count = screen.rows.len() as u32;
                let stride = self.figure.layout.stride();
                let Some(selected) = step(&event.key(), self.selected_index(screen), count, stride) else {
                    return false;
                };
                event.prevent_default();
                (selected, false)
            }
        };
        let selected = selected.and_then(|at| Some(screen.rows.get(at as usize)?.id.clone()));
        if let Some(id) = selected.as_ref()
            && opens
        {
            screen.on.emit(msg::Msg::Open(screen.link.to_member(id)));
        }
        let is_changed = std::mem::replace(&mut self.selected, selected) != self.selected;
        self.is_changed |= is_changed;
        is_changed
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        let GraphProps { screen, view } = ctx.props();
        let link = ctx.link();
        let selected = self.selected_index(screen);
        let data = match view {
            ViewKind::Propagation => Some(["has the write", "no record"]),
            _ => screen.link.key.is_some().then_some(["same version", "different or missing"]),
        };
        let lines = match view {
            ViewKind::Ring | ViewKind::Zones if screen.rows.len() <= MESH_MAX => Some("connection"),
            ViewKind::Tree => Some("forwards to"),
            ViewKind::Propagation => Some("path of the write"),
            _ => None,
        };
        html! {
            <div class="live-graph">
                <canvas ref={screen.canvas.clone()} tabindex="0" role="listbox" class={selected.map(|_| "is-pointing")}
                    aria-label={format!("Nodes, view “{}”. The arrow keys select a node, and Enter opens it.", view.title())}
                    aria-activedescendant={selected.map(|at| format!("live-graph-{at}"))}
                    data-testid={format!("live-{}", view.as_str())} data-connections={self.connections.len().to_string()}
                    onpointermove={link.callback(Msg::Hover)} onpointerup={link.callback(Msg::Click)} onkeydown={link.callback(Msg::Key)}>
                    { for (0..).zip(&screen.rows).map(|(at, row)| html! {
                        <div key={at} id={format!("live-graph-{at}")} role="option" aria-selected={(selected == Some(at)).to_string()}>
                            { describe(row) }
                        </div>
                    }) }
                </canvas>
                <p class="live-graph-selection" aria-hidden="true">{ selected.map(|at| describe(&screen.rows[at as usize])) }</p>
                { symbols::legend(&screen.rows, &self.fills, &input::uplinks(&screen.rows), data, lines) }
            </div>
        }
    }

    fn rendered(&mut self, ctx: &Context<Self>, _first: bool) {
        let screen = &ctx.props().screen;
        self.painter.attach(&screen.canvas, Some(ctx.link().callback(|()| Msg::Frame)));
        if screen.is_active != self.frames.is_some() {
            let link = ctx.link().clone();
            self.frames = screen.is_active.then(|| Frames::new(move |_| link.send_message(Msg::Frame)));
        }
    }
}

impl Graph {
    fn selected_index(&self, screen: &Screen) -> Option<u32> {
        input::index(&screen.rows, self.selected.as_ref()?)
    }

    fn read_model(&mut self, GraphProps { screen, view: kind }: &GraphProps) {
        let view = screen.view();
        let mut cluster = input::cluster(&view, &screen.rows);
        if *kind == ViewKind::Zones {
            cluster.zones = zones::groups(&view, &screen.rows);
        }
        self.connections.clone_from(&cluster.connections);
        if screen.rows.len() > MESH_MAX {
            cluster.connections.clear();
        }
        self.fills = screen.rows.iter().map(|row| fill(row, screen, *kind)).collect();
        self.figure.update(*kind, cluster, self.painter.size());
        self.is_changed = true;
    }

    fn paint(&mut self, props: &GraphProps) {
        if self.painter.fit() {
            self.read_model(props);
        }
        let screen = &props.screen;
        let now_ms = now_ms();
        self.flashes.extend(screen.model.borrow_mut().flashes.drain(..));
        self.flashes.retain(|flash| {
            now_ms <= flash.departs_ms + TRAVEL_MS + if flash.is_payload { PULSE_MS } else { 0.0 }
        });
        self.flashes.drain(..self.flashes.len().saturating_sub(FLASHES_MAX));
        let visible = self.flashes.iter().filter(|flash| flash.departs_ms <= now_ms).count();
        let has_moved =
            std::mem::replace(&mut self.painted, visible) != visible || (visible > 0 && !self.is_still);
        if !std::mem::take(&mut self.is_changed) && !has_moved {
            return;
        }
        let layout = &self.figure.layout;
        let selected = self.selected_index(screen);
        let linked = self.connections.iter().filter_map(|edge| edge.other_end(selected?)).collect();
        let [highlights, rings] =
            Scene { selected, linked, uplinks: input::uplinks(&screen.rows), ..Scene::default() }
                .layers(&self.figure);
        let members = layout
            .nodes
            .iter()
            .zip(&screen.rows)
            .zip(&self.fills)
            .map(|((at, row), fill)| (*at, row.health, *fill));
        let messages = input::messages(layout, &screen.rows, &self.flashes, self.is_still, now_ms);
        let members = symbols::members(&members.collect::<Vec<_>>(), layout.node_radius);
        self.painter
            .paint([self.figure.layers(), highlights, messages, members, rings].concat(), screen.is_dark);
    }
}

fn fill(row: &MemberRow, screen: &Screen, kind: ViewKind) -> Fill {
    let view = screen.view();
    if kind != ViewKind::Propagation {
        return row.replica.map_or_else(|| Fill::by_health(row, &screen.summary), Fill::from);
    }
    Fill::Data(match view.queries.propagation.as_ref().and_then(|write| write.responses.get(&row.id)) {
        Some(Ok(arrival)) => arrival.is_some().into(),
        _ => WriteState::Unknown,
    })
}

/// Describes a member in one line.
fn describe(row: &MemberRow) -> String {
    let mut parts = vec![row.id.to_string(), row.health.as_str().to_owned()];
    parts.extend(
        row.replica
            .map(|replica| replica.as_str().to_owned())
            .or(row.health.is_up().then(|| row.sync.label())),
    );
    parts.extend((row.instances.total() > 0).then(|| row.instances.to_string()));
    parts.extend(row.warning.clone());
    parts.join(", ")
}
