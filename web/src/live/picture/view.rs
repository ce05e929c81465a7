//! The canvas component for all graphical views of the members. The canvas is a single tab stop, and contains
//! a list of the members for screen readers. It is repainted on an animation frame only if something has
//! changed or is moving.

use super::input::{self, BEHIND_MS, InFlight, Motion, TRAVEL_MS, tree_of_strategy};
use super::legend;
use crate::browser::time::{Frames, now_ms};
use crate::browser::{Listener, canvas::place_of, page};
use crate::draw::figure::Figure;
use crate::draw::scene::{Hit, Scene};
use crate::draw::sequence_diagram::{Clock, Diagram};
use crate::draw::{layout::Point, painter::Painter, shapes::Layer, views::ViewKind};
use crate::format::{counted, span};
use crate::live::model::knowledge::{self, MemberRow};
use crate::live::model::lanes::{LANES_MAX, Lanes};
use crate::live::model::{flash::flashes_before, message::Message, state::View, zones};
use crate::live::session::{Model, clock_ms};
use crate::ui::Empty;
use rumormill_core::NodeId;
use yew::prelude::*;

/// Maximum distance from a member at which a click or tap selects it, in pixels. It allows for the width of
/// a finger.
const REACH_PX: f32 = 14.0;

/// Maximum number of messages that are animated concurrently. More would obscure the diagram.
const IN_FLIGHT_MAX: usize = 400;

/// Margin of events that the sequence diagram loads beyond its visible window, in microseconds, because the
/// clock keeps running between updates.
const SPARE_US: u64 = 3_000_000;

/// With reduced motion, the sequence diagram advances in steps of this many microseconds.
const STILL_STEP_US: u64 = 1_000_000;

#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct PictureProps {
    pub model: Model,
    pub view_kind: ViewKind,
    /// Counters that change whenever the model must be read again.
    pub revision: [u64; 3],
    pub selected: Option<NodeId>,
    pub on_select: Callback<Option<NodeId>>,
    /// Time window of the sequence diagram, in microseconds.
    pub window_us: u64,
    pub from_all: bool,
    pub inspected: Option<Message>,
    pub on_message: Callback<Option<Message>>,
    pub canvas: NodeRef,
    /// Whether Live is the visible section of the dashboard.
    pub active: bool,
    pub is_dark: bool,
}

#[derive(Debug)]
pub(in crate::live) enum Msg {
    Frame,
    Still(bool),
    Pointed(PointerEvent),
    Key(KeyboardEvent),
}

#[derive(Debug, Default)]
pub(in crate::live) struct PictureView {
    painter: Painter,
    rows: Vec<MemberRow>,
    /// The displayed members: all of them, or in the sequence diagram those with a lane. `selected` is an
    /// index into this list.
    shown: Vec<NodeId>,
    selected: Option<u32>,
    figure: Figure,
    in_flight: Vec<InFlight>,
    /// The model of the sequence diagram, or `None` in any other view.
    lanes: Option<Lanes>,
    is_still: bool,
    /// Whether anything other than the time has changed since the last paint.
    is_changed: bool,
    painted_messages: usize,
    painted_us: u64,
    frames: Option<Frames>,
    _motion: Option<Listener>,
}

impl Component for PictureView {
    type Message = Msg;
    type Properties = PictureProps;

    fn create(ctx: &Context<Self>) -> Self {
        let on_still = ctx.link().callback(Msg::Still);
        let _motion = page::on_media_change(page::REDUCED_MOTION, move |is_still| on_still.emit(is_still));
        let mut picture = Self { is_still: page::matches(page::REDUCED_MOTION), _motion, ..Self::default() };
        picture.read_model(ctx.props());
        picture
    }

