//! The ways of looking at the cluster, and what of them stands in the page's address. Pure.

/// How the cluster is looked at.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ViewKind {
    /// Nodes on a ring, in the order of their names.
    #[default]
    Ring,
    /// Nodes by their depth in the strategy's own tree: to whom each sends what is new.
    Tree,
    /// Nodes by the way that the write took: from whom each learned it.
    Way,
    /// Nodes in rows, for many of them.
    Grid,
    /// Who holds whom for what.
    Matrix,
    /// A line for each node, time to the right, a slanted line for each message.
    SpaceTime,
    /// The table, which holds everything that the others show.
    Table,
    /// Who has which of the latest writes. In the Lab only: members do not tell.
    Writes,
    /// Nodes in a group for each zone.
    Zones,
}

/// What a view is made of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    /// Nodes have places of their own, so that a line can be drawn between them.
    Places,
    Lanes,
    Matrix,
    Table,
}

/// Each view with its word in addresses, its title, its form, and whether Live has it; in the order of [`ViewKind`], which is
/// that of their keys from `1` on.
const VIEWS: &[(ViewKind, &str, &str, Form, bool)] = &[
    (ViewKind::Ring, "ring", "Ring", Form::Places, true),
    (ViewKind::Tree, "tree", "Tree", Form::Places, true),
    (ViewKind::Way, "way", "Way of the write", Form::Places, true),
    (ViewKind::Grid, "grid", "Grid", Form::Places, true),
    (ViewKind::Matrix, "matrix", "Who knows whom", Form::Matrix, true),
    (ViewKind::SpaceTime, "space-time", "Space-time", Form::Lanes, true),
    (ViewKind::Table, "table", "Table", Form::Table, true),
    (ViewKind::Writes, "writes", "Who has what", Form::Matrix, false),
    (ViewKind::Zones, "zones", "Zones", Form::Places, true),
];

impl ViewKind {
    /// All, in the order of their keys.
    pub fn all() -> impl Iterator<Item = Self> {
        VIEWS.iter().map(|view| view.0)
    }

    /// The word for it.
    pub fn as_str(self) -> &'static str {
        VIEWS[self as usize].1
    }

    /// What the user calls it.
    pub fn title(self) -> &'static str {
        VIEWS[self as usize].2
    }

    fn form(self) -> Form {
        VIEWS[self as usize].3
    }

    /// Can Live show it?
    pub fn is_live(&self) -> bool {
        VIEWS[*self as usize].4
    }

    /// The view for a word.
    pub fn parse(word: &str) -> Option<Self> {
        Self::all().find(|view_kind| view_kind.as_str() == word)
    }

    /// The view for a key.
    pub fn of_key(key: &str) -> Option<Self> {
        Self::all().nth(key.parse::<usize>().ok()?.checked_sub(1)?)
    }

    /// Is it drawn, rather than written into a table? The matrix of the Lab is drawn, that of Live is a table.
    pub fn is_drawn(self) -> bool {
        matches!(self.form(), Form::Places | Form::Lanes)
    }

    /// Do the nodes have places of their own in it?
    pub fn has_places(self) -> bool {
        self.form() == Form::Places
    }

    /// Does it compare all with all?
    pub fn is_matrix(self) -> bool {
        self.form() == Form::Matrix
    }
}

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
        let value = |name: &str| {
            query.split('&').find_map(|pair| pair.strip_prefix(name).and_then(|rest| rest.strip_prefix('=')))
        };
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
        let is_other = |pair: &&str| {
            let name = pair.split_once('=').map_or(*pair, |(name, _)| name);
            !pair.is_empty() && !PARTS.contains(&name)
        };
        let mut parts: Vec<String> = query.split('&').filter(is_other).map(str::to_owned).collect();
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
    fn words_name_view_kinds() {
        for view_kind in ViewKind::all() {
            assert_eq!(ViewKind::parse(view_kind.as_str()), Some(view_kind));
        }
        assert_eq!(ViewKind::parse("globe"), None);
        assert_eq!(
            ["1", "8", "0", "99", "x"].map(ViewKind::of_key),
            [Some(ViewKind::Ring), Some(ViewKind::Writes), None, None, None]
        );
    }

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
