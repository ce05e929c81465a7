//! Tests that all commands follow the same conventions.

use super::mistakes::{GUESSES, add_suggestion};
use super::{Args, NODE_CONFIG};
use clap::error::ErrorKind;
use clap::{Arg, Command, CommandFactory};

/// The commands that are interactive, or whose output has a format that another program defines.
const WITHOUT_JSON: [&str; 4] = ["demo", "maelstrom", "completions", "man"];

#[test]
fn every_command_follows_the_conventions() {
    check_command(&Args::command(), "rumormill", &mut Args::command());
}

#[test]
fn every_guess_suggests_a_command_that_exists() {
    let mut program = Args::command();
    for (command, guesses) in GUESSES {
        let line = format!("rumormill {command} --help");
        let help = program.try_get_matches_from_mut(line.split(' ')).expect_err("help or the version");
        assert!(matches!(help.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion), "{help}");
        for guess in guesses {
            let message = usage_error(&mut program, guess);
            assert!(message.contains(&format!("`rumormill {command}`")), "{message}");
            assert_eq!(message.matches("tip:").count(), 1, "{message}");
        }
    }
}

#[test]
fn guessed_option_suggests_only_an_option_of_the_same_command() {
    let mut program = Args::command();
    for (arguments, option) in [
        ("members --config node.yaml", "--node-config"),
        ("run --node-config node.yaml", "--config"),
        ("service ls -o json", "--json"),
        ("get color --host=a", "--url"),
        ("token --role read --ttl 1h", "--for"),
        ("get color --node http://a", "--url"),
        ("members --endpoints a", "--url"),
        ("run --port 7700", "--listen"),
        ("run -c node.yaml", "--config"),
        ("run --data_dir data", "--data-dir"),
        ("members --jsno", "--json"),
    ] {
        let message = usage_error(&mut program, arguments);
        assert!(message.contains(&format!("did you mean `{option}`?")), "{message}");
        assert_eq!(message.matches("tip:").count(), 1, "{message}");
    }
    let message = usage_error(&mut program, "members --ttl 1h");
    assert!(!message.contains("--for"), "{message}");
}

#[test]
fn guess_gets_the_right_tip_or_none() {
    let mut program = Args::command();
    for (arguments, tip) in [
        ("restart", Some("`rumormill run`")),
        ("reload", Some("SIGHUP")),
        ("decr stock", Some("`rumormill incr KEY -1`")),
        ("kv put a 1", Some("`rumormill set`")),
        ("kv get a", Some("`rumormill get`")),
        ("get --prefix app/", Some("`rumormill keys PREFIX`")),
        ("get -recurse app/", Some("`rumormill keys PREFIX`")),
        ("watch app/ --prefix", Some("`rumormill watch PREFIX`")),
        ("members list", Some("`rumormill members`")),
        ("token create", Some("`rumormill token`")),
        ("token revoke x", Some("`rumormill revoke`")),
        ("run node.yaml", Some("`rumormill run --config FILE`")),
        ("history --since 1h", Some("--before")),
        ("memebrs", Some("'members'")),
        ("deploy stauts", Some("'status'")),
        ("lock a", None),
        ("get a --stale", None),
        ("keys --recursive", None),
        ("set a 1 -http-addr=b", Some("`--url`")),
        ("members -host a", Some("`--url`")),
    ] {
        let message = usage_error(&mut program, arguments);
        assert!(message.starts_with("error: "), "{message}");
        let tips: Vec<&str> = message.lines().filter(|line| line.contains("tip:")).collect();
        assert_eq!(tips.len(), usize::from(tip.is_some()), "{message}");
        assert!(tips.concat().contains(tip.unwrap_or_default()), "{message}");
    }
}

#[test]
fn request_for_help_is_not_a_mistake() {
    let mut program = Args::command();
    for arguments in ["-h", "-help", "help set", "del -yh", "set --help -host", "-V"] {
        let message = usage_error(&mut program, arguments);
        assert!(!message.starts_with("error: "), "{message}");
    }
}

