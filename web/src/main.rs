//! The page.

use rumormill_web::app::App;
use rumormill_web::live::member::room::{self, Room};

fn main() {
    if room::token().is_some() {
        yew::Renderer::<Room>::new().render();
    } else {
        yew::Renderer::<App>::new().render();
    }
}
