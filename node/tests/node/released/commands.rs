//! Compares the commands and flags in the help output with the released ones.

use super::check_interface;
use crate::commands::succeeds;
use std::collections::BTreeSet;

#[test]
fn released_commands_and_flags_still_exist() {
    let mut interface = BTreeSet::new();
    describe_command(&["rumormill"], &mut interface);
    check_interface("commands.txt", &interface);
}

/// Describes a command and its subcommands.
fn describe_command(command: &[&str], interface: &mut BTreeSet<String>) {
    let help = succeeds(&[&command[1..], &["--help"]].concat());
    let name = command.join(" ");
    interface.insert(name.clone());
    let mut positions = 1..;
    for (item, about) in items(&help) {
        let mut record = |what: &str| _ = interface.insert(format!("{name}: {what}"));
        if item.starts_with('-') {
            record(&item);
            // A flag that gains a short form keeps its long form.
            if let Some((_, long_form)) = item.split_once(", ") {
                record(long_form);
            }
        } else {
            let plain = item.trim_matches(['<', '>', '[', ']', '.']);
            record(&format!("{plain} is argument {}", positions.next().expect("numbers do not end")));
        }
        let flag = item.split(' ').next().expect("a text has a first part");
        // A default that contains spaces is a description, whose wording may change.
        if let Some(default) = annotation(&about, "default").filter(|default| !default.contains(' ')) {
            record(&format!("{flag} is {default} if left out"));
        }
        if let Some(alias) = annotation(&about, "aliases").or(annotation(&about, "alias")) {
            record(&format!("{alias} takes a value"));
            if let Some(default) =
                annotation(&about, "default").and_then(|default| in_unit_of(alias, default))
            {
                record(&format!("{alias} is {default} if left out"));
            }
        }
        if let Some(variable) = annotation(&about, "env") {
            let variable = variable.split('=').next().expect("a text has a first part");
            record(&format!("{flag} is taken from {variable}"));
        }
        for value in annotation(&about, "possible values").into_iter().flat_map(|values| values.split(", ")) {
            record(&format!("{flag} takes {value}"));
        }
    }
    let usage = help.lines().find_map(|line| line.strip_prefix("Usage: ")).expect("help shows the usage");
    // A further alternative in a required group is not a new requirement.
    let usage = usage.replace("<KEY|--prefix <PREFIX>|--all>", "<KEY|--prefix <PREFIX>>");
    for needed in usage.split(' ').filter(|word| word.starts_with(['<', '-'])) {
        interface.insert(format!("{name}: {needed} needed"));
    }
    for below in subcommands(&help) {
        describe_command(&[command, &[below]].concat(), interface);
    }
}

/// Converts a duration such as `5s` to the unit that the name of `flag` states.
fn in_unit_of(flag: &str, duration: &str) -> Option<u64> {
    let duration_ms: u64 = match duration.strip_suffix("ms") {
        Some(number) => number.parse().ok()?,
        None => 1_000 * duration.strip_suffix('s')?.parse::<u64>().ok()?,
    };
    Some(if flag.ends_with("-ms") { duration_ms } else { duration_ms / 1_000 })
}

/// Returns the flags and arguments in a help text with their descriptions, which are indented further.
fn items(help: &str) -> Vec<(String, String)> {
    const INDENT_MAX: usize = 6;
    let mut items: Vec<(String, String)> = Vec::new();
    for line in help.lines() {
        let text = line.trim_start();
        let indent = line.len() - text.len();
        if (1..=INDENT_MAX).contains(&indent) && text.starts_with(['-', '<', '[']) {
            let (name, about) = text.split_once("  ").unwrap_or((text, ""));
            items.push((name.to_owned(), about.trim_start().to_owned()));
        } else if indent > INDENT_MAX
            && let Some((_, about)) = items.last_mut()
        {
            about.push(' ');
            about.push_str(text);
        }
    }
    items
}

/// Returns the text of an annotation such as `[default: text]`.
fn annotation<'a>(about: &'a str, what: &str) -> Option<&'a str> {
    let (_, rest) = about.split_once(&format!("[{what}: "))?;
    rest.split_once(']').map(|(noted, _)| noted)
}

fn subcommands(help: &str) -> impl Iterator<Item = &str> {
    // The top-level help has several lists, with headings such as `Data commands:`.
    let lists = help.split("\n\n").filter_map(|section| section.split_once("ommands:\n"));
    let lines = lists.flat_map(|(_, list)| list.lines());
    let names =
        lines.filter(|line| !line.starts_with("   ")).filter_map(|line| line.split_whitespace().next());
    names.filter(|name| *name != "help")
}
