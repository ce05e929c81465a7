//! What the user asked the node to write, and what came of it. Nothing is shown as written before the node says so.

use rumormill_api::{Command, EntryView, Reply, Request};
use serde_json::Value;
use std::collections::VecDeque;

/// How many requests are remembered, the newest.
pub const REQUESTS_MAX: usize = 20;

/// JSON up to this length stays on one line.
const UNINDENTED_BYTES_MAX: usize = 60;

/// A request and its fate.
#[derive(Debug, Clone, PartialEq)]
pub struct Asked {
    /// Its number on the socket.
    pub id: u64,
    pub ask: Command,
    /// When, on the page's clock.
    pub at_ms: u64,
    pub fate: Fate,
}

impl Asked {
    pub fn is_done(&self) -> bool {
        matches!(self.fate, Fate::Done { .. } | Fate::Gone { .. })
    }
}

#[derive(Debug, Clone, PartialEq)]
pub enum Fate {
    Pending,
    /// Written; the entry as the node then read it, and how long the answer took.
    Done {
        entry: EntryView,
        /// From the request to its answer.
        took_ms: u64,
    },
    /// Nothing can be read there now.
    Gone {
        changed: bool,
        /// From the request to its answer.
        took_ms: u64,
    },
    /// Not written, and why.
    Refused(String),
    /// The connection broke before the answer: it may or may not have been written.
    Unknown,
}

/// The newest requests, newest first.
#[derive(Debug, Clone, Default)]
pub struct Requests {
    asked: VecDeque<Asked>,
    next_id: u64,
}

impl Requests {
    /// Notes a request and gives it its number.
    pub fn ask(&mut self, ask: Command, now_ms: u64) -> Request {
        self.next_id += 1;
        let id = self.next_id;
        self.asked.truncate(REQUESTS_MAX - 1);
        self.asked.push_front(Asked { id, ask: ask.clone(), at_ms: now_ms, fate: Fate::Pending });
        Request { id, command: ask }
    }

    /// Takes in an answer; one that nobody waits for changes nothing.
    pub fn answer(&mut self, id: u64, outcome: Reply, now_ms: u64) {
        let waiting = self.asked.iter_mut().find(|asked| asked.id == id && asked.fate == Fate::Pending);
        if let Some(asked) = waiting {
            let took_ms = now_ms.saturating_sub(asked.at_ms);
            asked.fate = match outcome {
                Reply::Done(entry) if let Some(why) = not_removed(&asked.ask, &entry) => Fate::Refused(why),
                Reply::Done(entry) => Fate::Done { entry, took_ms },
                Reply::Gone { changed } => Fate::Gone { changed, took_ms },
                Reply::Shown(_) => Fate::Refused("the node answered something else".to_owned()),
                Reply::Refused(reason) => Fate::Refused(reason),
            };
        }
    }

    /// The connection was lost: no answer will come.
    pub fn interrupt(&mut self) {
        for asked in self.asked.iter_mut().filter(|asked| asked.fate == Fate::Pending) {
            asked.fate = Fate::Unknown;
        }
    }

    /// Drops the receipts of what was done.
    pub fn forget_done(&mut self) {
        self.asked.retain(|asked| !asked.is_done());
    }

    /// The remembered requests, newest first.
    pub fn iter(&self) -> impl Iterator<Item = &Asked> {
        self.asked.iter()
    }
}

/// Why an element is still in the set from which it was to be taken, if it is.
fn not_removed(ask: &Command, entry: &EntryView) -> Option<String> {
    let Command::Remove { element, .. } = ask else { return None };
    let why = if may_be_rounded(element) { ROUNDED } else { "" };
    entry.value.as_array()?.contains(element).then(|| format!("it is still there. {why}"))
}

/// What a person typed as a value: JSON if it reads as such, else the text itself.
pub fn value_from(typed: &str) -> Value {
    serde_json::from_str(typed).unwrap_or_else(|_| Value::String(typed.to_owned()))
}

/// What is said of a value that [`may_be_rounded`].
pub const ROUNDED: &str =
    "A number here may be rounded: the page keeps 15 to 17 digits, the command line and the HTTP API all.";

/// Does it hold a number that has used up the digits of a float? Whole numbers of 64 bits are exact.
pub fn may_be_rounded(value: &Value) -> bool {
    match value {
        Value::Number(number) => {
            let text = number.to_string();
            number.is_f64()
                && text.bytes().take_while(|sign| *sign != b'e').filter(u8::is_ascii_digit).count() > 15
        }
        Value::Array(values) => values.iter().any(may_be_rounded),
        Value::Object(fields) => fields.values().any(may_be_rounded),
        Value::Null | Value::Bool(_) | Value::String(_) => false,
    }
}

/// A value as one would type it: the other way round.
pub fn typed(value: &Value) -> String {
    match value {
        // A field makes a line feed of every carriage return.
        Value::String(text) if value_from(text) == *value && !text.contains('\r') => text.clone(),
        other => other.to_string(),
    }
}

/// The same where it is read: a text also has quotes if one could not see where it begins or ends.
pub fn shown(value: &Value) -> String {
    match value {
        Value::String(text) => shown_text(text, typed(value)),
        other => typed(other),
    }
}

