//! The write form, which sets a key, increments a counter or adds a set element, and shows the outcomes of
//! the latest requests. It performs basic validation locally, and leaves the remaining checks to the node.

use crate::live::model::requests::{Asked, Fate};
use crate::live::model::shortcuts::WRITE_ID;
use crate::live::model::state::View;
use crate::live::model::values::{
    Form, direction, form, indented, parts, shown, shown_key, typed, value_from,
};
use crate::live::model::words;
use crate::live::session::Model;
use crate::{
    browser::element,
    ui::{Button, ButtonKind, Choice, Latest, Segmented, TextField, in_parts},
};
use rumormill_api::exact::{Command, EntryView, Json};
use rumormill_core::Kind;
use serde_json::Value;
use yew::prelude::*;

/// The HTML `id` of the value field.
pub(in crate::live) const CONTENT_ID: &str = "live-write-content";

/// Number of recent requests whose outcomes can be shown. The latest one is shown, and older ones only if
/// they have no response.
const FATES_MAX: usize = 3;

/// Maximum length of the key and of the value for which their fields are shown side by side, in bytes.
const SHORT_BYTES_MAX: usize = 20;

/// Maximum TTL, in seconds. It matches the nodes' limit of one year.
const TTL_S_MAX: u64 = 365 * 24 * 3_600;

/// A write command, and the optional TTL of its value in milliseconds.
pub(super) type Write = (Command, Option<u64>);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Verb {
    #[default]
    Set,
    /// Adds an amount to a counter.
    Add,
    /// Adds an element to a set.
    Insert,
}

/// A key's value, and whether that value has a TTL.
type Reading = (Json, bool);

/// The contents of the write form.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::live) struct Draft {
    verb: Verb,
    key: String,
    content: String,
    /// The values that the user is aware of: each key's value when it was first entered since the last write,
    /// followed by the values sent from this form. Any other value is a conflicting write by another client.
    known: Vec<(String, Option<Reading>)>,
    /// The value's remaining TTL when editing began, in milliseconds.
    first_left_ms: Option<u64>,
    /// The text of the TTL field, in seconds. An empty string means no TTL, and `None` keeps the current
    /// value's remaining TTL.
    ttl_s: Option<String>,
    /// ID of the newest request before the last submission. If that submission fails validation, this
    /// request's outcome is hidden, because it would look like success.
    request_before: Option<u64>,
}

impl Draft {
    /// Creates a draft that edits a register or adds an element to a set. `now_us` is the time on the
    /// node's clock.
    pub(super) fn editing(entry: &EntryView, now_us: u64) -> Self {
        let key = entry.key.clone();
        if entry.kind == Kind::Set {
            return Self { verb: Verb::Insert, key, ..Self::default() };
        }
        let values = if entry.kind == Kind::MultiValue { parts(&entry.value) } else { Vec::new() };
        let value = values.first().unwrap_or(&entry.value);
        let (content, known) =
            (indented(value).unwrap_or_else(|| typed(value)), vec![(key.clone(), Some(reading(entry)))]);
        Self {
            verb: Verb::Set,
            key,
            content,
            known,
            first_left_ms: left_ms(entry, now_us),
            ..Self::default()
        }
    }

    /// Sets the key from the key field. The first time a key is entered, records its current value for
    /// conflict detection.
    fn name(&mut self, typed: String, view: &View) {
        let before = self.meant_key(view);
        self.key = typed;
        let key = self.meant_key(view);
        if key != before {
            (self.first_left_ms, self.ttl_s) = (None, None);
        }
        if self.known.iter().all(|(known, _)| *known != key) {
            let now = view.register(&key).map(reading);
            self.known.push((key, now));
        }
    }

    fn has_lines(&self) -> bool {
        self.verb != Verb::Add && self.content.contains('\n')
    }

    /// Returns the key without surrounding whitespace, unless a register exists under exactly the typed key.
    fn meant_key(&self, view: &View) -> String {
        if view.register(&self.key).is_some() { &self.key } else { self.key.trim() }.to_owned()
    }

