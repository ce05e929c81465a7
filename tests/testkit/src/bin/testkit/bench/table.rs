//! The result of a benchmark.

/// Rows of formatted cells. The first row is the header.
#[derive(serde::Serialize)]
pub(crate) struct Table(Vec<Vec<String>>);

impl Table {
    pub(crate) fn new(header: &[impl ToString]) -> Self {
        Self(vec![header.iter().map(ToString::to_string).collect()])
    }

    pub(crate) fn from_rows(rows: Vec<Vec<String>>) -> Self {
        Self(rows)
    }

    pub(crate) fn add_row(&mut self, label: &str, cells: impl IntoIterator<Item = String>) {
        let mut row = vec![label.to_owned()];
        row.extend(cells);
        self.0.push(row);
    }
}
