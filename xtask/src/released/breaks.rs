//! Compares the breaking changes of the Rust API and of the examples with the intended ones in `tests/released/breaks.txt`.
//!
//! A break is a line `SCOPE: ITEM`. The node's tests read the lines whose scope is an interface list.

use super::LIBRARIES;
use crate::project::Project;
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::{collections::BTreeSet, fs};

const FILE: &str = "tests/released/breaks.txt";

/// The scope of released examples that no longer compile.
pub(super) const EXAMPLES: &str = "examples";

const INTERFACE_LISTS: [&str; 4] = ["api.txt", "commands.txt", "metrics.txt", "traces.txt"];

/// Fails unless the file lists exactly the breaks in `found` for these scopes.
pub(super) fn check(project: &Project, scopes: &[&str], found: &BTreeSet<String>) -> Result<()> {
    let list =
        fs::read_to_string(project.root().join(FILE)).with_context(|| format!("failed to read {FILE}"))?;
    compare(&list, scopes, found)
}

fn compare(list: &str, scopes: &[&str], found: &BTreeSet<String>) -> Result<()> {
    let mut intended = BTreeSet::new();
    for line in list.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let scope = line.split_once(": ").map_or("", |(scope, _)| scope);
        ensure!(is_scope(scope), "{FILE} has a line with an unknown scope: {line}");
        if scopes.contains(&scope) {
            intended.insert(line.to_owned());
        }
    }
    let mut problems = Vec::new();
    for line in found.difference(&intended) {
        problems.push(format!("undo this break, or add it to {FILE}:\n{line}"));
    }
    for line in intended.difference(found) {
        problems.push(format!("this line matches no break; remove it from {FILE}:\n{line}"));
    }
    ensure!(problems.is_empty(), "{}", problems.join("\n"));
    Ok(())
}

fn is_scope(name: &str) -> bool {
    name == EXAMPLES
        || INTERFACE_LISTS.contains(&name)
        || LIBRARIES.iter().any(|(library, _)| *library == name)
}

/// Returns the breaks in a report of cargo-semver-checks, as `LIBRARY: LINT: ITEM`. Warnings are not breaks.
pub(super) fn in_api_report(library: &str, report: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for section in format!("\n{report}").split("\n--- ") {
        let Some((lint, text)) = section.strip_prefix("failure ").and_then(|text| text.split_once(':'))
        else {
            continue;
        };
        let items =
            text.lines().skip_while(|line| *line != "Failed in:").filter_map(|line| line.strip_prefix("  "));
        for item in items {
            found.insert(format!("{library}: {lint}: {}", without_locations(item)));
        }
    }
    found
}

/// Removes phrases such as `, previously in file src/lib.rs:7`, which differ between machines and commits.
fn without_locations(item: &str) -> String {
    let mut words = Vec::new();
    for word in item.split(' ') {
        if !word.contains(".rs:") {
            words.push(word);
            continue;
        }
        while words.last().is_some_and(|last| ["file", "in", "at", "previously"].contains(last)) {
            words.pop();
        }
    }
    words.join(" ").trim_end_matches(',').to_owned()
}

/// Prints the errors among cargo's JSON messages, and returns the examples that have any, as `examples: NAME`.
pub(super) fn in_examples(messages: &str) -> Result<BTreeSet<String>> {
    let mut found = BTreeSet::new();
    for line in messages.lines() {
        let message: Value = serde_json::from_str(line)?;
        if message["message"]["level"] != "error" {
            continue;
        }
        eprint!("{}", message["message"]["rendered"].as_str().unwrap_or_default());
        let name = message["target"]["name"].as_str().context("a message of cargo has no target")?;
        ensure!(message["target"]["kind"][0] == "example", "failed to compile {name}");
        found.insert(format!("{EXAMPLES}: {name}"));
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    const REMOVAL: &str = "core: inherent_method_missing: Engine::publish";

    #[test]
    fn list_must_match_the_breaks_exactly() {
        let found = BTreeSet::from([REMOVAL.to_owned()]);
        let list = format!("# A reason.\n{REMOVAL}\n\napi.txt: GET /old\n");
        compare(&list, &["core"], &found).unwrap();
        let unlisted = compare("", &["core"], &found).unwrap_err();
        assert!(unlisted.to_string().starts_with("undo this break"), "{unlisted}");
        let stale = compare(&list, &["core"], &BTreeSet::new()).unwrap_err();
        assert!(stale.to_string().contains("matches no break"), "{stale}");
    }

    #[test]
    fn every_line_needs_a_known_scope() {
        compare(include_str!("../../../tests/released/breaks.txt"), &[], &BTreeSet::new()).unwrap();
        for line in ["comands.txt: rumormill run", "Engine::publish"] {
            assert!(compare(line, &[], &BTreeSet::new()).is_err(), "{line}");
        }
    }

    #[test]
    fn report_yields_failures_without_locations_or_warnings() {
        let report = "
--- failure inherent_method_missing: pub method removed or renamed ---

Description:
A publicly-visible method or associated fn is no longer available under its prior name.
        ref: https://doc.rust-lang.org/cargo/reference/semver.html#item-remove

Failed in:
  Engine::publish, previously in file /baseline/core/src/engine/compat.rs:12

--- failure enum_variant_added: enum variant added on exhaustive enum ---

Failed in:
  variant Output:Notice in /copy/core/src/engine/io.rs:80

--- warning function_must_use_added: function #[must_use] added ---

Failed in:
  function hash::part in /copy/core/src/hash.rs:3
";
        let expected = [REMOVAL, "core: enum_variant_added: variant Output:Notice"];
        assert_eq!(in_api_report("core", report), expected.map(str::to_owned).into());
    }

    #[test]
    fn only_errors_in_examples_are_breaks() {
        let message = |kind, level| {
            format!(r#"{{"target":{{"name":"tcp","kind":["{kind}"]}},"message":{{"level":"{level}"}}}}"#)
        };
        assert_eq!(in_examples(&message("example", "error")).unwrap(), ["examples: tcp".to_owned()].into());
        assert_eq!(in_examples(&message("example", "warning")).unwrap(), BTreeSet::new());
        assert!(in_examples(&message("lib", "error")).is_err());
    }
}
