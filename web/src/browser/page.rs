//! Access to the page's URL, theme, storage, media queries and keyboard.

use super::listener::Listener;
use wasm_bindgen::JsCast;
use web_sys::{
    BroadcastChannel, Element, HtmlElement, HtmlInputElement, HtmlLinkElement, KeyboardEvent, MessageEvent,
    Storage, Window,
};

/// Media query for a dark colour scheme.
pub const DARK: &str = "(prefers-color-scheme: dark)";
/// Media query for reduced motion.
pub const REDUCED_MOTION: &str = "(prefers-reduced-motion: reduce)";

pub(super) fn window() -> Window {
    web_sys::window().expect("must be called on the main thread")
}

/// Returns the URL hash including `#`, or an empty string.
pub fn hash() -> String {
    window().location().hash().unwrap_or_default()
}

/// Returns `true` if the dashboard is embedded in another web page. The embedding script, `rumormill-lab.js`,
/// indicates this with the URL query `?embed`.
pub fn is_embedded() -> bool {
    window().location().search().is_ok_and(|search| search == "?embed")
}

/// Returns `true` if `cargo xtask demo` serves the dashboard while it builds real nodes. It indicates this with the URL query
/// `?building`.
pub fn awaits_real_nodes() -> bool {
    window().location().search().is_ok_and(|search| search == "?building")
}

/// Returns the current URL with its hash replaced.
pub fn address_with(hash: &str) -> String {
    let address = window().location().href().unwrap_or_default();
    let before = address.split('#').next().unwrap_or_default();
    [before, hash].concat()
}

/// Navigates to `hash`, adding a history entry.
pub fn set_hash(hash: &str) {
    // `set_hash` fails only for a URL that the browser could not have loaded.
    let _ = window().location().set_hash(hash);
}

/// Replaces the hash without adding a history entry.
pub fn replace_hash(hash: &str) {
    if let Ok(history) = window().history() {
        let _ = history.replace_state_with_url(&wasm_bindgen::JsValue::NULL, "", Some(hash));
    }
}

/// Reloads the page.
pub fn reload() {
    // `reload` fails only for a window of another origin.
    let _ = window().location().reload();
}

/// Calls `changed` when the user or [`set_hash`] changes the hash.
pub fn on_hash_change(mut changed: impl FnMut(String) + 'static) -> Listener {
    Listener::new(&window(), "hashchange", move |_| changed(hash()))
}

/// Returns the page's origin, such as `http://127.0.0.1:7780`.
pub fn origin() -> String {
    window().location().origin().unwrap_or_default()
}

/// Returns the WebSocket URL of the page's server, such as `ws://127.0.0.1:7700`, or
/// `ws://proxy/tools/gossip` behind a proxy. Returns `None` for a local file.
pub fn own_socket_address() -> Option<String> {
    let location = window().location();
    let scheme = match location.protocol().ok()?.as_str() {
        "http:" => "ws",
        "https:" => "wss",
        _ => return None,
    };
    let path = location.pathname().ok()?;
    let folder = path.rsplit_once('/').map_or("", |(folder, _)| folder);
    Some(format!("{scheme}://{}{folder}", location.host().ok()?))
}

/// Returns the WebSocket URL of the node that served the dashboard, or `None` if another kind of server did.
/// A node marks the HTML that it serves with a `<meta>` element.
pub fn own_node() -> Option<String> {
    window().document()?.query_selector("meta[name=rumormill-node]").ok()??;
    own_socket_address()
}

/// Returns the `href` of the `link` element with this `id`.
pub(super) fn link(id: &str) -> Option<String> {
    element::<HtmlLinkElement>(id).map(|link| link.href())
}

/// Returns `true` if the page was loaded over TLS, in which case the browser blocks `ws://`.
pub fn is_secure() -> bool {
    window().location().protocol().is_ok_and(|protocol| protocol == "https:")
}

/// Reads from local storage. Returns `None` if the key is missing or storage is unavailable.
pub fn stored(key: &str) -> Option<String> {
    storage()?.get_item(key).ok()?
}

/// Writes to local storage. Returns `false` if storage is unavailable or full.
pub fn store(key: &str, text: &str) -> bool {
    storage().is_some_and(|storage| storage.set_item(key, text).is_ok())
}

/// Removes and returns a value from session storage, if present and accessible.
pub fn take_from_tab(key: &str) -> Option<String> {
    let storage = window().session_storage().ok()??;
    let text = storage.get_item(key).ok()?;
    let _ = storage.remove_item(key);
    text
}

/// Reads from session storage. Returns `None` if the key is missing or storage is unavailable.
pub fn in_tab(key: &str) -> Option<String> {
    window().session_storage().ok()??.get_item(key).ok()?
}

