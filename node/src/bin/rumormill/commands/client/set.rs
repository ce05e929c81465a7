//! `rumormill set`.

use crate::args::SetArgs;
use crate::support::connect::{Method, client, explain_client_error, plain_text, print_json};
use crate::support::exit::ExitError;
use crate::support::input::{self, follows_separator};
use crate::support::output::print;
use rumormill_api::exact::{Json, SetBody};
use rumormill_node::client::key_path;
use serde_json::Value;
use serde_json::value::to_raw_value;
use std::collections::BTreeMap;
use std::io::{IsTerminal, stderr};
use std::path::Path;

/// The origin of the value.
#[derive(Clone, Copy)]
enum Source<'a> {
    Argument(&'a str),
    /// A file, or stdin if the path is `-`. Its content may be secret, so it is never printed.
    File(&'a Path),
}

struct NewValue {
    json: Json,
    size_bytes: usize,
    /// Whether the value is a string that contains another type of JSON.
    looks_typed: bool,
}

pub(super) async fn run(args: &SetArgs) -> anyhow::Result<()> {
    let SetArgs { key, target, .. } = args;
    let source = Source::of(args)?;
    let value = if args.bytes { source.read_bytes()? } else { source.read_text(args.value_json)? };
    let mut body = SetBody::new(value.json);
    body.ttl_ms = args.ttl_ms;
    body.binary = args.bytes;
    let path = format!("keys/{}", key_path(key));
    let mut entry: BTreeMap<String, Json> =
        client(target)?.send(Method::PUT, &path, Some(&body)).await.map_err(explain_client_error)?;
    if value.looks_typed && stderr().is_terminal() {
        eprintln!(
            "note: the value was stored as a string; use --value-json to store a boolean, a number or other JSON"
        );
    }
    if matches!(source, Source::File(_)) {
        entry.remove("value");
        entry.insert("size_bytes".to_owned(), Json(to_raw_value(&value.size_bytes)?));
    }
    match entry.get("value") {
        _ if target.json => print_json(&entry),
        Some(stored) if !args.bytes => print(&format!("{key} = {}\n", plain_text(stored))),
        _ => print(&format!("{key} = {} bytes\n", value.size_bytes)),
    }
}

impl<'a> Source<'a> {
    fn of(args: &'a SetArgs) -> anyhow::Result<Self> {
        match args.value.as_deref() {
            None => Ok(Self::File(args.file.as_deref().expect("clap requires a value or a file"))),
            Some(value) if follows_separator(value) => Ok(Self::Argument(value)),
            Some("-") => Ok(Self::File(Path::new("-"))),
            Some(value) => {
                require_intended_value(value)?;
                Ok(Self::Argument(value))
            }
        }
    }

    fn read_bytes(self) -> anyhow::Result<NewValue> {
        let bytes = match self {
            Self::Argument(text) => text.as_bytes().to_vec(),
            Self::File(path) => input::read_binary_value(path).map_err(ExitError::usage)?,
        };
        Ok(NewValue { json: Json(to_raw_value(&bytes)?), size_bytes: bytes.len(), looks_typed: false })
    }

    fn read_text(self, is_json: bool) -> anyhow::Result<NewValue> {
        let text = match self {
            Self::Argument(text) => text.to_owned(),
            Self::File(path) => input::read_value(path).map_err(ExitError::usage)?,
        };
        let size_bytes = text.len();
        if !is_json {
            let looks_typed = serde_json::from_str::<Value>(&text).is_ok_and(|parsed| !parsed.is_string());
            return Ok(NewValue { json: Json(to_raw_value(&text)?), size_bytes, looks_typed });
        }
        let json = serde_json::from_str(&text).map_err(|error| {
            ExitError::usage(format!("the value is not JSON ({error}); omit --value-json to store a string"))
        })?;
        Ok(NewValue { json, size_bytes, looks_typed: false })
    }
}

/// Fails if a value is more likely a misspelt option, or a file as `rollout start` takes it.
fn require_intended_value(value: &str) -> anyhow::Result<()> {
    // PEM text starts with five hyphens.
    let option_name = value.strip_prefix("--").or(value.strip_prefix('-'));
    if option_name.is_some_and(|name| name.starts_with(char::is_alphabetic)) {
        let name = value.split('=').next().unwrap_or(value);
        return Err(ExitError::usage(format!(
            "'{name}' is not an option of `set`, so nothing was written; see `rumormill set --help`, or put -- before a value \
             that starts with a hyphen"
        )));
    }
    if let Some(name) = value.strip_prefix('@')
        && std::fs::metadata(name).is_ok_and(|metadata| !metadata.is_dir())
    {
        return Err(ExitError::usage(format!(
            "'{value}' names a file, so nothing was written; pass --file to store its content, or put -- before the value to \
             store that text"
        )));
    }
    Ok(())
}
