//! The `--key-file` option, which most commands share.

use super::parse;
use clap::Args as ClapArgs;
use std::path::PathBuf;

/// Location of the cluster key file, for all commands except `run`.
#[derive(Debug, Clone, Default, ClapArgs)]
pub(crate) struct KeyArgs {
    /// Cluster key file [default: rumormill/key in your configuration directory]
    #[arg(long, value_name = "FILE", env = "RUMORMILL_KEY_FILE", value_parser = parse::path_value_parser())]
    pub(crate) key_file: Option<PathBuf>,
}
