//! Live's entries in the top bar's menu.

use crate::format::zone;
use crate::live::component::Live;
use crate::live::dial::token::Claims;
use crate::live::msg::{Modal, Msg};
use crate::live::screen::Screen;
use crate::ui::{Button, ButtonKind, IconName, menu, share};
use rumormill_api::Protection;
use yew::prelude::*;

/// Renders Share, Help and the time zone. With a credential, also renders its role and the button that signs out.
pub(in crate::live) fn live_menu(live: &Live, screen: &Screen) -> Html {
    let close_and_send = |message: fn() -> Msg| {
        screen.on.reform(move |()| {
            menu::close();
            message()
        })
    };
    let has_data = screen.view().status.is_some();
    let is_insecure =
        screen.view().status.as_ref().is_some_and(|status| status.protection == Protection::None);
    let zone_title = if live.is_utc { "Show local times" } else { "Show times in UTC" };
    let entries = html! {
        <>
            if screen.view().state_kind().is_none() {
                <Button label="Share and export" icon={IconName::Share} kind={ButtonKind::Quiet} testid="live-share"
                    onclick={close_and_send(|| Msg::Share(share::Intent::Open))} />
            }
            <Button label="Help" icon={IconName::Help} kind={ButtonKind::Quiet} shortcut="?" testid="live-help-open"
                onclick={close_and_send(|| Msg::Modal(Some(Modal::Help)))} />
            if has_data {
                <Button label={format!("Time zone: {}", zone())} kind={ButtonKind::Quiet} testid="live-zone" title={zone_title}
                    onclick={screen.send(|| Msg::ToggleUtc)} />
            }
            if is_insecure { <div class="menu-part"><p>{ "Insecure: any client that can reach this node has full access." }</p></div> }
            if has_data && live.session.credential().is_some() {
                <div class="menu-part">
                    <p data-testid="live-role">{ describe(&screen.claims) }</p>
                    <Button label="Sign out" kind={ButtonKind::Quiet} testid="live-sign-out" onclick={close_and_send(|| Msg::SignOut)} />
                </div>
            }
        </>
    };
    menu::part("live-menu", entries)
}

fn describe(Claims { role, name, prefixes }: &Claims) -> String {
    let name = if name.is_empty() { String::new() } else { format!("{name}, ") };
    let scope = if prefixes.is_empty() { String::new() } else { format!(" on {}", prefixes.join(", ")) };
    format!("Signed in: {name}role {role}{scope}")
}