    fn is_multi_value(&self, view: &View) -> bool {
        view.register(&self.meant_key(view)).is_some_and(|entry| entry.kind == Kind::MultiValue)
    }

    /// Returns a warning if the key holds another kind of value, in which case the node will reject
    /// the write.
    fn misfit(&self, view: &View) -> Option<String> {
        let key = self.meant_key(view);
        let verbs = [
            (Kind::Register, Verb::Set),
            (Kind::MultiValue, Verb::Set),
            (Kind::Counter, Verb::Add),
            (Kind::Set, Verb::Insert),
        ];
        let mut held = verbs.into_iter().filter(|(kind, _)| view.entries.contains_key(&(key.clone(), *kind)));
        let kind = held.clone().next().filter(|_| held.all(|(_, verb)| verb != self.verb))?.0;
        Some(format!("This key is a {}. To write another kind there, delete it first.", words::kind(kind)))
    }

    /// Returns the syntax error if a typo would replace a JSON array or object with a plain string.
    fn slip(&self, view: &View) -> Option<String> {
        let entry = view.register(&self.meant_key(view)).filter(|entry| entry.kind == Kind::Register)?;
        let was_json = self.verb == Verb::Set && matches!(form(&entry.value), Form::List | Form::Object);
        let json = Some(&self.content).filter(|content| was_json && is_like_json(content))?;
        let why = serde_json::from_str::<Value>(json).err()?;
        Some(format!("This is not valid JSON: {why}. To store a text, write it as a JSON text in quotes."))
    }

    /// Returns the remaining TTL of the value that this draft replaces, in milliseconds. If that value
    /// expired during editing, the original TTL is used, so that the new value does not become permanent.
    fn left_ms(&self, view: &View, now_ms: u64) -> Option<u64> {
        view.register(&self.meant_key(view))
            .map_or(self.first_left_ms, |entry| left_ms(entry, view.node_clock_us(now_ms)))
            .filter(|_| self.verb == Verb::Set)
    }

    fn ttl_ms(&self, view: &View, now_ms: u64) -> Result<Option<u64>, String> {
        let Some(text) = &self.ttl_s else { return Ok(self.left_ms(view, now_ms)) };
        match Some(text.trim()).filter(|text| !text.is_empty()).map(str::parse) {
            None => Ok(None),
            Some(Ok(seconds @ 1..=TTL_S_MAX)) => Ok(Some(seconds * 1_000)),
            Some(_) => Err("A value expires in whole seconds, from 1 up to a year.".to_owned()),
        }
    }

    /// Builds the write command. If the key has changed since editing began, the first call fails with a
    /// warning, and the next call overwrites the value.
    ///
    /// # Errors
    /// Returns a message for the user if the input is incomplete or invalid, or if the key has changed.
    fn ask(&mut self, view: &View) -> Result<Command, String> {
        let key = self.meant_key(view);
        if key.is_empty() {
            return Err("Name a key first, for example config/color.".to_owned());
        }
        let (is_multi_value, slip) = (self.is_multi_value(view), self.slip(view));
        let expires = matches!(self.ttl_ms(view, 0), Ok(Some(_)));
        self.first_left_ms.take_if(|_| !expires);
        let Self { verb, content, known, .. } = self;
        match verb {
            Verb::Set => {
                let now = (key.clone(), view.register(&key).map(reading));
                known.retain(|(known, _)| *known == key);
                // Accept only the newest known value, unless the last write has not succeeded and an earlier
                // value may still be current.
                if view.requests.iter().find(|asked| asked.ask.key() == key).is_none_or(Asked::is_done) {
                    known.drain(..known.len().saturating_sub(1));
                }
                if !known.contains(&now) {
                    let expired = known.iter().any(|(_, known)| matches!(known, Some((_, true))));
                    let reads = match &now.1 {
                        None => "was deleted or had expired.".to_owned(),
                        Some((value, true)) => format!("had a time to live, and read:\n{}", shown(value)),
                        Some((value, _)) if expired => {
                            format!("had no time to live, and read:\n{}", shown(value))
                        }
                        Some((value, _)) => format!("read:\n{}", shown(value)),
                    };
                    *known = vec![now];
                    return Err(format!(
                        "This key has changed meanwhile. Press Set again to write yours. When you pressed, the key {reads}"
                    ));
                }
                let value = value_from(content);
                if let Some(words) = slip {
                    return Err(words);
                }
                if is_multi_value {
                    known.push((now.0, Some((value_from(&format!("[{}]", value.0)), false))));
                    return Ok(Command::Put { key, value });
                }
                known.push((now.0, Some((value.clone(), expires))));
                Ok(Command::Set { key, value })
            }
            Verb::Insert if content.trim().is_empty() => Err("Type what to put into the set.".to_owned()),
            Verb::Insert => Ok(Command::Add { key, element: value_from(content) }),
            Verb::Add => match content.trim().parse() {
                Ok(by) => Ok(Command::Increment { key, by }),
                Err(_) => Err("How much to add is a whole number, for example 1 or -3.".to_owned()),
            },
        }
    }
}

