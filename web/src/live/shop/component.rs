//! Polls the state of the machines, and renders the shop with its buttons.

use super::comparison::comparison;
use super::picture::picture;
use super::playback::{Playback, Scene};
use super::tour::{CHAPTERS, Offer, Operation, REVERTED, Step};
use crate::browser::page;
use crate::browser::time::{Interval, now_ms};
use crate::live::api::{Api, parse, segment, use_get};
use crate::live::model::link::Tab;
use crate::live::msg::Msg;
use crate::live::panel::command::ShellCommand;
use crate::live::screen::{Screen, ScreenProps};
use crate::ui::{Button, ButtonKind};
use rumormill_api::demo::shop::CONFIG_KEY;
use rumormill_api::demo::{DemoKind, DemoView};
use serde_json::json;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use yew::prelude::*;

/// The interval at which the shop polls the node and advances its scene, in milliseconds.
const TICK_MS: u32 = 200;

/// Time after which an unanswered poll is repeated, in milliseconds.
const POLL_TIMEOUT_MS: u64 = 10_000;

const GUIDE_ID: &str = "shop-guide";

#[derive(PartialEq)]
enum Request {
    None,
    Pending,
    Failed(String),
}

/// The playback, and the handle that renders its scene.
#[derive(Clone)]
struct Player {
    playback: Rc<RefCell<Playback>>,
    set_scene: UseStateSetter<Scene>,
}

/// Returns `true` if the connected node belongs to the shop demo.
pub(in crate::live) fn is_shop(screen: &Screen) -> bool {
    screen.view().demo_kind() == Some(DemoKind::Shop)
}

/// Renders the shop. The connected node must belong to the demo.
#[component]
pub(in crate::live) fn Shop(ScreenProps { screen }: &ScreenProps) -> Html {
    let response = use_get::<DemoView>(screen.api.clone(), "demo".to_owned(), 0);
    let demo = response.as_deref().and_then(|response| response.as_ref().ok());
    let playback = use_mut_ref(Playback::default);
    let scene = use_state_eq(|| playback.borrow_mut().advance(clock_ms()));
    let request = use_state_eq(|| Request::None);
    let is_paused = use_state(|| false);
    let player = Player { playback, set_scene: scene.setter() };
    let polled_api = if demo.is_some() { screen.api.clone() } else { None };
    use_effect_with((polled_api, screen.is_active), {
        let player = player.clone();
        move |(api, is_active): &(Option<Api>, bool)| {
            let timer = is_active.then(|| player.start(api.clone()));
            move || drop(timer)
        }
    });
    use_focus_recovery(scene.step);
    // A token with a scope cannot read the demo.
    if matches!(response.as_deref(), Some(Err(_))) {
        return Html::default();
    }

    let step = scene.step;
    let is_pending = *request == Request::Pending;
    let button = |offer: Offer, kind: ButtonKind| {
        let is_primary = kind == ButtonKind::Primary;
        let api = screen.admin_api().cloned();
        let navigates = offer.operation == Operation::OpenGossipTab;
        let idle = (api.is_none() && !navigates) || is_pending || (is_primary && scene.is_busy);
        let screen = Rc::clone(screen);
        let player = player.clone();
        let set_request = request.setter();
        let onclick = Callback::from(move |()| {
            if navigates {
                return screen.on.emit(Msg::Open(screen.link.to(Tab::Gossip)));
            }
            let Some(api) = &api else { return };
            set_request.set(Request::Pending);
            let player = player.clone();
            let set_request = set_request.clone();
            let done = Callback::from(move |response: Result<String, String>| {
                if is_primary && response.is_ok() {
                    player.playback.borrow_mut().await_effect(step, clock_ms());
                    player.advance();
                }
                set_request.set(response.map_or_else(Request::Failed, |_| Request::None));
            });
            send(api, offer.operation, done);
        });
        html! { <Button key={if is_primary { "" } else { offer.testid }} label={offer.label} {kind} {idle} testid={offer.testid} {onclick} /> }
    };
    let offer = step.offer();
    let others = step.other_offers(scene.rollout.is_some());
    let was_played = [scene.direct_write.is_some(), scene.direct_write.is_some(), scene.rollout.is_some()];
    let chapter = |(index, title): (usize, &&'static str)| {
        // A fault from another tab skips to the last chapter.
        let is_done = index < step.chapter() && was_played[index];
        html! { <li aria-current={(index == step.chapter()).then_some("step")} data-done={is_done.to_string()}>{ *title }</li> }
    };
    let is_reverted = step == Step::Compared && !scene.is_busy && screen.summary.failed_rollouts > 0;
    let text = if is_reverted { REVERTED } else { &scene.caption.text };
    let is_read_only = screen.api.is_some() && screen.admin_api().is_none();
    let source = if screen.view().is_simulated() {
        "Simulated in this browser tab"
    } else {
        "Five real nodes on this machine"
    };
    let allows_motion = !page::matches(page::REDUCED_MOTION);
    let traffic = (allows_motion && screen.is_active && !*is_paused).then(|| Rc::clone(&screen.model));
    let legend = if allows_motion { legend(&is_paused) } else { Html::default() };
    html! {
        <section class="panel shop" aria-label="Shop" data-step={step.as_str()} data-busy={(scene.is_busy || is_pending).to_string()} data-testid="stage">
            { picture(&scene, traffic, legend) }
            <div class="shop-guide" id={GUIDE_ID} tabindex="-1">
                <ol class="shop-chapters">{ for CHAPTERS.iter().enumerate().map(chapter) }</ol>
                <p class="shop-source" data-testid="shop-source">{ source }</p>
                <div class="shop-caption" role="status" data-testid="stage-caption">
                    <h2>{ &scene.caption.title }</h2>
                    <p>{ text }</p>
                    if let Request::Failed(error) = &*request { <p class="shop-error">{ format!("The action failed: {error}") }</p> }
                    if is_read_only { <p class="muted">{ "The buttons need the admin role." }</p> }
                </div>
                <div class="shop-next">{ button(offer, ButtonKind::Primary) }</div>
                { comparison(&scene) }
            </div>
            <div class="shop-foot">
                <div class="buttons">{ for others.into_iter().map(|other| button(other, ButtonKind::Quiet)) }</div>
                if let Some(text) = demo.and_then(|demo| command(demo, offer.operation)) {
                    <details>
                        <summary data-testid="demo-show-command">{ "The same step as a command" }</summary>
                        <ShellCommand {text} testid="demo-command" />
                    </details>
                }
            </div>
        </section>
    }
}

