//! Tables and lists of facts.

use yew::prelude::*;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    pub title: AttrValue,
    /// Does it hold numbers, which stand to the right?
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
    /// What the table holds, for screen readers.
    pub caption: AttrValue,
    pub columns: Vec<Column>,
    pub testid: AttrValue,
    /// The rows: `<tr>` elements.
    #[prop_or_default]
    pub children: Html,
}

/// A table whose headings stay in sight.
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

/// A name and its value.
pub type Fact = (&'static str, String);

pub fn fact_list(testid: &'static str, facts: Vec<Fact>) -> Html {
    let facts = facts.into_iter().map(|(name, value)| html! { <><dt>{ name }</dt><dd>{ value }</dd></> });
    html! { <dl class="facts" data-testid={testid}>{ for facts }</dl> }
}

/// What is told of each row of some kind: a column in the export, and perhaps one on the page.
#[derive(Debug)]
pub struct RowField<R> {
    /// Its heading and its cell.
    shown: Option<(&'static str, Cell<R>)>,
    /// Its name in the export.
    pub name: &'static str,
    /// Its value there; none where it is not known.
    pub value: fn(&R) -> Option<String>,
}

/// What stands in a column on the page.
#[derive(Debug)]
enum Cell<R> {
    /// The exported value, which is a count.
    Count,
    /// Anything else.
    Markup(fn(&R) -> Html),
}

impl<R> RowField<R> {
    /// One that is exported.
    pub const fn new(name: &'static str, value: fn(&R) -> Option<String>) -> Self {
        Self { shown: None, name, value }
    }

    /// The same, and shown as a count.
    pub const fn count(self, title: &'static str) -> Self {
        Self { shown: Some((title, Cell::Count)), ..self }
    }

    /// The same, and shown in this way.
    pub const fn shown(self, title: &'static str, cell: fn(&R) -> Html) -> Self {
        Self { shown: Some((title, Cell::Markup(cell))), ..self }
    }

    /// Its column on the page, if it has one.
    pub fn column(&self) -> Option<Column> {
        let (title, cell) = self.shown.as_ref()?;
        Some(Column { title: (*title).into(), is_number: matches!(cell, Cell::Count) })
    }

    pub fn cell(&self, row: &R) -> Option<Html> {
        Some(match self.shown.as_ref()?.1 {
            Cell::Markup(cell) => html! { <td>{ cell(row) }</td> },
            Cell::Count => {
                let count = (self.value)(row).and_then(|count| count.parse::<u64>().ok());
                html! { <td class="cell-num">{ count.map_or_else(|| "–".to_owned(), crate::format::group) }</td> }
            }
        })
    }
}