    fn changed(&mut self, ctx: &Context<Self>, old: &PictureProps) -> bool {
        if ctx.props().model != old.model {
            self.in_flight.clear();
        }
        self.read_model(ctx.props());
        true
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        let props = ctx.props();
        match message {
            Msg::Frame => self.paint(props),
            Msg::Still(is_still) => (self.is_still, self.is_changed) = (is_still, true),
            Msg::Pointed(event) => {
                let (x, y) = place_of(&event);
                self.on_click(Point::new(x, y), props);
            }
            Msg::Key(event) => {
                let (count, stride) = (self.shown.len() as u32, self.figure.layout.stride());
                if let Some(chosen) = step(&event.key(), self.selected, count, stride) {
                    event.prevent_default();
                    self.select(chosen, props);
                }
            }
        }
        false
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        let (props, link) = (ctx.props(), ctx.link());
        if self.rows.is_empty() {
            return html! { <Empty title="No members"><p>{ "The node has named none, not even itself." }</p></Empty> };
        }
        let (messages, hint) = match &self.lanes {
            Some(lanes) => (lanes.talks.len(), " Messages are in the list of events."),
            None => (self.in_flight.len(), ""),
        };
        html! {
            <div class="live-ring">
                <canvas class="live-ring-canvas" ref={props.canvas.clone()} tabindex="0" role="listbox"
                    aria-label={format!("Members, view “{}”. Arrow keys choose one, Escape takes the choice back.{hint}", props.view_kind.title())}
                    aria-activedescendant={self.selected.map(|at| format!("live-ring-{at}"))}
                    data-testid={format!("live-{}", props.view_kind.as_str())} data-messages={messages.to_string()}
                    onpointerup={link.callback(Msg::Pointed)} onkeydown={link.callback(Msg::Key)}>
                    { for (0..).zip(&self.shown).map(|(at, id)| html! {
                        <div key={at} id={format!("live-ring-{at}")} role="option" aria-selected={(self.selected == Some(at)).to_string()}>
                            { self.describe(at, id) }
                        </div>
                    }) }
                </canvas>
                if let Some(lanes) = &self.lanes {
                    { legend::of_lanes(props.from_all, !lanes.signs.is_empty()) }
                    <p class="live-caption" data-testid="live-unknown">
                        { unknown_words(&props.model.view.borrow(), lanes, props.from_all) }
                    </p>
                } else {
                    { legend::of_scene(&self.rows) }
                }
            </div>
        }
    }

    fn rendered(&mut self, ctx: &Context<Self>, _first: bool) {
        self.painter.attach(&ctx.props().canvas, None);
        if ctx.props().active != self.frames.is_some() {
            let link = ctx.link().clone();
            self.frames = ctx.props().active.then(|| Frames::new(move |_| link.send_message(Msg::Frame)));
        }
    }
}

impl PictureView {
    fn read_model(&mut self, props: &PictureProps) {
        let (view, now_ms) = (props.model.view.borrow(), props.model.now_ms());
        if !view.members.keys().eq(self.rows.iter().map(|row| &row.id)) {
            self.in_flight.clear();
        }
        self.rows = view.members.values().map(|member| knowledge::row(member, &view, now_ms)).collect();
        // The propagation tree colours members by one write, whereas the other views colour them by the
        // tracked key.
        if let Some(measure) =
            view.around.measured.as_ref().filter(|_| props.view_kind == ViewKind::Propagation)
        {
            input::colour_by_write(&mut self.rows, &view, measure);
        }
        let from_us = view.node_clock_us(now_ms).saturating_sub(props.window_us + SPARE_US);
        self.lanes = (props.view_kind == ViewKind::Sequence)
            .then(|| Lanes::new(&view, props.selected.as_ref(), from_us));
        self.shown = match &self.lanes {
            Some(lanes) => lanes.members.clone(),
            None => view.members.keys().cloned().collect(),
        };
        self.selected =
            props.selected.as_ref().and_then(|id| Some(self.shown.binary_search(id).ok()? as u32));
        let mut cluster =
            input::cluster(&self.rows, tree_of_strategy(&view), view.around.measured.as_deref());
        if props.view_kind == ViewKind::Zones {
            cluster.zones = zones::groups(&view);
        }
        self.figure.update(props.view_kind, cluster, self.painter.size());
        if let Some(past_us) = props.model.past_us() {
            // For a past moment, animation time zero is that moment. Subtract `BEHIND_MS` to cancel the usual
            // animation delay.
            self.in_flight.clear();
            for flash in flashes_before(&view, past_us, (TRAVEL_MS * 1_000.0) as u64) {
                let at_ms = -(flash.before_us as f64) / 1_000.0 - BEHIND_MS;
                self.in_flight.extend(InFlight::new(&flash, &self.rows, at_ms));
            }
        }
        self.is_changed = true;
    }

