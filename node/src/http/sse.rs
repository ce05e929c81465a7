//! What holds for every answer with server-sent events: it counts among the watchers, shows signs of life, and ends with
//! the token or key that allowed it.

use super::grant::Grant;
use super::problem::full;
use super::server::Admission;
use crate::client::SIGN_OF_LIFE;
use crate::trust::ended;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::{Stream, StreamExt};
use std::convert::Infallible;

pub(super) fn respond(
    events: impl Stream<Item = Event> + Send + 'static,
    grant: Grant,
    admission: &Admission,
) -> Response {
    // Without a key nobody has shown anything before this.
    if !admission.let_watch(grant.has_key) {
        return full();
    }
    let events = events.map(Ok::<_, Infallible>).take_until(Box::pin(ended(grant.bond)));
    let events = Sse::new(events).keep_alive(KeepAlive::new().interval(SIGN_OF_LIFE));
    // nginx collects what comes unless it is told not to.
    ([("x-accel-buffering", "no")], events).into_response()
}
