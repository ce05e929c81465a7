//! The watch of keys. Server-sent events and WebSocket messages are two encodings of the same [`WatchFeed`].

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use super::heartbeat::heartbeats;
use super::socket::{self, Closed, Source, WatchSocket};
use crate::client::{declare_limit, declare_omitted_parts, requested_parts, requests_omitted_parts};
use crate::handle::NodeHandle;
use crate::http::api::sse;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{Failure, QueryString, problem};
use crate::http::routes::{Routes, endpoint};
use crate::http::scope::select_keys_in_scope;
use crate::read::{KeySelection, Preamble, ScopedReader, WatchFeed};
use crate::runtime::events::WatchFrom;
use crate::runtime::gate::SyncRequirement;
use axum::Extension;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::Response;
use axum::response::sse::Event;
use futures_util::stream::{self, BoxStream, StreamExt};
use rumormill_api::{Role, WatchEvent, exact};
use rumormill_replica::http::auth::admission::Admission;
use rumormill_replica::http::auth::authorization::Permissions;
use rumormill_replica::http::upgrade;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::convert::Infallible;
use std::task::Poll;
use tokio::task::coop::unconstrained;
use tokio_tungstenite::tungstenite::Message;
use utoipa::IntoParams;

/// Maximum number of prefixes in the header `Rumormill-Only`.
const PARTS_MAX: usize = 4_096;

pub(super) fn routes() -> Routes {
    Routes::new().api_route(
        endpoint!(watch),
        RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Revocations),
    )
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct WatchQuery {
    /// Watch only the keys that start with this prefix.
    #[serde(default)]
    #[param(required = false)]
    prefix: String,
    /// An alternative to the `Last-Event-ID` header for clients that cannot set it. The header takes
    /// precedence.
    last_event_id: Option<String>,
    /// Send a `heartbeat` event at this interval, in milliseconds, so that the client can detect a dead connection.
    #[param(value_type = Option<u64>, minimum = 1000, maximum = 3600000)]
    heartbeat_ms: Option<String>,
}

/// Streams changes to keys as server-sent events, or over a WebSocket.
///
/// The stream starts with an event that has only an ID, from which the client can resume. The data of each
/// `change` event and each `gone` event (deleted or expired) is a `WatchEvent`.
///
/// With `Last-Event-ID`, the stream starts with the latest state of each key that changed since that event.
/// If the node cannot determine those keys, it sends a `reset` event followed by all entries, and the client
/// must discard its previous state. This happens if the ID is from another node or is too old, and always for
/// the ID `0`.
///
/// A WebSocket client offers the subprotocol `rumormill.watch.v1`, and can offer its token as a second one. Each
/// message is a JSON object whose field `event` is `start`, `reset`, `change` or `gone`, with the event's `id` and data.
///
/// A scoped token receives only the keys in its scope, and a leaf has only those in its grant. If either omits a part of the
/// prefix, server-sent events have the header `Rumormill-Limited-To` with the included prefixes, percent-encoded and
/// separated by commas. Their stream ends when a new grant changes those prefixes.
#[utoipa::path(get, path = "/watch", tag = "store", params(
    WatchQuery,
    ("Last-Event-ID" = Option<String>, Header, description = "The ID of the last event that the client received"),
    ("Rumormill-Only" = Option<String>, Header, description = "Narrows the watch to the keys that also start with one of these prefixes: at most 4,096, percent-encoded and separated by commas. One that ends with `%00` matches only that key"),
    ("Rumormill-Omitted" = Option<String>, Header, description = "With any value, a leaf responds with this header if it omits sets, counters or multi-value registers. It lists prefixes that contain them, like `Rumormill-Only`, and is empty if any key may be one. The stream ends when that list changes"),
), responses(
    (status = 101, description = "The same events over a WebSocket"),
    (status = 200, description = "A stream of events that ends when the node stops", body = WatchEvent, content_type = "text/event-stream"),
))]
async fn watch(
    State(node): State<NodeHandle>,
    reader: ScopedReader,
    Extension(permissions): Extension<Permissions>,
    Extension(admission): Extension<Admission>,
    QueryString(WatchQuery { prefix, last_event_id, heartbeat_ms }): QueryString<WatchQuery>,
    request: Request,
) -> Result<Response, Failure> {
    let mut heartbeats = heartbeats(heartbeat_ms.as_deref())?;
    let mut selection = select_keys_in_scope(&reader, &prefix)?;
    if let Some(parts) = requested_parts(request.headers()) {
        selection = narrow(selection, &parts)?;
    }
    let header = request.headers().get("last-event-id");
    let header = header.map(|id| String::from_utf8_lossy(id.as_bytes()).into_owned());
    let start = header.or(last_event_id).map_or(WatchFrom::Now, WatchFrom::After);
    if matches!(start, WatchFrom::After(_)) {
        node.require_ready().await?;
    }
    let allowed = reader.scope().intersect_prefix(&prefix);
    let included = node.mirrored_part(&allowed);
    let wanted = selection.parts();
    let feed = WatchFeed::start(reader, selection, start).await?;
    if upgrade::is_upgrade_requested(request.headers()) {
        return socket::respond(feed, heartbeats, request, admission, node);
    }
    let first = preamble_event(feed.preamble());
    let mut changes = stream::iter(first).chain(feed.into_stream().map(change_event)).boxed();
    let mut omitted = Vec::new();
    if node.is_leaf() {
        changes = until(node.clone().mirrored_part_changed(allowed, included.clone()), changes);
        if requests_omitted_parts(request.headers()) {
            omitted = node.omitted_parts(&wanted);
            changes = until(node.omitted_parts_changed(wanted, omitted.clone()), changes);
        }
    }
    let events = stream::poll_fn(move |cx| match changes.poll_next_unpin(cx) {
        Poll::Pending => {
            heartbeats.poll_next_unpin(cx).map(|_| Some(Event::default().event("heartbeat").data("{}")))
        }
        change => change,
    });
    let mut response = sse::respond(events, permissions, &admission);
    if included != [prefix] {
        declare_limit(&included, response.headers_mut());
    }
    declare_omitted_parts(&omitted, response.headers_mut());
    Ok(response)
}

