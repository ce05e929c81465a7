//! Formats CSV. Every export writes its rows with [`line()`].

use super::table::RowField;

/// Formats `rows` as CSV, with one column for each of `fields`. Unknown values are left empty.
pub fn table<R>(fields: &[RowField<R>], rows: &[R]) -> String {
    let names: Vec<String> = fields.iter().map(|field| field.name.to_owned()).collect();
    let mut text = line(&names);
    for row in rows {
        let cells: Vec<String> = fields.iter().map(|field| (field.value)(row).unwrap_or_default()).collect();
        text += &line(&cells);
    }
    text
}

/// Formats one row, including its line ending.
pub fn line(cells: &[String]) -> String {
    let cells: Vec<String> = cells.iter().map(|text| cell(text)).collect();
    cells.join(",") + "\n"
}

/// Quotes a field as specified by RFC 4180.
fn cell(text: &str) -> String {
    if text.contains([',', '"', '\n', '\r']) {
        format!("\"{}\"", text.replace('"', "\"\""))
    } else {
        text.to_owned()
    }
}
