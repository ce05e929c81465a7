//! Displays the status of this tab's browser node, with the controls to join and leave the cluster.

use crate::format::{bytes, counted};
use crate::live::graph::symbols::health_label;
use crate::live::member::protocol::MemberStatus;
use crate::live::member::tab::BrowserNode;
use crate::live::model::nodes_tab::members::Health;
use crate::live::msg::Msg;
use crate::live::screen::Screen;
use crate::ui::{Button, Check, Panel};
use yew::prelude::*;

#[derive(Debug)]
pub(in crate::live) struct BrowserNodePanel<'a> {
    pub node: &'a BrowserNode,
    pub screen: &'a Screen,
    /// Whether writes go through the browser node instead of the connected node.
    pub writes_through_browser: bool,
}

impl BrowserNodePanel<'_> {
    /// Renders the panel, unless the session is not allowed to join.
    pub(in crate::live) fn html(self) -> Html {
        let Self { node, screen, .. } = self;
        if !screen.view().can_join && !node.is_running() {
            return Html::default();
        }
        let state = match node.status() {
            Some(status) if node.is_member() && status.host.is_some() => "member",
            _ if node.is_running() => "joining",
            _ => "none",
        };
        html! {
            <Panel title="Browser node" testid="live-browser-panel">
                <div class="live-row" data-testid="live-browser" data-state={state}>
                    if node.is_running() {
                        { node.status().map_or_else(|| html! { <span class="muted">{ "Starting…" }</span> }, |status| self.status(status)) }
                        if let Some(name) = node.renamed_from() {
                            <span class="muted">{ format!("renamed, because another tab uses the name {name}") }</span>
                        }
                        <Check label="Write through this node" id="live-write-through-browser" checked={self.writes_through_browser}
                            onchange={screen.on.reform(Msg::WriteThroughBrowser)} />
                        <Button label="Leave" testid="live-browser-leave" onclick={screen.send(|| Msg::Leave)} />
                    } else {
                        <Button label="Join as browser node" testid="live-join" disabled={!screen.view().is_current()} onclick={screen.send(|| Msg::Join)} />
                        if let Some(why) = node.failure() {
                            <span class="field-error" role="alert">{ format!("Failed to join: {why}") }</span>
                        } else {
                            <span class="muted">{ "Runs the gossip engine in this tab, with a full copy of the store." }</span>
                        }
                    }
                </div>
            </Panel>
        }
    }

    fn status(&self, status: &MemberStatus) -> Html {
        let (health, connection) = match (&status.host, &status.error) {
            (Some(host), _) => (Health::of(status.status, None), format!("connected to {host}")),
            (None, Some(why)) => (Health::Joining, format!("retrying: {why}")),
            (None, None) => (Health::Joining, "connecting".to_owned()),
        };
        let hash = format!("{:016x}", status.store);
        let sync = if self.screen.view().status.as_ref().is_some_and(|own| own.store.hash == hash) {
            ", in sync"
        } else {
            ""
        };
        let keys = counted(status.keys as usize, "key", "keys");
        html! {
            <>
                <b class="mono" data-testid="live-browser-name">{ status.name.as_str() }</b>
                { health_label(health) }
                <span data-testid="live-browser-connection">{ connection }</span>
                if status.host.is_some() {
                    <span class="muted num" data-testid="live-browser-facts">
                        { format!("{} of {} members active · {keys}{sync} · {} sent · {}", status.active, status.known, bytes(status.sent.bytes), counted(status.refutations as usize, "refutation", "refutations")) }
                    </span>
                }
            </>
        }
    }
}
