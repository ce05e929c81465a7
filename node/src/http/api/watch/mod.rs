//! The watches of keys and of services. `socket` is their WebSocket transport.

mod heartbeat;
mod keys;
mod services;
mod socket;

use crate::http::routes::Routes;

pub(in crate::http) fn routes() -> Routes {
    keys::routes().merge(services::routes())
}
