//! The Lab's canvases: they are painted from the last frame before each repaint of the display, and only if there is
//! something new. What is painted is decided by `scene` and `chart`.

use crate::browser::canvas::{Canvas, Resized};
use crate::draw::broadcast_tree::BroadcastTree;
use crate::draw::layout::{Layout, Point, Shape};
use crate::draw::names;
use crate::draw::painter;
use crate::draw::palette::Palette;
use crate::draw::shapes::Layer;
use crate::draw::space_time::{self, Diagram};
use crate::draw::zones::Discs;
use crate::lab::model::action::ViewKind;
use crate::lab::model::state::View;
use crate::lab::picture::chart::{self, Chart};
use crate::lab::picture::lanes;
use crate::lab::picture::matrix_scene::Board;
use crate::lab::picture::scene::{self, Subject};
use crate::lab::picture::theory_line::TheoryLine;
use crate::lab::wire::paths::Path;
use crate::lab::wire::protocol::{Frame, Matrix, Operation, Shown};
use crate::runs::Band;
use std::{cell::Cell, rc::Rc};
use yew::NodeRef;

/// Canvases, and what they show.
#[derive(Debug, Default)]
pub struct Stage {
    /// Edges, names and cuts.
    pub back: NodeRef,
    /// Nodes and messages.
    pub front: NodeRef,
    /// The course of the run, in the time bar.
    pub chart: NodeRef,
    canvases: Option<Canvases>,
    layout: Layout,
    /// The zones, where they are drawn.
    pub discs: Discs,
    /// The node on which the pointer went down, and where.
    pub held: Option<(u32, Point)>,
    /// Its move, once it is dragged.
    pub moving: Option<Operation>,
    /// What the nodes are called in pictures, and the run whose nodes these are, with their number.
    names: Vec<String>,
    /// The same, whole.
    whole_names: Vec<String>,
    names_of: Option<(u32, u32)>,
    /// The names for which there is room beside the nodes, and where they stand.
    named: Vec<(Point, String)>,
    /// What the layout was made for.
    layout_of: Option<LayoutKey>,
    /// Lines from node to node, beside the strategy's tree.
    edges: Vec<(u32, u32)>,
    lanes: Vec<u32>,
    /// What the backdrop was painted for.
    backdrop_of: Option<BackdropKey>,
    front_of: Option<FrontKey>,
    chart_of: Option<ChartKey>,
}

#[derive(Debug)]
struct Canvases {
    back: Canvas,
    front: Canvas,
    chart: Canvas,
    resized: Rc<Cell<bool>>,
    _watches: Vec<Option<Resized>>,
}

/// Sight, nodes, the shape of the strategy's tree, and what else its levels depend on.
type LayoutKey = (ViewKind, u32, Option<BroadcastTree>, u64);
type BackdropKey = (u32, u32, Vec<u8>, Vec<Path>, Vec<bool>, Option<BroadcastTree>, bool, Vec<(u32, u32)>);
type FrontKey = (u32, u64, u64, Option<u32>, bool, bool, bool);
type ChartKey = (u32, u64, usize, u64, u64, bool, u32);

/// What is at a place of the picture.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Hit {
    /// A node.
    pub node: Option<u32>,
    /// A message, if it is nearer.
    pub message: Option<u64>,
}

/// How near a message must be to be meant.
const MESSAGE_REACH_PX: f32 = 7.0;

/// What the painting depends on, besides the frame and the view.
#[derive(Clone, Copy, Debug)]
pub struct Light<'a> {
    /// The moment that is shown.
    pub shown_us: u64,
    /// Is the page dark?
    pub is_dark: bool,
    /// Does nothing travel?
    pub still: bool,
    /// What theory expects.
    pub theory: Option<&'a TheoryLine>,
    /// Where most runs of this setup lie.
    pub band: Option<&'a Band>,
    /// Counts everything else that changes the picture: a selection's links, its beliefs.
    pub revision: u64,
}

impl Stage {
    /// Takes the canvases once they are on the page.
    pub fn attach(&mut self) {
        if self.canvases.as_ref().is_some_and(|canvases| canvases.front.is_on_page()) {
            return;
        }
        let resized = Rc::new(Cell::new(true));
        let watch = |node: &NodeRef| {
            let resized = Rc::clone(&resized);
            Resized::watch(node, move || resized.set(true))
        };
        let watches = vec![watch(&self.front), watch(&self.chart)];
        if let (Some(back), Some(front), Some(chart)) =
            (Canvas::attach(&self.back), Canvas::attach(&self.front), Canvas::attach(&self.chart))
        {
            self.canvases = Some(Canvases { back, front, chart, resized, _watches: watches });
        }
    }

    /// How many rows the ring has.
    pub fn rows(&self) -> u32 {
        self.layout.rows
    }

    /// How many nodes stand in a row of the picture.
    pub fn stride(&self) -> u32 {
        if let Shape::Grid { columns } = self.layout.shape { columns } else { 1 }
    }

