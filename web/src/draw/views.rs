//! The list of views. One with [`Form::Places`] needs only its entry here and its function in [`figure`] to appear in the Lab,
//! in Replay and in Live.

use super::figure::{self, Cluster, Figure};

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

#[derive(Clone, Copy, Debug)]
pub enum Form {
    /// Each node has a place, which this function finds on a canvas of a given size.
    Places(fn(&Cluster, (f32, f32)) -> Figure),
    Lanes,
    Matrix,
    Table,
}

struct Entry {
    kind: ViewKind,
    /// Its name in addresses.
    word: &'static str,
    title: &'static str,
    form: Form,
}

/// In the order of [`ViewKind`], which is that of their keys from `1` on.
const VIEWS: &[Entry] = &[
    Entry { kind: ViewKind::Ring, word: "ring", title: "Ring", form: Form::Places(figure::ring) },
    Entry { kind: ViewKind::Tree, word: "tree", title: "Tree", form: Form::Places(figure::tree) },
    Entry { kind: ViewKind::Way, word: "way", title: "Way of the write", form: Form::Places(figure::way) },
    Entry { kind: ViewKind::Grid, word: "grid", title: "Grid", form: Form::Places(figure::grid) },
    Entry { kind: ViewKind::Matrix, word: "matrix", title: "Who knows whom", form: Form::Matrix },
    Entry { kind: ViewKind::SpaceTime, word: "space-time", title: "Space-time", form: Form::Lanes },
    Entry { kind: ViewKind::Table, word: "table", title: "Table", form: Form::Table },
    Entry { kind: ViewKind::Writes, word: "writes", title: "Who has what", form: Form::Matrix },
    Entry { kind: ViewKind::Zones, word: "zones", title: "Zones", form: Form::Places(figure::zones) },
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

    /// Is it drawn, rather than written into a table? The matrix of the Lab is drawn, that of Live is a table.
    pub fn is_drawn(self) -> bool {
        matches!(self.form(), Form::Places(_) | Form::Lanes)
    }

    pub fn has_places(self) -> bool {
        matches!(self.form(), Form::Places(_))
    }

    pub fn is_matrix(self) -> bool {
        matches!(self.form(), Form::Matrix)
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
}
