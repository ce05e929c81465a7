//! Stores the credentials with which this tab authenticates to a cluster that has a cluster key.
//!
//! Each credential belongs to one node address, and is sent only there. It is an access token, or a login code
//! that the node exchanges for a token. The connected node also issues tokens that are valid only at other
//! members, for failover. Session storage keeps all of them until the tab is closed or the user signs out.

use super::token::{CODE_FRAGMENT, credential, split_route};
use crate::browser::Listener;
use crate::browser::page::{self, Tabs};
use crate::browser::shared::Shared;
use std::cell::RefCell;

/// Session storage key of the credentials.
const STORAGE_KEY: &str = "rumormill.credentials";

/// Name of the broadcast channel on which tabs exchange credentials.
const CHANNEL: &str = "rumormill.credentials";

/// The message with which a new tab requests the credentials.
const REQUEST: &str = "request";

/// The message that signs out all tabs.
const SIGN_OUT: &str = "sign-out";

/// The credentials, in case the browser denies storage. Each line has a node's base URL, a space and the
/// credential. They are shared, because the shell stores a login code before Live is loaded.
const LINES: Shared<String> = Shared::new("rumormill.credentials");

/// Assigned whenever the shell has stored the login code of a link.
const LINK_OPENED: Shared<()> = Shared::new("rumormill.link-opened");

thread_local! {
    /// The latest badge (browser node credential) that a node issued to this tab.
    static BADGE: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// If the URL fragment `hash` contains a login code, stores the code for the server of the page and removes it
/// from the URL. Returns the remaining fragment.
pub fn take_from_url(hash: String) -> String {
    if !hash.starts_with(CODE_FRAGMENT) {
        return hash;
    }
    if let Some((own, code)) = page::own_node().zip(credential(&hash)) {
        set(&format!("{own}/observe"), Some(code));
        LINK_OPENED.set(&());
    }
    page::replace_hash("#");
    split_route(&hash).1.to_owned()
}

/// Calls `opened` whenever [`take_from_url`] has stored a login code. A link that differs from the page's URL only in its
/// fragment does not reload the page.
pub(in crate::live) fn on_link_opened(opened: impl FnMut() + 'static) -> Listener {
    LINK_OPENED.on_change(opened)
}

/// Returns the credential for the node that has a WebSocket endpoint at `url`.
pub(in crate::live) fn get(url: &str) -> Option<String> {
    let base = base(url);
    lines().lines().find_map(|line| line.strip_prefix(base)?.strip_prefix(' ').map(str::to_owned))
}

/// Stores or removes the credential for the node that has a WebSocket endpoint at `url`.
pub(in crate::live) fn set(url: &str, credential: Option<&str>) {
    let base = base(url);
    let lines = lines();
    let others = lines.lines().filter(|line| line.split_once(' ').is_some_and(|(at, _)| at != base));
    let new = credential.map(|credential| format!("{base} {credential}"));
    store(others.chain(new.as_deref()).flat_map(|line| [line, "\n"]).collect());
}

/// Removes all credentials, in this tab and in those that share them.
pub(in crate::live) fn sign_out() {
    clear();
    if page::own_node().is_some() {
        Tabs::new(CHANNEL, Some(SIGN_OUT), |_| None);
    }
}

/// Shares the credentials between the tabs of a dashboard that a node serves. `changed` is called when another
/// tab supplies or removes them.
///
/// The tabs of a static host share nothing, because its origin may also serve unrelated pages.
pub(in crate::live) fn share(changed: impl Fn() + 'static) -> Option<Tabs> {
    page::own_node()?;
    Tabs::new(CHANNEL, lines().is_empty().then_some(REQUEST), move |message| {
        match (message.as_str(), lines()) {
            (REQUEST, lines) => return Some(lines).filter(|lines| !lines.is_empty()),
            (SIGN_OUT, lines) if !lines.is_empty() => clear(),
            (_, lines) if lines.is_empty() && message != SIGN_OUT => store(message),
            _ => return None,
        }
        changed();
        None
    })
}

/// Stores the badge with which this tab can join the cluster.
pub(in crate::live) fn set_badge(badge: Option<String>) {
    BADGE.set(badge);
}

/// Returns the tab's badge: a unique member name, and the proof that the name was issued to this tab.
pub(in crate::live) fn badge() -> Option<String> {
    BADGE.with_borrow(Clone::clone)
}

fn clear() {
    store(String::new());
    set_badge(None);
}

fn lines() -> String {
    LINES.get().or_else(|| page::in_tab(STORAGE_KEY)).unwrap_or_default()
}

fn store(lines: String) {
    page::store_in_tab(STORAGE_KEY, &lines);
    LINES.set(&lines);
}

/// Returns the base URL that a node's two WebSocket endpoints share.
fn base(url: &str) -> &str {
    url.rsplit_once('/').map_or(url, |(base, _)| base)
}