    /// What is at a place of the picture; a node up to `slack` pixels beside its shape.
    pub fn hit(&self, view: &View, frame: &Frame, light: &Light<'_>, place: Point, slack: f32) -> Hit {
        match view.view_kind {
            ViewKind::Matrix | ViewKind::Writes => {
                let node = self.board(view, frame).and_then(|board| board.hit(place));
                Hit { node, message: None }
            }
            ViewKind::SpaceTime => match self.diagram(view, frame, light).hit(place) {
                Some(space_time::Hit::Lane(lane)) => {
                    Hit { node: self.lanes.get(lane).copied(), message: None }
                }
                Some(space_time::Hit::Message(id)) => Hit { node: None, message: Some(id) },
                None => Hit::default(),
            },
            _ => {
                let subject = self.subject(view, frame, light);
                let message = scene::message_at(&subject, place, MESSAGE_REACH_PX);
                // A node's own shape comes first, then messages, then the room around nodes.
                let node = self.layout.hit(place, if message.is_some() { 1.0 } else { slack });
                Hit { node, message: message.filter(|_| node.is_none()) }
            }
        }
    }

    /// The node at a place of a picture in which nodes have places.
    pub fn node_at(&self, place: Point, slack: f32) -> Option<u32> {
        self.layout.hit(place, slack)
    }

    /// Paints what has changed.
    pub fn paint(&mut self, view: &View, frame: &Frame, light: &Light<'_>) {
        self.lay_out(view, frame, light);
        let palette = Palette::of(light.is_dark);
        let up: Vec<bool> = frame.marks.iter().map(|mark| mark.state.is_up()).collect();
        let tree = self.tree(view);
        let nodes = frame.marks.len() as u32;
        let (groups, paths) = (frame.groups.clone(), frame.paths.clone());
        let backdrop_of = (frame.run, nodes, groups, paths, up, tree, light.is_dark, self.edges.clone());
        if self.backdrop_of.as_ref() != Some(&backdrop_of) {
            let has_places = view.view_kind.has_places();
            let mut layers = self.discs.layers().to_vec();
            if has_places {
                layers.extend(scene::backdrop(&self.subject(view, frame, light)));
            }
            if let Some(canvases) = &mut self.canvases {
                painter::paint(&mut canvases.back, &layers, palette);
                self.backdrop_of = Some(backdrop_of);
            }
        }
        let front_of = (
            frame.run,
            light.shown_us,
            light.revision,
            view.selected,
            view.beliefs,
            light.is_dark,
            light.still,
        );
        if self.front_of != Some(front_of) {
            let layers = self.front_layers(view, frame, light);
            if let Some(canvases) = &mut self.canvases {
                painter::paint(&mut canvases.front, &layers, palette);
                self.front_of = Some(front_of);
            }
        }
        self.paint_chart(view, light, palette);
    }

    fn front_layers(&self, view: &View, frame: &Frame, light: &Light<'_>) -> Vec<Layer> {
        match view.view_kind {
            ViewKind::Matrix | ViewKind::Writes => {
                self.board(view, frame).map(|board| board.layers()).unwrap_or_default()
            }
            ViewKind::SpaceTime => self.diagram(view, frame, light).layers(),
            ViewKind::Table => Vec::new(),
            _ => scene::foreground(&self.subject(view, frame, light)),
        }
    }

    /// Places the nodes anew if the canvas, the view or the tree has changed.
    fn lay_out(&mut self, view: &View, frame: &Frame, light: &Light<'_>) {
        let Some(canvases) = &mut self.canvases else { return };
        let nodes = frame.marks.len() as u32;
        if self.names_of != Some((frame.run, nodes)) {
            self.whole_names = (0..nodes).map(|node| view.called(node)).collect();
            self.names = names::cut(&texts(&self.whole_names), names::CHARS_MAX);
            (self.names_of, self.layout_of) = (Some((frame.run, nodes)), None);
        }
        let view_kind = view.view_kind_shown();
        let tree = view.tree().filter(|_| view_kind != ViewKind::Way);
        let is_by_parents = matches!(view_kind, ViewKind::Tree | ViewKind::Way) && tree.is_none();
        let key = (
            view_kind,
            nodes,
            tree,
            if is_by_parents || view_kind == ViewKind::Zones { light.revision } else { 0 },
        );
        let resized = canvases.resized.take();
        if resized {
            canvases.back.fit();
            canvases.front.fit();
            canvases.chart.fit();
            (self.backdrop_of, self.front_of, self.chart_of) = (None, None, None);
        }
        if view.view_kind == ViewKind::SpaceTime {
            self.lanes = view.lanes();
        }
        if !resized && self.layout_of == Some(key) {
            return;
        }
        let (width, height) = canvases.front.size();
        let (mut edges, discs_before) = (Vec::new(), std::mem::take(&mut self.discs));
        let layout = match (view_kind, tree) {
            (ViewKind::Zones, _) => {
                let (discs, layout) = view.map(self.moving.as_ref(), (width, height));
                self.discs = discs;
                layout
            }
            (ViewKind::Grid, _) => Layout::grid(nodes, width, height),
            (ViewKind::Tree, Some(tree)) => tree.layout(nodes, width, height),
            (ViewKind::Tree | ViewKind::Way, _) => {
                let parents = view.parents().filter(|parents| parents.len() == nodes as usize);
                let parents = parents.unwrap_or_else(|| vec![None; nodes as usize]);
                edges = match &view.shown {
                    Shown::Links(links) => links.clone(),
                    _ => {
                        let edge = |(child, parent): (u32, &Option<u32>)| Some(((*parent)?, child));
                        (0..)
                            .zip(&parents)
                            .filter_map(edge)
                            .filter(|(parent, child)| parent != child)
                            .collect()
                    }
                };
                Layout::by_parents(&parents, width, height)
            }
            _ => names::ring(&self.names, width, height),
        };
        if layout != self.layout
            || self.discs != discs_before
            || self.layout_of.is_none_or(|of| of.0 != view_kind)
        {
            (self.backdrop_of, self.front_of) = (None, None);
        }
        self.named = names::beside(&layout, &texts(&self.whole_names), names::CHARS_MAX, None);
        (self.layout, self.edges, self.layout_of) = (layout, edges, Some(key));
    }

