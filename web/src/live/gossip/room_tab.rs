//! The projected page of `demo --room`: the QR code, and the stage with the phones.

use super::demo_controls::fault_controls;
use super::tab::{explanation, stage};
use crate::live::api::use_get;
use crate::live::model::link::Tab;
use crate::live::screen::{Screen, ScreenProps};
use rumormill_api::demo::gossip::Topic;
use rumormill_api::room::Invitation;
use rumormill_core::Strategy;
use std::fmt::Write;
use yew::prelude::*;

/// The width of the light margin that a scanner needs, in modules (ISO/IEC 18004).
const QUIET_ZONE: usize = 4;

#[component]
pub(in crate::live) fn RoomTab(ScreenProps { screen }: &ScreenProps) -> Html {
    let has_room = screen.view().queries.gossip.demo.as_ref().is_some_and(|demo| demo.has_room);
    let api = if has_room { screen.admin_api().cloned() } else { None };
    let response = use_get::<Invitation>(api, "demo/room".to_owned(), 0);
    let invitation = match response.as_deref() {
        Some(Ok(invitation)) => code(invitation),
        Some(Err(error)) => {
            html! { <p class="field-error" role="alert">{ format!("Failed to load the QR code: {error}") }</p> }
        }
        None => missing_code(screen, has_room),
    };
    html! {
        <section class="gossip" aria-label="Room" data-testid="gossip">
            { stage(screen, Some(Topic::Room), Strategy::Hybrid) }
            <div class="gossip-side">
                <div class="gossip-open">
                    <h2>{ "Join with your phone" }</h2>
                    { invitation }
                    <p>{ explanation(Topic::Room, true) }</p>
                </div>
                <div class="gossip-foot">
                    { fault_controls(screen, Some(Topic::Room)) }
                    <a class="live-more" href={screen.link.to(Tab::Gossip).href()}>{ "Other topics" }</a>
                </div>
            </div>
        </section>
    }
}

fn missing_code(screen: &Screen, has_room: bool) -> Html {
    let has_sample = screen.view().queries.gossip.readings.values().any(Result::is_ok);
    html! {
        if has_room && screen.admin_api().is_none() {
            <p>{ "The QR code needs the admin role." }</p>
        } else if !has_room && has_sample {
            <p>{ "This demo has no room. Start one with " }<code>{ "rumormill demo --room" }</code>{ "." }</p>
        }
    }
}

fn code(Invitation { link, code }: &Invitation) -> Html {
    let mut path = String::new();
    for (y, row) in code.iter().enumerate() {
        for (x, _) in row.iter().enumerate().filter(|(_, is_dark)| **is_dark) {
            write!(path, "M{} {}h1v1h-1z", x + QUIET_ZONE, y + QUIET_ZONE)
                .expect("a string accepts all text");
        }
    }
    let side = code.len() + 2 * QUIET_ZONE;
    html! {
        <a class="room-code" href={link.clone()} target="_blank" rel="noreferrer" data-testid="room-code">
            <svg viewBox={format!("0 0 {side} {side}")} role="img" aria-label="QR code that opens the page of a phone">
                <path d={path} />
            </svg>
        </a>
    }
}
