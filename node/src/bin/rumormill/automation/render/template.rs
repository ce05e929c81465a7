//! The template language: Jinja, extended with functions that read cluster state. Templates cannot read files
//! or run programs.

use super::sources::Shared;
use crate::support::exit::Exit;
use crate::support::input;
use minijinja::syntax::SyntaxConfig;
use minijinja::value::{Kwargs, Serde, ValueKind};
use minijinja::{
    AutoEscape, Environment, Error, ErrorKind, UndefinedBehavior, Value, escape_formatter, filters,
};
use rumormill_api::exact::EntryView;
use rumormill_api::{ClusterView, MemberView};
use rumormill_core::Address;
use rumormill_node::cluster::instances;
use rumormill_node::owners::owners;
use serde_json::json;
use std::path::Path;

pub(super) struct Template {
    environment: Environment<'static>,
    name: String,
}

impl Template {
    pub(super) fn read(path: &Path, data: &Shared) -> anyhow::Result<Self> {
        let name = path.display().to_string();
        let source = input::read_verbatim(path).map_err(|why| Exit::usage(format!("{name}: {why}")))?;
        let mut environment = Environment::new();
        environment.set_syntax(SyntaxConfig::builder().keep_trailing_newline(true).build()?);
        // Printing a missing key must fail, instead of leaving a gap in a configuration file.
        environment.set_undefined_behavior(UndefinedBehavior::SemiStrict);
        environment.set_auto_escape_callback(|_| AutoEscape::None);
        environment.set_debug(true);
        // Print values as JSON instead of Python-style (`True`, `None`).
        environment.set_formatter(|out, state, value| match value.kind() {
            ValueKind::Bool
            | ValueKind::None
            | ValueKind::Seq
            | ValueKind::Iterable
            | ValueKind::Map
            | ValueKind::Plain
                if let Ok(json) = serde_json::to_string(value) =>
            {
                check_printable(value)?;
                Ok(out.write_str(&json)?)
            }
            _ => escape_formatter(out, state, value),
        });
        environment.add_filter("tojson", |value: &Value, indent: Option<Value>, options: Kwargs| {
            let json = filters::tojson(value, indent, options)?;
            check_printable(value).map(|()| json)
        });
        add_functions(&mut environment, data);
        environment.add_template_owned(name.clone(), source).map_err(template_error)?;
        Ok(Self { environment, name })
    }

    pub(super) fn render(&self) -> anyhow::Result<String> {
        self.environment
            .get_template(&self.name)
            .and_then(|template| template.render(()))
            .map_err(template_error)
    }
}

/// Rejects values that JSON would misrepresent: an undefined value would become `null`, and a function would
/// become its Rust name.
fn check_printable(value: &Value) -> Result<(), Error> {
    match value.kind() {
        ValueKind::Undefined => Err(ErrorKind::UndefinedError.into()),
        ValueKind::Plain => Err(Error::new(
            ErrorKind::InvalidOperation,
            "cannot print a function; add parentheses to call it",
        )),
        ValueKind::Seq | ValueKind::Iterable => value.try_iter()?.try_for_each(|item| check_printable(&item)),
        ValueKind::Map => value.try_iter()?.try_for_each(|key| check_printable(&value.get_item(&key)?)),
        _ => Ok(()),
    }
}

fn add_functions(environment: &mut Environment<'_>, shared: &Shared) {
    let data = shared.clone();
    environment.add_function("key", move |key: &str| {
        data.lock().keys(key).and_then(|keys| keys.entry(key)).map_or(Value::UNDEFINED, value)
    });
    let data = shared.clone();
    environment.add_function("keys", move |prefix: &str| {
        let mut data = data.lock();
        let entries = data.keys(prefix).into_iter().flat_map(|keys| keys.entries(prefix));
        Value::from_pairs(entries.map(|entry| (&entry.key[prefix.len()..], value(entry))))
    });
    let data = shared.clone();
    environment.add_function("service", move |name: &str| cluster(&data, |it| json!(instances(name, it))));
    let data = shared.clone();
    environment.add_function("services", move || cluster(&data, |it| json!(it.services)));
    let data = shared.clone();
    environment.add_function("members", move || cluster(&data, |it| it.members.iter().map(member).collect()));
    let data = shared.clone();
    environment.add_function("node", move || {
        cluster(&data, |it| it.members.iter().find(|member| member.is_self).map(member).into())
    });
    let data = shared.clone();
    environment.add_function("owners", move |key: &str, count: Option<usize>| {
        cluster(&data, |it| json!(owners(key, count.unwrap_or(1), &it.members)))
    });
}

fn cluster(data: &Shared, read: impl FnOnce(&ClusterView) -> serde_json::Value) -> Value {
    data.lock().cluster().map_or(Value::UNDEFINED, |cluster| Serde(read(cluster)).into())
}

fn value(entry: &EntryView) -> Value {
    let text = entry.value.0.get();
    // JSON allows numbers that are out of range for `f64`. Fall back to the source text for those.
    serde_json::from_str(text).unwrap_or_else(|_| text.into())
}

/// Returns the member fields that templates can read. These are limited to fields whose changes trigger a
/// watch event.
fn member(member: &MemberView) -> serde_json::Value {
    let address = member.address.as_deref().and_then(|url| Address::new(url).ok());
    json!({ "id": member.id, "status": member.status, "host": address.as_ref().map(Address::host), "tags": member.tags })
}

/// Converts a template error into a usage error that quotes the source line. Variable values are omitted
/// because they may be secret.
fn template_error(error: Error) -> anyhow::Error {
    let place = error.template_source().zip(error.line());
    match place.and_then(|(source, line)| source.lines().nth(line.saturating_sub(1))) {
        Some(line) => Exit::usage(format!("{error}: {}", line.trim())),
        None => Exit::usage(error),
    }
}
