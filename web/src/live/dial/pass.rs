//! What lets this tab in at a node whose cluster has a key. The page is opened with a code behind `#`, which it takes out
//! of its address before anybody can copy that. The node makes a token of the code, and the tab keeps it until it is
//! closed. Nobody gets it but the node that served the page; for other members that one gives passes, each good at one of
//! them.

use crate::browser::page::{self, Tabs};
use std::cell::RefCell;

/// Where it is kept for this tab.
const KEY: &str = "rumormill.pass";

/// Where those for other members are kept.
const OTHERS_KEY: &str = "rumormill.passes";

/// How the hash of an address begins that has a code.
const CODE: &str = "#code=";

thread_local! {
    /// The same, where a browser lets the page store nothing.
    static PASS: RefCell<Option<String>> = const { RefCell::new(None) };

    /// What opens sockets at other members. In each line all of an address that stands before its last slash, and the pass.
    static OTHERS: RefCell<Option<String>> = const { RefCell::new(None) };

    /// The newest badge that a node gave this page, if it may take part.
    static BADGE: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Takes a code out of the page's address, if there is one. Returns the hash that is left.
pub fn take(hash: String) -> String {
    let Some(code) = hash.strip_prefix(CODE) else { return hash };
    keep(code.to_owned());
    page::replace_hash("#");
    String::new()
}

/// From now on this opens sockets.
pub(in crate::live) fn keep(pass: String) {
    page::store_in_tab(KEY, &pass);
    PASS.set(Some(pass));
}

fn own() -> Option<String> {
    PASS.with_borrow(Clone::clone).or_else(|| page::in_tab(KEY))
}

/// Tabs of one page let each other in: one without a pass asks, and each that has one answers, with those for other members
/// in the lines below it. `given` is called when one came.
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

/// From now on this opens sockets at another member.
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

/// Both sockets of a node stand at one place.
fn place(url: &str) -> Option<&str> {
    url.rsplit_once('/').map(|(place, _)| place)
}

/// From now on this is a name that nobody else has.
pub(in crate::live) fn keep_badge(badge: Option<String>) {
    BADGE.set(badge);
}

/// A name that nobody else has, with the proof that it is this page's own.
pub(in crate::live) fn badge() -> Option<String> {
    BADGE.with_borrow(Clone::clone)
}

/// What opens a socket at this address, if it takes anything and that is known.
pub(in crate::live) fn for_socket(url: &str) -> Option<String> {
    let own = page::own_socket_address()?;
    let is_own = url.strip_prefix(&own).is_some_and(|rest| rest.starts_with('/'));
    if is_own {
        return self::own();
    }
    let (others, place) = (others(), place(url)?);
    others.lines().find_map(|line| line.strip_prefix(place)?.strip_prefix(' ').map(str::to_owned))
}
