//! The key list: the observed node's entries with their values, authors and ages, and the buttons that modify
//! them. A displayed value changes only after the node reports the change.

use crate::format::{age, counted, group};
use crate::lab::model::story;
use crate::live::model::state::{SeenEntry, View};
use crate::live::model::values::{Form, direction, form, indented, parts, readings, shown, shown_key};
use crate::live::model::words;
use crate::live::panel::write_form::{CONTENT_ID, Draft, Write, in_order, write_form};
use crate::live::session::Model;
use crate::{
    browser::{page, time::Timeout},
    ui::{
        Badge, Button, ButtonKind, Column, Empty, IconName, Panel, Tone, in_parts, one_line, use_latest,
        use_list,
    },
};
use rumormill_api::exact::{Command, EntryView, Json};
use rumormill_core::Kind;
use yew::prelude::*;

/// Maximum number of set elements or conflicting values that get their own button.
const PARTS_MAX: usize = 200;

/// Maximum number of characters of a value in its table row. This is more than fits on the widest screen.
const LINE_MAX: usize = 400;

/// Time for which a changed entry is highlighted, in milliseconds.
const FRESH_FOR_MS: u64 = 2_000;

/// Time within which the user must confirm a delete, in milliseconds.
const CONFIRM_WITHIN_MS: u32 = 20_000;

#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct KeysProps {
    /// The model at the displayed time, which may be in the past.
    pub model: Model,
    /// The current model, against which writes are checked regardless of the displayed time.
    pub present: Model,
    /// The revision counters of the entries and of the write requests, which trigger re-rendering.
    pub revision: (u64, u64),
    /// The displayed time in milliseconds on the browser's clock, used to compute ages.
    pub now_ms: u64,
    /// Whether the dashboard is connected and authorised to write.
    pub can_write: bool,
    pub on_ask: Callback<Write>,
    /// The key that the user chose to track. The diagram shows which members have it.
    pub sought: Option<String>,
    /// Called to change or clear the tracked key.
    pub on_seek: Callback<Option<String>>,
    /// The links to the other panels.
    pub ways: Html,
    /// Whether the panel uses the full width.
    pub is_wide: bool,
    /// Called to toggle `is_wide`.
    pub on_wide: Callback<()>,
}

impl KeysProps {
    /// Returns `true` if the entry can be deleted or its conflict resolved, which requires that its value has
    /// not changed. Counters are exempt, because they may change continuously.
    fn can_replace(&self, seen: &EntryView) -> bool {
        let present = self.present.view.borrow();
        let now = present.entries.get(&(seen.key.clone(), seen.kind));
        self.can_write && now.is_some_and(|now| now.view.value == seen.value || seen.kind == Kind::Counter)
    }
}

#[component]
pub(in crate::live) fn KeysPanel(props: &KeysProps) -> Html {
    let list = use_list("live-entries");
    let draft = use_latest(|| (Draft::default(), None));
    let doomed = use_state(|| None::<EntryView>);
    use_effect_with((*doomed).clone(), {
        let keep = choose(&doomed, None);
        move |key| {
            let timer = key.is_some().then(|| Timeout::new(CONFIRM_WITHIN_MS, move || keep.emit(())));
            move || drop(timer)
        }
    });
    let opened = use_state(|| None::<String>);
    let view = props.model.view.borrow();
    let on_draft = {
        let draft = draft.clone();
        Callback::from(move |new: Draft| {
            draft.change(|draft| *draft = (new, None));
            page::focus(CONTENT_ID);
        })
    };
    let count = view.entries.len();
    let actions = html! {
        <>
            { list.search(count, "Only keys whose name or value holds") }
            <Button label={if props.is_wide { "Show the picture" } else { "Hide the picture" }} kind={ButtonKind::Quiet}
                testid="live-keys-wide" onclick={props.on_wide.clone()} />
        </>
    };
    let columns = ["Key", "Type", "Value", "Written", "Actions"].map(Column::text).to_vec();
    let is_found =
        |seen: &EntryView| list.finds(&[&seen.key]) || readings(&seen.value).any(|text| list.finds(&[&text]));
    let found: Vec<_> = view.entries.values().filter(|entry| is_found(&entry.view)).collect();
    let title = match found.len() {
        _ if count == 0 => "Keys".to_owned(),
        all if all == count => counted(count, "key", "keys"),
        some => format!("{} of {}", group(some as u64), group(count as u64)),
    };
    html! {
        <Panel {title} testid="live-keys" class="live-keys" {actions}>
            { write_form(&draft, &props.present, props.can_write, &props.on_ask) }
            <div class="live-keys-list" tabindex="0" role="region" aria-label="Entries">
                if count == 0 {
                    <Empty title="No keys yet">
                        <p>{ "Set one above: it spreads to every member." }</p>
                        <p>{ "New here? " }<a href={story::address()}>{ "See how gossip works" }</a></p>
                    </Empty>
                } else {
                    { list.table("Keys and counters", columns, found.into_iter(), |entry| entry_row(entry, &view, props, &on_draft, &doomed, &opened)) }
                }
            </div>
            { props.ways.clone() }
        </Panel>
    }
}

