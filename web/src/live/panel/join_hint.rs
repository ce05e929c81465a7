//! The command that gives a single node its first peer.

use super::command::ShellCommand;
use crate::live::screen::Screen;
use rumormill_api::shell::shell_word;
use rumormill_api::{Protection, StatusView};
use yew::prelude::*;

/// Renders the command if the connected node is the only member and accepts peers.
pub(in crate::live) fn join_hint(screen: &Screen) -> Html {
    let view = screen.view();
    // A leaf is always the only member that it knows.
    let text = if view.is_member() && screen.rows.len() == 1 {
        view.status.as_deref().and_then(command)
    } else {
        None
    };
    html! {
        if let Some(text) = text {
            <div class="join-hint">
                <p>{ "This node has no peer to gossip with. To start a second node on its machine:" }</p>
                <ShellCommand {text} testid="join-command" />
            </div>
        }
    }
}

fn command(status: &StatusView) -> Option<String> {
    let name = if status.node.as_str() == "second" { "third" } else { "second" };
    let seed = shell_word(status.address.as_deref()?);
    let cluster = shell_word(&status.cluster);
    let protection = if status.protection == Protection::Key { "" } else { " --insecure" };
    Some(format!(
        "rumormill run --name={name} --listen=127.0.0.1:0 --cluster={cluster} --join={seed}{protection}"
    ))
}
