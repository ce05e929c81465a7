//! The command that gives a single node its first peer.

use super::command::ShellCommand;
use crate::live::api::{Api, use_get};
use crate::live::screen::Screen;
use rumormill_api::leaves::LeafList;
use rumormill_api::shell::shell_word;
use rumormill_api::{Protection, StatusView};
use yew::prelude::*;

#[derive(PartialEq, Properties)]
struct JoinHintProps {
    command: AttrValue,
    /// The connected node's API, if the session can list the leaves.
    leaves_api: Option<Api>,
    store_revision: u64,
}

/// Renders the command if the connected node is the only member, accepts peers and has no leaves.
pub(in crate::live) fn join_hint(screen: &Screen) -> Html {
    let view = screen.view();
    // A leaf is always the only member that it knows.
    if !view.is_member() || screen.rows.len() != 1 || !view.condition().is_well() {
        return Html::default();
    }
    let Some(command) = view.status.as_deref().and_then(command) else {
        return Html::default();
    };
    html! { <JoinHint {command} leaves_api={screen.leaves_api()} store_revision={screen.store_revision} /> }
}

#[component]
fn JoinHint(JoinHintProps { command, leaves_api, store_revision }: &JoinHintProps) -> Html {
    let response = use_get::<LeafList>(leaves_api.clone(), "leaves".to_owned(), *store_revision);
    let is_alone = match response.as_deref() {
        Some(Ok(list)) => list.leaves.is_empty(),
        Some(Err(_)) => true,
        None => leaves_api.is_none(),
    };
    html! {
        if is_alone {
            <div class="join-hint">
                <p>{ "This node has no peer to gossip with. To start a second node on its machine:" }</p>
                <ShellCommand text={command} testid="join-command" />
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