/// State that holds an optional selection, such as the expanded key or the entry whose deletion
/// awaits confirmation.
type Chosen<T> = UseStateHandle<Option<T>>;

fn choose<T: Clone + 'static, E>(chosen: &Chosen<T>, key: Option<T>) -> Callback<E> {
    let chosen = chosen.clone();
    Callback::from(move |_| chosen.set(key.clone()))
}

fn entry_row(
    entry: &SeenEntry,
    view: &View,
    props: &KeysProps,
    on_draft: &Callback<Draft>,
    doomed: &Chosen<EntryView>,
    opened: &Chosen<String>,
) -> Html {
    let seen = &entry.view;
    let text = shown(&seen.value);
    let is_fresh =
        entry.changed_ms.is_some_and(|changed| props.now_ms.saturating_sub(changed) < FRESH_FOR_MS);
    let edit = || {
        let draft = Draft::editing(seen, view.node_clock_us(props.now_ms));
        on_draft.reform(move |()| draft.clone())
    };
    let button = |verb: &str, icon, name: &str, onclick: Callback<()>| {
        html! {
            <Button label={format!("{verb} {}", seen.key)} {icon} icon_only=true kind={ButtonKind::Quiet}
                disabled={!props.can_write} {onclick} testid={format!("live-{name}-{}", seen.key)} />
        }
    };
    let act = match seen.kind {
        Kind::Counter => {
            let ask = Command::Increment { key: seen.key.clone(), by: 1 };
            button("Add 1 to", IconName::Plus, "add", props.on_ask.reform(move |()| (ask.clone(), None)))
        }
        Kind::Register | Kind::MultiValue => button("Edit", IconName::Write, "edit", edit()),
        Kind::Set => button("Put something into", IconName::Plus, "insert", edit()),
    };
    let who = {
        let is_sought = props.sought.as_ref() == Some(&seen.key);
        let key = (!is_sought).then(|| seen.key.clone());
        let onclick = props.on_seek.reform(move |()| key.clone());
        html! {
            <Button label={format!("Show who has {}", seen.key)} icon={IconName::Eye} icon_only=true
                kind={ButtonKind::Quiet} pressed={is_sought} {onclick} testid={format!("live-who-{}", seen.key)} />
        }
    };
    let is_open = opened.as_ref() == Some(&seen.key);
    let toggle: Callback<MouseEvent> = choose(opened, (!is_open).then(|| seen.key.clone()));
    let line: String =
        text.chars().take(LINE_MAX).map(|letter| if letter == '\n' { '↵' } else { letter }).collect();
    let left_ms = seen.expires_us.map(|us| us.saturating_sub(view.node_clock_us(props.now_ms)) / 1_000);
    let expiry = left_ms.map(|ms| format!(", expires in {}", age(ms)));
    let meant = doomed.as_ref().filter(|meant| meant.key == seen.key);
    let is_overtaken = props.can_write && meant.is_some_and(|meant| !props.can_replace(meant));
    let written = origin(entry, view, props.now_ms);
    html! {
        <key={format!("{} {}", seen.kind, seen.key)}>
            <tr class={classes!("entry", is_fresh.then_some("is-fresh"))} data-testid="live-entry" data-key={seen.key.clone()}>
                <td class="mono" onclick={&toggle}>{ one_line(&shown_key(&seen.key)) }</td>
                <td class="sub">{ type_word(seen) }{ left_ms.map(|_| ", expires") }</td>
                <td class="mono">
                    <button type="button" class="text-button entry-line" onclick={&toggle} aria-expanded={is_open.to_string()} dir={direction(&seen.value)}
                        data-testid={format!("live-value-{}", seen.key)}>{ in_order(&seen.value, &line) }</button>
                </td>
                <td class="sub num"><div class="one-line">{ &written }</div></td>
                <td class="cell-act">
                    if let Some(meant) = meant {
                        { is_sure(meant, props, doomed) }
                    } else {
                        { who }{ act }
                        { button("Delete", IconName::Close, "delete", choose(doomed, Some(seen.clone()))) }
                    }
                </td>
            </tr>
            if is_open || is_conflict(seen) || is_overtaken {
                <tr class="entry-whole" data-testid="live-entry-whole"><td colspan="5">
                    if is_overtaken {
                        <p class="field-error" role="alert">{ "It has changed meanwhile. To delete it all the same, press the arrow and begin again." }</p>
                    }
                    if is_open {
                        <p class="mono"><b>{ in_parts(&shown_key(&seen.key)) }</b></p>
                        <p class="sub">{ type_word(seen) }{ (!written.is_empty()).then(|| format!(", written {written}")) }{ expiry }</p>
                    }
                    { whole(seen, indented(&seen.value).unwrap_or(text), props) }
                </td></tr>
            }
        </>
    }
}