fn reading(entry: &EntryView) -> Reading {
    (entry.value.clone(), entry.expires_us.is_some())
}

fn left_ms(entry: &EntryView, now_us: u64) -> Option<u64> {
    Some((entry.expires_us?.saturating_sub(now_us) / 1_000).max(1))
}

fn is_like_json(text: &str) -> bool {
    text.trim_start().starts_with(['{', '['])
}

/// The form's draft, and the error that prevented its last submission.
pub(super) type FormState = Latest<(Draft, Option<String>)>;

pub(super) fn write_form(
    state: &FormState,
    model: &Model,
    can_write: bool,
    on_ask: &Callback<Write>,
) -> Html {
    let edited = |edit: fn(&mut Draft, String, &View)| {
        let (state, model) = (state.clone(), model.clone());
        Callback::from(move |text| {
            state.change(|(draft, error)| {
                edit(draft, text, &model.view.borrow());
                *error = None;
            })
        })
    };
    let typed = |edit| edited(edit).reform(|event: InputEvent| element::value(&event));
    let on_key = typed(Draft::name);
    let on_kind = edited(|draft, word, view| {
        let (verb, content) = match word.as_str() {
            "add" => (Verb::Add, "1"),
            "insert" => (Verb::Insert, ""),
            _ => (Verb::Set, ""),
        };
        (draft.verb, draft.content, draft.ttl_s) = (verb, content.to_owned(), None);
        draft.name(draft.key.clone(), view);
    })
    .reform(|word: AttrValue| word.to_string());
    let onsubmit = {
        let (state, model, on_ask) = (state.clone(), model.clone(), on_ask.clone());
        Callback::from(move |event: SubmitEvent| {
            event.prevent_default();
            let request_before = model.view.borrow().requests.iter().next().map(|asked| asked.id);
            let mut draft = Draft { request_before, ..state.get().0.clone() };
            let write = draft
                .ttl_ms(&model.view.borrow(), model.now_ms())
                .and_then(|ttl_ms| Ok((draft.ask(&model.view.borrow())?, ttl_ms)));
            let error = write.map(|write| on_ask.emit(write)).err();
            state.change(|state| *state = (draft, error));
        })
    };
    let ((draft, error), view) = (state.get().clone(), model.view.borrow());
    let (has_lines, fates) = (draft.has_lines(), view.requests.iter().take(FATES_MAX).enumerate());
    let outdated = draft.request_before.filter(|_| error.is_some());
    let is_long = has_lines || draft.key.len().max(draft.content.len()) > SHORT_BYTES_MAX;
    let left_s = draft.left_ms(&view, model.now_ms()).map(|ms| ms.div_ceil(1_000).to_string());
    let (ttl_s, is_multi_value) = (draft.ttl_s.clone().or(left_s), draft.is_multi_value(&view));
    let may_expire = ttl_s.is_none() && draft.verb == Verb::Set && !draft.key.is_empty() && !is_multi_value;
    let on_ttl = edited(|draft, text, _| draft.ttl_s = Some(text));
    // A double click or an auto-repeated Enter must not confirm a warning.
    let is_warned = error.is_some();
    let onkeydown = Callback::from(move |event: KeyboardEvent| {
        match is_warned && event.repeat() && event.key() == "Enter" {
            true => event.prevent_default(),
            false => element::submit_by_enter(&event, has_lines),
        }
    });
    let onclick = Callback::from(move |event: MouseEvent| {
        if is_warned && event.detail() > 1 {
            event.prevent_default();
        }
    });
    let (kind, content_label, placeholder, verb) = match draft.verb {
        Verb::Set => ("set", "Value", "value", "Set"),
        Verb::Add => ("add", "By", "1", "Add"),
        Verb::Insert => ("insert", "Element", "element", "Put in"),
    };
    html! {
        <form class="live-write" {onsubmit} novalidate=true aria-label="Write">
            <Segmented label="What to write" name="live-write" value={kind} wide=true onchange={on_kind}
                choices={vec![Choice::new("set", "Set a key"), Choice::new("add", "Count"),
                    Choice::new("insert", "Put into a set")]} />
            <div class={classes!("write-fields", is_long.then_some("is-long"))} {onkeydown} {onclick}>
                <input class="input mono" type="text" id={WRITE_ID} aria-label="Key" placeholder="key" value={draft.key.clone()}
                    oninput={on_key} autocomplete="off" autocapitalize="off" spellcheck="false"
                    data-testid="live-key" aria-describedby="live-write-help" />
                <textarea class="input mono" id={CONTENT_ID} rows="1" dir={if is_like_json(&draft.content) { "ltr" } else { "auto" }} aria-label={content_label} {placeholder} value={draft.content.clone()}
                    oninput={typed(|draft, text, _| draft.content = text)} autocomplete="off" autocapitalize="off" spellcheck="false"
                    inputmode={if kind == "add" { "numeric" } else { "text" }}
                    data-testid="live-content" aria-describedby="live-write-help" />
                <Button label={verb} kind={ButtonKind::Primary} submits=true disabled={!can_write}
                    testid="live-write-send" />
            </div>
            if let Some(value) = ttl_s {
                <TextField label="Expires in" id="live-ttl" unit="s" is_number=true {value}
                    hint="Leave it empty for a value that stays." oninput={&on_ttl} />
            }
            if let Some(words) = &error {
                <p class="field-error" id="live-write-help" role="alert" data-testid="live-write-error">{ words }</p>
            } else {
                <p class="field-hint" id="live-write-help">
                    { draft.misfit(&view).or_else(|| draft.slip(&view)).unwrap_or_else(|| help(&draft, can_write, &view)) }
                    { (has_lines && can_write).then_some(" Enter begins a new line; with Ctrl it sends.") }
                    if may_expire {
                        { " " }<button type="button" class="link-button" data-testid="live-expire"
                            onclick={on_ttl.reform(|_| "60".to_owned())}>{ "Let it expire" }</button>
                    }
                </p>
            }
            <ul class="fates" data-testid="live-fates">
                { for fates.filter(|(at, asked)| (*at == 0 && Some(asked.id) != outdated) || matches!(asked.fate, Fate::Pending | Fate::Unknown)).map(|(_, asked)| fate(asked, &view)) }
            </ul>
        </form>
    }
}