fn narrow(selection: KeySelection, parts: &[String]) -> Result<KeySelection, Failure> {
    if !(1..=PARTS_MAX).contains(&parts.len()) {
        let detail = format!("Rumormill-Only must list 1 to {PARTS_MAX} prefixes; omit it to watch all keys");
        return Err(problem(StatusCode::BAD_REQUEST, "invalid-query", "Invalid query", detail));
    }
    Ok(selection.narrowed(parts))
}

/// Ends `events` when `end` resolves.
fn until(
    end: impl Future<Output = ()> + Send + 'static,
    mut events: BoxStream<'static, Event>,
) -> BoxStream<'static, Event> {
    let mut end = Box::pin(unconstrained(end));
    let limited = stream::poll_fn(move |cx| {
        // The cause of the end can also remove a key, which would look like a delete. So `end` is checked after each event is read.
        let event = events.poll_next_unpin(cx);
        if end.as_mut().poll(cx).is_ready() { Poll::Ready(None) } else { event }
    });
    limited.fuse().boxed()
}

impl Source for WatchFeed {
    async fn send_to(mut self, socket: &mut WatchSocket) -> Result<Infallible, Closed> {
        socket.send(preamble_message(self.preamble()).into_iter().collect()).await?;
        loop {
            let page = socket.wait_for(self.next_page()).await??;
            // Changes accumulate while the client blocks the write, so their number needs a limit.
            tokio::select! {
                biased;
                sent = socket.send(page.into_iter().map(change_message).collect()) => sent?,
                () = self.wait_for_overrun() => return Err(Closed::Slow),
            }
        }
    }
}

fn preamble_event(preamble: &Preamble) -> Option<Event> {
    let reset = Event::default().event("reset").data("{}");
    match preamble {
        Preamble::Nothing => None,
        Preamble::Place(latest_event_id) => Some(Event::default().id(latest_event_id)),
        // A client must not resume from the middle of a snapshot, so the reset has an ID only if the snapshot
        // is empty.
        Preamble::Everything { latest_event_id, is_empty: true } => Some(reset.id(latest_event_id)),
        Preamble::Everything { .. } => Some(reset),
    }
}

fn preamble_message(preamble: &Preamble) -> Option<Message> {
    let content = match preamble {
        Preamble::Nothing => return None,
        Preamble::Place(latest_event_id) => json!({ "event": "start", "id": latest_event_id }),
        Preamble::Everything { latest_event_id, is_empty: true } => {
            json!({ "event": "reset", "id": latest_event_id })
        }
        Preamble::Everything { .. } => json!({ "event": "reset" }),
    };
    Some(Message::text(content.to_string()))
}

fn change_event(change: exact::WatchEvent) -> Event {
    let text = serde_json::to_string(&change).expect("a watch event always encodes");
    let event = Event::default().event(event_name(&change)).data(text);
    match change.id {
        Some(id) => event.id(id),
        None => event,
    }
}

fn change_message(change: exact::WatchEvent) -> Message {
    #[derive(Serialize)]
    struct ChangeMessage {
        #[serde(rename = "event")]
        event_name: &'static str,
        #[serde(flatten)]
        change: exact::WatchEvent,
    }
    let content = ChangeMessage { event_name: event_name(&change), change };
    Message::text(serde_json::to_string(&content).expect("a watch event always encodes"))
}

fn event_name(change: &exact::WatchEvent) -> &'static str {
    if change.entry.is_some() { "change" } else { "gone" }
}
