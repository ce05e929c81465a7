//! The arguments of `rumormill sync`.

use super::client::{parse_key, parse_mode};
use super::target::TargetNode;
use super::{duration, parse};
use clap::Args as ClapArgs;
use std::ffi::OsString;
use std::path::PathBuf;

#[derive(Debug, ClapArgs)]
#[command(mut_arg("json", |json| json.hide(true)), after_help = "\
DIRECTORY becomes a symbolic link into `.NAME.sync` next to it. The commands receive \
RUMORMILL_REVISION and RUMORMILL_CHECKSUM, and --exec must fail unless the service has loaded the files. A client that can write KEY can read what this command's token can, \
and can run code as this command or its service.

Examples:
  rumormill sync shop/conf /etc/shop --service shop --check 'shop -t {}' --exec systemctl restart shop")]
pub(crate) struct SyncArgs {
    /// Key of the bundle
    #[arg(value_parser = parse_key)]
    pub(crate) key: String,
    /// Directory to maintain. It must not exist before the first start
    #[arg(value_parser = parse::path_value_parser())]
    pub(crate) directory: PathBuf,
    /// Service whose health decides whether a bundle is kept
    #[arg(long, required_unless_present = "once", value_parser = parse::validated_service_name)]
    pub(crate) service: Option<String>,
    /// Keep DIRECTORY as a directory and switch the files within it, for a container's volume, a working directory or a
    /// file watcher. It may exist if it is empty
    #[arg(long)]
    pub(crate) keep_directory: bool,
    /// Install the bundle without a trial and exit, for example in the build of an image
    #[arg(long)]
    pub(crate) once: bool,
    /// Environment variable that the bundle's templates may read; can be repeated
    #[arg(long = "env", value_name = "NAME", value_delimiter = ',', value_parser = parse_variable_name)]
    pub(crate) variables: Vec<String>,
    /// Permissions of the files in octal. Directories and executable files add `x` to each `r`
    #[arg(long, default_value = "644", value_parser = parse_mode)]
    pub(crate) mode: u32,
    /// Command, as one quoted string, that validates a new directory before the switch. Its path is substituted for {},
    /// or appended if there is no {}
    #[arg(id = "check", long = "check", value_name = "CMD", value_parser = parse::split_command_line)]
    pub(crate) check_command: Option<Box<[String]>>,
    /// Kill a --check or --exec command that runs for longer than this, which counts as a failure
    #[arg(
        long = "command-timeout",
        visible_alias = "command-timeout-ms",
        value_name = "TIME",
        default_value = "60s"
    )]
    #[arg(value_parser = duration::positive_milliseconds)]
    pub(crate) command_timeout_ms: u64,
    /// Run a command, without a shell, after each switch. All remaining arguments form the command
    #[arg(long, value_name = "CMD", num_args = 1.., allow_hyphen_values = true)]
    pub(crate) exec: Vec<OsString>,
    #[command(flatten)]
    pub(crate) target: TargetNode,
}

fn parse_variable_name(text: &str) -> Result<String, &'static str> {
    if text.is_empty() || text.contains('=') {
        return Err("pass only the name, and set the variable in the environment");
    }
    Ok(text.to_owned())
}