fn help(draft: &Draft, can_write: bool, view: &View) -> String {
    if view.is_read_only {
        return "This page was opened with the role read, so it cannot write.".to_owned();
    }
    if !can_write {
        return "Nothing can be written while there is no connection.".to_owned();
    }
    let (is_blank, value) = (draft.content.trim().is_empty(), value_from(&draft.content));
    let is_rewritten = form(&value) == Form::Number && value.0.get() != draft.content.trim();
    let what = if is_rewritten {
        format!("the number {} (a text needs quotes)", value.0)
    } else {
        type_words(&value).into()
    };
    match draft.verb {
        Verb::Add => "Increments of all members add up; a negative number subtracts.".to_owned(),
        _ if is_blank && draft.key.trim().is_empty() => {
            "A value is a text or JSON: 12 and true are JSON, \"12\" is a text.".to_owned()
        }
        Verb::Set if draft.content.is_empty() => "Will be set to an empty text.".to_owned(),
        Verb::Set if draft.is_multi_value(view) => {
            format!("Will be set to {what}, in place of all values shown.")
        }
        Verb::Set => format!("Will be set to {what}. The later write wins."),
        Verb::Insert if is_blank => "Type what to put into the set.".to_owned(),
        Verb::Insert => format!("Will be put in as {what}, once."),
    }
}

