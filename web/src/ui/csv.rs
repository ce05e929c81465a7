//! Formats CSV. Every export writes its rows with [`line()`], so no cell can be a spreadsheet formula.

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
    let cells: Vec<String> = cells.iter().map(|text| quote(&escape_formula(text))).collect();
    cells.join(",") + "\n"
}

/// Inserts an apostrophe before each character that a spreadsheet could take as the start of a formula.
///
/// A spreadsheet that expects another separator ignores our quotes, and starts a cell after a semicolon, a tab
/// or a line ending. It may also strip leading whitespace and quotes.
fn escape_formula(text: &str) -> String {
    let mut escaped = String::new();
    let mut starts_cell = true;
    for character in text.chars() {
        if starts_cell && matches!(character, '=' | '+' | '-' | '@' | '＝' | '＋' | '－' | '＠') {
            escaped.push('\'');
        }
        escaped.push(character);
        if matches!(character, ';' | '\t' | '\n' | '\r') {
            starts_cell = true;
        } else if !(character.is_whitespace() || character.is_control() || character == '"') {
            starts_cell = false;
        }
    }
    escaped
}

/// Quotes a field as specified by RFC 4180. Semicolons and tabs are separators in some spreadsheets.
fn quote(text: &str) -> String {
    if text.contains([',', ';', '\t', '"', '\n', '\r']) {
        format!("\"{}\"", text.replace('"', "\"\""))
    } else {
        text.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_cell_is_a_formula() {
        let cases = [
            ("=1+1", "'=1+1"),
            ("+1", "'+1"),
            ("-1+1", "'-1+1"),
            ("@SUM(A1)", "'@SUM(A1)"),
            ("＝1", "'＝1"),
            (" =1", " '=1"),
            ("\t=1", "\"\t'=1\""),
            ("a\r=1", "\"a\r'=1\""),
            ("a;=1", "\"a;'=1\""),
            ("=A(\"b\",1)", "\"'=A(\"\"b\"\",1)\""),
            ("zone=eu-1", "zone=eu-1"),
            ("1.5", "1.5"),
            ("", ""),
        ];
        let fields = [RowField::<&str>::new("text", |text| Some((*text).to_owned()))];
        for (text, expected) in cases {
            assert_eq!(table(&fields, &[text]), format!("text\n{expected}\n"));
        }
    }
}
