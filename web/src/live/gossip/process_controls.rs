//! The buttons of a demo whose nodes are separate processes. No program can restore their settings, so each setting has a switch.

use crate::live::model::sources::gossip::is_reachable;
use crate::live::model::sources::write_route::strategy_title;
use crate::live::model::state::View;
use crate::live::msg::Msg;
use crate::live::screen::Screen;
use crate::ui::{Button, ButtonKind};
use rumormill_api::demo::gossip::{
    BURST_KEY, BURST_WRITES, CONFIG_KEY, COUNTER_KEY, SPREAD_KEY, STRATEGIES, Topic,
};
use rumormill_api::exact::Command;
use rumormill_core::{LimiterConfig, NodeId, Strategy};
use serde_json::{Map, Value, json};
use yew::prelude::*;

/// The bucket refills slightly faster than the rounds drain it, so a burst takes some seconds to leave.
const SMALL_BUCKET: LimiterConfig = LimiterConfig::Bucket { capacity: 3, refill_per_s: 2, reserve: 0 };

pub(super) fn process_controls(screen: &Screen, topic: Topic) -> Html {
    let view = screen.view();
    // A measurement is valid only if the settings stay the same while the write spreads.
    let is_measuring = topic == Topic::Spread && view.queries.gossip.is_measuring();
    let is_busy = is_measuring || view.queries.config_results.values().any(Option::is_none);
    let buttons = Buttons { screen, is_busy };
    let main = match topic {
        Topic::Spread => buttons.write("Write", set_next_numbers(&view, SPREAD_KEY, 1)),
        Topic::Bucket => buttons.write("Write nine times", set_next_numbers(&view, BURST_KEY, BURST_WRITES)),
        Topic::Counter => {
            buttons.write("+1", vec![Command::Increment { key: COUNTER_KEY.to_owned(), by: 1 }])
        }
        Topic::Config => buttons.write("Write", set_next_numbers(&view, CONFIG_KEY, 1)),
        Topic::Room => return Html::default(),
        Topic::Health => return html! { <p>{ "To crash a node, kill its process." }</p> },
    };
    html! {
        <>
            if topic == Topic::Bucket {
                <div class="buttons">{ buttons.bucket() }</div>
            } else {
                <div class="buttons" role="group" aria-label="Strategy">{ for STRATEGIES.map(|strategy| buttons.strategy(strategy)) }</div>
            }
            <div class="buttons">{ main }</div>
        </>
    }
}

struct Buttons<'a> {
    screen: &'a Screen,
    is_busy: bool,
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

    fn strategy(&self, strategy: Strategy) -> Html {
        let view = self.screen.view();
        let state = &view.queries.gossip;
        let running = view.expected_members().filter(|member| is_reachable(member, None));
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