fn type_words(value: &Json) -> &'static str {
    match form(value) {
        Form::Null => "JSON null",
        Form::Truth => "a JSON truth value",
        Form::Number => "a JSON number",
        Form::Text => "a text",
        Form::List => "a JSON list",
        Form::Object => "a JSON object",
    }
}

/// Renders a value's text. In JSON, each string is isolated for bidirectional layout, so that right-to-left
/// text does not reorder the surrounding quotes and numbers.
pub(super) fn in_order(value: &Json, text: &str) -> Html {
    if form(value) == Form::Text || text.is_ascii() {
        return text.into();
    }
    text.split('"')
        .enumerate()
        .map(|(at, part)| html! { <>{ (at > 0).then_some("\"") }<bdi>{ part }</bdi></> })
        .collect()
}

fn isolated(value: &Json) -> Html {
    html! { <bdi dir={direction(value)}>{ in_order(value, &shown(value)) }</bdi> }
}

fn fate(asked: &Asked, view: &View) -> Html {
    // Isolate the key and the value, so that each keeps its own text direction.
    let of = |what: &Json, link: &str, key: &str| html! { <>{ isolated(what) }{ link }{ in_parts(&shown_key(key)) }</> };
    let is = |key: &str, value: &Json, more: &str| {
        html! { <>{ in_parts(&shown_key(key)) }{ " = " }{ isolated(value) }{ more.to_owned() }</> }
    };
    let what = match &asked.ask {
        Command::Set { key, value } => is(key, value, ""),
        Command::Put { key, value } => is(key, value, ", all others settled"),
        Command::Add { key, element } => of(element, " into ", key),
        Command::Remove { key, element } => of(element, " out of ", key),
        Command::Delete { key } => html! { <>{ "delete " }{ in_parts(&shown_key(key)) }</> },
        // Queries and configuration changes are never stored among the write requests.
        Command::Query { at, .. } | Command::Configure { at, .. } => at.to_string().into(),
        Command::Increment { key, by } => {
            let sign = if *by < 0 { '−' } else { '+' };
            html! { <>{ in_parts(&shown_key(key)) }{ format!(" {sign} {}", by.unsigned_abs()) }</> }
        }
    };
    let (state, words) = match &asked.fate {
        Fate::Pending => ("pending", "asked, no answer yet".to_owned()),
        Fate::Done { entry, took_ms } => {
            let words = html! { <>{ format!("done in {took_ms} ms: reads ") }{ isolated(&entry.value) }</> };
            return receipt("live-fate", what, "done", words);
        }
        Fate::Gone { changed: true, took_ms } => {
            ("done", format!("done in {took_ms} ms: nothing stands there"))
        }
        Fate::Gone { changed: false, took_ms } => {
            ("done", format!("done in {took_ms} ms: there was nothing to change"))
        }
        Fate::Refused(reason) => ("refused", format!("refused: {reason}")),
        Fate::Unknown => {
            let words = match &asked.ask {
                Command::Set { key, value } if view.register(key).is_some_and(|now| now.value == *value) => {
                    "the key reads so now"
                }
                _ => "it may or may not be written",
            };
            ("unknown", format!("connection lost before the answer: {words}"))
        }
    };
    receipt("live-fate", what, state, words.into())
}

