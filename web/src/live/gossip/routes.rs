//! Renders the routes of the two latest writes side by side, on one time scale.

use super::drawing::Drawing;
use super::route_picture;
use crate::browser::page;
use crate::draw::picture::Picture;
use crate::live::model::sources::write_route::Measurement;
use crate::live::panel::cells::key_link;
use crate::live::screen::Screen;
use crate::live::session::clock_ms;
use rumormill_core::NodeId;
use yew::prelude::*;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Slot {
    Latest,
    Previous,
}

pub(super) fn routes(screen: &Screen) -> Html {
    let view = screen.view();
    let state = &view.queries.gossip;
    let ended =
        state.latest.iter().chain(&state.previous).filter(|measurement| measurement.ended_ms.is_some());
    let scale_us = ended.filter_map(Measurement::duration_us).max().unwrap_or(0);
    let route = |measurement: &Option<Measurement>, slot, placeholder: &'static str| match measurement {
        Some(measurement) => figure(screen, measurement, slot, scale_us),
        None => html! { <p class="gossip-placeholder">{ placeholder }</p> },
    };
    let invitation = if view.has_facts() {
        "The route of the next write appears here."
    } else {
        "The connected node’s version does not record the route of a write."
    };
    html! {
        <div class="gossip-routes">
            { route(&state.latest, Slot::Latest, invitation) }
            { route(&state.previous, Slot::Previous, "The write before it stays here, on the same time scale.") }
        </div>
    }
}

fn figure(screen: &Screen, measurement: &Measurement, slot: Slot, scale_us: u64) -> Html {
    let is_replaying = slot == Slot::Latest
        && !page::matches(page::REDUCED_MOTION)
        && measurement.replay_position_ms(clock_ms()).is_some();
    let drawn = measurement.clone();
    let draw = Callback::from(move |mut picture: Picture| {
        let replay_ms = if is_replaying { drawn.replay_position_ms(clock_ms()) } else { None };
        route_picture::draw(&mut picture, &drawn, scale_us, replay_ms);
        picture
    });
    let (title, testid) = match slot {
        Slot::Latest => ("Latest write to ", "gossip-latest"),
        Slot::Previous => ("Previous write to ", "gossip-previous"),
    };
    let write = &measurement.propagation;
    let stop = |member: &NodeId| {
        let sender = write.arrival(member).and_then(|arrival| Some(arrival.from.as_ref()?.to_string()));
        html! { <li data-member={member.to_string()} data-from={sender}>{ format!("{member}: {}", write.describe(member)) }</li> }
    };
    html! {
        <figure data-testid={testid} aria-busy={(is_replaying || measurement.ended_ms.is_none()).to_string()}>
            <figcaption>
                <h3><span>{ measurement.strategy_title() }</span>{ " " }<span class="num">{ measurement.time_text() }</span></h3>
                <p>{ measurement.reach_text() }</p>
                <p class="muted">
                    if is_replaying {
                        <b data-testid="gossip-slow">{ "Replay in slow motion" }</b>
                    } else {
                        { title }{ key_link(screen, &write.key) }
                    }
                </p>
            </figcaption>
            <Drawing {draw} is_moving={is_replaying && screen.is_active} is_dark={screen.is_dark} />
            <ul class="sr-only">{ for measurement.members.iter().map(stop) }</ul>
        </figure>
    }
}
