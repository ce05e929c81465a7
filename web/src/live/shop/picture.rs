//! Renders the machines, their links and the writes between them. `shop.css` animates all changes of position.

use super::playback::{Hop, Machine, Scene};
use super::traffic::{Lane, Traffic};
use crate::live::model::values::escape_direction;
use crate::live::session::Model;
use crate::ui::{IconName, icon};
use rumormill_api::demo::shop::MACHINE_COUNT;
use rumormill_api::demo::stage::{KEYS, MachineView, ShopView};
use yew::prelude::*;

/// The centre of each machine, in percent of the picture's width and height.
const PLACES: [(i32, i32); MACHINE_COUNT] = [(16, 50), (44, 17), (44, 83), (78, 28), (78, 72)];
const SPLIT_PLACES: [(i32, i32); MACHINE_COUNT] = [(13, 50), (33, 17), (33, 83), (87, 28), (87, 72)];

/// How far above a machine the write of a client starts, in percent of the picture's height.
const CLIENT_DISTANCE: i32 = 40;

/// The appearance of one state of a machine.
struct Look {
    state: &'static str,
    word: &'static str,
    /// An SVG path on a grid of 16 by 16.
    mark: &'static str,
}

const UP: Look = Look { state: "up", word: "open", mark: "M3 8.5l3.5 3.5L13 4.5" };
const DOWN: Look = Look { state: "down", word: "down", mark: "M4 4l8 8M12 4l-8 8" };
const STARTING: Look = Look { state: "starting", word: "starting", mark: "M3 8h.1M8 8h.1M13 8h.1" };
const STOPPED: Look = Look { state: "stopped", word: "stopped", mark: "M8 2v6M4.6 4.6a5 5 0 1 0 6.8 0" };
const UNKNOWN: Look =
    Look { state: "unknown", word: "unknown", mark: "M5.2 5.5a2.8 2.8 0 1 1 2.8 2.8V10M8 13.5v.1" };

/// Renders the scene. With a `model`, also renders its routine messages. `legend` is placed in a corner.
pub(super) fn picture(scene: &Scene, model: Option<Model>, legend: Html) -> Html {
    let places = if scene.is_split { &SPLIT_PLACES } else { &PLACES };
    let mut links = Vec::new();
    for second in 0..MACHINE_COUNT {
        for first in 0..second {
            links.push(link(scene, places, first, second));
        }
    }
    let machines =
        scene.machines.iter().enumerate().map(|(index, state)| machine(index, state, places[index]));
    html! {
        <div class="shop-picture" data-split={scene.is_split.to_string()} data-testid="stage-picture">
            <svg class="shop-links" viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
                <path class="shop-gap" d="M62 0l-3 14 5 12-5 13 5 11-5 13 5 12-5 12 3 13" />
                { for links }
                if let Some(model) = model { <Traffic {model} lanes={open_lanes(scene, places)} /> }
            </svg>
            <ul aria-label="Machines">{ for machines }</ul>
            <div aria-hidden="true">{ for scene.hops.iter().map(|hop| write(hop, places)) }</div>
            if !scene.hops.is_empty() { <p class="shop-slow" data-testid="stage-slow">{ "Slow motion" }</p> }
            { legend }
        </div>
    }
}

pub(super) fn name(index: usize) -> String {
    format!("n{}", index + 1)
}

/// Returns `true` if both machines list their link.
fn is_open(scene: &Scene, first: usize, second: usize) -> bool {
    let lists = |own: usize, peer: usize| match &scene.machines[own] {
        Machine::Running(machine) => machine.links.contains(&peer),
        Machine::Stopped | Machine::Unknown => false,
    };
    lists(first, second) && lists(second, first)
}

fn open_lanes(scene: &Scene, places: &[(i32, i32)]) -> Vec<Lane> {
    let mut lanes = Vec::new();
    for from in 0..MACHINE_COUNT {
        for to in 0..MACHINE_COUNT {
            if is_open(scene, from, to) {
                lanes.push(Lane { from: name(from), to: name(to), start: places[from], end: places[to] });
            }
        }
    }
    lanes
}

fn link(scene: &Scene, places: &[(i32, i32)], first: usize, second: usize) -> Html {
    let carries =
        |from: usize, to: usize| scene.hops.iter().any(|hop| hop.from == Some(from) && hop.to == to);
    let state = if carries(first, second) || carries(second, first) {
        "busy"
    } else if is_open(scene, first, second) {
        "open"
    } else {
        "closed"
    };
    let (x1, y1) = places[first];
    let (x2, y2) = places[second];
    html! { <path d={format!("M{x1} {y1}L{x2} {y2}")} data-link={state} data-ends={format!("{} {}", name(first), name(second))} /> }
}

fn machine(index: usize, machine: &Machine, (x, y): (i32, i32)) -> Html {
    let empty = MachineView::default();
    let (look, view) = match machine {
        Machine::Unknown => (UNKNOWN, &empty),
        Machine::Stopped => (STOPPED, &empty),
        Machine::Running(view) => match &view.shop {
            Some(ShopView { is_up: true, .. }) => (UP, &**view),
            Some(ShopView { is_up: false, .. }) => (DOWN, &**view),
            None => (STARTING, &**view),
        },
    };
    let failing = view.shop.as_ref().filter(|shop| !shop.is_up);
    let staged = view.shop.as_ref().and_then(|shop| shop.staged.as_deref());
    let value = |slot: usize| {
        let Some(value) = &view.values[slot] else { return Html::default() };
        html! { <b class="shop-value" data-slot={slot.to_string()} title={format!("{} = {}", KEYS[slot], value.json)}>{ escape_direction(&value.label) }</b> }
    };
    html! {
        <li class="shop-machine" style={format!("--x:{x}%;--y:{y}%")} data-state={look.state} data-testid="stage-machine">
            <p class="shop-name"><b>{ name(index) }</b>{ " " }<span>{ look.word }</span></p>
            <div class="shop-front">
                <svg class="shop-mark" viewBox="0 0 16 16" aria-hidden="true"><path d={look.mark} /></svg>
                if let Some(shop) = failing { <p>{ escape_direction(&shop.text) }</p> }
            </div>
            <p class="shop-store">
                <span>{ "pool_size" }</span>
                { value(0) }
                if let Some(label) = staged { <b class="shop-value" data-slot="staged">{ escape_direction(label) }</b> }
            </p>
            <p class="shop-extras">{ value(1) }{ value(2) }</p>
            if staged.is_some() { <p class="shop-canary">{ "canary" }</p> }
        </li>
    }
}

fn write(hop: &Hop, places: &[(i32, i32)]) -> Html {
    let (x, y) = places[hop.to];
    let (from_x, from_y) = match hop.from {
        Some(sender) => places[sender],
        None => (x, (y - CLIENT_DISTANCE).max(0)),
    };
    let is_harmful = hop.shop.as_ref().is_some_and(|shop| !shop.is_up);
    html! {
        <b key={format!("{} {} {}", hop.to, hop.slot, hop.value.stamp_us)} class="shop-value shop-write"
            style={format!("--x:{x}%;--y:{y}%;--from-x:{from_x}%;--from-y:{from_y}%")}
            data-slot={hop.slot.to_string()} data-harmful={is_harmful.to_string()}
            data-from={hop.from.map(name)} data-to={name(hop.to)} data-testid="stage-write">
            if hop.from.is_none() { { icon(IconName::Write) } }
            { escape_direction(&hop.value.label) }
        </b>
    }
}
