//! The entry point of the Web Workers that play a recording or join a cluster. They are a separate module, because neither the
//! Lab nor Live needs them at first. They share it, because each module has its own copy of the libraries.

use rumormill_web::browser::{Job, scope, time::now_ms};
use rumormill_web::live::member::driver;
use rumormill_web::worker::recording::worker::Player;

fn main() {
    scope::await_job(|job| match job {
        Job::Replay => {
            let mut player = Player::new(now_ms);
            scope::serve(move |bytes| player.respond(&bytes));
        }
        Job::Join => driver::run(),
        Job::Simulate | Job::Demo => unreachable!("this job is in another module"),
    });
}
