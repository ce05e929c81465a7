//! Shows writes spreading through a small simulated cluster. It is cheap enough to run on the main thread.

use crate::browser::page;
use crate::browser::time::Frames;
use crate::draw::figure::{Cluster, Figure};
use crate::draw::layout::Segment;
use crate::draw::nodes::{self, Message, Node, State};
use crate::draw::painter::Painter;
use crate::draw::shapes::{Color, Ink, Shapes, layer};
use crate::draw::views::ViewKind;
use crate::ui::{Button, ButtonKind};
use rumormill_core::{Duration, Instant, Strategy, Tuning};
use rumormill_sim::{Act, Latency, Network, Scenario, Sim};
use yew::prelude::*;

const NODES: u32 = 24;

const LATENCY: Latency =
    Latency::Uniform { min_us: Duration::from_millis(20), max_us: Duration::from_millis(40) };

/// The simulated time in which the nodes open their links.
const WARM_UP: Duration = Duration::from_secs(3);

/// The simulated time between two writes.
const WRITE_INTERVAL: Duration = Duration::from_millis(220);

/// The simulated microseconds in one real millisecond.
const SPEED: f64 = 50.0;

/// Maximum real time that one frame covers, in milliseconds. A hidden tab therefore pauses.
const FRAME_MAX_MS: f64 = 100.0;

#[derive(Debug, PartialEq, Properties)]
pub(super) struct AnimationProps {
    pub is_dark: bool,
}

pub(super) enum Msg {
    Frame(f64),
    Resized,
    Toggle,
}

pub(super) struct Animation {
    sim: Sim,
    write_count: u32,
    next_write_at: Instant,
    canvas: NodeRef,
    painter: Painter,
    figure: Figure,
    /// The time of the previous frame, in milliseconds.
    frame_ms: f64,
    /// `None` while the animation is paused.
    frames: Option<Frames>,
}

impl Component for Animation {
    type Message = Msg;
    type Properties = AnimationProps;

    fn create(ctx: &Context<Self>) -> Self {
        let network = Network { latency: LATENCY, ..Network::default() };
        // In a cluster this small, the default strategy sends most messages from the writer, which looks like a leader.
        let tuning = Tuning { strategy: Strategy::Tree, ..Tuning::default() };
        let mut sim = Sim::new(Scenario { nodes: NODES, network, tuning, ..Scenario::default() })
            .expect("the scenario is valid");
        sim.keep_trace(0);
        sim.run_until(Instant::ZERO + WARM_UP, u32::MAX);
        if !page::matches(page::REDUCED_MOTION) {
            ctx.link().send_message(Msg::Toggle);
        }
        let mut animation = Self {
            sim,
            write_count: 0,
            next_write_at: Instant::ZERO,
            canvas: NodeRef::default(),
            painter: Painter::default(),
            figure: Figure::default(),
            frame_ms: 0.0,
            frames: None,
        };
        // The first picture already shows a write on its way.
        animation.advance(WRITE_INTERVAL / 3);
        animation
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        match message {
            Msg::Frame(at_ms) => {
                let passed_ms = (at_ms - self.frame_ms).min(FRAME_MAX_MS);
                self.frame_ms = at_ms;
                self.advance(Duration::from_micros((passed_ms * SPEED) as u64));
                self.paint(ctx.props().is_dark);
                return false;
            }
            Msg::Resized => {}
            Msg::Toggle if self.frames.is_some() => self.frames = None,
            Msg::Toggle => {
                let link = ctx.link().clone();
                self.frames = Some(Frames::new(move |at_ms| link.send_message(Msg::Frame(at_ms))));
            }
        }
        true
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        let label = if self.frames.is_some() { "Pause" } else { "Play" };
        html! {
            <figure>
                <canvas ref={&self.canvas} aria-hidden="true" data-testid="start-animation"></canvas>
                <figcaption>
                    { "Any node can write. Blue nodes have the latest value." }
                    <Button {label} kind={ButtonKind::Quiet} testid="start-pause" onclick={ctx.link().callback(|()| Msg::Toggle)} />
                </figcaption>
            </figure>
        }
    }

    fn rendered(&mut self, ctx: &Context<Self>, _first: bool) {
        self.painter.attach(&self.canvas, Some(ctx.link().callback(|()| Msg::Resized)));
        self.paint(ctx.props().is_dark);
    }
}

impl Animation {
    fn advance(&mut self, span: Duration) {
        let now = self.sim.now();
        if self.next_write_at <= now {
            // The step and the number of nodes are coprime, so every node takes a turn.
            let node = self.write_count * 7 % NODES;
            self.sim
                .apply(Act::Set { node, key: "key".into(), value: self.write_count.into() })
                .expect("no node crashes");
            self.write_count += 1;
            self.next_write_at = now + WRITE_INTERVAL;
        }
        self.sim.run_until(now + span, u32::MAX);
    }

    fn paint(&mut self, is_dark: bool) {
        if self.painter.fit() {
            let cluster = Cluster { names: vec![String::new(); NODES as usize], ..Cluster::default() };
            self.figure = Figure::new(ViewKind::Ring, cluster, self.painter.size());
        }
        let layout = &self.figure.layout;
        let Some(write) = self.sim.watches().next_back() else { return };
        let messages = self.sim.in_flight().filter_map(|flight| {
            let Segment { from, to } = layout.line(flight.from, flight.to)?;
            let transit_us = flight.arrives_at.since(flight.sent_at).as_micros().max(1);
            let progress = self.sim.now().since(flight.sent_at).as_micros() as f32 / transit_us as f32;
            Some(Message { from, to, progress, is_payload: flight.kind.is_payload(), is_lost: false })
        });
        let node =
            |(index, &at)| Node { at, state: State::Alive, write: write.learned(index).is_some().into() };
        let members: Vec<Node> = (0..).zip(&layout.nodes).map(node).collect();
        let hops = (0..NODES).filter_map(|node| layout.line(write.learned(node)?.from, node));
        let mut layers = vec![layer(Color::Fresh, 0.3, Ink::Stroke(1.25), Shapes::Lines(hops.collect()))];
        layers.extend(nodes::messages(messages, layout.node_radius, true));
        layers.extend(nodes::nodes(&members, layout.node_radius));
        self.painter.paint(layers, is_dark);
    }
}
