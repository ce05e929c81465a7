//! Builds `docs/reference/cli.md` from the `--help` output of every command.

use std::process::Command;

const INTRODUCTION: &str = "\
# Command-line reference

This page contains the `--help` output of every command. The [common options](#common-options) are listed once, and each command
links to the groups that it accepts. See also the [exit codes](errors.md#exit-codes) and the
[settings](configuration.md#settings) that have no flag.
";

/// The headings in `--help` of the groups of options that several commands share.
const COMMON_GROUPS: [&str; 4] = ["Connection", "Logging", "Tuning", "Browser access"];

/// Returns the page as Markdown.
pub(crate) fn page() -> String {
    let mut commands = Vec::new();
    collect(&["rumormill"], &mut commands);
    assert!(commands.len() > 1, "no commands were found in the output of `rumormill --help`");
    let mut common = String::new();
    for heading in COMMON_GROUPS {
        common += &format!("\n### {heading}\n\n```text\n{}\n```\n", common_options(heading, &commands));
    }
    let mut links = Vec::new();
    let mut sections = String::new();
    for (name, help) in &commands {
        if let Some(short) = name.strip_prefix("rumormill ") {
            links.push(format!("[`{short}`](#{})", name.replace(' ', "-")));
        }
        sections += &section(name, help);
    }
    format!("{INTRODUCTION}\n{}\n\n## Common options\n{common}{sections}", links.join(",\n"))
}

/// Returns the options under `heading`, and checks that all commands with that heading have the same options.
fn common_options<'a>(heading: &str, commands: &'a [(String, String)]) -> &'a str {
    let groups: Vec<_> = commands.iter().filter_map(|(_, help)| options(heading, help)).collect();
    // A command with long descriptions spreads the same words over more lines.
    let shortest = groups.iter().min_by_key(|group| group.lines().count()).expect("a command has the group");
    for group in &groups {
        assert!(
            group.split_whitespace().eq(shortest.split_whitespace()),
            "the options under '{heading}' differ between commands:\n{group}\n\n{shortest}"
        );
    }
    shortest
}

/// Returns the section of a command, in which links replace the common options.
fn section(name: &str, help: &str) -> String {
    let mut help = help.to_owned();
    let mut links = Vec::new();
    for heading in COMMON_GROUPS {
        if let Some(group) = options(heading, &help) {
            help = help.replace(&format!("\n\n{heading}:\n{group}"), "");
            links.push(format!("[{heading}](#{})", heading.to_lowercase().replace(' ', "-")));
        }
    }
    format!("\n## {name}\n\n```text\n{help}\n```\n\nCommon options: {}.\n", links.join(", "))
}

/// Returns the indented lines under `heading` in a help text.
fn options<'a>(heading: &str, help: &'a str) -> Option<&'a str> {
    let (_, rest) = help.split_once(&format!("\n\n{heading}:\n"))?;
    let lines = rest.split_inclusive('\n').take_while(|line| line.starts_with([' ', '\n']));
    let length: usize = lines.map(str::len).sum();
    Some(rest[..length].trim_end())
}

/// Appends the full name and the help text of `command`, then those of its subcommands.
fn collect(command: &[&str], commands: &mut Vec<(String, String)>) {
    let help = help(&command[1..]);
    commands.push((command.join(" "), help.clone()));
    if help.lines().any(|line| line.starts_with("Usage: ") && line.contains("<COMMAND>")) {
        for name in help.lines().filter_map(subcommand) {
            collect(&[command, &[name]].concat(), commands);
        }
    }
}

/// Returns the name in a line of a command list, such as `  run   Run a node`.
fn subcommand(line: &str) -> Option<&str> {
    let (name, _) = line.strip_prefix("  ")?.split_once("  ")?;
    let is_name = name.starts_with(|c: char| c.is_ascii_lowercase()) && !name.contains(' ');
    (is_name && name != "help").then_some(name)
}

/// Returns a command's help text without trailing whitespace.
fn help(arguments: &[&str]) -> String {
    // Environment variables affect the line width, the colours and the values shown for `[env: …]`.
    let mut command = Command::new(env!("CARGO_BIN_EXE_rumormill"));
    let output = command.args(arguments).arg("--help").env_clear().output().expect("the binary runs");
    assert!(output.status.success(), "`--help` failed for {arguments:?}");
    let text = String::from_utf8(output.stdout).expect("the help text is UTF-8");
    text.trim_end().lines().map(str::trim_end).collect::<Vec<_>>().join("\n")
}
