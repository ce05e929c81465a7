//! The only tab of nodes that have an application's own state instead of a store.

use super::node_menu::node_menu;
use crate::draw::stage::{Moment, Stage};
use crate::live::model::gossip_tab::scenes::{Subject, gossip_scene};
use crate::live::screen::ScreenProps;
use crate::live::session::clock_ms;
use rumormill_core::Strategy;
use std::rc::Rc;
use yew::prelude::*;

#[component]
pub(in crate::live) fn StateTab(ScreenProps { screen }: &ScreenProps) -> Html {
    let shown = Rc::clone(screen);
    let scene =
        Callback::from(move |moment| gossip_scene(&shown.view(), &shown.rows, Subject::OwnState, moment));
    let nodes = scene.emit(Moment { now_ms: clock_ms() as f64, is_still: false }).nodes;
    html! {
        <section class="gossip" aria-label="Gossip" data-testid="gossip">
            <Stage {scene} menu={node_menu(screen, Strategy::default())} canvas={screen.canvas.clone()} is_active={screen.is_active} is_dark={screen.is_dark} />
            <div class="gossip-side" tabindex="0" role="group" aria-label="States">
                <div class="gossip-open">
                    <h2 data-testid="state-kind">{ screen.view().state_kind().unwrap_or_default() }</h2>
                    <p>{ "Nodes with equal hashes look alike. A coloured dot is a message that has changed its receiver’s state." }</p>
                    <dl class="gossip-states" data-testid="state-list">
                        for node in nodes {
                            <dt>{ node.name }</dt>
                            <dd>{ node.description }</dd>
                        }
                    </dl>
                </div>
            </div>
        </section>
    }
}
