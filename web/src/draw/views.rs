//! The list of views in which a cluster can be displayed, such as ring, tree or table. To add a view that
//! draws nodes at computed positions ([`Form::Positions`]), add an entry here and a layout function in the
//! `figure` module. The view then appears in the Lab, Replay and Live sections.

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ViewKind {
    /// Nodes on a ring, sorted by name.
    #[default]
    Ring,
    /// Arranges the nodes by their depth in the gossip strategy's broadcast tree.
    Tree,
    /// Arranges the nodes in a tree that shows the path that a write actually took.
    Propagation,
    /// Nodes in rows, for large clusters.
    Grid,
    /// A matrix of the membership status that each node has for every other node.
    Matrix,
    /// A sequence diagram, with a horizontal timeline for each node and a line for each message.
    Sequence,
    /// A table with all data shown by the other views.
    Table,
    /// A matrix of which nodes have which recent writes. It is unavailable for live clusters, whose members
    /// do not report this.
    Writes,
    /// Nodes grouped by zone.
    Zones,
}

#[derive(Clone, Copy, Debug)]
pub enum Form {
    /// The view draws each node at a position that is computed by
    /// [`Figure::new`](super::figure::Figure::new).
    Positions,
    Lanes,
    Matrix,
    Table,
}

struct Entry {
    kind: ViewKind,
    /// The name that identifies the view in URLs.
    url_name: &'static str,
    title: &'static str,
    form: Form,
}

/// All views, in the order of the [`ViewKind`] variants. The shortcut keys `1`, `2` and so on select them in
/// this order.
const VIEWS: &[Entry] = &[
    Entry { kind: ViewKind::Ring, url_name: "ring", title: "Ring", form: Form::Positions },
    Entry { kind: ViewKind::Tree, url_name: "tree", title: "Broadcast tree", form: Form::Positions },
    Entry { kind: ViewKind::Propagation, url_name: "way", title: "Propagation tree", form: Form::Positions },
    Entry { kind: ViewKind::Grid, url_name: "grid", title: "Grid", form: Form::Positions },
    Entry { kind: ViewKind::Matrix, url_name: "matrix", title: "Membership matrix", form: Form::Matrix },
    Entry { kind: ViewKind::Sequence, url_name: "space-time", title: "Sequence diagram", form: Form::Lanes },
    Entry { kind: ViewKind::Table, url_name: "table", title: "Table", form: Form::Table },
    Entry { kind: ViewKind::Writes, url_name: "writes", title: "Write matrix", form: Form::Matrix },
    Entry { kind: ViewKind::Zones, url_name: "zones", title: "Zones", form: Form::Positions },
];

impl ViewKind {
    pub fn all() -> impl Iterator<Item = Self> {
        VIEWS.iter().map(|view| view.kind)
    }

    pub fn as_str(self) -> &'static str {
        VIEWS[self as usize].url_name
    }

    pub fn title(self) -> &'static str {
        VIEWS[self as usize].title
    }

    pub fn form(self) -> Form {
        VIEWS[self as usize].form
    }

    /// Returns `true` if Live's Gossip tab offers this view.
    pub fn is_live(&self) -> bool {
        self.has_positions() || *self == Self::Matrix
    }

    pub fn parse(word: &str) -> Option<Self> {
        Self::all().find(|view_kind| view_kind.as_str() == word)
    }

    pub fn of_key(key: &str) -> Option<Self> {
        Self::all().nth(key.parse::<usize>().ok()?.checked_sub(1)?)
    }

    pub fn has_positions(self) -> bool {
        matches!(self.form(), Form::Positions)
    }

    pub fn is_matrix(self) -> bool {
        matches!(self.form(), Form::Matrix)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn view_kind_names_round_trip() {
        for view_kind in ViewKind::all() {
            assert_eq!(ViewKind::parse(view_kind.as_str()), Some(view_kind));
        }
        assert_eq!(ViewKind::parse("globe"), None);
        assert_eq!(
            ["1", "8", "0", "99", "x"].map(ViewKind::of_key),
            [Some(ViewKind::Ring), Some(ViewKind::Writes), None, None, None]
        );
    }
}
