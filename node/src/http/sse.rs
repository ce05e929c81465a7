//! Common behaviour of server-sent event streams. A stream counts towards the watcher limit, sends
//! keep-alives, and ends when its token or key becomes invalid.

use super::admission::Admission;
use super::authorization::Permissions;
use super::problem::full;
use crate::client::KEEP_ALIVE_INTERVAL;
use crate::trust::ended;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::{Stream, StreamExt};
use std::convert::Infallible;

pub(super) fn respond(
    events: impl Stream<Item = Event> + Send + 'static,
    permissions: Permissions,
    admission: &Admission,
) -> Response {
    // In a keyless cluster, the connection has not been admitted before this point.
    if !admission.admit_watcher(&permissions) {
        return full();
    }
    let events = events.map(Ok::<_, Infallible>).take_until(Box::pin(ended(permissions.credential)));
    let events = Sse::new(events).keep_alive(KeepAlive::new().interval(KEEP_ALIVE_INTERVAL));
    // nginx buffers responses unless this header disables it.
    ([("x-accel-buffering", "no")], events).into_response()
}