/// Returns the message that the program prints for these invalid arguments.
fn usage_error(program: &mut Command, arguments: &str) -> String {
    let words: Vec<String> = format!("rumormill {arguments}").split(' ').map(str::to_owned).collect();
    let error = program.try_get_matches_from_mut(&words).expect_err(arguments);
    add_suggestion(error, program, &words[1..]).to_string()
}

/// Checks a command and its subcommands. `path` is its full name.
fn check_command(command: &Command, path: &str, program: &mut Command) {
    let has_option = |id: &str| command.get_arguments().any(|option| option.get_id() == id);
    if !command.has_subcommands() && !WITHOUT_JSON.contains(&command.get_name()) {
        assert!(has_option("json"), "`{path}` has no --json");
    }
    if has_option("url") {
        assert!(has_option(NODE_CONFIG), "`{path}` has no --node-config");
    }
    for (name, alias) in [("list", "ls"), ("remove", "rm")] {
        if let Some(subcommand) = command.find_subcommand(name) {
            assert!(subcommand.get_all_aliases().any(|other| other == alias), "`{path}` has no `{alias}`");
        }
    }
    check_examples(command, path, program);
    for option in command.get_arguments() {
        check_option(option, path);
    }
    for subcommand in command.get_subcommands() {
        check_command(subcommand, &format!("{path} {}", subcommand.get_name()), program);
    }
}

fn check_option(option: &Arg, path: &str) {
    let Some(name) = option.get_long() else { return };
    if name == "yes" {
        assert_eq!(option.get_short(), Some('y'), "`{path}` has no -y");
    }
    let states_unit =
        |name: &str| ["-ms", "-s", "seconds", "minutes"].iter().any(|unit| name.ends_with(unit));
    assert!(!states_unit(name), "`{path} --{name}`: only an alias states the unit of a duration");
    let aliases = option.get_visible_aliases().unwrap_or_default();
    assert!(aliases.iter().all(|alias| states_unit(alias)), "`{path} --{name}`: only durations have aliases");
    let names_unit = !aliases.is_empty();

    let placeholders = option.get_value_names().unwrap_or_default();
    let shows_duration = placeholders.iter().any(|text| ["TIME", "MIN:MAX"].contains(&text.as_str()));
    if names_unit || shows_duration || option.get_id().as_str().ends_with("_ms") {
        for duration in ["2000ms", "2s", "2m", "1h", "1.5m", "1m30s"] {
            assert!(accepts(option, duration), "`{path} --{name}` rejects {duration}");
        }
        assert_eq!(accepts(option, "2"), names_unit, "`{path} --{name}` with a bare number");
    }
}

/// Returns `true` if the option accepts `value`, alone or as both ends of a range.
fn accepts(option: &Arg, value: &str) -> bool {
    let argument = Arg::new("value").value_parser(option.get_value_parser().clone());
    let mut command = Command::new("test").arg(argument);
    let range = format!("{value}..{value}");
    [value, &range].iter().any(|text| command.try_get_matches_from_mut(["test", text]).is_ok())
}

fn check_examples(command: &Command, path: &str, program: &mut Command) {
    let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    let section = help.split("\n\n").find_map(|section| section.strip_prefix("Examples:\n"));
    let shell_commands = section.unwrap_or_default().split(['\n', '|', '&', '<', '>', '(', ')']);
    let examples: Vec<&str> =
        shell_commands.map(str::trim).filter(|text| text.starts_with("rumormill ")).collect();
    assert!(examples.iter().any(|example| example.starts_with(path)), "`{path}` has no example");
    for example in examples {
        let words = shlex::split(example).expect(example);
        if let Err(error) = program.try_get_matches_from_mut(words) {
            panic!("{example}: {error}");
        }
    }
}
