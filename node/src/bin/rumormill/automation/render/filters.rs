//! Converts template values to text. The built-in filters are wrapped, so that none of them drops a missing key.

use super::number::LongNumber;
use crate::support::input::decode_base64;
use minijinja::value::{Kwargs, Rest, StringInput, ValueKind, ValueOrKwargs};
use minijinja::{Environment, Error, ErrorKind, State, Value, escape_formatter, filters};
use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;

/// Filters that convert their whole input to text. A missing key is an error even inside a list or a map.
const TEXT: [&str; 17] = [
    "capitalize",
    "e",
    "escape",
    "format",
    "indent",
    "join",
    "lines",
    "lower",
    "pprint",
    "replace",
    "safe",
    "split",
    "string",
    "title",
    "trim",
    "upper",
    "urlencode",
];

/// Filters that reduce a list to one value, which would be wrong without one of its items.
const AGGREGATE: [&str; 3] = ["max", "min", "sum"];

/// Filters that calculate with a number, and so round a [`LongNumber`] to a float.
const NUMERIC: [&str; 4] = ["abs", "float", "int", "round"];

/// Filters that rearrange a collection. It may contain missing keys, which `select` or `default` can still remove.
const COLLECTION: [&str; 9] =
    ["batch", "chain", "dictsort", "groupby", "reverse", "slice", "sort", "unique", "zip"];

/// An environment with the original filters.
static BUILT_IN: LazyLock<Environment<'static>> = LazyLock::new(Environment::new);

/// A prefix that marks a [`LongNumber`] while it is serialised as a string. It is random, so no stored string has it.
static MARK: LazyLock<String> = LazyLock::new(|| format!("long{:016x}", RandomState::new().hash_one(())));

pub(super) fn add_to_environment(environment: &mut Environment<'_>) {
    // Print values as JSON instead of Python-style (`True`, `None`).
    environment.set_formatter(|out, state, value| match as_json(value)? {
        Some(json) => Ok(out.write_str(&json)?),
        None => escape_formatter(out, state, value),
    });
    environment.add_filter("tojson", |value: &Value, indent: Option<Value>, options: Kwargs| {
        let json = filters::tojson(&mark_long_numbers(value)?, indent, options)?;
        Ok::<_, Error>(Value::from_safe_string(unmark_long_numbers(&json.to_string())))
    });
    environment.add_filter("shellquote", |state: &State, value: &Value| {
        require_defined(state, value)?;
        shell_quote(&as_json(value)?.unwrap_or_else(|| value.to_string()))
    });
    environment.add_filter("b64decode", |state: &State, value: &Value| {
        require_defined(state, value)?;
        let invalid = |reason| Error::new(ErrorKind::InvalidOperation, format!("b64decode: {reason}"));
        let bytes =
            value.as_str().and_then(decode_base64).ok_or_else(|| invalid("the value is not Base64"))?;
        String::from_utf8(bytes).map_err(|_| invalid("the result is not UTF-8"))
    });
    for name in [&TEXT[..], &AGGREGATE, &NUMERIC, &COLLECTION].concat() {
        environment.add_filter(name, move |state: &State, arguments: Rest<ValueOrKwargs>| {
            apply_checked_filter(name, state, arguments.into_values())
        });
    }
}

/// Returns the meaning of the usual words for a boolean, or `None` for other text.
pub(super) fn parse_boolean(text: &str) -> Option<bool> {
    match text.trim().to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" | "1" => Some(true),
        "false" | "no" | "off" | "0" | "" => Some(false),
        _ => None,
    }
}

/// Applies the built-in filter `name` after checking its arguments, the first of which is its input.
fn apply_checked_filter(name: &str, state: &State, mut arguments: Vec<Value>) -> Result<Value, Error> {
    let mut built_in = BUILT_IN.empty_state();
    if name == "join" {
        map_join_attribute(&mut built_in, &mut arguments)?;
    }
    for argument in &mut arguments {
        if TEXT.contains(&name) || AGGREGATE.contains(&name) || argument.is_kwargs() {
            require_deeply_defined(state, argument)?;
        } else {
            require_defined(state, argument)?;
        }
        if NUMERIC.contains(&name)
            && let Some(long) = argument.downcast_object::<LongNumber>()
        {
            *argument = match long.exact_text.as_deref().and_then(integer_part) {
                Some(integer) if name == "int" => integer.into(),
                _ => long.nearest_float.into(),
            };
        }
    }
    // The built-in filter would convert decimal text to a float first.
    if name == "int"
        && let Some(argument) = arguments.first_mut()
        && let Some(integer) =
            argument.as_str().filter(|text| text.parse::<f64>().is_ok()).and_then(integer_part)
    {
        *argument = integer.into();
    }
    // The built-in filter would return the nearest integer that fits.
    let is_too_large = |value: &Value| {
        !value.is_integer() && f64::try_from(value.clone()).is_ok_and(|float| float.abs() >= i128::MAX as f64)
    };
    if name == "int" && arguments.first().is_some_and(is_too_large) {
        return Err(Error::new(
            ErrorKind::InvalidOperation,
            "the number does not fit in 128 bits; omit `| int`",
        ));
    }
    built_in.apply_filter(name, &arguments)
}

