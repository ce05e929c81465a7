//! Usage errors that clap cannot explain or detect by itself.

use super::duration;
use super::parse::trim_and_unquote;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command, Error};

/// Each command, with the names that users of other tools try for it.
pub(super) const GUESSES: [(&str, &[&str]); 27] = [
    ("run", &["start", "agent", "serve", "server", "daemon", "up"]),
    ("run --print-config", &["config", "validate"]),
    ("leave", &["stop", "shutdown", "down"]),
    ("--version", &["version"]),
    ("status", &["info", "health", "ping"]),
    ("members", &["nodes", "peers", "members list", "members ls", "member"]),
    ("forget", &["force-leave"]),
    ("dashboard", &["ui", "web", "open", "login"]),
    ("keygen", &["init"]),
    ("token", &["auth", "acl", "token create", "token add", "token new"]),
    ("revoke", &["token revoke", "token delete", "token rm"]),
    ("incr", &["increment", "inc"]),
    ("keys", &["kv"]),
    ("get", &["read", "cat", "show", "kv get"]),
    ("set", &["write", "kv put", "kv set"]),
    ("del", &["remove", "unset", "kv delete", "kv del", "kv rm"]),
    ("backup", &["export", "snapshot", "dump", "kv export"]),
    ("restore", &["import", "kv import", "snapshot restore"]),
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
const OPTION_GUESSES: [(&str, &[&str]); 10] = [
    ("node-config", &["--config", "-c"]),
    ("config", &["--node-config", "-c", "-f", "--config-file"]),
    ("json", &["-o", "--output", "--format"]),
    (
        "url",
        &[
            "--addr",
            "--address",
            "--endpoint",
            "--endpoints",
            "--host",
            "--http-addr",
            "--node",
            "--port",
            "--server",
        ],
    ),
    ("listen", &["--bind", "--host", "--port", "-p"]),
    ("for", &["--ttl", "--expires"]),
    ("name", &["--node", "--node-name"]),
    ("join", &["--retry-join", "--seeds", "--peers"]),
    ("log", &["--log-level"]),
    ("prefix", &["--recurse", "--recursive"]),
];

/// The tips that name no single command or option, each with its guesses.
const TIPS: [(&str, &[&str]); 7] = [
    (
        "stop the node with SIGTERM, and then start it with `rumormill run`, or use its service manager",
        &["restart"],
    ),
    ("send the node SIGHUP, or use its service manager", &["reload"]),
    ("to subtract, run `rumormill incr KEY -1`", &["decr", "decrement"]),
    (
        "to read all keys with a prefix, run `rumormill keys PREFIX`",
        &["get --prefix", "get --recurse", "keys --prefix"],
    ),
    ("the prefix is an argument, as in `rumormill watch PREFIX`", &["watch --prefix"]),
    ("the prefix is an argument, as in `rumormill backup PREFIX`", &["backup --prefix"]),
    (
        "the latest changes are listed by default; use --limit for more, or --before for older ones",
        &["history --since"],
    ),
];

/// Returns the error to print for `error`. `words` contains the program's arguments.
///
/// clap suggests any name that has a few letters in common with an unknown one, such as `restore` for `restart`. This function keeps
/// only the suggestions for typing errors, and adds those for known guesses.
pub(crate) fn add_suggestion(error: Error, program: &Command, words: &[String]) -> Error {
    let mut error = reject_accidental_help(error, program, words);
    let unknown =
        match (error.kind(), error.get(ContextKind::InvalidSubcommand), error.get(ContextKind::InvalidArg)) {
            (ErrorKind::InvalidSubcommand, Some(ContextValue::String(unknown)), _) => unknown.clone(),
            (ErrorKind::UnknownArgument, _, Some(ContextValue::String(unknown))) => unknown.clone(),
            _ => return error,
        };
    let tip = Mistake::new(&unknown, program, words).tip();
    error.remove(ContextKind::SuggestedSubcommand);
    error.remove(ContextKind::SuggestedArg);
    error.remove(ContextKind::Suggested);
    if let Some(tip) = tip {
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
}

/// Turns the help into an error if only a word such as `-http-addr` has requested it. The help would exit with status 0.
fn reject_accidental_help(error: Error, program: &Command, words: &[String]) -> Error {
    let letter = match error.kind() {
        ErrorKind::DisplayHelp => 'h',
        ErrorKind::DisplayVersion => 'V',
        _ => return error,
    };
    for word in words {
        if ["help", "--help", "-help", "--version"].contains(&word.as_str()) {
            break;
        }
        if !word.starts_with('-') || word.starts_with("--") {
            continue;
        }
        match word.split_once(letter) {
            None => {}
            Some((_, "")) => break,
            Some(_) => {
                let mut error = Error::new(ErrorKind::UnknownArgument).with_cmd(program);
                error.insert(ContextKind::InvalidArg, ContextValue::String(without_value(word).to_owned()));
                return error;
            }
        }
    }
    error
}

fn without_value(option: &str) -> &str {
    option.split_once('=').map_or(option, |(name, _)| name)
}

/// An unknown command, option or argument.
struct Mistake<'a> {
    /// The innermost command that precedes it.
    command: &'a Command,
    /// The names of that command and of its parents, each followed by a space.
    path: String,
    /// The word. An option has no value, and a long option has two hyphens even if the user has typed one.
    word: String,
    next_word: &'a str,
}

impl<'a> Mistake<'a> {
    fn new(unknown: &str, program: &'a Command, words: &'a [String]) -> Self {
        // Of `-recurse`, clap reports only `-r`.
        let is_short = unknown.starts_with('-') && unknown.len() == 2;
        let is_unknown =
            |word: &String| without_value(word) == unknown || (is_short && word.starts_with(unknown));
        let position = words.iter().position(is_unknown).unwrap_or(words.len());
        let mut word = words.get(position).map_or(unknown, |word| without_value(word)).to_owned();
        if word.len() > 2 && word.starts_with('-') && !word.starts_with("--") {
            word.insert(0, '-');
        }
        let mut command = program;
        let mut path = String::new();
        for earlier in &words[..position] {
            if let Some(subcommand) = command.find_subcommand(earlier) {
                command = subcommand;
                path += &format!("{} ", command.get_name());
            }
        }
        Self { command, path, word, next_word: words.get(position + 1).map_or("", String::as_str) }
    }

    fn tip(&self) -> Option<String> {
        let guess = format!("{}{}", self.path, self.word);
        for guess in [format!("{guess} {}", self.next_word), guess] {
            if let Some((tip, _)) = TIPS.iter().find(|(_, guesses)| guesses.contains(&guess.as_str())) {
                return Some((*tip).to_owned());
            }
            if let Some((command, _)) = GUESSES.iter().find(|(_, guesses)| guesses.contains(&guess.as_str()))
            {
                return Some(format!("did you mean `rumormill {command}`?"));
            }
        }
        if self.word.starts_with('-') {
            return self.intended_option().map(|option| format!("did you mean `--{option}`?"));
        }
        if self.path == "run "
            && [".yaml", ".yml", ".toml", ".json"].iter().any(|end| self.word.ends_with(end))
        {
            return Some("did you mean `rumormill run --config FILE`?".to_owned());
        }
        let names = self.command.get_subcommands().map(Command::get_name);
        mistyped_name(&self.word, names).map(|name| format!("a similar subcommand exists: '{name}'"))
    }

    /// Returns an option that the selected command has.
    fn intended_option(&self) -> Option<&'a str> {
        let options = || self.command.get_arguments().filter_map(Arg::get_long);
        let is_guessed = |option: &&str| {
            OPTION_GUESSES
                .iter()
                .any(|(name, guesses)| name == option && guesses.contains(&self.word.as_str()))
        };
        options().find(is_guessed).or_else(|| mistyped_name(self.word.trim_start_matches('-'), options()))
    }
}

