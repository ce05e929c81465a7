//! Parses and formats Live's URL query, which stores the observed node, the view, the tracked key and the
//! selected member.

use crate::lab::model::view_kind::ViewKind;
use crate::route::{decode, encode, value};
use rumormill_core::NodeId;

/// The state of Live that is stored in the URL.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Link {
    /// The observed node's address, not yet validated, or `None` if the URL names no node.
    pub node: Option<String>,
    /// The selected view. The ring view is the default, and is omitted from the URL.
    pub shown: ViewKind,
    /// The tracked key. The diagram shows which members have it.
    pub key: Option<String>,
    pub selected: Option<NodeId>,
}

impl Link {
    /// Parses a URL query, ignoring invalid parameters.
    pub fn parse(query: &str) -> Self {
        let value = |name| value(query, name).filter(|value| !value.is_empty()).map(decode);
        let shown = value("view").and_then(|view| ViewKind::parse(&view));
        Self {
            node: value("node"),
            shown: shown.filter(ViewKind::is_live).unwrap_or_default(),
            key: value("key"),
            selected: value("sel").and_then(|name| NodeId::new(&name).ok()),
        }
    }
}

/// Formats the link as a URL query.
impl std::fmt::Display for Link {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let view = Some(self.shown).filter(|shown| *shown != ViewKind::Ring).map(ViewKind::as_str);
        let pairs = [
            ("node", self.node.as_deref()),
            ("view", view),
            ("key", self.key.as_deref()),
            ("sel", self.selected.as_ref().map(NodeId::as_str)),
        ];
        let mut between = "";
        for (key, value) in pairs {
            if let Some(value) = value {
                write!(f, "{between}{key}={}", encode(value))?;
                between = "&";
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(query: &str, node: Option<&str>, shown: ViewKind, selected: Option<&str>) {
        let selected = selected.map(|name| NodeId::new(name).expect("a valid name"));
        let expected = Link { node: node.map(str::to_owned), shown, selected, ..Link::default() };
        assert_eq!(Link::parse(query), expected, "{query}");
    }

    #[test]
    fn invalid_parameters_are_ignored() {
        check("", None, ViewKind::Ring, None);
        check("node=", None, ViewKind::Ring, None);
        check("node=ws://h:1/observe", Some("ws://h:1/observe"), ViewKind::Ring, None);
        check("a=b&node=ws%3A%2F%2Fh&view=table", Some("ws://h"), ViewKind::Table, None);
        check("node=100%&view=pie&sel=", Some("100%"), ViewKind::Ring, None);
        check("node=%zz%2&sel=n%2D1", Some("%zz%2"), ViewKind::Ring, Some("n-1"));
    }

    #[test]
    fn link_round_trips_through_its_query() {
        for node in ["ws://127.0.0.1:7700", "wss://[::1]:1/a b?c=d&e#f%", "ä"] {
            let link = Link {
                shown: ViewKind::Matrix,
                key: Some("a/b c&d".to_owned()),
                selected: NodeId::new("n-3").ok(),
                node: Some(node.to_owned()),
            };
            assert_eq!(Link::parse(&link.to_string()), link);
        }
        assert_eq!(Link::parse("node=ws://h:1").to_string(), "node=ws://h:1");
        assert_eq!(Link::parse("").to_string(), "");
    }
}