    fn on_click(&mut self, at: Point, props: &PictureProps) {
        let Some(lanes) = &self.lanes else {
            return self.select(self.figure.layout.hit(at, REACH_PX), props);
        };
        match self.diagram(lanes, props).hit(at) {
            Some(Hit::Message(id)) => props.on_message.emit(Some(lanes.talks[id as usize].message.clone())),
            Some(Hit::Node(lane)) => self.select(Some(lane), props),
            None => self.select(None, props),
        }
    }

    fn select(&mut self, chosen: Option<u32>, props: &PictureProps) {
        // Update the selection locally, because the next key press may arrive before the parent re-renders.
        (self.selected, self.is_changed) = (chosen, true);
        props.on_select.emit(chosen.and_then(|at| self.shown.get(at as usize).cloned()));
    }

    fn paint(&mut self, props: &PictureProps) {
        if self.painter.fit() {
            self.read_model(props);
        }
        let layers =
            if self.lanes.is_some() { self.next_diagram(props) } else { self.next_scene(&props.model) };
        if let Some(layers) = layers {
            self.painter.paint(layers, props.is_dark);
            self.is_changed = false;
        }
    }

    /// Advances the message animation, and returns the layers to paint, or `None` if nothing has changed.
    fn next_scene(&mut self, model: &Model) -> Option<Vec<Layer>> {
        let (mut motion, mut now) = (Motion::Paused, 0.0);
        if model.past_us().is_none() {
            (motion, now) = (if self.is_still { Motion::Still } else { Motion::Moving }, now_ms());
            for (at_ms, flash) in model.flashes.borrow_mut().drain(..) {
                self.in_flight.extend(InFlight::new(&flash, &self.rows, at_ms));
            }
            self.in_flight.retain(|in_flight| now <= in_flight.departs_ms + TRAVEL_MS);
            let under_way = self.in_flight.iter().filter(|in_flight| in_flight.departs_ms <= now).count();
            self.is_changed |= under_way != self.painted_messages || (under_way > 0 && !self.is_still);
            self.painted_messages = under_way;
        }
        self.in_flight.drain(..self.in_flight.len().saturating_sub(IN_FLIGHT_MAX));
        self.is_changed.then(|| {
            let scene = input::scene(&self.figure.layout, &self.rows, &self.in_flight, motion, now);
            let [between, nodes] = Scene { selected: self.selected, ..scene }.layers(&self.figure);
            self.figure.layers().into_iter().chain(between).chain(nodes).collect()
        })
    }

    /// Advances the sequence diagram to the displayed time, and returns the layers to paint, or `None` if
    /// nothing has changed.
    fn next_diagram(&mut self, props: &PictureProps) -> Option<Vec<Layer>> {
        let view = props.model.view.borrow();
        let now_us = props.model.past_us().unwrap_or_else(|| {
            let now_us = view.node_clock_us(clock_ms());
            // Ignore small backward steps of the estimated node clock, which jitter in the updates' arrival
            // times causes.
            let is_jump = now_us < self.painted_us && self.painted_us - now_us < SPARE_US;
            let now_us = if is_jump { self.painted_us } else { now_us };
            if self.is_still { now_us / STILL_STEP_US * STILL_STEP_US } else { now_us }
        });
        // Stop scrolling while disconnected, because no new events are known.
        if !self.is_changed && (now_us == self.painted_us || !view.is_current()) {
            return None;
        }
        self.painted_us = now_us;
        Some(self.diagram(self.lanes.as_ref()?, props).layers())
    }

    fn diagram(&self, lanes: &Lanes, props: &PictureProps) -> Diagram {
        let find = |message| lanes.talks.iter().position(|talk| talk.is_of(message));
        Diagram {
            selected: self.selected.map(|lane| lane as usize),
            looked: props.inspected.as_ref().and_then(find).map(|at| at as u64),
            now_us: self.painted_us,
            window_us: props.window_us,
            clock: Clock::Ago { is_past: props.model.past_us().is_some() },
            size: self.painter.size(),
            ..lanes.diagram(&self.rows)
        }
    }