/// Writes to session storage. Returns `false` if storage is unavailable or full.
pub fn store_in_tab(key: &str, text: &str) -> bool {
    let storage = window().session_storage().ok().flatten();
    storage.is_some_and(|storage| storage.set_item(key, text).is_ok())
}

/// Returns `true` if local storage is writable.
pub fn can_store() -> bool {
    const PROBE: &str = "rumormill.probe";
    let can = store(PROBE, "1");
    if can && let Some(storage) = storage() {
        let _ = storage.remove_item(PROBE);
    }
    can
}

fn storage() -> Option<Storage> {
    window().local_storage().ok()?
}

/// Applies a colour theme by setting the `data-theme` attribute of the `<html>` element.
pub fn set_theme(word: &str) {
    if let Some(root) = window().document().and_then(|document| document.document_element()) {
        let _ = root.set_attribute("data-theme", word);
    }
}

/// The local storage key that records whether single-key keyboard shortcuts are enabled.
const KEYS_KEY: &str = "rumormill.keys";

/// The attribute on the root element that records whether single-key shortcuts are enabled. It works even if
/// local storage is unavailable.
const KEYS_ATTRIBUTE: &str = "data-keys";

/// Returns `true` if single-key keyboard shortcuts are enabled. A choice made since the page was loaded
/// overrides the one in local storage.
pub fn single_keys() -> bool {
    let root = window().document().and_then(|document| document.document_element());
    let chosen = root.and_then(|root| root.get_attribute(KEYS_ATTRIBUTE));
    chosen.or_else(|| stored(KEYS_KEY)).as_deref() != Some("off")
}

/// Enables or disables single-key shortcuts.
pub fn set_single_keys(on: bool) {
    let word = if on { "on" } else { "off" };
    if let Some(root) = window().document().and_then(|document| document.document_element()) {
        let _ = root.set_attribute(KEYS_ATTRIBUTE, word);
    }
    // If local storage is unavailable, the setting lasts only until the page is reloaded.
    store(KEYS_KEY, word);
}

/// Returns the number of CPU cores, or 2 if the browser does not report it.
pub fn cores() -> usize {
    let cores = window().navigator().hardware_concurrency();
    if cores >= 1.0 { cores as usize } else { 2 }
}

/// Sets the document title.
pub fn set_title(title: &str) {
    if let Some(document) = window().document() {
        document.set_title(title);
    }
}

/// Returns `true` if the media query matches.
pub fn matches(query: &str) -> bool {
    window().match_media(query).ok().flatten().is_some_and(|list| list.matches())
}

/// Calls `changed` when a media query starts or stops matching.
pub fn on_media_change(query: &str, mut changed: impl FnMut(bool) + 'static) -> Option<Listener> {
    let list = window().match_media(query).ok().flatten()?;
    let list_then = list.clone();
    Some(Listener::new(&list, "change", move |_| changed(list_then.matches())))
}

/// A key press anywhere on the page.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Key {
    /// The DOM key name: `" "`, `"a"`, `"ArrowLeft"`, `"?"`. Non-Latin layouts are mapped to the English
    /// layout.
    pub name: String,
    /// Whether Ctrl, Alt or Meta is held down, unless it is needed to type the character (as with AltGr). The
    /// dashboard leaves key presses with a modifier to the browser.
    pub with_modifier: bool,
    /// Whether the event was repeated automatically because the key is held down.
    pub repeated: bool,
    /// Whether the focus is in a text field or a `<select>`, which needs all keys for itself. Sliders do not
    /// count, because their keys do not conflict with the dashboard's shortcuts.
    pub in_field: bool,
    /// Whether the focus is on a button or link, which Space and Enter activate.
    pub on_button: bool,
    /// The `id` of the focused element; empty if it has none.
    pub target_id: String,
    /// Whether a dialog is open.
    pub in_dialog: bool,
}

impl Key {
    /// Returns `true` if the key types a single character. Users can disable shortcuts on such keys, for
    /// example because they use speech input.
    pub fn is_sign(&self) -> bool {
        self.name.chars().count() == 1
    }
}

/// Returns a key name that is independent of keyboard layout and Caps Lock.
fn key_name(key: &str, code: &str, has_shift: bool) -> String {
    let mut signs = key.chars();
    let (Some(sign), None) = (signs.next(), signs.next()) else { return key.to_owned() };
    let letter = match (sign, code.strip_prefix("Key")) {
        ('a'..='z' | 'A'..='Z', _) => key,
        _ if sign.is_ascii() => return key.to_owned(),
        (_, Some(letter)) => letter,
        _ => match (code, has_shift) {
            ("Period", false) => ".",
            ("Comma", false) => ",",
            ("Slash", false) => "/",
            ("Slash", true) => "?",
            ("BracketLeft", false) => "[",
            ("BracketRight", false) => "]",
            _ => key,
        },
    };
    if has_shift { letter.to_uppercase() } else { letter.to_lowercase() }
}