/// Renders a list item with a request and its outcome.
pub(super) fn receipt(testid: &'static str, what: Html, state: &'static str, words: Html) -> Html {
    html! {
        <li class={classes!("fate", format!("fate-{state}"))} data-testid={testid} data-fate={state}>
            <span class="mono fate-what">{ what }</span>
            <span class="fate-words">{ words }</span>
        </li>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{entry, status};
    use rumormill_api::exact::{Reply, ServerMessage};
    use serde_json::json;

    fn draft(verb: Verb, key: &str, content: &str) -> Draft {
        let mut draft = Draft { verb, content: content.to_owned(), ..Draft::default() };
        draft.name(key.to_owned(), &View::default());
        draft
    }

    fn holding(entry: EntryView) -> View {
        let mut view = View::default();
        let (status, entries) = (Box::new(status("a", 1)), vec![entry]);
        view.apply(ServerMessage::Update { at_us: 0, status, members: vec![], entries, gone: vec![] }, 0);
        view
    }

    #[test]
    fn edited_value_keeps_its_remaining_ttl() {
        let lease = EntryView { expires_us: Some(90_000_000), ..entry("lease", 1) };
        let (draft, view) = (Draft::editing(&lease, 0), holding(lease));
        assert_eq!(draft.ttl_ms(&view, 15_000), Ok(Some(75_000)));
        assert_eq!(
            draft.ttl_ms(&View::default(), 99_000),
            Ok(Some(90_000)),
            "a value that expired during editing keeps a TTL"
        );
        assert_eq!(Draft::editing(&entry("k", 1), 0).ttl_ms(&view, 0), Ok(None));
        let typed = |text: &str| Draft { ttl_s: Some(text.to_owned()), ..draft.clone() }.ttl_ms(&view, 0);
        assert_eq!(typed(" "), Ok(None));
        assert!(["0", "-1", "soon", "18446744073709551615"].into_iter().all(|text| typed(text).is_err()));
    }

    #[test]
    fn ttl_added_or_removed_by_another_client_is_a_conflict() {
        let views = [None, Some(90_000_000)].map(|expires_us| EntryView { expires_us, ..entry("k", 1) });
        for (before, now) in [(0, 1), (1, 0)] {
            let (mut draft, view) = (Draft::editing(&views[before], 0), holding(views[now].clone()));
            assert!(draft.ask(&view).is_err_and(|why| why.contains("time to live")));
            assert!(draft.ask(&view).is_ok(), "the second attempt overwrites the value");
            assert!(draft.ask(&view).is_ok(), "the form's own write is not a conflict");
            assert_eq!(draft.ttl_ms(&View::default(), 0), Ok(None), "the TTL does not return after a delete");
        }
    }

    #[test]
    fn editing_a_multi_value_register_resolves_its_conflict() {
        let conflict = EntryView { kind: Kind::MultiValue, value: json!(["a", "b"]).into(), ..entry("k", 0) };
        let asked = Draft::editing(&conflict, 0).ask(&holding(conflict));
        assert_eq!(asked, Ok(Command::Put { key: "k".to_owned(), value: json!("a").into() }));
    }

    #[test]
    fn long_json_is_indented_for_editing_and_written_unchanged() {
        let value: Json = json!({ "hosts": ["a".repeat(40), "b\nc"], "port": 8080 }).into();
        let entry = EntryView { value: value.clone(), ..entry("k", 0) };
        let mut draft = Draft::editing(&entry, 0);
        assert!(draft.content.contains("\n  \"port\": 8080\n"), "{}", draft.content);
        assert_eq!(draft.ask(&holding(entry)), Ok(Command::Set { key: "k".to_owned(), value }));
    }

    #[test]
    fn typo_does_not_replace_json_with_a_string() {
        let view = holding(EntryView { value: json!({"id": 1}).into(), ..entry("k", 0) });
        let set = |key: &str, content| {
            let mut draft = draft(Verb::Set, "", content);
            draft.name(key.to_owned(), &view);
            draft.ask(&view)
        };
        assert!(set("k", r#"{"id":1,}"#).is_err_and(|why| why.contains("column 9")));
        assert!(set("k", "plain").is_ok());
        assert!(set("other", "[draft] title").is_ok());
    }

    #[test]
    fn hint_describes_the_value_that_will_be_written() {
        let set = |key: &str, value: &str| help(&draft(Verb::Set, key, value), true, &View::default());
        assert!(set("", " ").starts_with("A value is a text or JSON"));
        assert_eq!(set("k", ""), "Will be set to an empty text.");
        assert!(set("k", "1.10").starts_with("Will be set to the number 1.1 "));
        let counter = holding(EntryView { kind: Kind::Counter, ..entry("k", 1) });
        assert_eq!(
            [Verb::Set, Verb::Add].map(|verb| draft(verb, "k", "7").misfit(&counter).is_some()),
            [true, false]
        );
        assert!(set("", "7").starts_with("Will be set to a JSON number."));
        let insert =
            |key: &str, element: &str| help(&draft(Verb::Insert, key, element), true, &View::default());
        assert!(insert("", "").starts_with("A value is a text or JSON"));
        assert_eq!(insert("k", ""), "Type what to put into the set.");
        assert_eq!(insert("k", "x"), "Will be put in as a text, once.");
    }

    #[test]
    fn draft_builds_a_command_or_rejects_invalid_input() {
        let view = View::default();
        let set = |key: &str, value: &str| draft(Verb::Set, key, value).ask(&view);
        let add = |key: &str, by: &str| draft(Verb::Add, key, by).ask(&view);
        assert_eq!(set(" k ", "[1]"), Ok(Command::Set { key: "k".to_owned(), value: json!([1]).into() }));
        assert_eq!(add("c", " -3 "), Ok(Command::Increment { key: "c".to_owned(), by: -3 }));
        assert!(set("  ", "v").is_err());
        assert!(add("c", "1.5").is_err());
        assert!(add("c", "").is_err());
        assert!(add("", "1").is_err());
    }

    #[test]
    fn conflict_is_still_detected_after_a_pending_or_rejected_write() {
        let mine = Draft { content: "2".to_owned(), ..Draft::editing(&entry("k", 1), 0) };
        for reply in [None, Some(Reply::Refused("too large".to_owned())), Some(Reply::Done(entry("k", 2)))] {
            let is_told = |now| {
                let (mut draft, mut view) = (mine.clone(), holding(entry("k", now)));
                let id = view
                    .requests
                    .ask(draft.ask(&holding(entry("k", 1))).expect("the key should be unchanged"), 0)
                    .id;
                reply.iter().for_each(|reply| view.requests.answer(id, reply.clone(), 0));
                draft.ask(&view).is_err()
            };
            assert_eq!(
                [1, 2, 3].map(is_told),
                [matches!(reply, Some(Reply::Done(_))), false, true],
                "{reply:?}"
            );
        }
    }

    #[test]
    fn retyping_the_key_does_not_hide_a_conflict() {
        let view = holding(entry("k", 2));
        for typed in [&["k"][..], &["k "], &["kx", "k"], &["", "k"]] {
            let mut draft = Draft::editing(&entry("k", 1), 0);
            typed.iter().for_each(|key| draft.name((*key).to_owned(), &view));
            assert!(draft.ask(&view).is_err(), "{typed:?}");
        }
    }

    #[test]
    fn concurrent_change_is_reported_before_it_is_overwritten() {
        let reads = |text: &str| holding(EntryView { value: json!(text).into(), ..entry("color ", 0) });
        let view = reads("green");
        let mut draft = draft(Verb::Set, "", "red");
        draft.name("color ".to_owned(), &reads("blue"));
        let told = draft.ask(&view).expect_err("the changed value should be reported");
        assert!(told.contains("read:\ngreen"), "{told}");
        let sent = Command::Set { key: "color ".to_owned(), value: json!("red").into() };
        assert_eq!(draft.ask(&view), Ok(sent.clone()), "the second attempt overwrites the value");
        assert_eq!(draft.ask(&reads("red")), Ok(sent), "the form's own write is not a conflict");
        assert!(
            draft.ask(&View::default()).expect_err("the delete should be reported").contains("was deleted")
        );
        assert!(draft.ask(&view).expect_err("the recreated key should be reported").contains("read:\ngreen"));
    }
}