/// A list or an object over several lines, if it is too long to be read in one.
pub fn indented(value: &Value) -> Option<String> {
    let is_long = (value.is_array() || value.is_object()) && value.to_string().len() > UNINDENTED_BYTES_MAX;
    is_long.then(|| format!("{value:#}"))
}

/// The name of a key where it is read.
pub fn shown_key(key: &str) -> String {
    shown_text(key, key.to_owned())
}

fn shown_text(text: &str, typed: String) -> String {
    let is_blank = |end: Option<char>| end.is_none_or(|end| end.is_whitespace() && end != '\n');
    let hides = is_blank(text.chars().next()) || is_blank(text.chars().next_back());
    if hides { Value::from(text).to_string() } else { typed }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::Kind;
    use serde_json::json;

    fn increment() -> Command {
        Command::Increment { key: "visits".to_owned(), by: 1 }
    }

    fn entry() -> EntryView {
        EntryView {
            key: "visits".to_owned(),
            kind: Kind::Counter,
            value: json!(1),
            author: None,
            stamp_us: None,
            expires_us: None,
            version: String::new(),
        }
    }

    #[test]
    fn each_answer_finds_its_request() {
        let mut requests = Requests::default();
        let first = requests.ask(increment(), 100).id;
        let second = requests.ask(increment(), 110).id;
        requests.answer(second, Reply::Refused("no".to_owned()), 120);
        requests.answer(99, Reply::Done(entry()), 120);
        assert!(requests.iter().any(|asked| asked.fate == Fate::Pending));
        requests.answer(first, Reply::Done(entry()), 130);
        let fates: Vec<_> = requests.iter().map(|asked| asked.fate.clone()).collect();
        assert_eq!(fates, [Fate::Refused("no".to_owned()), Fate::Done { entry: entry(), took_ms: 30 }]);
    }

    #[test]
    fn a_lost_connection_leaves_the_outcome_unknown_and_a_late_answer_does_not_change_that() {
        let mut requests = Requests::default();
        let id = requests.ask(increment(), 0).id;
        requests.interrupt();
        requests.answer(id, Reply::Done(entry()), 5);
        assert_eq!(requests.iter().next().map(|asked| &asked.fate), Some(&Fate::Unknown));
    }

    #[test]
    fn an_element_that_stays_was_not_taken_out() {
        let why = |typed| {
            let (mut requests, element) = (Requests::default(), value_from(typed));
            let set = EntryView { kind: Kind::Set, value: json!([element]), ..entry() };
            let id = requests.ask(Command::Remove { key: set.key.clone(), element }, 0).id;
            requests.answer(id, Reply::Done(set), 1);
            let Some(Fate::Refused(why)) = requests.iter().next().map(|asked| asked.fate.clone()) else {
                panic!("{requests:?}")
            };
            why
        };
        assert!(why("12345678901234567890123").contains(ROUNDED) && !why("tea").contains(ROUNDED));
    }

    #[test]
    fn only_the_newest_are_remembered() {
        let mut requests = Requests::default();
        for at in 0..50 {
            requests.ask(increment(), at);
        }
        assert_eq!(requests.iter().count(), REQUESTS_MAX);
        assert_eq!(requests.iter().next().map(|asked| asked.id), Some(50));
    }

    #[test]
    fn json_is_json_and_the_rest_is_text() {
        let check = |typed: &str, expected: Value| assert_eq!(value_from(typed), expected, "{typed}");
        check("hello world", json!("hello world"));
        check("\"hello\"", json!("hello"));
        check(" 42 ", json!(42));
        check("{\"a\": [1, null]}", json!({ "a": [1, null] }));
        check("{\"a\": ", json!("{\"a\": "));
        check("true", json!(true));
        check("", json!(""));
        check(" two \n lines\n", json!(" two \n lines\n"));
    }

    #[test]
    fn a_number_with_more_digits_than_the_page_keeps_is_noticed() {
        let is_rounded = |typed| may_be_rounded(&value_from(typed));
        assert!(
            is_rounded(r#"{"id":[123456789012345678901234567890]}"#) && is_rounded("3.14159265358979323846")
        );
        assert!(!is_rounded("[12345678901234567890, 1.5e300, 0.25]"));
    }

    #[test]
    fn what_is_shown_can_be_typed_and_is_the_same_value() {
        let check = |value: Value, expected: &str| {
            assert_eq!(shown(&value), expected);
            assert_eq!(value_from(expected), value, "{expected}");
            assert_eq!(value_from(&typed(&value)), value, "{expected}");
        };
        check(json!(8080), "8080");
        check(json!("8080"), "\"8080\"");
        check(json!(-5), "-5");
        check(json!(225.133_787_479_639_98), "225.13378747963998");
        check(json!(1.602_176_634e-19), "1.602176634e-19");
        check(json!(true), "true");
        check(json!("true"), "\"true\"");
        check(json!(12_345_678_901_234_567_890_u64), "12345678901234567890");
        check(json!("a b"), "a b");
        check(json!(""), "\"\"");
        check(json!("   "), "\"   \"");
        check(json!("one\ntwo\n"), "one\ntwo\n");
        check(json!({ "a": [1] }), "{\"a\":[1]}");
        check(json!("a\r\nb"), r#""a\r\nb""#);
        check(json!(null), "null");
        assert_eq!(typed(&json!("a ")), "a ", "in a field one sees where it ends");
        assert_eq!([shown_key("city"), shown_key("city ")], ["city", "\"city \""]);
    }
}
