//! The buttons of a demo. They need no confirmation, and write only the keys of their topics.

use crate::live::model::sources::gossip::is_reachable;
use crate::live::model::sources::write_route::strategy_title;
use crate::live::model::state::View;
use crate::live::msg::Msg;
use crate::live::screen::Screen;
use crate::ui::{Button, ButtonKind};
use rumormill_api::demo::gossip::{BURST_KEY, CONFIG_KEY, COUNTER_KEY, SPREAD_KEY, Topic};
use rumormill_api::demo::{Action, DemoKind};
use rumormill_api::exact::Command;
use rumormill_core::{LimiterConfig, NodeId, Status, Strategy};
use serde_json::{Map, Value, json};
use std::rc::Rc;
use yew::prelude::*;

/// The bucket refills slightly faster than the rounds drain it, so a burst takes some seconds to leave.
const SMALL_BUCKET: LimiterConfig = LimiterConfig::Bucket { capacity: 3, refill_per_s: 2, reserve: 0 };

const BURST_WRITES: u64 = 9;

#[derive(PartialEq, Properties)]
pub(super) struct DemoControlsProps {
    pub screen: Rc<Screen>,
    pub kind: DemoKind,
    pub topic: Topic,
}

#[component]
pub(super) fn DemoControls(&DemoControlsProps { ref screen, kind, topic }: &DemoControlsProps) -> Html {
    let is_acting = use_state_eq(|| false);
    let view = screen.view();
    // A measurement is valid only if the settings stay the same while the write spreads.
    let is_measuring = topic == Topic::Spread && view.queries.gossip.is_measuring();
    let is_busy = *is_acting || is_measuring || view.queries.config_results.values().any(Option::is_none);
    let buttons = Buttons { screen, kind, is_busy, set_acting: is_acting.setter() };
    let main = match topic {
        Topic::Spread => buttons.write("Write", set_next_numbers(&view, SPREAD_KEY, 1)),
        Topic::Bucket => buttons.write("Write 9 times", set_next_numbers(&view, BURST_KEY, BURST_WRITES)),
        Topic::Counter if kind == DemoKind::Processes => {
            buttons.write("+1", vec![Command::Increment { key: COUNTER_KEY.to_owned(), by: 1 }])
        }
        Topic::Config if kind == DemoKind::Processes => {
            buttons.write("Write", set_next_numbers(&view, CONFIG_KEY, 1))
        }
        Topic::Health if kind == DemoKind::Processes => {
            html! { <p>{ "To crash a node, kill its process." }</p> }
        }
        Topic::Counter => buttons.action("+1 on every node", Action::Count, ButtonKind::Primary),
        Topic::Config => buttons.action("Write A, then B", Action::Compete, ButtonKind::Primary),
        Topic::Health => buttons.action("Crash a node", Action::CrashOne, ButtonKind::Primary),
    };
    html! {
        <div class="gossip-controls">
            { main }
            if topic == Topic::Bucket {
                { buttons.bucket() }
            } else if topic != Topic::Health {
                <div class="buttons" role="group" aria-label="Strategy">
                    { for [Strategy::Random, Strategy::Tree, Strategy::Hybrid].map(|strategy| buttons.strategy(strategy)) }
                </div>
            }
            <div class="buttons gossip-faults">
                if topic == Topic::Health {
                    { buttons.action("Crash four nodes", Action::Crash, ButtonKind::Quiet) }
                } else {
                    { buttons.action("Crash a node", Action::CrashOne, ButtonKind::Quiet) }
                }
                { buttons.action("Split the network", Action::Split, ButtonKind::Quiet) }
                { buttons.action("Reset", Action::Reset, ButtonKind::Quiet) }
            </div>
            if screen.api.is_some() && screen.admin_api().is_none() {
                <p class="muted">{ "Settings and faults need the admin role." }</p>
            }
        </div>
    }
}

struct Buttons<'a> {
    screen: &'a Screen,
    kind: DemoKind,
    is_busy: bool,
    set_acting: UseStateSetter<bool>,
}

impl Buttons<'_> {
    fn write(&self, label: &'static str, commands: Vec<Command>) -> Html {
        let on = self.screen.on.clone();
        let onclick = Callback::from(move |()| {
            for command in &commands {
                on.emit(Msg::Write((command.clone(), None)));
            }
        });
        let idle = self.is_busy || !self.screen.can_write;
        html! { <Button {label} kind={ButtonKind::Primary} {idle} testid="gossip-write" {onclick} /> }
    }

    /// Renders the button of an action, if the demo has that action.
    fn action(&self, label: &'static str, action: Action, kind: ButtonKind) -> Html {
        if !self.kind.actions().contains(&action) {
            return Html::default();
        }
        let set_acting = self.set_acting.clone();
        let on = self.screen.on.clone();
        let done = Callback::from(move |response: Result<String, String>| {
            set_acting.set(false);
            if let Err(error) = response {
                on.emit(Msg::Failed("The action failed", error));
            }
        });
        let api = self.screen.admin_api().cloned();
        let set_acting = self.set_acting.clone();
        let onclick = Callback::from(move |()| {
            let Some(api) = &api else { return };
            set_acting.set(true);
            api.send("POST", &format!("demo/{}", action.id()), None, done.clone());
        });
        html! { <Button {label} {kind} idle={self.is_locked()} testid={format!("gossip-{}", action.id())} {onclick} /> }
    }

    fn strategy(&self, strategy: Strategy) -> Html {
        let view = self.screen.view();
        let state = &view.queries.gossip;
        let reachable = view.expected_members().filter(|member| is_reachable(member, Some(self.kind)));
        let running =
            reachable.filter(|member| member.status != Status::Down || state.reading(&member.id).is_some());
        let onclick =
            self.configure(running.map(|member| member.id.clone()).collect(), "strategy", json!(strategy));
        let pressed = state.common_strategy() == Some(strategy);
        html! { <Button label={strategy_title(strategy)} {pressed} idle={self.is_locked()} testid={format!("gossip-{strategy}")} {onclick} /> }
    }

    /// Renders the switch for the bucket of the connected node, which makes the writes.
    fn bucket(&self) -> Html {
        let view = self.screen.view();
        let Some(own) = view.node() else { return Html::default() };
        let pressed =
            view.queries.gossip.reading(own).is_some_and(|reading| reading.sample.limiter == SMALL_BUCKET);
        let limiter = if pressed { LimiterConfig::default() } else { SMALL_BUCKET };
        let onclick = self.configure(vec![own.clone()], "limiter", json!(limiter));
        html! { <Button label="Small bucket" {pressed} idle={self.is_locked()} testid="gossip-bucket" {onclick} /> }
    }

    fn configure(&self, members: Vec<NodeId>, setting: &str, value: Value) -> Callback<()> {
        let changes = Map::from_iter([(setting.to_owned(), value)]);
        self.screen.send(move || Msg::Configure(members.clone(), changes.clone()))
    }

    fn is_locked(&self) -> bool {
        self.is_busy || self.screen.admin_api().is_none()
    }
}

/// Returns the commands that replace the number in `key` with each of the next `count` numbers.
fn set_next_numbers(view: &View, key: &str, count: u64) -> Vec<Command> {
    let current: Option<u32> = view.register(key).and_then(|entry| entry.value.0.get().parse().ok());
    let first = u64::from(current.unwrap_or(0)) + 1;
    (first..first + count)
        .map(|number| Command::Set { key: key.to_owned(), value: json!(number).into() })
        .collect()
}
