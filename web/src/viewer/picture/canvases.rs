//! The viewer's canvases. On each animation frame, those whose content changed are repainted from the worker's
//! last report.

use crate::draw::layout::Edge;
use crate::draw::scene::{Hit, Scene};
use crate::draw::sequence_diagram::{Clock, Diagram};
use crate::draw::views::{Form, ViewKind};
use crate::draw::{figure::Figure, labels, layout::Point, painter::Painter};
use crate::protocol::paths::Path;
use crate::protocol::{Frame, Matrix, Operation, ViewData};
use crate::viewer::model::state::Viewer;
use crate::viewer::model::zoom::TimeRange;
use crate::viewer::picture::chart::{self, Chart};
use crate::viewer::picture::matrix_scene::MatrixScene;
use crate::viewer::picture::theory_line::TheoryLine;
use crate::viewer::picture::{input, lanes, partitions};
use crate::worker::batch::Band;
use yew::NodeRef;

#[derive(Debug, Default)]
pub struct Canvases {
    /// The three stacked canvases of the cluster diagram. The bottom one has edges, labels and partitions,
    /// the middle one messages, and the top one nodes. They are separate because repainting a thousand nodes
    /// takes most of an animation frame without a GPU.
    pub canvases: [NodeRef; 3],
    /// The time bar's chart.
    pub chart: NodeRef,
    painters: [Painter; 3],
    chart_painter: Painter,
    pub figure: Figure,
    /// The `Move` operation to apply when the user releases the node that is being dragged.
    pub pending_move: Option<Operation>,
    whole_names: Vec<String>,
    /// The node names, shortened to fit as labels.
    names: Vec<String>,
    lanes: Vec<u32>,
    // Each of the following fields stores the inputs from which some cached data or a canvas was last built.
    // That data or canvas is rebuilt only if its inputs change.
    names_key: Option<NamesKey>,
    figure_key: Option<FigureKey>,
    backdrop_key: Option<BackdropKey>,
    foreground_key: Option<FrontKey>,
    chart_key: Option<ChartKey>,
}

/// The inputs of the painted background.
#[derive(Clone, Debug, PartialEq)]
struct BackdropKey {
    groups: Vec<u8>,
    paths: Vec<Path>,
    is_dark: bool,
}

/// The inputs of the cached layout.
#[derive(Clone, Debug, PartialEq)]
struct FigureKey {
    view_kind: ViewKind,
    revision: u64,
}

/// The inputs of the cached node names.
#[derive(Clone, Debug, PartialEq)]
struct NamesKey {
    run: u32,
    nodes: usize,
}

type FrontKey = (u32, u64, u64, Option<u32>, bool, bool, bool);
type ChartKey = (u32, u64, usize, TimeRange, u64, bool, u32);

/// The inputs for painting that are in neither the worker's `Frame` nor the UI state.
#[derive(Clone, Copy, Debug)]
pub struct PaintOptions<'a> {
    /// The simulated time to draw, in microseconds.
    pub shown_us: u64,
    pub is_dark: bool,
    /// Whether animation is disabled.
    pub reduced_motion: bool,
    pub theory: Option<&'a TheoryLine>,
    /// The shaded band in the chart, which shows how write propagation varies across simulations with
    /// different random seeds.
    pub band: Option<&'a Band>,
    /// A counter that forces a repaint when it changes. It covers changes that the other fields of this
    /// struct do not capture, such as those to the selected node's links or member list.
    pub revision: u64,
}

impl Canvases {
    /// Connects the drawing code to the `<canvas>` elements, once they are in the DOM.
    pub fn attach(&mut self) {
        self.painters
            .iter_mut()
            .zip(&self.canvases)
            .for_each(|(painter, canvas)| painter.attach(canvas, None));
        self.chart_painter.attach(&self.chart, None);
    }

    /// Returns the number of concentric rows in which the ring view arranges the nodes.
    pub fn rows(&self) -> u32 {
        self.figure.layout.rows
    }

    /// Returns the node or message drawn at `place`, with a tolerance of `slack` pixels around nodes.
    pub fn hit(
        &self,
        view: &Viewer,
        frame: &Frame,
        paint_options: &PaintOptions<'_>,
        place: Point,
        slack: f32,
    ) -> Option<Hit> {
        match view.display.view_kind.form() {
            Form::Positions => self.scene(view, frame, paint_options).hit(&self.figure, place, slack),
            Form::Lanes => match self.diagram(view, frame, paint_options).hit(place)? {
                Hit::Node(lane) => self.lanes.get(lane as usize).copied().map(Hit::Node),
                message => Some(message),
            },
            Form::Matrix => self.matrix_scene(view, frame)?.hit(place).map(Hit::Node),
            Form::Table => None,
        }
    }

    /// Repaints the canvases that changed.
    pub fn paint(&mut self, view: &Viewer, frame: &Frame, paint_options: &PaintOptions<'_>) {
        self.lay_out(view, frame, paint_options);
        let PaintOptions { shown_us, revision, is_dark, reduced_motion, .. } = *paint_options;
        if update_cache_key(
            &mut self.backdrop_key,
            BackdropKey { groups: frame.groups.clone(), paths: frame.paths.clone(), is_dark },
        ) {
            let mut layers = self.figure.layers();
            if view.display.view_kind.has_positions() {
                layers.extend(partitions::layers(&self.figure.layout, frame));
            }
            self.painters[0].paint(layers, is_dark);
        }
        if update_cache_key(
            &mut self.foreground_key,
            (
                frame.run,
                shown_us,
                revision,
                view.selection.node,
                view.display.member_statuses,
                is_dark,
                reduced_motion,
            ),
        ) {
            let [between, top] = match view.display.view_kind.form() {
                Form::Positions => self.scene(view, frame, paint_options).layers(&self.figure),
                Form::Lanes => [Vec::new(), self.diagram(view, frame, paint_options).layers()],
                Form::Matrix => [
                    Vec::new(),
                    self.matrix_scene(view, frame)
                        .map(|matrix_scene| matrix_scene.layers())
                        .unwrap_or_default(),
                ],
                Form::Table => Default::default(),
            };
            self.painters[1].paint(between, is_dark);
            self.painters[2].paint(top, is_dark);
        }
        self.paint_chart(view, paint_options);
    }

