//! Common behaviour of server-sent event streams. A stream counts towards the watcher limit, sends
//! keep-alives, and ends when its token or key becomes invalid.

use crate::client::KEEP_ALIVE_INTERVAL;
use crate::read::json;
use axum::body::Body;
use axum::http::header;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::{Stream, StreamExt, stream};
use rumormill_replica::http::auth::admission::Admission;
use rumormill_replica::http::auth::authorization::Permissions;
use rumormill_replica::http::problem::connection_limit_response;
use rumormill_replica::trust::invalidated;
use std::convert::Infallible;
use tokio::time::timeout;

pub(in crate::http) fn respond(
    events: impl Stream<Item = Event> + Send + 'static,
    permissions: Permissions,
    admission: &Admission,
) -> Response {
    let events = Sse::new(events.map(Ok::<_, Infallible>));
    let response = events.keep_alive(KeepAlive::new().interval(KEEP_ALIVE_INTERVAL)).into_response();
    event_stream_response(response.into_body(), permissions, admission)
}

/// Like [`respond`], for large events. Each event is given as the chunks of its complete text.
pub(in crate::http) fn respond_in_chunks(
    events: impl Stream<Item = impl Iterator<Item = Vec<u8>> + Send + 'static> + Send + Unpin + 'static,
    permissions: Permissions,
    admission: &Admission,
) -> Response {
    let texts = stream::unfold(events, |mut events| async {
        let text = match timeout(KEEP_ALIVE_INTERVAL, events.next()).await {
            Ok(chunks) => json::yielding_stream(chunks?).boxed(),
            Err(_) => stream::iter([b":\n\n".to_vec()]).boxed(),
        };
        Some((text, events))
    });
    event_stream_response(Body::from_stream(texts.flatten().map(Ok::<_, Infallible>)), permissions, admission)
}

fn event_stream_response(body: Body, permissions: Permissions, admission: &Admission) -> Response {
    // In a keyless cluster, the connection has not been admitted before this point.
    if !admission.admit_watcher(&permissions) {
        return connection_limit_response();
    }
    let chunks = body.into_data_stream().take_until(Box::pin(invalidated(permissions.credential)));
    // nginx buffers responses unless this header disables it.
    let unbuffered = [("x-accel-buffering", "no")];
    (unbuffered, [(header::CONTENT_TYPE, "text/event-stream")], Body::from_stream(chunks)).into_response()
}
