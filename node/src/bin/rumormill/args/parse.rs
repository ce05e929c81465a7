//! Lenient parsers for values from command-line flags and environment variables.
//!
//! Compose files, `--env-file` and shells can leave whitespace and quotes around a value, and booleans have
//! many spellings. These parsers accept all such forms.

use crate::os::command_line;
use clap::builder::{OsStringValueParser, TypedValueParser};
use rumormill_core::Service;
use rumormill_node::cluster;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::str::FromStr;

/// Strips surrounding whitespace and one pair of matching quotes.
pub(crate) fn trim_and_unquote(text: &str) -> &str {
    let text = text.trim();
    let within = |quote| text.strip_prefix(quote)?.strip_suffix(quote);
    within('"').or_else(|| within('\'')).map_or(text, str::trim)
}

/// [`trim_and_unquote`] as a clap value parser, for flags that can also be set by an environment variable.
pub(crate) fn unquoted_text(text: &str) -> Result<String, std::convert::Infallible> {
    Ok(trim_and_unquote(text).to_owned())
}

/// Parses a keyword, ignoring case and surrounding whitespace and quotes.
pub(crate) fn case_insensitive_keyword<T: FromStr>(text: &str) -> Result<T, T::Err> {
    trim_and_unquote(text).to_lowercase().parse()
}

/// Parses a boolean such as `true`, `yes`, `on` or `1`. An empty string is `false`.
pub(crate) fn boolean(text: &str) -> Result<bool, &'static str> {
    match trim_and_unquote(text).to_lowercase().as_str() {
        "1" | "true" | "yes" | "on" | "y" | "t" => Ok(true),
        "0" | "false" | "no" | "off" | "n" | "f" | "" => Ok(false),
        _ => Err("must be yes or no"),
    }
}

/// Checks that `text` has the form `HOST:PORT`. The host is not validated until the address is used.
pub(crate) fn check_host_and_port(text: &str) -> Result<(), String> {
    match text.rsplit_once(':') {
        Some((host, port)) if !host.is_empty() && port.parse::<u16>().is_ok() => Ok(()),
        _ => Err("expected an address and a port, like 127.0.0.1:7700 or [::1]:7700".to_owned()),
    }
}

/// Parses the host of a service: an IP address or a host name.
pub(crate) fn validated_host(text: &str) -> Result<String, &'static str> {
    let why = "expected an IP address or host name without a scheme or port, such as 10.0.0.9 or db.example";
    cluster::host(text).map(str::to_owned).ok_or(why)
}

/// Validates a service name.
pub(crate) fn validated_service_name(text: &str) -> Result<String, String> {
    match Service::new(text).check() {
        Ok(()) => Ok(text.to_owned()),
        Err(rule) => {
            Err(format!("{rule}; the name and its slash-separated segments must not be empty, '.' or '..'"))
        }
    }
}

/// Splits `text` into a program and its arguments, using shell quoting rules. Rejects pipes, redirections and
/// command lists.
pub(crate) fn split_command_line(text: &str) -> Result<Box<[String]>, &'static str> {
    let words = command_line::split(text).ok_or("the command has an unterminated quote")?;
    if words.iter().any(|word| ["|", "||", "&&", ";", "<", ">"].contains(&word.as_str())) {
        return Err("the command runs without a shell; use sh -c '...' for pipes, redirections and lists");
    }
    if words.is_empty() { Err("the command is empty") } else { expand_home_in_words(&words) }
}

/// Expands a leading `~/` in each argument to the home directory.
pub(crate) fn expand_home_in_words(words: &[String]) -> Result<Box<[String]>, &'static str> {
    let fill = |word: &String| match word.strip_prefix("~/") {
        Some(below) => Some(format!("{}/{below}", std::env::home_dir()?.to_str()?)),
        None => Some(word.clone()),
    };
    words
        .iter()
        .map(fill)
        .collect::<Option<_>>()
        .ok_or("cannot expand '~': the home directory is unknown; use an absolute path")
}

/// Parses a path and expands a leading `~`. Shells do not expand `~` after `=`, in quotes or in files. A path
/// that starts with `$` is rejected as an unexpanded environment variable.
pub(crate) fn path_with_home_expanded(given: &OsStr) -> Result<PathBuf, String> {
    // An existing path is used verbatim, because its name may really start with `~` or `$`.
    if Path::new(given).exists() {
        return Ok(given.into());
    }
    if given.is_empty() {
        return Err("the path is empty; omit it or specify a file or directory".to_owned());
    }
    let path = Path::new(given.to_str().map_or(given, |text| OsStr::new(trim_and_unquote(text))));
    if path.as_os_str().as_encoded_bytes().starts_with(b"$") {
        return Err(format!(
            "environment variables are not expanded in '{}'; use the full path",
            path.display()
        ));
    }
    match (path.strip_prefix("~"), std::env::home_dir()) {
        (Err(_), _) => Ok(path.into()),
        (Ok(below), Some(home)) => Ok(home.join(below)),
        (Ok(_), None) => Err(format!(
            "cannot expand '{}': the home directory is unknown; use an absolute path",
            path.display()
        )),
    }
}

/// Returns a clap value parser for a file or directory path.
pub(crate) fn path_value_parser() -> impl TypedValueParser<Value = PathBuf> {
    OsStringValueParser::new().try_map(|given| path_with_home_expanded(&given))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_ignore_whitespace_quotes_and_case() {
        for yes in ["1", "true", "TRUE", " yes ", "\"on\"", "'Y'", "\" true \""] {
            assert_eq!(boolean(yes), Ok(true), "{yes}");
        }
        for no in ["0", "False", "no", "off", "\"\"", ""] {
            assert_eq!(boolean(no), Ok(false), "{no}");
        }
        assert!(boolean("maybe").is_err());
        assert_eq!(
            (trim_and_unquote("\""), trim_and_unquote("'a\""), trim_and_unquote(" a b ")),
            ("\"", "'a\"", "a b")
        );
    }

    #[test]
    fn path_expands_tilde_and_rejects_variables() {
        let read = |text: &str| path_with_home_expanded(OsStr::new(text));
        let home = std::env::home_dir().expect("home directory");
        assert_eq!(read("~/none/x"), Ok(home.join("none/x")));
        assert_eq!(read(" \"none/x\" "), Ok("none/x".into()));
        assert_eq!(read("~none/x"), Ok("~none/x".into()), "`~user` is not expanded");
        assert!(
            read("$HOME/none").expect_err("unexpanded variable").contains("not expanded in '$HOME/none'")
        );
        #[cfg(unix)]
        {
            let odd: &OsStr = std::os::unix::ffi::OsStrExt::from_bytes(b"none/\xE9");
            assert_eq!(path_with_home_expanded(odd), Ok(odd.into()));
        }
    }
}
