//! The form that asks the node to set a key or to add to a counter, and what came of the latest requests. It checks
//! what can be checked without the node; everything else the node decides.

use crate::live::model::requests::{Asked, Fate, shown, shown_key, value_from};
use crate::live::model::shortcuts::WRITE_ID;
use crate::live::model::state::View;
use crate::live::session::Model;
use crate::{
    browser::element,
    ui::{Button, ButtonKind, Choice, Latest, Segmented},
};
use rumormill_api::Command;
use rumormill_core::Kind;
use serde_json::Value;
use yew::prelude::*;

/// The `id` of the field for the value.
pub(in crate::live) const CONTENT_ID: &str = "live-write-content";

/// How many of the latest requests are shown.
const FATES_MAX: usize = 3;

/// What is about to be written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::live) enum Draft {
    /// Set a register.
    Set {
        /// The key as typed.
        key: String,
        /// The value as typed.
        value: String,
        /// What stood there when somebody began to edit it, or wrote it from here.
        stood: Option<Value>,
    },
    /// Add to a counter.
    Add {
        /// The counter's key as typed.
        key: String,
        /// How much, as typed.
        by: String,
    },
    /// Add an element to a set.
    Insert {
        /// The key as typed.
        key: String,
        /// The element as typed.
        element: String,
    },
}

impl Default for Draft {
    fn default() -> Self {
        Self::Set { key: String::new(), value: String::new(), stood: None }
    }
}

impl Draft {
    fn key(&self) -> &str {
        match self {
            Self::Set { key, .. } | Self::Add { key, .. } | Self::Insert { key, .. } => key,
        }
    }

    /// Is a text of several lines typed?
    fn has_lines(&self) -> bool {
        matches!(self, Self::Set { value: text, .. } | Self::Insert { element: text, .. } if text.contains('\n'))
    }

    fn with_key(&self, key: String) -> Self {
        match self {
            Self::Set { value, .. } => Self::Set { key, value: value.clone(), stood: None },
            Self::Add { by, .. } => Self::Add { key, by: by.clone() },
            Self::Insert { element, .. } => Self::Insert { key, element: element.clone() },
        }
    }

    fn with_content(&self, content: String) -> Self {
        match self {
            Self::Set { key, stood, .. } => {
                Self::Set { key: key.clone(), value: content, stood: stood.clone() }
            }
            Self::Add { key, .. } => Self::Add { key: key.clone(), by: content },
            Self::Insert { key, .. } => Self::Insert { key: key.clone(), element: content },
        }
    }

    /// The request that it makes. What has changed since its editing began is told once, and from then on known.
    ///
    /// # Errors
    /// What is missing, or has changed meanwhile, in words.
    pub(in crate::live) fn ask(&mut self, view: &View) -> Result<Command, String> {
        let typed = self.key();
        // A blank at an end is a slip, unless there is such a key.
        let key = if view.register(typed).is_some() { typed } else { typed.trim() }.to_owned();
        if key.is_empty() {
            return Err("Name a key first, for example config/color.".to_owned());
        }
        match self {
            Self::Set { value, stood, .. } => {
                let now = view.register(&key);
                let is_mine = stood.is_none() || view.requests.is_pending();
                if !is_mine && stood.as_ref() != now {
                    let reads = now.map_or("is gone".to_owned(), |now| format!("reads {}", shown(now)));
                    *stood = now.cloned();
                    return Err(format!(
                        "{} has changed meanwhile and {reads}. Press Set again to write yours.",
                        shown_key(&key)
                    ));
                }
                let value = value_from(value);
                *stood = stood.is_some().then(|| value.clone());
                Ok(Command::Set { key, value })
            }
            Self::Insert { element, .. } if element.trim().is_empty() => {
                Err("Type what to put into the set.".to_owned())
            }
            Self::Insert { element, .. } => Ok(Command::Add { key, element: value_from(element) }),
            Self::Add { by, .. } => match by.trim().parse() {
                Ok(by) => Ok(Command::Increment { key, by }),
                Err(_) => Err("How much to add is a whole number, for example 1 or -3.".to_owned()),
            },
        }
    }
}

/// Props of [`WriteForm`].
#[derive(Clone, Debug, PartialEq, Properties)]
pub(in crate::live) struct WriteFormProps {
    /// What is known.
    pub model: Model,
    /// Counts the changes of the requests.
    pub revision: u64,
    /// What the fields hold, as they are painted.
    pub draft: Draft,
    /// What they hold now.
    pub latest: Latest<Draft>,
    /// Is there a connection to write through?
    pub can_write: bool,
    /// Command the node to write.
    pub on_ask: Callback<Command>,
}

