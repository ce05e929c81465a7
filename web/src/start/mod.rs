//! The first screen on a static host: what Rumormill is, and three ways to begin.

mod animation;

use crate::live::demo_address;
use crate::route::{Route, Section};
use animation::Animation;
use yew::prelude::*;

pub fn start_screen(is_dark: bool) -> Html {
    let choice = |testid: &'static str, href: String, title: &'static str, text: &'static str| {
        html! { <a {href} data-testid={testid}><b>{ title }</b><span>{ text }</span></a> }
    };
    html! {
        <div class="start">
            <h2>{ "Rumormill is a gossip cluster that you can watch in a browser." }</h2>
            <Animation {is_dark} />
            <nav aria-label="Ways to begin">
                { choice("start-demo", demo_address(), "Break and repair a cluster", "Five nodes run in this tab. There is nothing to install.") }
                { choice("start-cards", Route::to(Section::Cards, "").to_string(), "Learn how gossip works", "Six pictures and a short lesson, with the real engine.") }
                { choice("start-live", Route::to(Section::Live, "").to_string(), "Connect to your own nodes", "See their gossip, configuration and services.") }
            </nav>
        </div>
    }
}