    /// Updates the layout of the cluster diagram. The layout's input is rebuilt only if the view or
    /// `revision` changes, not on every animation frame.
    fn lay_out(&mut self, view: &Viewer, frame: &Frame, paint_options: &PaintOptions<'_>) {
        if self.painters.each_mut().map(Painter::fit).contains(&true) {
            self.figure_key = None;
            self.backdrop_key = None;
            self.foreground_key = None;
        }
        if update_cache_key(&mut self.names_key, NamesKey { run: frame.run, nodes: frame.marks.len() }) {
            self.whole_names = (0..frame.marks.len() as u32).map(|node| view.display_name(node)).collect();
            self.names = labels::shorten(&self.whole_names, labels::CHARS_MAX);
            self.figure_key = None;
        }
        let view_kind = view.view_kind_shown();
        if view_kind == ViewKind::Sequence {
            self.lanes = view.lanes();
        }
        if update_cache_key(&mut self.figure_key, FigureKey { view_kind, revision: paint_options.revision }) {
            let cluster = input::cluster(view, frame, &self.whole_names, self.pending_move.as_ref());
            if self.figure.update(view_kind, cluster, self.painters[0].size()) {
                self.backdrop_key = None;
                self.foreground_key = None;
            }
        }
    }

    fn scene(&self, view: &Viewer, frame: &Frame, paint_options: &PaintOptions<'_>) -> Scene {
        let mut scene = input::scene(
            &self.figure.layout,
            frame,
            member_statuses(view),
            paint_options.reduced_motion,
            paint_options.shown_us,
        );
        scene.selected = view.selection.node;
        scene.inspected = view.selection.message_line.as_ref().map(|line| line.flight.id);
        if let Some(detail) =
            view.latest.detail.as_ref().filter(|detail| Some(detail.node) == view.selection.node)
        {
            scene.write_path = detail.path.iter().map(|hop| Edge::new(hop.from, hop.to)).collect();
            scene.linked = detail.internals.as_ref().map(|inside| inside.linked.clone()).unwrap_or_default();
        }
        scene
    }

    fn matrix_scene<'a>(&'a self, view: &'a Viewer, frame: &'a Frame) -> Option<MatrixScene<'a>> {
        let (matrix, writes): (&Matrix, _) = match &view.latest.view_data {
            ViewData::Beliefs(matrix) => (matrix, None),
            ViewData::Writes(matrix) => (matrix, Some(view.latest.writes.as_slice())),
            _ => return None,
        };
        let size = self.painters[0].size();
        Some(MatrixScene {
            matrix,
            names: &self.names,
            writes,
            marks: if view.is_of_real_nodes() { &[] } else { &frame.marks },
            selected: view.selection.node,
            size,
        })
    }

    fn diagram(&self, view: &Viewer, frame: &Frame, paint_options: &PaintOptions<'_>) -> Diagram {
        let learned =
            if let ViewData::Lanes(learned) = &view.latest.view_data { learned.as_slice() } else { &[] };
        let diagram = lanes::diagram(&lanes::Subject {
            lanes: &self.lanes,
            names: &self.names,
            arrivals_us: learned,
            frame,
            operations: view.latest.series.operations(),
            now_us: paint_options.shown_us,
            member_statuses: member_statuses(view),
        });
        Diagram {
            window_us: view.display.window_us,
            clock: view.epoch_us().map_or(Clock::Reads, Clock::TimeOfDay),
            selected: self.lanes.iter().position(|lane| Some(*lane) == view.selection.node),
            inspected_message: view.selection.message_line.as_ref().map(|line| line.flight.id),
            size: self.painters[0].size(),
            ..diagram
        }
    }

    /// Repaints the chart once per 50 ms of simulated time, because it usually moves less than a pixel per
    /// animation frame.
    fn paint_chart(&mut self, view: &Viewer, paint_options: &PaintOptions<'_>) {
        let samples = view.latest.series.samples().last().map_or(0, |sample| sample.at_us / 50_000) as usize;
        let chart_key = (
            view.run,
            paint_options.shown_us / 50_000,
            samples,
            view.range(),
            paint_options.revision,
            paint_options.is_dark,
            paint_options.band.map_or(0, |band| band.runs),
        );
        if !(self.chart_painter.fit() | update_cache_key(&mut self.chart_key, chart_key)) {
            return;
        }
        let chart = Chart {
            names: &self.names,
            size: self.chart_painter.size(),
            ..Chart::of(view, paint_options.theory, paint_options.band)
        };
        self.chart_painter.paint(chart::layers(&chart), paint_options.is_dark);
    }
}

/// Returns each node's status in the selected node's member list, if the user has chosen to see those
/// statuses instead of the actual states.
fn member_statuses(view: &Viewer) -> Option<&[Option<rumormill_core::Status>]> {
    let detail = view
        .latest
        .detail
        .as_ref()
        .filter(|detail| view.display.member_statuses && Some(detail.node) == view.selection.node)?;
    Some(detail.internals.as_ref()?.member_statuses.as_slice())
}

/// Stores a new cache `key`, and returns `true` if it differs from the stored one.
fn update_cache_key<K: PartialEq>(last: &mut Option<K>, key: K) -> bool {
    last.replace(key) != *last
}
