//! Reads a command's arguments. Flags override environment variables. A node's file ranks just below the flag or the variable that names it.

use crate::args::{Args, NODE_CONFIG, NODE_CONFIG_VARIABLE, mistakes};
use crate::config::{self, InvalidConfig, Settings};
use crate::support::connect::NODE_CONFIG_IN_USE;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command, CommandFactory, FromArgMatches};
use std::collections::BTreeMap;
use std::env;
use std::ffi::OsStr;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;

/// Default values, by the ID of their option. clap accepts only static ones.
type Defaults = BTreeMap<&'static str, &'static OsStr>;

/// Parses the arguments of this process. Exits after a usage error, `--help` or `--version`.
///
/// # Errors
/// Fails if the file of `--node-config` is unreadable or invalid.
pub(crate) fn parse() -> anyhow::Result<Args> {
    let words: Vec<String> = env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
    let mut program = without_empty_variables(Args::command());
    let mut matches = match program.try_get_matches_from_mut(env::args_os()) {
        Ok(matches) => matches,
        Err(error) => mistakes::add_suggestion(error, &program, &words).exit(),
    };
    let (command, options) = selected_command(&program, &matches);
    if let Err(error) = mistakes::require_units(command, options, &words) {
        error.exit();
    }
    let mut ignored_variables = variables_against_flags(options);
    let mut defaults = Defaults::new();
    if let Ok(Some(path)) = options.try_get_one::<PathBuf>(NODE_CONFIG) {
        let settings = config::load_connection_settings(path).map_err(InvalidConfig::into_error)?;
        let stated_ids = options_stated_in_file(&settings);
        if source_of(NODE_CONFIG, options) == Some(ValueSource::CommandLine) {
            ignored_variables.extend(&stated_ids);
        }
        defaults = connection_defaults(settings, |id| match source_of(id, options) {
            Some(ValueSource::EnvVariable) => !ignored_variables.contains(&id),
            source => source == Some(ValueSource::CommandLine),
        });
        for id in stated_ids.into_iter().filter(|id| !ignored_variables.contains(id)) {
            warn_of_overriding_variable(id, command, options, &defaults);
        }
        NODE_CONFIG_IN_USE.get_or_init(|| path.clone());
    }
    ignored_variables.retain(|id| source_of(id, options) == Some(ValueSource::EnvVariable));
    if !defaults.is_empty() || !ignored_variables.is_empty() {
        let program = without_empty_variables(Args::command());
        matches = with_defaults(program, &defaults, &ignored_variables).get_matches();
    }
    Ok(Args::from_arg_matches(&matches).unwrap_or_else(|error| error.exit()))
}

/// Makes `command` ignore environment variables that are set but empty. Compose files and CI systems often
/// pass unset variables that way.
fn without_empty_variables(command: Command) -> Command {
    let is_empty = |arg: &Arg| arg.get_env().and_then(env::var_os).is_some_and(|value| value.is_empty());
    command
        .mut_args(|arg| if is_empty(&arg) { arg.env(None) } else { arg })
        .mut_subcommands(without_empty_variables)
}

/// Returns the innermost subcommand, and the values of its options.
fn selected_command<'a>(command: &'a Command, matches: &'a ArgMatches) -> (&'a Command, &'a ArgMatches) {
    let Some((name, options)) = matches.subcommand() else { return (command, matches) };
    let subcommand = command.find_subcommand(name).expect("clap has matched this name");
    selected_command(subcommand, options)
}

/// Returns the IDs of the options whose variables would leave a flag without effect.
fn variables_against_flags(options: &ArgMatches) -> Vec<&'static str> {
    let is_flag = |id| source_of(id, options) == Some(ValueSource::CommandLine);
    if is_flag("key_file") || is_flag("insecure") { vec!["token", "insecure"] } else { Vec::new() }
}

/// `is_explicit` returns `true` for the ID of an option that overrides the file.
fn connection_defaults(settings: Settings, is_explicit: impl Fn(&'static str) -> bool) -> Defaults {
    let mut defaults = Defaults::new();
    defaults.insert("url", OsStr::new(local_url(&settings.listen).leak()));
    defaults.insert("cluster", OsStr::new(settings.cluster.leak()));
    if let Some(path) = settings.key_file {
        defaults.insert("key_file", path.into_os_string().leak());
    }
    // The file must not turn off TLS for another node, or for a cluster key that the user has selected.
    if settings.insecure && !is_explicit("url") && !is_explicit("key_file") {
        defaults.insert("insecure", OsStr::new("true"));
    }
    defaults
}

/// Returns the IDs of the options for which the node's file has a value. It always implies an address.
fn options_stated_in_file(settings: &Settings) -> Vec<&'static str> {
    let is_stated = |key: &&str| settings.value_origins[*key].1 != config::DEFAULT;
    let mut ids = vec!["url"];
    ids.extend(["cluster", "key_file", "insecure"].into_iter().filter(is_stated));
    ids
}

fn warn_of_overriding_variable(id: &str, command: &Command, options: &ArgMatches, defaults: &Defaults) {
    let Some(option) = command.get_arguments().find(|option| option.get_id() == id) else { return };
    if options.value_source(id) != Some(ValueSource::EnvVariable) {
        return;
    }
    let value = options.get_raw(id).into_iter().flatten().next().unwrap_or_default();
    if let Some(variable) = option.get_env()
        && let Some(from_file) = defaults.get(id).filter(|from_file| **from_file != value)
    {
        eprintln!(
            "warning: {} overrides {NODE_CONFIG_VARIABLE}, so this command uses {} instead of {}; unset the variable to use the file",
            variable.display(),
            config::hide_credentials(&value.to_string_lossy()),
            from_file.display()
        );
    }
}

/// Returns `None` if the command lacks this option, or it has no value.
fn source_of(id: &str, options: &ArgMatches) -> Option<ValueSource> {
    options.ids().find(|present| *present == id).and_then(|_| options.value_source(id))
}

fn with_defaults(command: Command, defaults: &Defaults, ignored_variables: &[&str]) -> Command {
    let adjust = |mut option: Arg| {
        if ignored_variables.contains(&option.get_id().as_str()) {
            option = option.env(None);
        }
        match defaults.get(option.get_id().as_str()) {
            Some(value) => option.default_value(*value),
            None => option,
        }
    };
    command
        .mut_args(adjust)
        .mut_subcommands(|subcommand| with_defaults(subcommand, defaults, ignored_variables))
}

/// Returns the URL at which a program on the same machine reaches a node with this listen address.
fn local_url(listen: &str) -> String {
    let Ok(mut address) = listen.parse::<SocketAddr>() else { return format!("http://{listen}") };
    if address.ip().is_unspecified() {
        let loopback =
            if address.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() };
        address.set_ip(loopback);
    }
    format!("http://{address}")
}

#[cfg(test)]
mod tests {
    use super::local_url;

    #[test]
    fn node_that_listens_on_all_addresses_is_reached_through_loopback() {
        assert_eq!(local_url("0.0.0.0:1"), "http://127.0.0.1:1");
        assert_eq!(local_url("[::]:1"), "http://[::1]:1");
        assert_eq!(local_url("192.0.2.1:1"), "http://192.0.2.1:1");
        assert_eq!(local_url("node.example:1"), "http://node.example:1");
    }
}
