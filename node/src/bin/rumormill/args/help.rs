//! The layout of `--help`: commands grouped by purpose, and connection options under their own heading.
//!
//! clap lists all subcommands under one heading, so the top-level help uses a template with a prepared list.

use super::target::NODE_CONFIG;
use clap::builder::Styles;
use clap::{Arg, Command};
use std::fmt::Write;

/// Maximum width of the help text, in columns.
pub(crate) const WIDTH: usize = 100;

/// The end of the top-level help.
pub(super) const FOOTER: &str = "\
To get started, run `rumormill demo --nodes 15`. It starts real nodes, and shows their gossip.

Examples:
  rumormill run
  rumormill set app/mode dark --ttl 1h
  rumormill members --node-config /etc/rumormill/node.yaml

A duration has units: 500ms, 1.5s, 1h30m or 7d. An alias whose name states a unit, such as --ttl-ms, also accepts a bare \
number. A size is a number of bytes, or has a unit: 512MiB or 2GB.

The exit status is 0 on success, 1 after a failure, 2 for invalid input, and 3 if a key or member does not exist. \
`deploy diff` and `deploy apply` have further codes.

`rumormill COMMAND --help` explains a command. The manual starts at docs/README.md in the sources.";

/// Width of the column of command names, including its indentation.
const NAME_WIDTH: usize = 14;

/// The headings of the command list. A command that is not named here is listed under the last heading.
const GROUPS: [(&str, &[&str]); 8] = [
    ("Node commands", &["demo", "run", "dashboard"]),
    (
        "Data commands",
        &[
            "get", "set", "del", "incr", "keys", "watch", "rollout", "history", "rollback", "backup",
            "restore",
        ],
    ),
    ("Deployment commands", &["deploy", "sync", "leaf"]),
    ("Service discovery commands", &["service", "render", "owners"]),
    ("Cluster commands", &["status", "members", "join", "leave", "forget", "report", "accept-loss", "held"]),
    ("Security commands", &["keygen", "keyring", "token", "revoke"]),
    ("Testing commands", &["sim", "bench", "maelstrom"]),
    ("Other commands", &[]),
];

/// The options that select a node and authenticate to it.
const CONNECTION: [&str; 7] = [NODE_CONFIG, "url", "ca_file", "key_file", "cluster", "insecure", "token"];

/// Adds a builder method to [`Command`], so that a `#[command]` attribute can call it.
pub(crate) trait GroupedHelp {
    /// Applies the layout. All subcommands and options must have been added.
    fn grouped_help(self) -> Self;
}

impl GroupedHelp for Command {
    fn grouped_help(self) -> Self {
        let options = Command::new("rumormill")
            .version(env!("CARGO_PKG_VERSION"))
            .args(self.get_arguments().cloned())
            .max_term_width(WIDTH)
            .help_template("{all-args}")
            .render_help();
        let template = format!(
            "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{}{}{{after-help}}",
            format_command_list(&self),
            options.ansi().to_string().trim_end()
        );
        self.help_template(template).mut_subcommands(with_connection_heading)
    }
}

fn format_command_list(program: &Command) -> String {
    let about = |command: &Command| command.get_about().map(ToString::to_string).unwrap_or_default();
    let mut commands: Vec<_> =
        program.get_subcommands().map(|command| (command.get_name(), about(command))).collect();
    commands.push(("help", "Print this message or the help of a command".to_owned()));
    let styles = Styles::default();
    let header = styles.get_header();
    let literal = styles.get_literal();
    let mut list = String::new();
    for (heading, names) in GROUPS {
        let position = |name: &str| names.iter().position(|listed| *listed == name);
        let mut group: Vec<_> =
            commands.extract_if(.., |(name, _)| names.is_empty() || position(name).is_some()).collect();
        group.sort_by_key(|(name, _)| position(name));
        let _ = writeln!(list, "{header}{heading}:{header:#}");
        for (name, about) in group {
            let padding = NAME_WIDTH.saturating_sub(2 + name.len()).max(1);
            let _ = writeln!(list, "  {literal}{name}{literal:#}{:padding$}{}", "", wrap_description(&about));
        }
        list.push('\n');
    }
    list
}

/// Wraps a command's description with a hanging indent. Every word is preceded by a space.
fn wrap_description(about: &str) -> String {
    let mut text = String::new();
    let mut column = NAME_WIDTH;
    for word in about.split_whitespace() {
        if column + 1 + word.len() > WIDTH {
            let _ = write!(text, "\n{:NAME_WIDTH$}", "");
            column = NAME_WIDTH;
        }
        let _ = write!(text, " {word}");
        column += 1 + word.len();
    }
    text
}

/// Moves the connection options of a client command, and of its subcommands, under their own heading.
fn with_connection_heading(command: Command) -> Command {
    let is_client = command.get_arguments().any(|option| option.get_id() == "url");
    let place = |option: Arg| {
        let is_connection = is_client && CONNECTION.contains(&option.get_id().as_str());
        if is_connection { option.help_heading("Connection") } else { option }
    };
    command.mut_args(place).mut_subcommands(with_connection_heading)
}
