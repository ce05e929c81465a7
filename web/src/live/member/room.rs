//! The page that phones open in audience mode (`rumormill demo --room`). The phone joins the cluster, and its
//! screen turns blue when its store changes.

use super::protocol::{LastChange, MemberStatus};
use super::tab::{BrowserNode, WorkerEvent};
use crate::browser::http::{self, Response};
use crate::browser::page;
use crate::browser::time::{Timeout, random_u32};
use crate::live::dial::credentials;
use crate::ui::{Button, ButtonKind};
use rumormill_api::exact::Command;
use rumormill_api::room::Seat;
use yew::prelude::*;

/// Time for which the screen stays blue, in milliseconds. The colour resets so that the next update is
/// visible too.
const HIGHLIGHT_MS: u32 = 5_000;

/// Maximum number of seed nodes for one phone.
const NODES_MAX: u32 = 2;

/// Returns the audience-mode token from the URL fragment, if there is one.
pub fn token() -> Option<String> {
    page::hash().strip_prefix("#room=").map(str::to_owned)
}

/// The root component of the audience-mode page.
#[derive(Debug)]
pub struct Room {
    tab: BrowserNode,
    is_refused: bool,
    /// While the screen is blue, the timer that resets it.
    highlight_timer: Option<Timeout>,
    /// Rejoins when the URL fragment changes. A new demo's URL differs only in its fragment, so the browser
    /// does not reload the page.
    _other_code: crate::browser::Listener,
}

#[derive(Debug)]
pub enum Msg {
    /// The server responded to the request for a seat (the parameters for joining).
    Seat(Option<Response>),
    /// A message from the member's worker, with that worker's sequence number.
    Tab((u64, WorkerEvent)),
    /// The user pressed the button that starts a rumor.
    Rumor,
    /// The timer that resets the blue screen has expired.
    Fade,
}

fn request_seat(link: &html::Scope<Room>) {
    link.send_future(async {
        Msg::Seat(
            http::request("GET", &format!("room/{}/seat", token().unwrap_or_default()), None, None).await,
        )
    });
}

impl Component for Room {
    type Message = Msg;
    type Properties = ();

    fn create(ctx: &Context<Self>) -> Self {
        let link = ctx.link().clone();
        request_seat(&link);
        let tab = BrowserNode::new(link.callback(Msg::Tab));
        Self {
            tab,
            is_refused: false,
            highlight_timer: None,
            _other_code: page::on_hash_change(move |_| request_seat(&link)),
        }
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        match message {
            Msg::Seat(response) => self.is_refused = self.join(response).is_none(),
            Msg::Tab((generation, event)) => {
                let last_change =
                    |tab: &BrowserNode| tab.status().and_then(|status| status.last_change.clone());
                let before = last_change(&self.tab);
                self.tab.on_event(generation, event);
                if last_change(&self.tab).is_some_and(|last_change| Some(last_change) != before) {
                    let link = ctx.link().clone();
                    self.highlight_timer =
                        Some(Timeout::new(HIGHLIGHT_MS, move || link.send_message(Msg::Fade)));
                }
            }
            Msg::Rumor => drop(self.tab.write(0, &Command::Increment { key: "rumors".into(), by: 1 }, None)),
            Msg::Fade => self.highlight_timer = None,
        }
        true
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        let status = self.tab.status();
        let member = status.filter(|status| !status.linked.is_empty() && !self.is_refused);
        let (title, text) = match (member, self.tab.failure()) {
            (Some(MemberStatus { last_change: Some(LastChange { key, value, from }), .. }), _) => (
                from.as_ref()
                    .map_or("You started a rumor".to_owned(), |from| format!("Received from {from}")),
                value
                    .as_ref()
                    .map_or_else(|| format!("{key} was deleted"), |value| format!("{key} = {value}")),
            ),
            (Some(_), _) => {
                ("You are a node".into(), "This screen turns blue when it receives an update.".into())
            }
            _ if self.is_refused => (
                "This code is not valid".into(),
                "Its demo may have ended. Scan the code that is shown now.".into(),
            ),
            (None, Some(why)) => ("This page cannot join the cluster".into(), why.into()),
            _ if status.is_some_and(|status| status.error.is_some()) => {
                ("No connection".into(), "Retrying. If the demo was restarted, scan its new code.".into())
            }
            _ => ("Joining…".into(), String::new()),
        };
        html! {
            <main class={classes!("room", member.and(self.highlight_timer.as_ref()).map(|_| "has-update"))} data-testid="room">
                <div role="status"><h1>{ title }</h1><p class="room-message">{ text }</p></div>
                if let Some(member) = member {
                    <Button label="Start a rumor" kind={ButtonKind::Primary} testid="room-rumor" onclick={ctx.link().callback(|()| Msg::Rumor)} />
                    <p>{ format!("You are {}, one of {} members.", member.name, member.active) }</p>
                }
            </main>
        }
    }
}

impl Room {
    /// Joins through randomly chosen nodes, so that phones are spread over the cluster. Returns `None` if the
    /// response contains no valid seat.
    fn join(&mut self, response: Option<Response>) -> Option<()> {
        let Some(Response { status: 200, body }) = response else { return None };
        let Seat { cluster, badge, tuning, nodes } = serde_json::from_str(&body).ok()?;
        let room = page::own_socket_address()?;
        let token = token()?;
        let first = random_u32() / 2;
        let at = (0..nodes.min(NODES_MAX))
            .map(|offset| format!("{room}/room/{token}/{}/gossip", (first + offset) % nodes));
        credentials::set_badge(Some(badge));
        self.tab.join(cluster, at.collect(), tuning);
        Some(())
    }
}
