//! The watches of keys and of services. `socket` is their WebSocket transport.

mod heartbeat;
mod keys;
mod services;
mod socket;

use super::routes::Routes;

pub(super) fn routes() -> Routes {
    keys::routes().merge(services::routes())
}
