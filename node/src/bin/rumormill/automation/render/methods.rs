//! The methods of Python's dictionaries and strings that Jinja2 templates commonly call.

use super::filters::require_defined;
use minijinja::value::{ValueKind, from_args};
use minijinja::{Error, ErrorKind, State, Value};

/// The names of all methods, including the two that the engine gives to `loop`.
pub(super) const NAMES: [&str; 19] = [
    "capitalize",
    "changed",
    "cycle",
    "endswith",
    "get",
    "items",
    "join",
    "keys",
    "lower",
    "lstrip",
    "replace",
    "rstrip",
    "split",
    "splitlines",
    "startswith",
    "strip",
    "title",
    "upper",
    "values",
];

pub(super) fn call(
    state: &mut State,
    value: &Value,
    name: &str,
    arguments: &[Value],
) -> Result<Value, Error> {
    match (value.kind(), value.as_str()) {
        (ValueKind::Map, _) => call_on_map(state, value, name, arguments),
        (ValueKind::String, Some(text)) => call_on_text(state, text, name, arguments),
        _ => Err(ErrorKind::UnknownMethod.into()),
    }
}

fn call_on_map(state: &mut State, map: &Value, name: &str, arguments: &[Value]) -> Result<Value, Error> {
    if !matches!(name, "get" | "items" | "keys" | "values") {
        return Err(ErrorKind::UnknownMethod.into());
    }
    // A macro that the template has stored under this name takes precedence. Other fields cannot be called.
    if let Ok(output) = map.get_attr(name)?.call(state, arguments) {
        return Ok(output);
    }
    if name == "get" {
        let (key, default): (&Value, &[Value]) = from_args(arguments)?;
        require_defined(state, key)?;
        let default = match default {
            [] => Value::from(()),
            [default] => default.clone(),
            _ => return Err(ErrorKind::TooManyArguments.into()),
        };
        let found = map.get_item(key)?;
        return Ok(if found.is_undefined() { default } else { found });
    }
    let () = from_args(arguments)?;
    match name {
        "keys" => Ok(map.try_iter()?.collect()),
        "values" => map.try_iter()?.map(|key| map.get_item(&key)).collect(),
        _ => state.apply_filter("items", std::slice::from_ref(map)),
    }
}

fn call_on_text(state: &mut State, text: &str, name: &str, arguments: &[Value]) -> Result<Value, Error> {
    arguments.iter().try_for_each(|argument| require_defined(state, argument))?;
    let mut apply = |filter| state.apply_filter(filter, &[&[Value::from(text)], arguments].concat());
    match name {
        "capitalize" | "lower" | "replace" | "split" | "title" | "upper" => apply(name),
        "splitlines" => apply("lines"),
        "join" => {
            let (items,): (&Value,) = from_args(arguments)?;
            state.apply_filter("join", &[items.clone(), text.into()])
        }
        "strip" | "lstrip" | "rstrip" => {
            let (characters,): (Option<&str>,) = from_args(arguments)?;
            let is_stripped = |character: char| match characters {
                Some(characters) => characters.contains(character),
                None => character.is_whitespace(),
            };
            Ok(Value::from(match name {
                "lstrip" => text.trim_start_matches(is_stripped),
                "rstrip" => text.trim_end_matches(is_stripped),
                _ => text.trim_matches(is_stripped),
            }))
        }
        "startswith" => any_text(arguments, |prefix| text.starts_with(prefix)),
        "endswith" => any_text(arguments, |suffix| text.ends_with(suffix)),
        _ => Err(ErrorKind::UnknownMethod.into()),
    }
}

/// Returns `true` if the only argument, which is a string or a list of strings, has one that matches.
fn any_text(arguments: &[Value], is_match: impl Fn(&str) -> bool) -> Result<Value, Error> {
    let (argument,): (&Value,) = from_args(arguments)?;
    if let Some(text) = argument.as_str() {
        return Ok(is_match(text).into());
    }
    for item in argument.try_iter()? {
        let text =
            item.as_str().ok_or_else(|| Error::new(ErrorKind::InvalidOperation, "expected a string"))?;
        if is_match(text) {
            return Ok(true.into());
        }
    }
    Ok(false.into())
}
