//! The view in the page's address. Pure.

pub use crate::draw::views::ViewKind;
use crate::route;

/// What of the view stands in the query of the page's address. Other parts of the query are left as they are.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ViewQuery {
    /// `view=`
    pub view_kind: Option<ViewKind>,
    /// `sel=`: the selected node.
    pub selected: Option<u32>,
    /// `write=`: the number of the write by which nodes are coloured; the latest, if none.
    pub write: Option<u64>,
    /// `beliefs=on`: are nodes coloured by what the selected one believes?
    pub beliefs: bool,
    /// `story=`: the step of the story, which says all of the above by itself.
    pub story: Option<u8>,
}

/// The names of its parts.
const PARTS: [&str; 5] = ["view", "sel", "write", "beliefs", "story"];

impl ViewQuery {
    /// Reads it; what cannot be read counts as not said.
    pub fn parse(query: &str) -> Self {
        let value = |name| route::value(query, name);
        Self {
            view_kind: value("view").and_then(ViewKind::parse),
            selected: value("sel").and_then(|node| node.parse().ok()),
            write: value("write").and_then(|number| number.parse().ok()),
            beliefs: value("beliefs") == Some("on"),
            story: value("story").and_then(|step| step.parse().ok()),
        }
    }

    /// Writes it into a query, in place of what stood there.
    pub fn write(&self, query: &str) -> String {
        if let Some(step) = self.story {
            return format!("story={step}");
        }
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
        if self.beliefs {
            parts.push("beliefs=on".to_owned());
        }
        parts.join("&")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_keeps_what_is_not_the_sights() {
        let view_query =
            ViewQuery { view_kind: Some(ViewKind::Grid), selected: Some(12), ..ViewQuery::default() };
        assert_eq!(view_query.write("run=abc&view=tree&sel=3"), "run=abc&view=grid&sel=12");
        assert_eq!(ViewQuery::parse("run=abc&view=grid&sel=12"), view_query);
        let ring = ViewQuery { view_kind: Some(ViewKind::Ring), ..ViewQuery::default() };
        assert_eq!(ring.write("view=grid&write=3&beliefs=on"), "");
        assert_eq!(ViewQuery::parse("view=globe&sel=many"), ViewQuery::default());
        assert_eq!(ViewQuery::parse(""), ViewQuery::default());
        let all = ViewQuery {
            view_kind: Some(ViewKind::Matrix),
            selected: Some(1),
            write: Some(3),
            beliefs: true,
            story: None,
        };
        let query = "run=abc&view=matrix&sel=1&write=3&beliefs=on";
        assert_eq!((all.write("run=abc"), ViewQuery::parse(query)), (query.to_owned(), all));
    }
}