    /// Describes a member for screen readers.
    fn describe(&self, at: u32, id: &NodeId) -> String {
        let mut words = vec![id.to_string()];
        if let Some(row) = input::index(&self.rows, id).map(|at| &self.rows[at as usize]) {
            words.push(row.health.as_str().to_owned());
            words.push(row.has.map_or_else(|| row.knowledge.words(), |has| has.words().to_owned()));
        }
        words.extend(self.lanes.as_ref().map(|lanes| lanes.words(at as usize)));
        words.join(", ")
    }
}

/// Returns the selection after a key press: `None` if the key has no effect, and `Some(None)` if it clears
/// the selection. `stride` is the number of members per row.
fn step(key: &str, selected: Option<u32>, count: u32, stride: u32) -> Option<Option<u32>> {
    let last = count.checked_sub(1)?;
    let to = match (key, selected) {
        ("ArrowDown", Some(at)) if stride > 1 => (at + stride <= last).then_some(at + stride)?,
        ("ArrowUp", Some(at)) if stride > 1 => at.checked_sub(stride)?,
        ("ArrowRight" | "ArrowDown", Some(at)) if at < last => at + 1,
        ("ArrowRight" | "ArrowDown", _) | ("Home", _) => 0,
        ("ArrowLeft" | "ArrowUp", Some(at)) if at > 0 => at - 1,
        ("ArrowLeft" | "ArrowUp", _) | ("End", _) => last,
        ("Escape", Some(_)) => return Some(None),
        _ => return None,
    };
    Some(Some(to))
}

/// Describes the limits of the sequence diagram's data.
fn unknown_words(view: &View, lanes: &Lanes, from_all: bool) -> String {
    let Some(own) = view.node() else { return String::new() };
    let mut sentences = Vec::new();
    if from_all {
        sentences.push("Members are asked every two seconds, so theirs come later.".to_owned());
        if let Some(within_us) = view.around.traces.talk_within_us {
            let within = span(within_us);
            sentences.push(format!("Clocks are compared: a slant may be off by {within}."));
        }
        sentences.extend(crate::live::model::around::unasked(view));
    } else {
        sentences.push(format!("Only what {own} sends and receives, at {own}’s time."));
    }
    sentences.push("Dashed: not known to have arrived.".to_owned());
    if lanes.dropped > 0 {
        let dropped = usize::try_from(lanes.dropped).unwrap_or(usize::MAX);
        sentences.push(format!("{} dropped at source.", counted(dropped, "event", "events")));
    }
    if lanes.is_cut {
        sentences.push("Some members had more to tell than is asked for at once.".to_owned());
    }
    if view.members.len() > lanes.members.len() {
        sentences.push(format!(
            "{} of {} members have a lane: {own}, the selected one, and who spoke last; all would be more than {LANES_MAX}.",
            lanes.members.len(),
            view.members.len()
        ));
    }
    sentences.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arrow_keys_move_the_selection_and_escape_clears_it() {
        assert_eq!(step("ArrowRight", None, 3, 1), Some(Some(0)));
        assert_eq!(step("ArrowRight", Some(2), 3, 1), Some(Some(0)));
        assert_eq!(step("ArrowLeft", Some(0), 3, 1), Some(Some(2)));
        assert_eq!(step("End", None, 3, 1), Some(Some(2)));
        assert_eq!(step("Escape", Some(1), 3, 1), Some(None));
        assert_eq!(step("Escape", None, 3, 1), None);
        assert_eq!(step("a", Some(1), 3, 1), None);
        assert_eq!(step("Home", None, 0, 1), None);
        let in_rows = |key, at| step(key, Some(at), 7, 3);
        assert_eq!([in_rows("ArrowDown", 1), in_rows("ArrowUp", 4)], [Some(Some(4)), Some(Some(1))]);
        assert_eq!(
            [in_rows("ArrowDown", 5), in_rows("ArrowUp", 2)],
            [None, None],
            "the selection does not move past the first or last row"
        );
    }
}
