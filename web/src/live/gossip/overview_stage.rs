//! The stage at the top of Overview.

use super::node_menu::node_menu;
use crate::draw::stage::Stage;
use crate::live::model::gossip_tab::scenes::overview_scene;
use crate::live::screen::ScreenProps;
use rumormill_core::Strategy;
use std::rc::Rc;
use yew::prelude::*;

#[component]
pub(in crate::live) fn OverviewStage(ScreenProps { screen }: &ScreenProps) -> Html {
    let shown = Rc::clone(screen);
    let scene =
        Callback::from(move |moment| overview_scene(&shown.view(), &shown.rows, &shown.summary, moment));
    let strategy = screen.view().queries.gossip.common_strategy().unwrap_or(Strategy::Hybrid);
    html! {
        <section class="live-overview-stage" aria-label="Cluster">
            <Stage {scene} menu={node_menu(screen, strategy)} canvas={screen.canvas.clone()} is_active={screen.is_active}
                is_dark={screen.is_dark} />
        </section>
    }
}