/// Returns the label for the type of an entry's value.
fn type_word(seen: &EntryView) -> &'static str {
    match (seen.kind, form(&seen.value)) {
        (Kind::Register, Form::Text) => "text",
        (Kind::Register, Form::Number) => "number",
        (Kind::Register, _) => "JSON",
        (kind, _) => words::kind(kind),
    }
}

fn is_conflict(seen: &EntryView) -> bool {
    seen.kind == Kind::MultiValue && parts(&seen.value).len() > 1
}

/// Renders the buttons that confirm or cancel a delete. A delete needs confirmation because it applies to
/// every node and cannot be undone.
fn is_sure(seen: &EntryView, props: &KeysProps, doomed: &Chosen<EntryView>) -> Html {
    let (key, is_possible) = (&seen.key, props.can_replace(seen));
    let (ask, on_ask, on_done) =
        (Command::Delete { key: key.to_owned() }, props.on_ask.clone(), choose(doomed, None));
    let onclick = Callback::from(move |()| {
        on_ask.emit((ask.clone(), None));
        on_done.emit(());
    });
    html! {
        <>
            <Button label="Delete" kind={ButtonKind::Danger} title={format!("Delete {key} at every node")}
                disabled={!is_possible} {onclick} testid="live-delete-sure" />
            <Button label={format!("Keep {key}")} icon={IconName::Restart} icon_only=true kind={ButtonKind::Quiet}
                onclick={choose::<_, ()>(doomed, None)} testid="live-delete-keep" />
        </>
    }
}

/// Renders an entry's full value. Each conflicting value has a button to keep only that value, and each set
/// element has a button to remove it.
fn whole(seen: &EntryView, text: String, props: &KeysProps) -> Html {
    let is_conflict = is_conflict(seen);
    let whole = html! { <p class="entry-value mono" dir={direction(&seen.value)}>{ in_order(&seen.value, &text) }</p> };
    if !is_conflict && seen.kind != Kind::Set {
        return whole;
    }
    let values = parts(&seen.value);
    let part = |(at, value): (usize, &Json)| {
        let (verb, ask) = match is_conflict {
            true => ("Keep", Command::Put { key: seen.key.clone(), value: value.clone() }),
            false => ("Take out", Command::Remove { key: seen.key.clone(), element: value.clone() }),
        };
        let text = shown(value);
        let onclick = props.on_ask.reform(move |_: MouseEvent| (ask.clone(), None));
        html! {
            <li>
                <bdi class="entry-value mono">{ &text }</bdi>
                <button type="button" class="link-button" {onclick} disabled={!props.can_replace(seen)}
                    aria-label={format!("{verb} {text}")} data-testid={format!("live-part-{}-{at}", seen.key)}>{ verb }</button>
            </li>
        }
    };
    html! {
        <>
            if is_conflict {
                <Badge text={format!("conflict: {} values", values.len())} tone={Tone::Warn}
                    testid={format!("live-conflict-{}", seen.key)} />
            }
            <ul class="entry-parts">{ for values.iter().enumerate().take(PARTS_MAX).map(part) }</ul>
            if values.len() > PARTS_MAX {
                <span class="sub">{ format!("and {} more. All of them:", values.len() - PARTS_MAX) }</span>{ whole }
            }
        </>
    }
}

/// Describes the age and author of a register. Returns an empty string for other kinds.
fn origin(entry: &SeenEntry, view: &View, now_ms: u64) -> String {
    let seen = &entry.view;
    if seen.kind != Kind::Register {
        return String::new();
    }
    let author = seen.author.as_ref().map_or("unknown".to_owned(), words::short);
    match seen.stamp_us {
        Some(stamp_us) => {
            let age_ms = view.node_clock_us(now_ms).saturating_sub(stamp_us) / 1_000;
            format!("{} ago by {author}", age(age_ms))
        }
        None => format!("by {author}"),
    }
}
