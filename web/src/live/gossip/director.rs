//! Sends the visitor's actions to a demo that runs in one process. The demo applies and restores the settings itself.

use crate::live::api::segment;
use crate::live::msg::Msg;
use crate::live::screen::Screen;
use rumormill_api::demo::Action;
use rumormill_api::demo::gossip::ActionArguments;
use yew::Callback;

/// Returns `true` if the cluster is a demo in one process, and the session may control it.
pub(super) fn can_direct(screen: &Screen) -> bool {
    screen.admin_api().is_some() && screen.view().queries.gossip.demo.is_some()
}

/// Returns a callback that requests an action, and reports its failure.
pub(super) fn request(screen: &Screen, action: Action, arguments: ActionArguments) -> Callback<()> {
    let Some(api) = screen.admin_api().cloned() else { return Callback::noop() };
    let mut parameters = Vec::new();
    parameters.extend(arguments.node.map(|node| format!("node={}", segment(node.as_str()))));
    parameters.extend(arguments.strategy.map(|strategy| format!("strategy={strategy}")));
    let route = format!("demo/{}?{}", action.id(), parameters.join("&"));
    let on = screen.on.clone();
    let done = Callback::from(move |response: Result<String, String>| {
        if let Err(error) = response {
            on.emit(Msg::Failed("The action failed", error));
        }
    });
    Callback::from(move |()| api.send("POST", &route, None, done.clone()))
}
