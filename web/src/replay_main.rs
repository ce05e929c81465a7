//! The entry point of the Web Worker that plays recordings. It is a separate module, because the first screen does not need it.

use rumormill_web::browser::{scope, time::now_ms};
use rumormill_web::worker::recording::worker::Player;

fn main() {
    scope::await_job(|_| {
        let mut player = Player::new(now_ms);
        scope::serve(move |bytes| player.respond(&bytes));
    });
}
