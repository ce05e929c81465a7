//! Usage errors that clap cannot explain or detect by itself.

use super::duration;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::parser::ValueSource;
use clap::{ArgMatches, Command, Error};

/// Each command, with the names that users of other tools try for it.
pub(super) const GUESSES: [(&str, &[&str]); 25] = [
    ("run", &["start", "agent", "serve", "server", "daemon", "up"]),
    ("run --print-config", &["config", "validate"]),
    ("leave", &["stop", "shutdown", "down"]),
    ("--version", &["version"]),
    ("status", &["info", "health"]),
    ("members", &["nodes", "peers"]),
    ("forget", &["force-leave"]),
    ("dashboard", &["ui", "web", "open"]),
    ("keygen", &["init"]),
    ("token", &["auth", "acl"]),
    ("keys", &["kv"]),
    ("get", &["read", "cat", "show"]),
    ("set", &["write"]),
    ("del", &["remove", "unset"]),
    ("backup", &["export", "snapshot", "dump"]),
    ("restore", &["import"]),
    ("rollback", &["undo", "revert", "rollout undo"]),
    ("service list", &["services", "catalog"]),
    ("service add", &["register", "service register"]),
    ("service remove", &["deregister", "service deregister", "service delete"]),
    ("leaf list", &["leaves"]),
    ("deploy diff", &["diff", "deploy plan"]),
    ("deploy apply", &["apply", "deploy start", "deploy push", "deploy create"]),
    ("deploy rollback", &["deploy undo", "deploy revert"]),
    ("rollout start", &["rollout apply", "rollout create"]),
];

/// Each long option, with the spellings that users of other tools try for it.
const OPTION_GUESSES: [(&str, &[&str]); 5] = [
    ("node-config", &["--config"]),
    ("config", &["--node-config"]),
    ("json", &["-o", "--output", "--format"]),
    ("url", &["--addr", "--address", "--endpoint", "--host", "--server"]),
    ("for", &["--ttl", "--expires"]),
];

/// No command restarts a node, and by its spelling clap would suggest `restore`, which writes data.
const RESTART_TIP: &str =
    "stop the node with SIGTERM, and then start it with `rumormill run`, or use its service manager";

/// Replaces clap's suggestion, which is based on spelling, if the unknown command or option is a known guess.
///
/// `words` contains the program's arguments.
pub(crate) fn add_suggestion(mut error: Error, program: &Command, words: &[String]) -> Error {
    let tip =
        match (error.kind(), error.get(ContextKind::InvalidSubcommand), error.get(ContextKind::InvalidArg)) {
            (_, Some(ContextValue::String(unknown)), _) => command_tip(unknown, program, words),
            (ErrorKind::UnknownArgument, _, Some(ContextValue::String(unknown))) => {
                option_tip(unknown, program, words)
            }
            _ => None,
        };
    if let Some(tip) = tip {
        error.remove(ContextKind::SuggestedSubcommand);
        error.remove(ContextKind::SuggestedArg);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
}

fn command_tip(unknown: &str, program: &Command, words: &[String]) -> Option<String> {
    let mut earlier_words = words.iter().take_while(|word| *word != unknown);
    let guess = match earlier_words.find(|word| program.find_subcommand(word).is_some()) {
        Some(group) => format!("{group} {unknown}"),
        None => unknown.to_owned(),
    };
    if guess == "restart" {
        return Some(RESTART_TIP.to_owned());
    }
    let (command, _) = GUESSES.iter().find(|(_, guesses)| guesses.contains(&guess.as_str()))?;
    Some(format!("did you mean `rumormill {command}`?"))
}

/// Suggests an option only if the selected command has it.
fn option_tip(unknown: &str, program: &Command, words: &[String]) -> Option<String> {
    let (option, _) = OPTION_GUESSES.iter().find(|(_, guesses)| guesses.contains(&unknown))?;
    let mut command = program;
    for word in words {
        command = command.find_subcommand(word).unwrap_or(command);
    }
    let has_option = command.get_arguments().any(|argument| argument.get_long() == Some(option));
    has_option.then(|| format!("did you mean `--{option}`?"))
}

/// Rejects a bare number after an alias such as `--ttl`. It would mean milliseconds, although most tools take seconds.
///
/// Only durations have visible aliases. clap does not report which spelling was used, so this function searches `words`.
pub(crate) fn require_units(command: &Command, matches: &ArgMatches, words: &[String]) -> Result<(), Error> {
    for option in command.get_arguments() {
        let Some(&[alias]) = option.get_visible_aliases().as_deref() else { continue };
        let id = option.get_id().as_str();
        if matches.value_source(id) != Some(ValueSource::CommandLine) {
            continue;
        }
        let mut names = words.iter().filter_map(|word| word.strip_prefix("--")?.split('=').next());
        // A later occurrence belongs to the command of --exec.
        let spelling = names.find(|name| *name == alias || Some(*name) == option.get_long());
        let value = matches.get_raw(id).into_iter().flatten().next().unwrap_or_default().to_string_lossy();
        let has_bare_number = value.split("..").any(|part| duration::with_unit_ms(part).is_err());
        if spelling == Some(alias) && has_bare_number {
            let message = format!("invalid value '{value}' for '--{alias}': {}\n", duration::SYNTAX);
            return Err(Error::raw(ErrorKind::ValueValidation, message));
        }
    }
    Ok(())
}
