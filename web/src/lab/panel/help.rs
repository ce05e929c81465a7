//! The Lab's part of the help dialog.

use crate::lab::model::faults::FAULTS;
use crate::lab::model::keys;
use crate::ui::key_list;
use crate::viewer::panel::help::SourceHelp;
use yew::prelude::*;

pub const HELP: SourceHelp = SourceHelp {
    title: "Simulator help",
    introduction: Some(
        "The simulator runs a cluster in this tab. Each node runs the real engine on a simulated network. \
         The same setup and seed always produce the same run.",
    ),
    shortcuts,
};

fn shortcuts() -> Html {
    let faults: Vec<_> = FAULTS.iter().map(|fault| (fault.key, fault.label)).collect();
    html! {
        <>
            <h3>{ "Simulation" }</h3>
            { key_list(&keys::HELP) }
            <h3>{ "Selected node" }</h3>
            { key_list(&faults) }
        </>
    }
}