    /// The strategy's tree, where it is drawn.
    fn tree(&self, view: &View) -> Option<BroadcastTree> {
        view.tree().filter(|_| matches!(view.view_kind_shown(), ViewKind::Ring | ViewKind::Tree))
    }

    fn subject<'a>(&'a self, view: &'a View, frame: &'a Frame, light: &Light<'_>) -> Subject<'a> {
        let detail = view.detail.as_ref().filter(|detail| Some(detail.node) == view.selected);
        let inside = detail.and_then(|detail| detail.inside.as_ref());
        Subject {
            layout: &self.layout,
            names: &self.named,
            frame,
            now_us: light.shown_us,
            tree: self.tree(view),
            edges: &self.edges,
            path: detail.map_or(&[], |detail| &detail.path),
            message: view.message_line.as_ref().map(|line| line.flight.id),
            selected: view.selected,
            linked: inside.map_or(&[], |inside| &inside.linked),
            beliefs: beliefs(view),
            still: light.still,
        }
    }

    fn board<'a>(&'a self, view: &'a View, frame: &'a Frame) -> Option<Board<'a>> {
        let (matrix, writes): (&Matrix, _) = match &view.shown {
            Shown::Beliefs(matrix) => (matrix, None),
            Shown::Writes(matrix) => (matrix, Some(view.writes.as_slice())),
            _ => return None,
        };
        let size = self.canvases.as_ref()?.front.size();
        Some(Board { matrix, names: &self.names, writes, marks: &frame.marks, selected: view.selected, size })
    }

    fn diagram(&self, view: &View, frame: &Frame, light: &Light<'_>) -> Diagram {
        let learned = if let Shown::Lanes(learned) = &view.shown { learned.as_slice() } else { &[] };
        let diagram = lanes::diagram(&lanes::Subject {
            lanes: &self.lanes,
            names: &self.names,
            learned,
            frame,
            operations: view.series.operations(),
            now_us: light.shown_us,
            beliefs: beliefs(view),
        });
        Diagram {
            window_us: view.window_us,
            selected: self.lanes.iter().position(|lane| Some(*lane) == view.selected),
            looked: view.message_line.as_ref().map(|line| line.flight.id),
            size: self.canvases.as_ref().map_or((1.0, 1.0), |canvases| canvases.front.size()),
            ..diagram
        }
    }

    /// It moves less than a pixel most of the time: it is painted as often as texts.
    fn paint_chart(&mut self, view: &View, light: &Light<'_>, palette: &Palette) {
        let Some(canvases) = &mut self.canvases else { return };
        let samples = view.series.samples().last().map_or(0, |sample| sample.at_us / 50_000) as usize;
        let chart_of = (
            view.run,
            light.shown_us / 50_000,
            samples,
            view.scale_us(),
            light.revision,
            light.is_dark,
            light.band.map_or(0, |band| band.runs),
        );
        if self.chart_of == Some(chart_of) {
            return;
        }
        let (width, height) = canvases.chart.size();
        let chart = Chart {
            series: &view.series,
            names: &self.names,
            now_us: view.now_us,
            part_now: (view.now_us >= view.end_us && view.spread.up > 0)
                .then(|| view.spread.informed as f32 / view.spread.up as f32),
            span_us: view.scale_us(),
            since_us: view.spread.since_us,
            theory: light.theory.map(|line| line.points.as_slice()),
            band: light.band,
            width,
            height,
        };
        painter::paint(&mut canvases.chart, &chart::layers(&chart), palette);
        self.chart_of = Some(chart_of);
    }
}

/// What the inspected node believes of each, if that is to be shown in place of what is true.
fn beliefs(view: &View) -> Option<&[Option<rumormill_core::Status>]> {
    let detail = view.detail.as_ref().filter(|detail| view.beliefs && Some(detail.node) == view.selected)?;
    Some(detail.inside.as_ref()?.beliefs.as_slice())
}

fn texts(names: &[String]) -> Vec<&str> {
    names.iter().map(String::as_str).collect()
}