/// Returns the digits before the decimal point, if the number has no exponent and they fit in 128 bits.
fn integer_part(number: &str) -> Option<i128> {
    number.split_once('.').filter(|(_, fraction)| !fraction.contains(['e', 'E']))?.0.parse().ok()
}

/// Rewrites the arguments of `join(separator, attribute)` to those of `map(attribute=…) | join(separator)`.
fn map_join_attribute(state: &mut State, arguments: &mut Vec<Value>) -> Result<(), Error> {
    let mut attribute = None;
    if let Some(options) = arguments.pop_if(|last| last.is_kwargs()) {
        let options = Kwargs::try_from(options)?;
        let all = options.args().map(|name| Ok((name, options.peek::<Value>(name)?)));
        let mut all = all.collect::<Result<Vec<_>, Error>>()?;
        attribute = all.extract_if(.., |(name, _)| *name == "attribute").next().map(|(_, value)| value);
        arguments.push(Kwargs::from_iter(all).into());
    }
    if arguments.get(2).is_some_and(|third| !third.is_kwargs()) {
        attribute = Some(arguments.remove(2));
    }
    if let Some(attribute) = attribute.filter(|value| !value.is_none()) {
        let options = Kwargs::from_iter([("attribute", attribute)]);
        if !arguments[0].is_undefined() {
            arguments[0] = state.apply_filter("map", &[arguments[0].clone(), options.into()])?;
        }
    }
    Ok(())
}

/// Rejects an undefined value, except for the result of an inline `if` without `else`, which is meant to be empty.
pub(super) fn require_defined(state: &State, value: &Value) -> Result<(), Error> {
    if value.is_undefined() { StringInput::new(state, value).map(drop) } else { Ok(()) }
}

/// Like [`require_defined`], but also checks the contents of lists and maps.
fn require_deeply_defined(state: &State, value: &Value) -> Result<(), Error> {
    match value.kind() {
        ValueKind::Seq | ValueKind::Iterable => {
            value.try_iter()?.try_for_each(|item| require_deeply_defined(state, &item))
        }
        ValueKind::Map => value.try_iter()?.try_for_each(|key| {
            require_deeply_defined(state, &key)?;
            require_deeply_defined(state, &value.get_item(&key)?)
        }),
        _ => require_defined(state, value),
    }
}

/// Returns the JSON text of a value that prints as JSON, or `None` for other values, such as strings.
fn as_json(value: &Value) -> Result<Option<String>, Error> {
    use ValueKind::{Bool, Iterable, Map, Plain, Seq};
    if value.downcast_object_ref::<LongNumber>().is_some()
        || !(value.is_none() || matches!(value.kind(), Bool | Iterable | Map | Plain | Seq))
    {
        return Ok(None);
    }
    Ok(serde_json::to_string(&mark_long_numbers(value)?).ok().map(|json| unmark_long_numbers(&json)))
}

/// Prepares a value for serialisation by replacing each [`LongNumber`] with a marked string.
///
/// Rejects values that JSON would misrepresent: an undefined value would become `null`, and a function would become
/// its Rust name.
fn mark_long_numbers(value: &Value) -> Result<Value, Error> {
    match value.kind() {
        ValueKind::Undefined => Err(ErrorKind::UndefinedError.into()),
        ValueKind::Plain => match value.downcast_object_ref::<LongNumber>() {
            Some(LongNumber { exact_text: Some(text), .. }) => Ok(format!("{}{text}", *MARK).into()),
            Some(LongNumber { nearest_float, .. }) => Ok((*nearest_float).into()),
            None => Err(Error::new(
                ErrorKind::InvalidOperation,
                "cannot print a function; add parentheses to call it",
            )),
        },
        ValueKind::Seq | ValueKind::Iterable => value
            .try_iter()?
            .map(|item| mark_long_numbers(&item))
            .collect::<Result<Vec<_>, _>>()
            .map(Value::from),
        ValueKind::Map => {
            let pairs = value.try_iter()?.map(|key| {
                Ok((
                    mark_long_numbers(&key).map(|_| key.clone())?,
                    mark_long_numbers(&value.get_item(&key)?)?,
                ))
            });
            pairs.collect::<Result<Vec<_>, Error>>().map(Value::from_pairs)
        }
        _ => Ok(value.clone()),
    }
}

/// Replaces the marked strings in `json` with the numbers that they contain.
fn unmark_long_numbers(json: &str) -> String {
    let start = format!("\"{}", *MARK);
    let mut parts = json.split(&start);
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| text + &part.replacen('"', "", 1))
}

/// Quotes `text` as one word. Parsers of environment files cannot join quoted parts as a shell does, so the result
/// has a single pair of quotes.
fn shell_quote(text: &str) -> Result<String, Error> {
    if text.contains('\0') {
        return Err(Error::new(ErrorKind::InvalidOperation, "a shell word cannot contain a NUL character"));
    }
    if !text.contains('\'') {
        return Ok(format!("'{text}'"));
    }
    let escaped =
        ['\\', '"', '$', '`'].iter().fold(text.to_owned(), |text, c| text.replace(*c, &format!("\\{c}")));
    Ok(format!("\"{escaped}\""))
}
