//! The parameters in a request's query string.

use super::error::Error;
use axum::extract::Query;
use axum::http::Uri;

/// Maximum number of parameters. It exceeds the 128 labels and 32 node tags that a filter can match.
const PARAMS_MAX: usize = 256;

/// Not `Debug`, because a parameter can be a token.
pub(super) struct Params(Vec<(String, String)>);

impl Params {
    pub(super) fn parse(uri: &Uri) -> Result<Self, Error> {
        let parameters = uri.query().unwrap_or_default().split('&');
        if parameters.filter(|parameter| !parameter.is_empty()).count() > PARAMS_MAX {
            let text = format!("a request can have at most {PARAMS_MAX} parameters; remove repeated ones");
            return Err(Error::invalid(text));
        }
        let Query(pairs) =
            Query::try_from_uri(uri).map_err(|_| Error::invalid("the query string is malformed"))?;
        Ok(Self(pairs))
    }

    /// Returns `true` if the parameter is present. As in Consul, even `recurse=false` enables recursion.
    pub(super) fn has(&self, name: &str) -> bool {
        self.0.iter().any(|(given, _)| given == name)
    }

    /// Returns the non-empty values of a parameter.
    pub(super) fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let values = self.0.iter().filter(move |(given, value)| given == name && !value.is_empty());
        values.map(|(_, value)| value.as_str())
    }

    /// Returns the first non-empty value of a parameter.
    pub(super) fn get<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        self.all(name).next()
    }

    /// Returns the value of a boolean parameter, or `None` if it is absent or empty.
    pub(super) fn boolean(&self, name: &str) -> Result<Option<bool>, Error> {
        let parse = |text: &str| {
            let invalid = || Error::invalid(format!("invalid value '{text}' for {name}; use true or false"));
            parse_boolean(text).ok_or_else(invalid)
        };
        self.get(name).map(parse).transpose()
    }
}

/// Parses a boolean in any spelling that Consul accepts.
pub(super) fn parse_boolean(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "t" | "1" => Some(true),
        "false" | "f" | "0" => Some(false),
        _ => None,
    }
}
