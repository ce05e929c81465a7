//! The simulated cluster of the start page. Whenever one write has spread, another node writes.

use crate::draw::stage::{Moment, Scene, Stage};
use crate::learn::model::run::{NodeAction, Rules, Run, after, color_of_writes};
use crate::learn::model::spread;
use crate::learn::player::Player;
use rumormill_core::{Duration, Strategy, Tuning};
use yew::prelude::*;

const NODES: u32 = 40;

/// The distance on the ring between two automatic writers. It and the number of nodes are coprime, so every node takes a turn.
const WRITER_STRIDE: u32 = 17;

/// The simulated time for which a complete write stays in the picture.
const REST: Duration = Duration::from_millis(1_200);

static RULES: Rules = Rules {
    is_finished,
    color_of: color_of_writes,
    write: Some(|_, node| spread::write(node)),
    can_split: false,
    describe: spread::describe,
};

#[derive(Debug, PartialEq, Properties)]
pub(super) struct ClusterProps {
    pub is_dark: bool,
}

#[component]
pub(super) fn Cluster(&ClusterProps { is_dark }: &ClusterProps) -> Html {
    let player = use_mut_ref(|| Player::new(start()));
    let canvas = use_node_ref();
    let render_again = use_force_update();
    let on_action = {
        let player = player.clone();
        Callback::from(move |(action, node)| {
            player.borrow_mut().run.act(action, node);
            render_again.force_update();
        })
    };
    let menu = {
        let player = player.clone();
        Callback::from(move |name: String| player.borrow().menu(&name, &on_action))
    };
    let scene = Callback::from(move |moment| play(&mut player.borrow_mut(), moment));
    html! {
        <Stage {scene} {menu} {canvas} {is_dark} is_active=true acts_on_click=true has_heading=false>
            <span>{ "Simulated" }</span>
        </Stage>
    }
}

fn start() -> Run {
    // Under the default strategy, the writer sends most messages, which would look like a leader.
    let tuning = Tuning { strategy: Strategy::Random, fanout: 2, ..Tuning::default() };
    Run::new(&RULES, NODES, tuning, 1).with_script([after(0, spread::write(0))])
}

fn is_finished(run: &Run) -> bool {
    let Some(write) = run.sim.latest() else { return false };
    (0..NODES).all(|node| write.delivery(node).is_some_and(|learned| run.sim.now() >= learned.at + REST))
}

fn play(player: &mut Player, moment: Moment) -> Scene {
    let mut scene = player.play(moment);
    if scene.is_at_rest && !moment.is_still {
        let previous_writer = player.run.sim.latest().map_or(0, |write| write.node);
        player.run.act(NodeAction::Write, (previous_writer + WRITER_STRIDE) % NODES);
        scene = player.run.scene();
    }
    scene
}