impl Player {
    /// Advances the scene periodically. Without an `api`, the machines soon become unknown.
    fn start(self, api: Option<Api>) -> Interval {
        let pending_since_ms = Rc::new(Cell::new(None));
        let tick = move || {
            self.advance();
            let Some(api) = &api else { return };
            let requested_ms = clock_ms();
            if pending_since_ms.get().is_some_and(|since_ms| requested_ms < since_ms + POLL_TIMEOUT_MS) {
                return;
            }
            pending_since_ms.set(Some(requested_ms));
            let pending_since_ms = Rc::clone(&pending_since_ms);
            let player = self.clone();
            let done = Callback::from(move |body| {
                if pending_since_ms.get() != Some(requested_ms) {
                    return;
                }
                pending_since_ms.set(None);
                if let Ok(stage) = parse(body) {
                    player.playback.borrow_mut().receive(stage, requested_ms);
                    player.advance();
                }
            });
            api.send("GET", "demo/stage", None, done);
        };
        tick();
        Interval::new(TICK_MS, tick)
    }

    fn advance(&self) {
        let scene = self.playback.borrow_mut().advance(clock_ms());
        self.set_scene.set(scene);
    }
}

/// Moves the focus to the shop if the end of the outage has removed the focused element. The incident below the shop has a
/// button for the undo too.
#[hook]
fn use_focus_recovery(step: Step) {
    let is_armed = use_mut_ref(|| false);
    use_effect(move || match step {
        Step::Broken => *is_armed.borrow_mut() = true,
        Step::Repaired if *is_armed.borrow() && page::is_focus_lost() => {
            *is_armed.borrow_mut() = false;
            page::focus(GUIDE_ID);
        }
        _ => {}
    });
}

/// Sends the request of an operation, if it has one.
fn send(api: &Api, operation: Operation, done: Callback<Result<String, String>>) {
    match operation {
        Operation::Demo(action) => api.send("POST", &format!("demo/{}", action.id()), None, done),
        Operation::Undo => {
            api.send("POST", &format!("rollback/keys/{}", segment(CONFIG_KEY)), Some(json!({})), done)
        }
        Operation::OpenGossipTab => {}
    }
}

/// Renders the legend of the routine gossip, with the button that pauses it.
fn legend(is_paused: &UseStateHandle<bool>) -> Html {
    let label = if **is_paused { "Resume" } else { "Pause" };
    let is_paused = is_paused.clone();
    let onclick = Callback::from(move |()| is_paused.set(!*is_paused));
    html! { <p class="shop-legend">{ "routine gossip" }<Button {label} kind={ButtonKind::Quiet} testid="shop-pause" {onclick} /></p> }
}

/// Returns the command that has the same effect as an operation.
fn command(demo: &DemoView, operation: Operation) -> Option<String> {
    match operation {
        Operation::Demo(action) => demo.actions.iter().find(|view| view.id == action.id())?.command.clone(),
        Operation::Undo => Some(demo.undo_command.clone()),
        Operation::OpenGossipTab => None,
    }
}

fn clock_ms() -> u64 {
    now_ms() as u64
}
