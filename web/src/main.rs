//! The entry point of the shell, which loads the other modules on demand.

use rumormill_web::app::App;
use rumormill_web::browser::{modules::Module, page};
use rumormill_web::live::member::room;

fn main() {
    if room::token().is_some() {
        // Audience mode replaces the whole page.
        Module::Live.load_instead_of_shell();
    } else {
        yew::Renderer::<App>::with_root(page::root("shell-root")).render();
    }
}
