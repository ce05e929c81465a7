//! The page that phones open in audience mode (`rumormill demo --room`). The phone joins the cluster, starts rumors, and reports
//! to the room which rumor it has.

use super::tab::{BrowserNode, WorkerEvent};
use crate::browser::http::{self, Response};
use crate::browser::page;
use crate::browser::time::{Timeout, now_ms, random_u32};
use crate::live::dial::credentials;
use crate::ui::{Button, ButtonKind};
use rumormill_api::exact::Command;
use rumormill_api::room::{
    Arrival, PhoneNumber, PhoneReport, REPORT_INTERVAL_MS, RUMOR_KEY, RUMOR_TEXTS, Rumor, Seat,
};
use rumormill_core::NodeId;
use yew::prelude::*;

/// Time for which the screen stays blue, in milliseconds. The colour resets so that the next rumor is visible too.
const HIGHLIGHT_MS: u32 = 5_000;

/// Time after which a request to the room is repeated, in milliseconds.
const RETRY_MS: u32 = 2_000;

/// Time without a link after which a phone requests other seeds, in milliseconds.
const DISCONNECTED_MAX_MS: u32 = 5_000;

/// Returns the audience-mode token from the URL fragment, if there is one.
pub fn token() -> Option<String> {
    page::hash().strip_prefix("#room=").map(str::to_owned)
}

/// The root component of the audience-mode page.
#[derive(Debug)]
pub struct Room {
    tab: BrowserNode,
    /// The room's response to the first report.
    number: Option<PhoneNumber>,
    /// See [`PhoneReport::start`].
    start: u32,
    refusal: Option<Refusal>,
    /// The latest report that was sent, unless it must be repeated.
    sent_report: Option<PhoneReport>,
    /// The time of that report, in milliseconds.
    sent_ms: f64,
    /// Present until the room has responded to the latest request.
    retry_timer: Option<Timeout>,
    /// Whether the phone has no seeds yet, or cannot reach any of them.
    needs_seat: bool,
    /// Present while the phone fails to connect.
    disconnection_timer: Option<Timeout>,
    /// While the screen is blue, the timer that resets it.
    highlight_timer: Option<Timeout>,
    /// A new demo's URL differs only in its fragment, so the browser does not reload the page itself.
    _other_code: crate::browser::Listener,
}

#[derive(Debug, Clone, Copy)]
enum Refusal {
    InvalidCode,
    Full,
}

#[derive(Debug)]
pub enum Msg {
    /// The response to the request for a seat (the parameters for joining).
    Seat(Option<Response>),
    /// The response to a report.
    Reported(Option<Response>),
    /// The latest request has failed, or its response is overdue.
    Retry,
    /// A message from the member's worker, with that worker's sequence number.
    Tab((u64, WorkerEvent)),
    /// The phone has had no link for some seconds.
    Disconnected,
    /// The user has chosen the rumor with this index.
    Start(u8),
    /// The timer that resets the blue screen has expired.
    Fade,
}

impl Component for Room {
    type Message = Msg;
    type Properties = ();

    fn create(ctx: &Context<Self>) -> Self {
        let mut room = Self {
            tab: BrowserNode::new(ctx.link().callback(Msg::Tab)),
            number: None,
            start: 0,
            refusal: None,
            sent_report: None,
            sent_ms: 0.0,
            retry_timer: None,
            needs_seat: true,
            disconnection_timer: None,
            highlight_timer: None,
            _other_code: page::on_hash_change(|_| page::reload()),
        };
        room.send_due_request(ctx);
        room
    }

    fn update(&mut self, ctx: &Context<Self>, message: Msg) -> bool {
        match message {
            Msg::Seat(response) => {
                if let Some(seat) = self.read_response(response)
                    && self.needs_seat
                {
                    self.join(seat);
                }
            }
            Msg::Reported(response) => self.number = self.read_response(response).or(self.number),
            Msg::Retry => {
                self.retry_timer = None;
                self.sent_report = None;
            }
            Msg::Tab((generation, event)) => {
                let before = self.arrival().cloned();
                self.tab.on_event(generation, event);
                self.watch_connection(ctx);
                if self.arrival().is_some_and(|arrival| Some(arrival) != before.as_ref()) {
                    let link = ctx.link().clone();
                    self.highlight_timer =
                        Some(Timeout::new(HIGHLIGHT_MS, move || link.send_message(Msg::Fade)));
                }
            }
            Msg::Disconnected => self.needs_seat = true,
            Msg::Start(text) => self.start_rumor(text),
            Msg::Fade => self.highlight_timer = None,
        }
        self.send_due_request(ctx);
        true
    }

