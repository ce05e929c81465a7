//! Builds `docs/reference/cli.md` from the `--help` output of every command.

use std::process::Command;

const INTRODUCTION: &str = "\
# Command-line reference

This page contains the `--help` output of every command. See also the [exit codes](errors.md#exit-codes) and the
[settings](configuration.md#settings) that have no flag.
";

/// Returns the page as Markdown.
pub(crate) fn page() -> String {
    let mut commands = Vec::new();
    collect(&["rumormill"], &mut commands);
    assert!(commands.len() > 1, "no commands were found in the output of `rumormill --help`");
    let mut links = Vec::new();
    let mut sections = String::new();
    for (name, help) in &commands {
        if let Some(short) = name.strip_prefix("rumormill ") {
            links.push(format!("[`{short}`](#{})", name.replace(' ', "-")));
        }
        sections += &format!("\n## {name}\n\n```text\n{help}\n```\n");
    }
    format!("{INTRODUCTION}\n{}\n{sections}", links.join(",\n"))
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