/// Returns the name that `word` abbreviates, or from which it differs by one typing error, or by two in a long name.
fn mistyped_name<'a>(word: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let word = word.to_lowercase().replace('_', "-");
    let mut candidates = Vec::new();
    for name in names {
        let distance = strsim::osa_distance(&word, name);
        let distance_max = if name.len() < 8 { 1 } else { 2 };
        if word.len() >= 3 && (distance <= distance_max || name.starts_with(&word)) {
            candidates.push((distance, name));
        }
    }
    candidates.into_iter().min().map(|(_, name)| name)
}

/// Rejects a bare number after an option such as `--ttl`. It would mean milliseconds, although most tools take seconds.
///
/// Only durations have visible aliases, which state a unit. clap does not report which spelling was used, so this function searches
/// `words`.
pub(crate) fn require_units(command: &Command, matches: &ArgMatches, words: &[String]) -> Result<(), Error> {
    for option in command.get_arguments() {
        let Some(&[alias]) = option.get_visible_aliases().as_deref() else { continue };
        let Some(long) = option.get_long() else { continue };
        let id = option.get_id().as_str();
        if matches.value_source(id) != Some(ValueSource::CommandLine) {
            continue;
        }
        let mut names = words.iter().filter_map(|word| word.strip_prefix("--")).map(without_value);
        // A later occurrence belongs to the command of --exec.
        let spelling = names.find(|name| *name == alias || *name == long);
        let value = matches.get_raw(id).into_iter().flatten().next().unwrap_or_default().to_string_lossy();
        let has_bare_number = value
            .split("..")
            .flat_map(|part| part.split(','))
            .any(|part| trim_and_unquote(part).parse::<f64>().is_ok());
        if spelling == Some(long) && has_bare_number {
            let message = format!("invalid value '{value}' for '--{long}': {}\n", duration::SYNTAX);
            return Err(Error::raw(ErrorKind::ValueValidation, message));
        }
    }
    Ok(())
}
