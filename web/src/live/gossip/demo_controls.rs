//! The buttons of a demo that runs in one process. They need no confirmation, and write only the keys of their topics.

use super::director::{can_direct, request};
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
    let primary =
        |label: &str, action| button(screen, label, action, ActionArguments::default(), ButtonKind::Primary);
    let view = screen.view();
    let stopped = view.queries.gossip.demo.as_ref().and_then(|demo| demo.stopped.last());
    let is_split = view.queries.gossip.demo.as_ref().is_some_and(|demo| !demo.far_side.is_empty());
    let buttons = match (topic, stopped) {
        (Topic::Spread, _) => {
            let arguments = ActionArguments { node: None, strategy: Some(strategy) };
            let write = button(screen, "Write", Action::Write, arguments, ButtonKind::Plain);
            html! { <>{ primary("Race all three", Action::Race) }{ write }</> }
        }
        (Topic::Bucket, _) => primary("Write nine times at once", Action::Burst),
        (Topic::Counter, _) => primary("+1 on every node", Action::Count),
        (Topic::Config, _) if is_split => primary("Heal the network", Action::Heal),
        (Topic::Config, _) => primary("Write A, then B", Action::Compete),
        (Topic::Health, None) => primary("Crash a node", Action::CrashOne),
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
    html! { <>{ network }if !demo.stopped.is_empty() { { quiet("Restart all", Action::Reset) } }</> }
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
    let onclick = request(screen, action, arguments);
    html! { <Button label={label.to_owned()} {kind} idle={!can_direct(screen)} testid={format!("gossip-{}", action.id())} {onclick} /> }
}