/// The form.
#[component]
pub(in crate::live) fn WriteForm(props: &WriteFormProps) -> Html {
    let error = use_state(|| None::<String>);
    let draft = &props.draft;
    let edited = |make: fn(&Draft, String) -> Draft| {
        let (latest, error) = (props.latest.clone(), error.clone());
        Callback::from(move |event: InputEvent| {
            error.set(None);
            latest.change(|draft| *draft = make(draft, element::value(&event)));
        })
    };
    let on_kind = {
        let (latest, error) = (props.latest.clone(), error.clone());
        Callback::from(move |kind: AttrValue| {
            error.set(None);
            latest.change(|draft| {
                let key = draft.key().to_owned();
                *draft = match kind.as_str() {
                    "add" => Draft::Add { key, by: "1".to_owned() },
                    "insert" => Draft::Insert { key, element: String::new() },
                    _ => Draft::Set { key, value: String::new(), stood: None },
                };
            });
        })
    };
    let onsubmit = {
        let (latest, error, on_ask) = (props.latest.clone(), error.clone(), props.on_ask.clone());
        let model = props.model.clone();
        Callback::from(move |event: SubmitEvent| {
            event.prevent_default();
            let mut ask = Err(String::new());
            latest.change(|draft| ask = draft.ask(&model.view.borrow()));
            match ask {
                Ok(ask) => {
                    error.set(None);
                    on_ask.emit(ask);
                }
                Err(words) => error.set(Some(words)),
            }
        })
    };
    let onkeydown = {
        let has_lines = draft.has_lines();
        Callback::from(move |event: KeyboardEvent| element::submit_by_enter(&event, has_lines))
    };
    let (kind, content, content_label, placeholder, verb) = match draft {
        Draft::Set { value, .. } => ("set", value, "Value", "value", "Set"),
        Draft::Add { by, .. } => ("add", by, "By", "1", "Add"),
        Draft::Insert { element, .. } => ("insert", element, "Element", "element", "Put in"),
    };
    let view = props.model.view.borrow();
    html! {
        <form class="live-write" {onsubmit} novalidate=true aria-label="Write">
            <Segmented label="What to write" name="live-write" value={kind} wide=true onchange={on_kind}
                choices={vec![Choice::new("set", "Set a key"), Choice::new("add", "Count"),
                    Choice::new("insert", "Put into a set")]} />
            <div class="write-fields">
                <input class="input mono" type="text" id={WRITE_ID} aria-label="Key" placeholder="key" value={draft.key().to_owned()}
                    oninput={edited(Draft::with_key)} autocomplete="off" autocapitalize="off" spellcheck="false"
                    data-testid="live-key" aria-describedby="live-write-help" />
                <textarea class="input mono" id={CONTENT_ID} rows="1" aria-label={content_label} {placeholder} value={content.clone()}
                    oninput={edited(Draft::with_content)} {onkeydown} autocomplete="off" autocapitalize="off" spellcheck="false"
                    inputmode={if kind == "add" { "numeric" } else { "text" }}
                    data-testid="live-content" aria-describedby="live-write-help" />
                <Button label={verb} kind={ButtonKind::Primary} submits=true disabled={!props.can_write}
                    testid="live-write-send" />
            </div>
            if let Some(words) = &*error {
                <p class="field-error" id="live-write-help" role="alert" data-testid="live-write-error">{ words }</p>
            } else if kind == "set" && view.entries.get(&(draft.key().to_owned(), Kind::Register)).is_some_and(|it| it.view.expires_us.is_some()) {
                <p class="events-note" id="live-write-help">
                    { "This key expires. A value that is set here does not: " }<code>{ "rumormill set --ttl-ms" }</code>{ " writes one that does." }
                </p>
            } else {
                <p class="field-hint" id="live-write-help">{ help(draft, props.can_write) }</p>
            }
            <ul class="fates" data-testid="live-fates">
                { for view.requests.iter().take(FATES_MAX).map(fate) }
            </ul>
        </form>
    }
}

fn help(draft: &Draft, can_write: bool) -> String {
    if !can_write {
        return "Nothing can be written while there is no connection.".to_owned();
    }
    if draft.has_lines() {
        return "Ctrl and Enter together send it.".to_owned();
    }
    match draft {
        Draft::Set { key: typed, value, .. } | Draft::Insert { key: typed, element: value }
            if typed.trim().is_empty() && value.trim().is_empty() =>
        {
            "A value is a text or JSON: 12 and true are JSON, \"12\" is a text.".to_owned()
        }
        Draft::Set { value, .. } if value.is_empty() => "Will be set to an empty text.".to_owned(),
        Draft::Insert { element, .. } if element.trim().is_empty() => {
            "Type what to put into the set.".to_owned()
        }
        Draft::Set { value, .. } => {
            format!("Will be set to {}. Of two writes the later one counts.", type_words(&value_from(value)))
        }
        Draft::Insert { element, .. } => {
            format!("Will be put in as {}, once.", type_words(&value_from(element)))
        }
        Draft::Add { .. } => "Increments of all members add up; a negative number subtracts.".to_owned(),
    }
}

fn type_words(value: &Value) -> &'static str {
    match value {
        Value::Null => "JSON null",
        Value::Bool(_) => "a JSON truth value",
        Value::Number(_) => "a JSON number",
        Value::String(_) => "a text",
        Value::Array(_) => "a JSON list",
        Value::Object(_) => "a JSON object",
    }
}

