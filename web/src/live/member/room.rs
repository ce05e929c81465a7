//! The page that phones open in audience mode (`rumormill demo --room`). The phone joins the cluster, and its
//! screen turns green when its store changes.

use super::protocol::{Heard, Standing};
use super::{Tab, Word};
use crate::browser::page;
use crate::browser::socket::{Seen, look_at};
use crate::browser::time::{Timeout, random_u32};
use crate::live::dial::pass;
use crate::ui::{Button, ButtonKind};
use rumormill_api::exact::Command;
use rumormill_api::room::Seat;
use yew::prelude::*;

/// Time for which the screen stays green, in milliseconds. The colour resets so that the next update is
/// visible too.
const GREEN_MS: u32 = 5_000;

/// Maximum number of seed nodes for one phone.
const NODES_MAX: u32 = 2;

/// Returns the audience-mode token from the URL fragment, if there is one.
pub fn token() -> Option<String> {
    page::hash().strip_prefix("#room=").map(str::to_owned)
}

/// The root component of the audience-mode page.
#[derive(Debug)]
pub struct Room {
    tab: Tab,
    is_refused: bool,
    /// While the screen is green, the timer that resets it.
    green: Option<Timeout>,
    /// Rejoins when the URL fragment changes. A new demo's URL differs only in its fragment, so the browser
    /// does not reload the page.
    _other_code: crate::browser::Listener,
}

#[derive(Debug)]
pub enum Msg {
    /// The server responded to the request for a seat (the parameters for joining).
    Seat(Seen),
    /// A message from the member's worker, with that worker's sequence number.
    Tab((u64, Word)),
    /// The user pressed the button that starts a rumor.
    Rumor,
    /// The timer that resets the green screen has expired.
    Fade,
}

fn ask_for_seat(link: &html::Scope<Room>) {
    link.send_future(async {
        Msg::Seat(look_at(&format!("room/{}/seat", token().unwrap_or_default())).await)
    });
}

impl Component for Room {
    type Message = Msg;
    type Properties = ();

    fn create(ctx: &Context<Self>) -> Self {
        let link = ctx.link().clone();
        ask_for_seat(&link);
        let tab = Tab::new(link.callback(Msg::Tab));
        Self {
            tab,
            is_refused: false,
            green: None,
            _other_code: page::on_hash_change(move |_| ask_for_seat(&link)),
        }
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        match message {
            Msg::Seat(seen) => self.is_refused = self.join(seen).is_none(),
            Msg::Tab((turn, word)) => {
                let heard = |tab: &Tab| tab.standing().and_then(|standing| standing.heard.clone());
                let before = heard(&self.tab);
                self.tab.hear(turn, word);
                if heard(&self.tab).is_some_and(|heard| Some(heard) != before) {
                    let link = ctx.link().clone();
                    self.green = Some(Timeout::new(GREEN_MS, move || link.send_message(Msg::Fade)));
                }
            }
            Msg::Rumor => drop(self.tab.write(0, &Command::Increment { key: "rumors".into(), by: 1 }, None)),
            Msg::Fade => self.green = None,
        }
        true
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        let standing = self.tab.standing();
        let member = standing.filter(|standing| !standing.linked.is_empty() && !self.is_refused);
        let (title, words) = match (member, self.tab.failure()) {
            (Some(Standing { heard: Some(Heard { key, value, from }), .. }), _) => (
                from.as_ref().map_or("You started a rumor".to_owned(), |from| format!("Heard from {from}")),
                value.as_ref().map_or_else(|| format!("{key} is gone"), |value| format!("{key} = {value}")),
            ),
            (Some(_), _) => {
                ("You are a node".into(), "This screen turns green when it hears something.".into())
            }
            _ if self.is_refused => (
                "This code opens no room".into(),
                "Its demo may have ended. Scan the code that is shown now.".into(),
            ),
            (None, Some(why)) => ("This page cannot take part".into(), why.into()),
            _ if standing.is_some_and(|standing| standing.trouble.is_some()) => (
                "No connection".into(),
                "This page keeps trying. If the demo was started again, scan its new code.".into(),
            ),
            _ => ("Joining…".into(), String::new()),
        };
        html! {
            <main class={classes!("room", member.and(self.green.as_ref()).map(|_| "has-heard"))} data-testid="room">
                <div role="status"><h1>{ title }</h1><p class="room-news">{ words }</p></div>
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
    fn join(&mut self, seen: Seen) -> Option<()> {
        let Seen::Answer { status: 200, body } = seen else { return None };
        let Seat { cluster, badge, tuning, nodes } = serde_json::from_str(&body).ok()?;
        let (room, token, first) = (page::own_socket_address()?, token()?, random_u32() / 2);
        let at = (0..nodes.min(NODES_MAX))
            .map(|turn| format!("{room}/room/{token}/{}/gossip", (first + turn) % nodes));
        pass::keep_badge(Some(badge));
        self.tab.join(cluster, at.collect(), tuning);
        Some(())
    }
}
