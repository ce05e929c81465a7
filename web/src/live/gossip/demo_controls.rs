//! The buttons of a demo that runs in one process. They need no confirmation, and write only the keys of their topics.

use super::director::{can_direct, request};
use crate::browser::page;
use crate::live::model::gossip_tab::failure::experiment_label;
use crate::live::screen::Screen;
use crate::ui::{Button, ButtonKind, Choice, Segmented};
use rumormill_api::demo::Action;
use rumormill_api::demo::gossip::{ActionArguments, STRATEGIES, Topic};
use rumormill_core::Strategy;
use yew::prelude::*;

/// Renders the buttons of a topic. `strategy` is that of the next write.
pub(super) fn topic_controls(
    screen: &Screen,
    topic: Topic,
    strategy: Strategy,
    on_strategy: Callback<Strategy>,
) -> Html {
    let primary = |action| {
        button(screen, experiment_label(action), action, ActionArguments::default(), ButtonKind::Primary)
    };
    let view = screen.view();
    let stopped = view.queries.gossip.demo.as_ref().and_then(|demo| demo.stopped.last());
    let is_split = view.queries.gossip.demo.as_ref().is_some_and(|demo| !demo.far_side.is_empty());
    let buttons = match (topic, stopped) {
        (Topic::Spread, _) => {
            let arguments = ActionArguments { node: None, strategy: Some(strategy) };
            let write =
                button(screen, experiment_label(Action::Write), Action::Write, arguments, ButtonKind::Plain);
            html! { <>{ primary(Action::Race) }{ write }</> }
        }
        (Topic::Bucket, _) => primary(Action::Burst),
        (Topic::Counter, _) => primary(Action::Count),
        (Topic::Config, _) if is_split => {
            button(screen, "Heal the network", Action::Heal, ActionArguments::default(), ButtonKind::Primary)
        }
        (Topic::Config, _) => primary(Action::Compete),
        (Topic::Room, _) => Html::default(),
        (Topic::Health, None) => primary(Action::CrashOne),
        (Topic::Health, Some(node)) => {
            let arguments = ActionArguments { node: Some(node.clone()), strategy: None };
            button(screen, &format!("Restart {node}"), Action::Restart, arguments, ButtonKind::Primary)
        }
    };
    html! {
        <>
            if topic == Topic::Spread { { strategy_selector(strategy, on_strategy) } }
            <div class="buttons">{ buttons }</div>
        </>
    }
}

/// Renders the buttons that split and heal the network, and that restart all nodes.
pub(super) fn fault_controls(screen: &Screen, topic: Option<Topic>) -> Html {
    let view = screen.view();
    let Some(demo) = &view.queries.gossip.demo else { return Html::default() };
    if screen.rows.len() < 2 {
        return Html::default();
    }
    let quiet = |label, action| button(screen, label, action, ActionArguments::default(), ButtonKind::Quiet);
    let network = if demo.far_side.is_empty() {
        quiet("Split the network", Action::Split)
    } else if topic == Some(Topic::Config) {
        // The topic's own button heals the network.
        Html::default()
    } else {
        quiet("Heal the network", Action::Heal)
    };
    let reset_label =
        if demo.far_side.is_empty() { "Restart all and reset" } else { "Restart, heal and reset" };
    html! { <>{ network }if !demo.stopped.is_empty() { { quiet(reset_label, Action::Reset) } }</> }
}

fn strategy_selector(selected: Strategy, on_strategy: Callback<Strategy>) -> Html {
    let labels = ["Random", "Tree", "Default"];
    let choices: Vec<Choice> = STRATEGIES
        .into_iter()
        .zip(labels)
        .map(|(strategy, label)| Choice::new(strategy.to_string(), label))
        .collect();
    let onchange = on_strategy.reform(|name: AttrValue| name.parse().expect("each choice is a strategy"));
    html! { <Segmented label="Strategy" name="gossip-strategy" {choices} value={selected.to_string()} {onchange} wide=true /> }
}

fn button(
    screen: &Screen,
    label: &str,
    action: Action,
    arguments: ActionArguments,
    kind: ButtonKind,
) -> Html {
    // On a phone, the buttons are below the stage.
    let onclick = request(screen, action, arguments).reform(|()| page::to_top());
    html! { <Button label={label.to_owned()} {kind} idle={!can_direct(screen)} is_repeatable={action == Action::Count} testid={format!("gossip-{}", action.id())} {onclick} /> }
}