    fn view(&self, ctx: &Context<Self>) -> Html {
        let seat = if self.refusal.is_none() { self.number.zip(self.host()) } else { None };
        let (title, text) = match (self.refusal, seat, self.tab.failure()) {
            (Some(Refusal::InvalidCode), ..) => (
                "This code is not valid".into(),
                "Its demo may have ended. Scan the code that is shown now.".into(),
            ),
            (Some(Refusal::Full), ..) => ("The room is full".into(), String::new()),
            (_, Some((number, _)), _) => describe(self.arrival(), number),
            (.., Some(why)) => ("This page cannot join the cluster".into(), why.into()),
            _ if self.disconnection_timer.is_some() => {
                ("No connection".into(), "Retrying. If the demo was restarted, scan its new code.".into())
            }
            _ => ("Joining…".into(), String::new()),
        };
        let button = |(index, text): (u8, &'static str)| {
            let onclick = ctx.link().callback(move |()| Msg::Start(index));
            html! { <Button label={text} kind={ButtonKind::Plain} testid={format!("room-rumor-{index}")} {onclick} /> }
        };
        let is_highlighted = seat.is_some() && self.highlight_timer.is_some();
        html! {
            <main class={classes!("room", is_highlighted.then_some("has-update"))} data-testid="room">
                if let Some((number, host)) = seat {
                    <p class="room-name">{ "You are " }<b data-testid="room-name">{ number.name() }</b>{ format!(", connected to {host}") }</p>
                }
                <div class="room-message" role="status"><h1>{ title }</h1><p>{ text }</p></div>
                if seat.is_some() {
                    <div class="room-rumors" role="group" aria-labelledby="room-start">
                        <p id="room-start">{ "Start a rumor" }</p>
                        { for (0..).zip(RUMOR_TEXTS).map(button) }
                    </div>
                }
            </main>
        }
    }
}

impl Room {
    fn host(&self) -> Option<&NodeId> {
        self.tab.status()?.host.as_ref()
    }

    fn arrival(&self) -> Option<&Arrival> {
        self.tab.status()?.arrival.as_ref()
    }

    fn watch_connection(&mut self, ctx: &Context<Self>) {
        if self.host().is_some() {
            self.disconnection_timer = None;
            self.needs_seat = false;
        } else if self.disconnection_timer.is_none()
            && self.tab.status().is_some_and(|status| status.error.is_some())
        {
            let link = ctx.link().clone();
            self.disconnection_timer =
                Some(Timeout::new(DISCONNECTED_MAX_MS, move || link.send_message(Msg::Disconnected)));
        }
    }

    /// Requests a seat if the phone needs one, or else reports its state if that has changed or is due again.
    fn send_due_request(&mut self, ctx: &Context<Self>) {
        if self.retry_timer.is_some() || self.refusal.is_some() {
            return;
        }
        if !self.needs_seat {
            let Some((badge, host)) = self.tab.badge().zip(self.host().cloned()) else {
                return;
            };
            let report = PhoneReport { host, start: self.start, arrival: self.arrival().cloned() };
            if self.sent_report.as_ref() == Some(&report)
                && now_ms() < self.sent_ms + REPORT_INTERVAL_MS as f64
            {
                return;
            }
            let body = serde_json::to_string(&report).expect("serialising a report should not fail");
            self.sent_report = Some(report);
            self.sent_ms = now_ms();
            ctx.link().send_future(async move {
                Msg::Reported(http::request("POST", &route("report"), Some(&badge), Some(&body)).await)
            });
        } else {
            let badge = self.tab.badge();
            ctx.link().send_future(async move {
                Msg::Seat(http::request("GET", &route("seat"), badge.as_deref(), None).await)
            });
        }
        let link = ctx.link().clone();
        self.retry_timer = Some(Timeout::new(RETRY_MS, move || link.send_message(Msg::Retry)));
    }

    /// Returns the body of a successful response. After other responses than a refusal, the timer repeats the request.
    fn read_response<T: serde::de::DeserializeOwned>(&mut self, response: Option<Response>) -> Option<T> {
        let Response { status, body } = response?;
        match status {
            200 => {
                let value = serde_json::from_str(&body).ok()?;
                self.retry_timer = None;
                return Some(value);
            }
            // The files of the dashboard respond to an unknown path, and accept only `GET`.
            404 | 405 => self.refusal = Some(Refusal::InvalidCode),
            409 => self.refusal = Some(Refusal::Full),
            _ => {}
        }
        None
    }

    fn join(&mut self, Seat { cluster, badge, tuning, seeds }: Seat) {
        let base = page::own_socket_address().unwrap_or_default();
        let urls = seeds.iter().map(|number| format!("{base}/{}", route(&format!("{number}/gossip"))));
        credentials::set_badge(Some(badge));
        self.start = random_u32();
        self.needs_seat = false;
        self.disconnection_timer = None;
        self.tab.join(cluster, urls.collect(), tuning);
    }

    fn start_rumor(&self, text: u8) {
        let Some(phone) = self.number else { return };
        let rumor = Rumor { text, phone, nonce: random_u32() };
        let value = serde_json::to_value(rumor).expect("serialising a rumor should not fail");
        self.tab.write(0, &Command::Set { key: RUMOR_KEY.into(), value: value.into() }, None);
    }
}

fn route(name: &str) -> String {
    format!("room/{}/{name}", token().unwrap_or_default())
}

/// Returns the title and the text of a phone that is connected.
fn describe(arrival: Option<&Arrival>, own: PhoneNumber) -> (String, String) {
    let Some(Arrival { from, rumor, write }) = arrival else {
        return ("No rumor yet".into(), "This screen turns blue when one arrives.".into());
    };
    let Some((quote, starter)) = rumor.and_then(|rumor| Some((rumor.quote()?, rumor.phone))) else {
        return (
            "A write has arrived".into(),
            format!("It is from {}, and is not a rumor.", write.writer.node),
        );
    };
    match from {
        Some(from) if starter != own => {
            (quote, format!("{} started it, and {from} passed it on to you.", starter.name()))
        }
        _ => (quote, "You started it.".into()),
    }
}