fn fate(asked: &Asked) -> Html {
    // Each keeps its own direction of writing.
    let of = |what: &Value, link: &str, key: &str| html! { <><bdi>{ shown(what) }</bdi>{ link }<bdi>{ shown_key(key) }</bdi></> };
    let is = |key: &str, value: &Value, more: &str| {
        html! { <><bdi>{ shown_key(key) }</bdi>{ " = " }<bdi>{ shown(value) }</bdi>{ more.to_owned() }</> }
    };
    let what = match &asked.ask {
        Command::Set { key, value } => is(key, value, ""),
        Command::Put { key, value } => is(key, value, ", all others settled"),
        Command::Add { key, element } => of(element, " into ", key),
        Command::Remove { key, element } => of(element, " out of ", key),
        Command::Delete { key } => html! { <>{ "delete " }<bdi>{ shown_key(key) }</bdi></> },
        // Questions are not kept among the writes.
        Command::Query { at, .. } | Command::Configure { at, .. } => at.to_string().into(),
        Command::Increment { key, by } => {
            let sign = if *by < 0 { '−' } else { '+' };
            html! { <><bdi>{ shown_key(key) }</bdi>{ format!(" {sign} {}", by.unsigned_abs()) }</> }
        }
    };
    let (state, words) = match &asked.fate {
        Fate::Pending => ("pending", "asked, no answer yet".to_owned()),
        Fate::Done { entry, took_ms } => {
            ("done", format!("done in {took_ms} ms: reads \u{2068}{}\u{2069}", shown(&entry.value)))
        }
        Fate::Gone { changed: true, took_ms } => {
            ("done", format!("done in {took_ms} ms: nothing stands there"))
        }
        Fate::Gone { changed: false, took_ms } => {
            ("done", format!("done in {took_ms} ms: there was nothing to change"))
        }
        Fate::Refused(reason) => ("refused", format!("refused: {reason}")),
        Fate::Unknown => {
            ("unknown", "connection lost before the answer: it may or may not be written".to_owned())
        }
    };
    receipt("live-fate", what, state, words)
}

/// What was asked of a node, and what came of it.
pub(super) fn receipt(testid: &'static str, what: Html, state: &'static str, words: String) -> Html {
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
    use rumormill_api::{EntryView, ServerMessage};
    use serde_json::json;

    #[test]
    fn what_will_be_written_is_said_once_something_is_typed() {
        let set = |key: &str, value: &str| {
            help(&Draft::Set { key: key.to_owned(), value: value.to_owned(), stood: None }, true)
        };
        assert!(set("", " ").starts_with("A value is a text or JSON"));
        assert_eq!(set("k", ""), "Will be set to an empty text.");
        assert!(set("", "7").starts_with("Will be set to a JSON number."));
        let insert = |key: &str, element: &str| {
            help(&Draft::Insert { key: key.to_owned(), element: element.to_owned() }, true)
        };
        assert!(insert("", "").starts_with("A value is a text or JSON"));
        assert_eq!(insert("k", ""), "Type what to put into the set.");
        assert_eq!(insert("k", "x"), "Will be put in as a text, once.");
    }

    #[test]
    fn a_draft_asks_or_says_what_is_missing() {
        let view = View::default();
        let set = |key: &str, value: &str| {
            Draft::Set { key: key.to_owned(), value: value.to_owned(), stood: None }.ask(&view)
        };
        let add = |key: &str, by: &str| Draft::Add { key: key.to_owned(), by: by.to_owned() }.ask(&view);
        assert_eq!(set(" k ", "[1]"), Ok(Command::Set { key: "k".to_owned(), value: json!([1]) }));
        assert_eq!(add("c", " -3 "), Ok(Command::Increment { key: "c".to_owned(), by: -3 }));
        assert!(set("  ", "v").is_err());
        assert!(add("c", "1.5").is_err());
        assert!(add("c", "").is_err());
        assert!(add("", "1").is_err());
    }

    #[test]
    fn what_somebody_else_has_written_meanwhile_is_told_before_it_is_replaced() {
        let reads = |text: &str| {
            let mut view = View::default();
            let entries = vec![EntryView { value: json!(text), ..entry("color ", 0) }];
            let (status, members) = (Box::new(status("a", 1)), vec![]);
            view.apply(ServerMessage::Update { at_us: 1, status, members, entries, gone: vec![] }, 1);
            view
        };
        let view = reads("green");
        let mut draft = Draft::Set { key: "color ".into(), value: "red".into(), stood: Some(json!("blue")) };
        let told = draft.ask(&view).expect_err("it reads green now");
        assert!(told.contains("reads green"), "{told}");
        let sent = Command::Set { key: "color ".to_owned(), value: json!("red") };
        assert_eq!(draft.ask(&view), Ok(sent.clone()), "now that is known");
        assert_eq!(draft.ask(&reads("red")), Ok(sent), "the change was its own");
        assert!(draft.ask(&View::default()).expect_err("it is deleted").contains("is gone"));
    }
}
