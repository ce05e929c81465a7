//! Stores the access tokens (passes) with which this tab authenticates to a cluster that has a cluster key.
//!
//! The dashboard is opened with a login code in its URL fragment, and removes the code from the URL so that
//! it is not copied accidentally. The node exchanges the code for a token, which the tab keeps until it is
//! closed. That token is sent only to the node that served the dashboard. For each other member, that node
//! issues a separate token that is valid only there.

use crate::browser::page::{self, Tabs};
use std::cell::RefCell;

/// Session storage key of the token for the node that served the dashboard.
const KEY: &str = "rumormill.pass";

/// Session storage key of the tokens for other members.
const OTHERS_KEY: &str = "rumormill.passes";

/// Prefix of a URL fragment that contains a login code.
const CODE: &str = "#code=";

thread_local! {
    /// In-memory copy of the token for the node that served the dashboard, in case the browser
    /// denies storage.
    static PASS: RefCell<Option<String>> = const { RefCell::new(None) };

    /// The tokens for other members, one per line. Each line has the member's base URL, a space, and
    /// the token.
    static OTHERS: RefCell<Option<String>> = const { RefCell::new(None) };

    /// The latest badge (browser client credential) that a node issued to this tab, if the tab is allowed
    /// to join.
    static BADGE: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// If the URL fragment `hash` contains a login code, stores the code and removes it from the page's URL.
/// Returns the remaining fragment.
pub fn take(hash: String) -> String {
    let Some(code) = hash.strip_prefix(CODE) else { return hash };
    keep(code.to_owned());
    page::replace_hash("#");
    String::new()
}

/// Stores the token or login code for the node that served the dashboard.
pub(in crate::live) fn keep(pass: String) {
    page::store_in_tab(KEY, &pass);
    PASS.set(Some(pass));
}

fn own() -> Option<String> {
    PASS.with_borrow(Clone::clone).or_else(|| page::in_tab(KEY))
}

/// Shares tokens between tabs of the same origin. A tab without a token broadcasts an empty request. Each tab
/// that has one responds with it, followed by the tokens for other members on separate lines. `given` is
/// called when this tab receives a token.
pub(in crate::live) fn share(given: impl Fn() + 'static) -> Option<Tabs> {
    Tabs::new("rumormill.pass", own().is_none().then_some(""), move |said| match own() {
        Some(pass) if said.is_empty() => Some([pass, others()].join("\n")),
        None => {
            let (pass, others) = said.split_once('\n')?;
            keep(pass.to_owned());
            keep_others(others.to_owned());
            given();
            None
        }
        _ => None,
    })
}

/// Stores the token for the member with the WebSocket URL `url`, replacing any previous one.
pub(in crate::live) fn keep_for(url: &str, pass: &str) {
    if let Some(place) = place(url) {
        let others = others();
        let others = others.lines().filter(|line| line.split_once(' ').is_some_and(|(at, _)| at != place));
        keep_others(
            others.chain([format!("{place} {pass}").as_str()]).flat_map(|line| [line, "\n"]).collect(),
        );
    }
}

fn keep_others(lines: String) {
    page::store_in_tab(OTHERS_KEY, &lines);
    OTHERS.set(Some(lines));
}

fn others() -> String {
    OTHERS.with_borrow(Clone::clone).or_else(|| page::in_tab(OTHERS_KEY)).unwrap_or_default()
}

/// Returns the base URL that a node's two WebSocket endpoints share.
fn place(url: &str) -> Option<&str> {
    url.rsplit_once('/').map(|(place, _)| place)
}

/// Stores the badge (browser client credential) with which this tab can join the cluster.
pub(in crate::live) fn keep_badge(badge: Option<String>) {
    BADGE.set(badge);
}

/// Returns the tab's badge: a unique member name, and the proof that the name was issued to this tab.
pub(in crate::live) fn badge() -> Option<String> {
    BADGE.with_borrow(Clone::clone)
}

/// Returns the token for the WebSocket at `url`, if this tab has one.
pub(in crate::live) fn for_socket(url: &str) -> Option<String> {
    let own = page::own_socket_address()?;
    let is_own = url.strip_prefix(&own).is_some_and(|rest| rest.starts_with('/'));
    if is_own {
        return self::own();
    }
    let (others, place) = (others(), place(url)?);
    others.lines().find_map(|line| line.strip_prefix(place)?.strip_prefix(' ').map(str::to_owned))
}
