//! Reads and writes the URL query parameters that store the chosen visualisation and selection.

use crate::draw::views::ViewKind;
use crate::route;

/// The URL query parameters that store the chosen visualisation and selection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ViewQuery {
    /// `view=`: the visualisation of the cluster, such as the ring or the table.
    pub view_kind: Option<ViewKind>,
    /// `sel=`: the selected node.
    pub selected: Option<u32>,
    /// `write=`: the number of the write whose propagation is highlighted; `None` for the latest write.
    pub write: Option<u64>,
    /// `beliefs=on`: whether nodes are drawn with their status in the selected node's member list.
    pub member_statuses: bool,
}

/// The names of the URL query parameters that `ViewQuery` reads and writes.
const PARTS: [&str; 4] = ["view", "sel", "write", "beliefs"];

/// Returns the value of a parameter, without punctuation that was copied from the sentence around the link.
pub(crate) fn link_value<'a>(query: &'a str, name: &str) -> Option<&'a str> {
    route::value(query, name).map(route::without_punctuation)
}

impl ViewQuery {
    /// Parses a query, ignoring invalid values.
    pub fn parse(query: &str) -> Self {
        let value = |name| link_value(query, name);
        Self {
            view_kind: value("view").and_then(ViewKind::parse),
            selected: value("sel").and_then(|node| node.parse().ok()),
            write: value("write").and_then(|number| number.parse().ok()),
            member_statuses: value("beliefs") == Some("on"),
        }
    }

    /// Returns `query` with its visualisation and selection parameters replaced by these values.
    pub fn write(&self, query: &str) -> String {
        let mut parts: Vec<String> =
            route::partition(query, &PARTS).1.into_iter().map(str::to_owned).collect();
        if let Some(view_kind) = self.view_kind.filter(|view_kind| *view_kind != ViewKind::Ring) {
            parts.push(["view=", view_kind.as_str()].concat());
        }
        if let Some(node) = self.selected {
            parts.push(["sel=", &node.to_string()].concat());
        }
        if let Some(number) = self.write {
            parts.push(["write=", &number.to_string()].concat());
        }
        if self.member_statuses {
            parts.push("beliefs=on".to_owned());
        }
        parts.join("&")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unrelated_query_parameters_are_preserved() {
        let view_query =
            ViewQuery { view_kind: Some(ViewKind::Grid), selected: Some(12), ..ViewQuery::default() };
        assert_eq!(view_query.write("run=abc&view=tree&sel=3"), "run=abc&view=grid&sel=12");
        assert_eq!(ViewQuery::parse("run=abc&view=grid&sel=12"), view_query);
        assert_eq!(ViewQuery::parse("view=grid&sel=12."), view_query);
        let ring = ViewQuery { view_kind: Some(ViewKind::Ring), ..ViewQuery::default() };
        assert_eq!(ring.write("view=grid&write=3&beliefs=on"), "");
        assert_eq!(ViewQuery::parse("view=globe&sel=many"), ViewQuery::default());
        assert_eq!(ViewQuery::parse(""), ViewQuery::default());
        let all = ViewQuery {
            view_kind: Some(ViewKind::Matrix),
            selected: Some(1),
            write: Some(3),
            member_statuses: true,
        };
        let query = "run=abc&view=matrix&sel=1&write=3&beliefs=on";
        assert_eq!((all.write("run=abc"), ViewQuery::parse(query)), (query.to_owned(), all));
    }
}
