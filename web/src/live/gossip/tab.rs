//! The layout of the tab, its texts and its errors.

use super::cluster_controls::ClusterControls;
use super::demo_controls::{fault_controls, topic_controls};
use super::director::{can_direct, request};
use super::node_menu::node_menu;
use super::process_controls::process_controls;
use super::race_view::race_view;
use crate::browser::page;
use crate::draw::stage::Stage;
use crate::draw::views::ViewKind;
use crate::live::model::gossip_tab::failure::describe_failure;
use crate::live::model::gossip_tab::gossip_focus::{shows_routes, topic};
use crate::live::model::gossip_tab::race::Race;
use crate::live::model::gossip_tab::scenes::{Subject, gossip_scene};
use crate::live::model::sources::requests::Outcome;
use crate::live::model::state::View;
use crate::live::panel::join_hint::join_hint;
use crate::live::screen::{Screen, ScreenProps};
use crate::live::session::clock_ms;
use crate::ui::{Button, ButtonKind};
use rumormill_api::demo::gossip::{ActionArguments, Topic};
use rumormill_api::demo::{Action, DemoKind};
use rumormill_core::{Status, Strategy};
use std::rc::Rc;
use yew::prelude::*;

#[component]
pub(in crate::live) fn GossipTab(ScreenProps { screen }: &ScreenProps) -> Html {
    let view = screen.view();
    let shown = topic(&screen.link, &view);
    let strategy = use_state_eq(|| initial_strategy(&view));
    use_first_write(screen, shown, *strategy);
    // On a phone, the topics are below the picture.
    use_effect_with(shown, |_| page::to_top());
    let picture = match use_race(&view, shown) {
        Some(onclose) => race_view(&Race::new(&view.queries.gossip), onclose),
        None => stage(screen, shown, *strategy),
    };
    let set_strategy = strategy.setter();
    let on_strategy = Callback::from(move |selected| set_strategy.set(selected));
    let is_in_one_process = matches!(view.demo_kind(), Some(DemoKind::Shop | DemoKind::InProcess));
    let demo = view.queries.gossip.demo.as_ref();
    let failure = demo.and_then(|demo| describe_failure(demo, shown?));
    let has_room = demo.is_some_and(|demo| demo.has_room);
    let topics = Topic::ALL.into_iter().filter(|topic| has_room || *topic != Topic::Room);
    let item = |topic: Topic| {
        if shown != Some(topic) {
            return closed_topic(screen, topic);
        }
        let controls = if is_in_one_process {
            topic_controls(screen, topic, *strategy, on_strategy.clone())
        } else {
            process_controls(screen, topic)
        };
        html! {
            <li class="gossip-open" data-testid={format!("gossip-topic-{}", topic.as_str())}>
                <h2>{ title(topic) }</h2>
                <p data-testid="gossip-explanation">{ explanation(topic, is_in_one_process) }</p>
                { controls }
                <p class="gossip-failure" role="status" data-testid="gossip-failure">{ failure.clone() }</p>
                if screen.api.is_some() && screen.admin_api().is_none() {
                    <p>{ "Experiments and faults need the admin role." }</p>
                }
            </li>
        }
    };
    html! {
        <section class="gossip" aria-label="Gossip" data-testid="gossip">
            { picture }
            <div class="gossip-side">
                if shown.is_none() {
                    <div class="gossip-open">
                        <h2>{ "How writes spread" }</h2>
                        <p>{ "Each dot is a message that a node has sent. The trail shows from which peer each node first received the latest write." }</p>
                        <ClusterControls screen={Rc::clone(screen)} />
                    </div>
                }
                if view.demo_kind().is_some() {
                    <ol class="gossip-topics" aria-label="Topics">{ for topics.map(item) }</ol>
                }
                if let Some(text) = error(&view) { <p class="field-error" role="alert" data-testid="gossip-error">{ text }</p> }
                { join_hint(screen) }
                <div class="gossip-foot">
                    { fault_controls(screen, shown) }
                    <a class="live-more" href={screen.link.to_graph(ViewKind::Ring).href()} data-testid="live-to-topology">{ "More views" }</a>
                </div>
            </div>
        </section>
    }
}

pub(super) fn stage(screen: &Rc<Screen>, topic: Option<Topic>, strategy: Strategy) -> Html {
    let shown = Rc::clone(screen);
    let scene = Callback::from(move |moment| {
        let subject = match (topic, &shown.link.key) {
            (Some(topic), _) => Subject::Topic(topic),
            (None, Some(key)) => Subject::Key(key),
            (None, None) => Subject::LatestWrite,
        };
        gossip_scene(&shown.view(), &shown.rows, subject, moment)
    });
    let model = Rc::clone(&screen.model);
    let replay = Callback::from(move |()| {
        if let Some(route) = &mut model.borrow_mut().queries.gossip.latest {
            route.restart_replay(clock_ms());
        }
    });
    let view = screen.view();
    let experiment_number = view.queries.gossip.experiment().map_or(0, |experiment| experiment.number);
    let subject = format!("{} {experiment_number}", screen.link);
    let route = view.queries.gossip.latest.as_ref();
    let can_replay = shows_routes(topic) && route.is_some_and(|route| route.stops.len() > 1);
    html! {
        <Stage {scene} {subject} menu={node_menu(screen, strategy)} canvas={screen.canvas.clone()} is_active={screen.is_active} is_dark={screen.is_dark}>
            if can_replay { <Button label="Replay" kind={ButtonKind::Quiet} testid="stage-replay" onclick={replay} /> }
        </Stage>
    }
}

