//! The dashboard's entry point. In a window it renders the UI. In a Web Worker it runs simulations or
//! joins a live cluster, which keeps the main thread responsive. Both use one binary, so shared
//! code is downloaded once.

use rumormill_web::app::App;
use rumormill_web::browser::{Job, device, scope, time::now_ms};
use rumormill_web::live::member::driver;
use rumormill_web::live::member::room::{self, Room};
use rumormill_web::worker::simulation::worker::SimWorker;

fn main() {
    if web_sys::window().is_none() {
        scope::await_job(work);
    } else if room::token().is_some() {
        yew::Renderer::<Room>::new().render();
    } else {
        yew::Renderer::<App>::new().render();
    }
}

fn work(job: Job) {
    match job {
        Job::Simulate => {
            let mut machine = SimWorker::new(now_ms).on_device(device::memory_bytes());
            scope::serve(move |bytes| machine.respond(&bytes));
        }
        Job::Join => driver::run(),
        Job::Replay | Job::Demo => unreachable!("this job has its own module"),
    }
}
