//! Tables and description lists.

use yew::prelude::*;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    pub title: AttrValue,
    /// Whether the column contains right-aligned numbers.
    pub is_number: bool,
}

impl Column {
    pub fn text(title: impl Into<AttrValue>) -> Self {
        Self { title: title.into(), is_number: false }
    }

    pub fn number(title: impl Into<AttrValue>) -> Self {
        Self { title: title.into(), is_number: true }
    }
}

#[derive(Clone, Debug, PartialEq, Properties)]
pub struct TableProps {
    /// The caption for screen readers.
    pub caption: AttrValue,
    pub columns: Vec<Column>,
    pub testid: AttrValue,
    /// The rows: `<tr>` elements.
    #[prop_or_default]
    pub children: Html,
}

/// A table with a sticky header.
#[component]
pub fn Table(props: &TableProps) -> Html {
    html! {
        <table class="table" data-testid={props.testid.clone()}>
            <caption class="sr-only">{ &props.caption }</caption>
            <thead><tr>
                { for props.columns.iter().map(|column| html! {
                    <th scope="col" class={column.is_number.then_some("cell-num")}>{ &column.title }</th>
                }) }
            </tr></thead>
            <tbody>{ props.children.clone() }</tbody>
        </table>
    }
}

/// One entry of a description list (`<dl>`): a label and its formatted value.
pub type Fact = (&'static str, String);

pub fn fact_list(testid: &'static str, facts: Vec<Fact>) -> Html {
    let facts = facts.into_iter().map(|(name, value)| html! { <><dt>{ name }</dt><dd>{ value }</dd></> });
    html! { <dl class="facts" data-testid={testid}>{ for facts }</dl> }
}

/// One column of a table whose rows have type `R`. The column is always included in CSV exports, and can also
/// be displayed.
#[derive(Debug)]
pub struct RowField<R> {
    /// The column's heading and how its cells are rendered; `None` if the column is only exported.
    shown: Option<VisibleColumn<R>>,
    /// The column's name in the header row of CSV exports.
    pub name: &'static str,
    /// Returns this column's value for a row, as written to CSV exports, or `None` if the value is unknown.
    pub value: fn(&R) -> Option<String>,
}

/// How a column is displayed.
#[derive(Debug)]
struct VisibleColumn<R> {
    title: &'static str,
    cell: Cell<R>,
}

/// How a displayed cell is rendered.
#[derive(Debug)]
enum Cell<R> {
    /// The cell shows the column's exported value, formatted as an integer with thousands separators.
    Count,
    /// The cell shows the HTML that this function returns for the row.
    Markup(fn(&R) -> Html),
}

impl<R> RowField<R> {
    /// Creates a column that is included in CSV exports but not displayed.
    pub const fn new(name: &'static str, value: fn(&R) -> Option<String>) -> Self {
        Self { shown: None, name, value }
    }

    /// Makes the column visible under the heading `title`, with its values formatted as integers.
    pub const fn count(self, title: &'static str) -> Self {
        Self { shown: Some(VisibleColumn { title, cell: Cell::Count }), ..self }
    }

    /// Makes the column visible under the heading `title`, with its cells rendered by `cell`.
    pub const fn shown(self, title: &'static str, cell: fn(&R) -> Html) -> Self {
        Self { shown: Some(VisibleColumn { title, cell: Cell::Markup(cell) }), ..self }
    }

    /// Returns the heading and alignment with which this column is displayed, or `None` if the column is only
    /// exported.
    pub fn column(&self) -> Option<Column> {
        let VisibleColumn { title, cell } = self.shown.as_ref()?;
        Some(Column { title: (*title).into(), is_number: matches!(cell, Cell::Count) })
    }

    pub fn cell(&self, row: &R) -> Option<Html> {
        Some(match self.shown.as_ref()?.cell {
            Cell::Markup(cell) => html! { <td>{ cell(row) }</td> },
            Cell::Count => {
                let count = (self.value)(row).and_then(|count| count.parse::<u64>().ok());
                html! { <td class="cell-num">{ count.map_or_else(|| "–".to_owned(), crate::format::group) }</td> }
            }
        })
    }
}