/// Returns `true` if the page is in a background tab or a minimised window.
pub fn is_hidden() -> bool {
    window().document().is_some_and(|document| document.hidden())
}

fn select(css: &str) -> Option<Element> {
    window().document()?.query_selector(css).ok()?
}

/// Calls `pressed` for each key press. Returning `true` prevents the default action.
pub fn on_key(mut pressed: impl FnMut(Key) -> bool + 'static) -> Listener {
    Listener::new(&window(), "keydown", move |event| {
        let Some(keyboard) = event.dyn_ref::<KeyboardEvent>() else { return };
        // Ignore shortcuts while a popover is open, so that Escape only closes the popover.
        if select(":popover-open").is_some() {
            return;
        }
        let target = event.target().and_then(|target| target.dyn_into::<Element>().ok());
        let is = |selector: &str| {
            target.as_ref().is_some_and(|target| target.closest(selector).ok().flatten().is_some())
        };
        // Some keyboard layouts type punctuation with AltGr, which Windows reports as Ctrl+Alt. Such a press
        // does not count as using a modifier.
        let types =
            keyboard.alt_key() && matches!(keyboard.key().as_bytes(), [sign] if sign.is_ascii_punctuation());
        let key = Key {
            name: key_name(&keyboard.key(), &keyboard.code(), keyboard.shift_key()),
            with_modifier: !types && (keyboard.ctrl_key() || keyboard.alt_key() || keyboard.meta_key()),
            repeated: keyboard.repeat(),
            in_field: is("input:not([type=range], [type=checkbox]), select, textarea, [contenteditable]"),
            on_button: is("button, a, summary, [type=checkbox]"),
            target_id: target.as_ref().map(Element::id).unwrap_or_default(),
            in_dialog: select("dialog[open]").is_some(),
        };
        if pressed(key) {
            event.prevent_default();
        }
    })
}

/// Calls `pressed` whenever the user presses a pointer outside the element with this HTML `id`.
pub fn on_press_outside(id: String, mut pressed: impl FnMut() + 'static) -> Listener {
    Listener::new(&window(), "pointerdown", move |event| {
        let target = event.target().and_then(|target| target.dyn_into::<Element>().ok());
        if target.is_none_or(|target| target.closest(&format!("#{id}")).ok().flatten().is_none()) {
            pressed();
        }
    })
}

/// Scrolls to the top of the page.
pub fn to_top() {
    window().scroll_to_with_x_and_y(0.0, 0.0);
}

/// Scrolls the element with this `id` to the top. Unlike `scrollIntoView`, it does not scroll a page that embeds this one.
pub fn scroll_to(id: &str) {
    let Some(element) = element::<Element>(id) else { return };
    let top = || element.get_bounding_client_rect().top();
    for container in std::iter::successors(element.parent_element(), |child| child.parent_element()) {
        let container_top = container.get_bounding_client_rect().top().max(0.0);
        container.scroll_by_with_x_and_y(0.0, top() - container_top);
    }
}

/// Scrolls the content of the element with this `id` to its top.
pub fn scroll_to_start(id: &str) {
    if let Some(element) = element::<Element>(id) {
        element.set_scroll_top(0);
    }
}

/// Scrolls the page so that the top of the element matching the selector `css` is in the upper half of the
/// viewport. Does nothing if the element is hidden.
pub fn scroll_into_view(css: &str) {
    let element = select(css);
    let (Some(element), Some(height)) = (element, window().inner_height().ok().and_then(|h| h.as_f64()))
    else {
        return;
    };
    let place = element.get_bounding_client_rect();
    let outside = place.top() - place.top().clamp(0.0, height / 2.0);
    if place.height() > 0.0 {
        window().scroll_by_with_x_and_y(0.0, outside);
    }
}

/// Scrolls the parent of the element matching `css` horizontally until the element is fully visible.
pub fn reveal_across(css: &str) {
    let element = select(css);
    let Some((element, around)) =
        element.and_then(|element| Some((element.clone(), element.parent_element()?)))
    else {
        return;
    };
    let place = element.get_bounding_client_rect();
    let room = around.get_bounding_client_rect();
    let beyond = (place.right() - room.right()).max(0.0) + (place.left() - room.left()).min(0.0);
    if beyond != 0.0 {
        around.set_scroll_left(around.scroll_left() + beyond as i32);
    }
}

