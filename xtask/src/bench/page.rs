//! Generates the page from `page.txt`, by replacing each line such as `{servers}` with the table of that section.

use super::results::{Measurement, Results, Table};
use anyhow::{Result, ensure};

const TEMPLATE: &str = include_str!("page.txt");

pub(super) fn render(results: &Results) -> Result<String> {
    for section in results.keys() {
        ensure!(section_names().any(|name| name == section), "the page has no section `{section}`");
    }
    let mut page = String::new();
    for line in TEMPLATE.lines() {
        match placeholder_name(line) {
            Some(section) => page += &format_section(section, results.get(section)),
            None => page += line,
        }
        page.push('\n');
    }
    Ok(page)
}

pub(super) fn section_names() -> impl Iterator<Item = &'static str> {
    TEMPLATE.lines().filter_map(placeholder_name)
}

pub(super) fn format_table(table: &Table) -> String {
    let mut lines = Vec::new();
    for row in table {
        let cells: Vec<String> = row.iter().map(|cell| group_digits(cell)).collect();
        lines.push(format!("| {} |\n", cells.join(" | ")));
    }
    lines.insert(1, format!("|---|{}\n", "--:|".repeat(table[0].len() - 1)));
    lines.concat()
}

/// Adds thousands separators to the number at the start of a cell, and to those of a range such as `(900–1200)`.
pub(super) fn group_digits(cell: &str) -> String {
    cell.split_inclusive(['(', '–']).map(group_leading_digits).collect()
}

fn group_leading_digits(text: &str) -> String {
    let mut grouped = text.to_owned();
    let mut position = text.bytes().take_while(u8::is_ascii_digit).count();
    while position > 3 {
        position -= 3;
        grouped.insert(position, ',');
    }
    grouped
}

fn placeholder_name(line: &str) -> Option<&str> {
    line.strip_prefix('{')?.strip_suffix('}')
}

fn format_section(section: &str, measurement: Option<&Measurement>) -> String {
    let Some(Measurement { date, version, machine, table }) = measurement else {
        return format!("No result is recorded. To measure it, run `cargo xtask bench {section}`.");
    };
    let table = format_table(table);
    format!("{table}\n*Version {version}; {date}; {machine}. Repeat with `cargo xtask bench {section}`.*")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_leading_integer_and_its_range_are_grouped() {
        assert_eq!(group_digits("1100 ms (1000–1200)"), "1,100 ms (1,000–1,200)");
        assert_eq!(group_digits("1000000"), "1,000,000");
        assert_eq!(group_digits("1367.0125 µs"), "1,367.0125 µs");
        assert_eq!(group_digits("905 ns"), "905 ns");
        assert_eq!(group_digits("`keys?limit=10000`"), "`keys?limit=10000`");
    }
}
