//! Parses and formats routes. A route is a URL hash with a section and a section-specific query, such as `#/lab`
//! or `#/live?node=ws://…`.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The characters that are escaped in a query value. The punctuation of an address stays readable.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'~')
    .remove(b':')
    .remove(b'/')
    .remove(b'[')
    .remove(b']');

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Section {
    /// The first screen on a static host.
    Start,
    /// The section that shows a cluster of real nodes.
    Live,
    /// The article on gossip.
    Learn,
    /// The section that simulates a cluster in the browser.
    Lab,
    /// The section that charts many simulated runs against a setting.
    Experiments,
    Replay,
}

impl Section {
    /// All sections, in display order.
    pub const ALL: [Self; 6] =
        [Self::Start, Self::Live, Self::Learn, Self::Lab, Self::Experiments, Self::Replay];

    /// Returns the name that identifies this dashboard section in URLs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Learn => "learn",
            Self::Lab => "lab",
            Self::Experiments => "experiments",
            Self::Live => "live",
            Self::Replay => "replay",
            Self::Start => "start",
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Learn => "Learn",
            Self::Lab => "Simulator",
            Self::Experiments => "Experiments",
            Self::Live => "Live",
            Self::Replay => "Replay",
            Self::Start => "Start",
        }
    }
}

/// A location in the dashboard: a top-level section and its URL query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    pub section: Section,
    /// The part of the URL hash after `?`, which the dashboard section interprets. If it is empty, the
    /// section keeps its current state.
    pub query: String,
}

impl Route {
    /// Parses a URL hash, with or without `#`. Returns `None` if it does not name a section.
    pub fn parse(hash: &str) -> Option<Self> {
        let hash = hash.strip_prefix('#').unwrap_or(hash);
        let (path, query) = hash.split_once('?').unwrap_or((hash, ""));
        let name = path.strip_prefix('/')?;
        if let Some(route) = Self::parse_released(name, query) {
            return Some(route);
        }
        let section = Section::ALL.into_iter().find(|section| section.as_str() == name)?;
        Some(Self::to(section, query))
    }

    /// Translates the links of 0.6.0 to the cards and to the steps of its lesson, and those of 0.7.0 to Compare.
    fn parse_released(name: &str, query: &str) -> Option<Self> {
        if name == "cards" {
            return Some(Self::to(Section::Learn, query));
        }
        if name == "compare" {
            let query = if value(query, "setup").is_some() { query } else { "question=strategy" };
            return Some(Self::to(Section::Experiments, query));
        }
        if name != "lab" || value(query, "run").is_some() {
            return None;
        }
        let chapter = match value(query, "story")?.parse::<u8>().ok()? {
            2 => "tree",
            3 | 4 | 8 => "both",
            5..=7 => "configuration",
            _ => "random",
        };
        Some(Self::to(Section::Learn, &format!("section={chapter}")))
    }

    /// Creates a route to `section`.
    pub fn to(section: Section, query: &str) -> Self {
        Self { section, query: query.to_owned() }
    }
}

/// Formats the route as a URL hash, including `#`.
impl fmt::Display for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { section, query } = self;
        let mark = if query.is_empty() { "" } else { "?" };
        write!(f, "#/{}{mark}{query}", section.as_str())
    }
}

/// Returns the first value of the parameter `name`, without decoding it.
pub fn value<'a>(query: &'a str, name: &str) -> Option<&'a str> {
    query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
}

/// Removes the punctuation that was copied from the sentence around a link.
pub fn without_punctuation(text: &str) -> &str {
    text.trim_end_matches(['.', ',', ';', ':', '!', '?', ')', ']'])
}

/// Splits a query into the parameters listed in `names` and the rest.
pub fn partition<'a>(query: &'a str, names: &[&str]) -> (Vec<&'a str>, Vec<&'a str>) {
    let pairs = query.split('&').filter(|pair| !pair.is_empty());
    pairs.partition(|pair| names.iter().any(|name| value(pair, name).is_some()))
}

/// Percent-encodes a query value, leaving `:` and `/` readable.
pub fn encode(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).collect()
}

/// Reverses [`encode`]. A `%` that does not start an escape is kept.
pub fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hash_without_known_place_is_rejected() {
        for nowhere in ["", "#", "#/nowhere", "#lab"] {
            assert_eq!(Route::parse(nowhere), None, "{nowhere}");
        }
        for hash in ["#/lab", "/lab", "#/lab?"] {
            assert_eq!(Route::parse(hash), Some(Route::to(Section::Lab, "")), "{hash}");
        }
        assert_eq!(Route::parse("#/replay?later=1"), Some(Route::to(Section::Replay, "later=1")));
    }

    #[test]
    fn route_round_trips() {
        for section in Section::ALL {
            for query in ["", "view=grid&sel=3"] {
                let route = Route::to(section, query);
                assert_eq!(Route::parse(&route.to_string()), Some(route));
            }
        }
    }

    #[test]
    fn percent_sign_without_two_hex_digits_is_kept() {
        for text in ["%+5", "%-5", "% 5", "%5", "%zz", "100%"] {
            assert_eq!(decode(text), text);
        }
    }

    #[test]
    fn query_delimiters_are_escaped() {
        for text in ["ws://127.0.0.1:7700", "a b?c=d&e#f%", "ä", "100%", "%zz%2"] {
            let encoded = encode(text);
            assert!(!encoded.contains(['&', '#', ' ']), "{encoded}");
            assert_eq!(decode(&encoded), text);
        }
        assert_eq!(encode("ws://[::1]:1/a"), "ws://[::1]:1/a");
    }
}
