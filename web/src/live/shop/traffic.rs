//! Draws the routine gossip between the machines. Each dot is a message from the trace of a node.

use crate::browser::time::{Frames, now_ms};
use crate::live::model::sources::flash::{Flash, TRAVEL_MS};
use crate::live::session::Model;
use std::rc::Rc;
use yew::prelude::*;

/// The length of a dot's tail, as a fraction of its link.
const TAIL: f64 = 0.1;

/// One direction of an open link.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Lane {
    pub from: String,
    pub to: String,
    /// The centres of the two machines, in percent of the picture's width and height.
    pub start: (i32, i32),
    pub end: (i32, i32),
}

/// The SVG paths of one frame.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Dots {
    pub heads: String,
    pub tails: String,
}

#[derive(Properties)]
pub(super) struct TrafficProps {
    pub model: Model,
    pub lanes: Vec<Lane>,
}

impl PartialEq for TrafficProps {
    fn eq(&self, other: &Self) -> bool {
        Rc::ptr_eq(&self.model, &other.model) && self.lanes == other.lanes
    }
}

/// Renders the dots inside the picture's SVG element, and moves them in every animation frame.
#[component]
pub(super) fn Traffic(TrafficProps { model, lanes }: &TrafficProps) -> Html {
    let dots = use_state_eq(Dots::default);
    let set_dots = dots.setter();
    let model = Rc::clone(model);
    use_effect_with(lanes.clone(), move |lanes| {
        let lanes = lanes.clone();
        let frames = Frames::new(move |_| {
            let dots = Dots::at(model.borrow().flashes.iter(), &lanes, now_ms());
            set_dots.set(dots);
        });
        move || drop(frames)
    });
    html! {
        <>
            <path class="shop-tails" d={dots.tails.clone()} />
            <path class="shop-dots" d={dots.heads.clone()} data-testid="shop-dots" />
        </>
    }
}

impl Dots {
    /// Places the routine messages that are under way. The playback draws the writes, in slow motion.
    pub(super) fn at<'a>(messages: impl Iterator<Item = &'a Flash>, lanes: &[Lane], now_ms: f64) -> Self {
        let mut dots = Self::default();
        for message in messages {
            let progress = (now_ms - message.departs_ms) / TRAVEL_MS;
            if message.is_payload || !(0.0..1.0).contains(&progress) {
                continue;
            }
            // A message without an open link has not arrived, such as one that was sent across a split.
            let Some(lane) = lanes.iter().find(|lane| lane.carries(message)) else { continue };
            let head = lane.point(progress);
            let tail = lane.point((progress - TAIL).max(0.0));
            // A very short line with round caps stays a circle when the picture is stretched.
            dots.heads.push_str(&format!("M{head}h.01"));
            dots.tails.push_str(&format!("M{tail}L{head}"));
        }
        dots
    }
}

impl Lane {
    fn carries(&self, message: &Flash) -> bool {
        self.from == message.from.as_str() && self.to == message.to.as_str()
    }

    /// Formats the coordinates of the point at the fraction `progress` of the lane.
    fn point(&self, progress: f64) -> String {
        let between = |start: i32, end: i32| f64::from(start) + f64::from(end - start) * progress;
        let x = between(self.start.0, self.end.0);
        let y = between(self.start.1, self.end.1);
        format!("{x:.2} {y:.2}")
    }
}
