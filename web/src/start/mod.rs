//! The first screen on a static host: a cluster in which writes spread, and the ways to begin.

mod cluster;

use crate::live::demo_address;
use crate::route::{Route, Section};
use cluster::Cluster;
use yew::prelude::*;

pub fn start_screen(is_dark: bool) -> Html {
    html! {
        <div class="start">
            <div class="start-text">
                <h2>{ "Tell one node." }<br />{ " They all find out." }</h2>
                <p>{ "Rumormill is a key-value store without a leader. This cluster runs its real engine in your browser. Click a node to write there." }</p>
                <nav aria-label="Ways to begin">
                    <a class="button button-primary" href={Route::to(Section::Learn, "").to_string()} data-testid="start-learn">
                        { "Learn how gossip works" }
                    </a>
                    <a href={demo_address()} data-testid="start-demo">{ "Break a shop" }</a>
                    <a href={Route::to(Section::Live, "").to_string()} data-testid="start-live">{ "Connect your own nodes" }</a>
                </nav>
            </div>
            <Cluster {is_dark} />
        </div>
    }
}