/// Scrolls the element matching `container` vertically to centre the one matching `css`, unless that is visible.
pub fn reveal_within(container: &str, css: &str) {
    let Some((container, element)) = select(container).zip(select(css)) else { return };
    let visible = container.get_bounding_client_rect();
    let place = element.get_bounding_client_rect();
    if place.top() < visible.top() || place.bottom() > visible.bottom() {
        let offset = place.top() - visible.top() - visible.height() / 2.0;
        container.set_scroll_top(container.scroll_top() + offset as i32);
    }
}

/// Returns the element with this `id` if it has type `T`.
pub(super) fn element<T: JsCast>(id: &str) -> Option<T> {
    window().document()?.get_element_by_id(id)?.dyn_into().ok()
}

/// Returns the element of `index.html` with this `id`.
pub fn root(id: &str) -> Element {
    element(id).expect("index.html contains the element")
}

/// Returns `true` if the page has an element with this `id`.
pub fn has_element(id: &str) -> bool {
    element::<Element>(id).is_some()
}

/// Hides the popover with this `id`, if it is open.
pub fn hide_popover(id: &str) {
    if let Some(popover) = element::<HtmlElement>(id) {
        // Older browsers fail if the popover is already hidden.
        let _ = popover.hide_popover();
    }
}

/// Returns `true` if the element with this `id` has the focus.
pub fn has_focus(id: &str) -> bool {
    window()
        .document()
        .and_then(|document| document.active_element())
        .is_some_and(|element| element.id() == id)
}

/// Returns `true` if no element has the focus, or if the focused element has been hidden.
pub fn is_focus_lost() -> bool {
    select(":focus:not([hidden], [hidden] *)").is_none()
}

/// Focuses the element with this `id`, opening any enclosing `details` and selecting any text in it.
pub fn focus(id: &str) {
    if let Some(element) = element::<HtmlElement>(id) {
        if let Ok(Some(fold)) = element.closest("details") {
            let _ = fold.set_attribute("open", "");
        }
        let _ = element.focus();
        if let Some(field) = element.dyn_ref::<HtmlInputElement>() {
            field.select();
        }
    }
}

/// A broadcast channel between same-origin tabs, closed when dropped.
#[derive(Debug)]
pub struct Tabs {
    channel: BroadcastChannel,
    _listener: Listener,
}

impl Tabs {
    /// Opens the cross-tab broadcast channel `name`, and sends the text `announcement` on it, if given. Each message
    /// from another tab is passed to `answer`, whose result, if any, is sent as the reply.
    pub fn new(
        name: &str,
        announcement: Option<&str>,
        answer: impl Fn(String) -> Option<String> + 'static,
    ) -> Option<Self> {
        let channel = BroadcastChannel::new(name).ok()?;
        let broadcast = |channel: &BroadcastChannel, text: &str| {
            // `post_message` fails only after the channel is closed.
            let _ = channel.post_message(&text.into());
        };
        let answering = channel.clone();
        let listener = Listener::new(&channel, "message", move |event| {
            let text = event.dyn_ref::<MessageEvent>().and_then(|event| event.data().as_string());
            if let Some(text) = text.and_then(&answer) {
                broadcast(&answering, &text);
            }
        });
        if let Some(announcement) = announcement {
            broadcast(&channel, announcement);
        }
        Some(Self { channel, _listener: listener })
    }
}

impl Drop for Tabs {
    fn drop(&mut self) {
        self.channel.close();
    }
}

/// Calls `changed` with `true` before the browser prints the page, and with `false` afterwards.
pub fn on_print(changed: impl Fn(bool) + Clone + 'static) -> [Listener; 2] {
    [("beforeprint", true), ("afterprint", false)].map(|(kind, is_printing)| {
        let changed = changed.clone();
        Listener::new(&window(), kind, move |_| changed(is_printing))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_name_is_independent_of_layout() {
        let check = |key: &str, code: &str, has_shift, expected: &str| {
            assert_eq!(key_name(key, code, has_shift), expected, "{key} {code}");
        };
        check("w", "KeyW", false, "w");
        check("ц", "KeyW", false, "w");
        check("П", "KeyG", true, "G");
        check("W", "KeyW", false, "w");
        check("g", "KeyG", true, "G");
        check("a", "KeyQ", false, "a");
        check("ю", "Period", false, ".");
        check("?", "Minus", true, "?");
        check(" ", "Space", false, " ");
        check("ArrowLeft", "ArrowLeft", false, "ArrowLeft");
    }
}