/// Returns the callback that closes the race, if one is shown. A race that ended before the tab was opened must not hide
/// the cluster.
#[hook]
fn use_race(view: &View, topic: Option<Topic>) -> Option<Callback<()>> {
    let opened = use_mut_ref(|| None);
    let closed = use_state_eq(|| None);
    let latest_number = use_mut_ref(|| None);
    let experiment = view.queries.gossip.demo.as_ref()?.experiment.as_ref();
    let number = experiment.map(|experiment| experiment.number);
    // A short race can begin and end between two samples.
    let is_new = latest_number.replace(Some(number)).is_some_and(|previous| previous != number);
    let experiment = experiment?;
    if topic != Some(Topic::Spread) || experiment.action != Action::Race {
        opened.take();
    } else if experiment.is_running || is_new {
        opened.replace(number);
    }
    if *opened.borrow() != number || *closed == number {
        return None;
    }
    Some(Callback::from(move |()| closed.set(number)))
}

/// Returns the strategy with which the demo was started. In place of the default, random gossip shows the idea best.
fn initial_strategy(view: &View) -> Strategy {
    match view.status.as_ref().map(|status| status.tuning.strategy) {
        Some(Strategy::Tree) => Strategy::Tree,
        _ => Strategy::Random,
    }
}

/// Plays one write in a demo that has not run an experiment yet, once all its nodes have joined.
#[hook]
fn use_first_write(screen: &Screen, topic: Option<Topic>, strategy: Strategy) {
    let has_played = use_mut_ref(|| false);
    let view = screen.view();
    let state = &view.queries.gossip;
    let is_unused = state.experiment().is_none() && state.latest.is_none();
    let has_formed = view.members().all(|member| member.status != Status::Joining);
    let is_due = topic == Some(Topic::Spread) && can_direct(screen) && is_unused && has_formed;
    let write = request(screen, Action::Write, ActionArguments { node: None, strategy: Some(strategy) });
    use_effect_with(is_due, move |is_due| {
        if *is_due && !has_played.replace(true) {
            write.emit(());
        }
    });
}

fn closed_topic(screen: &Screen, topic: Topic) -> Html {
    html! {
        <li><a href={screen.link.to_topic(topic).href()} data-testid={format!("gossip-topic-{}", topic.as_str())}>{ title(topic) }</a></li>
    }
}

fn title(topic: Topic) -> &'static str {
    match topic {
        Topic::Spread => "Spread a write",
        Topic::Bucket => "Token bucket",
        Topic::Counter => "Counter",
        Topic::Config => "Configuration",
        Topic::Health => "Node health",
        Topic::Room => "Phones in the room",
    }
}

pub(super) fn explanation(topic: Topic, is_in_one_process: bool) -> &'static str {
    match topic {
        Topic::Spread if is_in_one_process => {
            "There is no leader. Click any node to write there, and watch how the others find out."
        }
        Topic::Spread => "Select a strategy and write. Then select another one, and write again.",
        Topic::Bucket => {
            "Each message costs a token. A node without tokens waits, and then sends all its writes in one message."
        }
        Topic::Counter => {
            "All nodes count without coordination. Their sums differ at first, and then add up."
        }
        Topic::Config if is_in_one_process => {
            "Two nodes set the same key while the network is split. When it heals, the later write wins everywhere."
        }
        Topic::Config => "Any node can set the key, and the latest write wins everywhere.",
        Topic::Room => "Your phone becomes a node. Start a rumor, and watch it reach the room.",
        Topic::Health => {
            "Each node forms its own view of a failed peer: it suspects the peer, and then marks it as down."
        }
    }
}

/// Describes the failure of the latest write to the key, of the connected node's sample, or of the latest change of settings.
fn error(view: &View) -> Option<String> {
    let state = &view.queries.gossip;
    let write = view.requests.iter().find(|request| Some(request.command.key()) == state.key.as_deref());
    match write.map(|write| &write.outcome) {
        Some(Outcome::Rejected(reason)) => return Some(format!("The write failed: {reason}")),
        Some(Outcome::Unknown) => {
            return Some(
                "The connection was lost, so the write may or may not have been applied.".to_owned(),
            );
        }
        _ => {}
    }
    if let Some(reason) = &state.key_error {
        return Some(format!("Failed to read the key: {reason}"));
    }
    if let Some(Err(reason)) = state.readings.get(view.node()?) {
        return Some(format!("Failed to read the nodes: {reason}"));
    }
    view.queries.config_results.iter().find_map(|(member, result)| match result {
        Some(Err(reason)) => Some(format!("Failed to change the settings of {member}: {reason}")),
        _ => None,
    })
}
