//! Scenario files saved by the Lab. Each contains a scenario for `rumormill sim run`, and a leading comment
//! with a Lab link to the same simulation. The dashboard opens that link instead of parsing the scenario,
//! unless the scenario has been edited.

use super::link::{self, Opened};
use serde_json::Value;

/// The start of the comment line that stores the checksum in a saved scenario file. The checksum is used to
/// detect edits.
const SUM: &str = "# Checksum of the scenario: ";

/// The scenario fields that are checked to detect edits in a scenario file from version 0.1.0, which has no
/// checksum. Their values are compared with those encoded in the Lab link in the file's comments.
const PARTS: [&str; 4] = ["nodes", "seed", "network", "tuning"];

/// The error returned if a scenario file was edited after the Lab saved it.
#[derive(Debug, PartialEq, Eq)]
pub struct Changed;

/// Returns the contents of a scenario file: `comments`, a comment line with the checksum of `scenario`, and
/// then `scenario` itself.
pub fn write(comments: &str, scenario: &str) -> String {
    format!("{comments}{SUM}{:08x}\n{scenario}", content_checksum(scenario))
}

/// Returns the URL query of the link in a scenario file, or `None` if the file was not saved by the Lab.
/// Fails if the scenario has been edited since.
pub fn run_in(file: &[u8]) -> Option<Result<&str, Changed>> {
    let query = link::in_file(file)?;
    let text = String::from_utf8_lossy(file);
    let is_same = match text.lines().find_map(|line| line.strip_prefix(SUM)) {
        Some(written) => u32::from_str_radix(written.trim(), 16) == Ok(content_checksum(&text)),
        None => has_parts(&text, query),
    };
    Some(if is_same { Ok(query) } else { Err(Changed) })
}

/// Returns a checksum that ignores comments, blank lines and trailing whitespace.
fn content_checksum(text: &str) -> u32 {
    let lines = text.lines().map(str::trim_end).filter(|line| !line.is_empty() && !line.starts_with('#'));
    crate::packed::checksum(lines.collect::<Vec<_>>().join("\n").as_bytes())
}

fn has_parts(text: &str, query: &str) -> bool {
    // If the Lab link in the file's comments is invalid, there is nothing to compare the scenario with, so
    // treat the file as unedited. The invalid link is reported later, when it is opened.
    let Some(Ok(Opened { shared, .. })) = link::read(query) else { return true };
    let Ok(scenario) = shared.recipe.setup.scenario() else { return true };
    let scenario = serde_json::to_value(scenario).expect("scenarios are serialisable");
    PARTS.iter().all(|name| {
        let part = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        part.and_then(|part| serde_json::from_str::<Value>(part).ok()).as_ref() == scenario.get(name)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const RELEASED: &str = include_str!("../../../tests/released/0.1.0/scenario.yaml");

    #[test]
    fn released_or_saved_scenario_opens_unless_edited() {
        let (comments, scenario) =
            RELEASED.split_at(RELEASED.find("acts:").expect("the scenario has actions"));
        for file in [RELEASED.to_owned(), write(comments, scenario)] {
            let is_same = |file: &str| run_in(file.as_bytes()).map(|run| run.is_ok());
            assert_eq!(is_same(&file), Some(true));
            assert_eq!(is_same(&file.replace('\n', "\r\n")), Some(true), "line endings are ignored");
            assert_eq!(is_same(&file.replace("nodes: 5", "nodes: 10")), Some(false));
        }
        let later = write(comments, scenario).replace("\"at_us\":900000", "\"at_us\":950000");
        assert_eq!(run_in(later.as_bytes()), Some(Err(Changed)));
        assert_eq!(run_in(b"nodes: 5\n"), None);
    }
}
