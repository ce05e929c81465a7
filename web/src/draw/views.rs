//! The view registry. A [`Form::Positions`] view needs only an entry here and a function in `figure` to appear
//! in Lab, Replay and Live.

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ViewKind {
    /// Nodes on a ring, sorted by name.
    #[default]
    Ring,
    /// Nodes by depth in the strategy's broadcast tree.
    Tree,
    /// Nodes by the path that the write actually took.
    Propagation,
    /// Nodes in rows, for large clusters.
    Grid,
    /// Each node's view of every other node.
    Matrix,
    /// One lane per node over time, with a line for each message.
    Sequence,
    /// A table with all data shown by the other views.
    Table,
    /// Which nodes have which recent writes. Lab only, because live members do not report this.
    Writes,
    /// Nodes grouped by zone.
    Zones,
}

#[derive(Clone, Copy, Debug)]
pub enum Form {
    /// Each node has a position, computed by [`Figure::new`](super::figure::Figure::new).
    Positions,
    Lanes,
    Matrix,
    Table,
}

struct Entry {
    kind: ViewKind,
    /// The name used in URLs.
    word: &'static str,
    title: &'static str,
    form: Form,
}

/// Ordered like [`ViewKind`], which is also the order of the shortcut keys, starting at `1`.
const VIEWS: &[Entry] = &[
    Entry { kind: ViewKind::Ring, word: "ring", title: "Ring", form: Form::Positions },
    Entry { kind: ViewKind::Tree, word: "tree", title: "Broadcast tree", form: Form::Positions },
    Entry { kind: ViewKind::Propagation, word: "way", title: "Propagation tree", form: Form::Positions },
    Entry { kind: ViewKind::Grid, word: "grid", title: "Grid", form: Form::Positions },
    Entry { kind: ViewKind::Matrix, word: "matrix", title: "Membership matrix", form: Form::Matrix },
    Entry { kind: ViewKind::Sequence, word: "space-time", title: "Sequence diagram", form: Form::Lanes },
    Entry { kind: ViewKind::Table, word: "table", title: "Table", form: Form::Table },
    Entry { kind: ViewKind::Writes, word: "writes", title: "Write matrix", form: Form::Matrix },
    Entry { kind: ViewKind::Zones, word: "zones", title: "Zones", form: Form::Positions },
];

impl ViewKind {
    pub fn all() -> impl Iterator<Item = Self> {
        VIEWS.iter().map(|view| view.kind)
    }

    pub fn as_str(self) -> &'static str {
        VIEWS[self as usize].word
    }

    pub fn title(self) -> &'static str {
        VIEWS[self as usize].title
    }

    pub fn form(self) -> Form {
        VIEWS[self as usize].form
    }

    pub fn is_live(&self) -> bool {
        *self != Self::Writes
    }

    pub fn parse(word: &str) -> Option<Self> {
        Self::all().find(|view_kind| view_kind.as_str() == word)
    }

    pub fn of_key(key: &str) -> Option<Self> {
        Self::all().nth(key.parse::<usize>().ok()?.checked_sub(1)?)
    }

    /// Returns `true` if the view always uses a canvas. The matrix is a canvas in the Lab but a table in
    /// Live.
    pub fn is_drawn(self) -> bool {
        matches!(self.form(), Form::Positions | Form::Lanes)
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
