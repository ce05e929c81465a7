//! `rumormill keygen`: generates a cluster key and, by default, stores it where nodes and client commands
//! look for it.

use crate::args::KeygenArgs;
use crate::os::files::make_stdout_private;
use crate::support::connect::print_json;
use crate::support::exit::ExitError;
use crate::support::output::print;
use anyhow::anyhow;
use rumormill_node::trust::{Key, KeyFileError, file};
use serde_json::json;
use std::path::Path;

pub(crate) fn run(args: KeygenArgs) -> anyhow::Result<()> {
    if args.print {
        make_stdout_private();
        let key = Key::random().to_secret_text();
        return if args.json { print_json(&json!({ "key": key })) } else { print(&format!("{key}\n")) };
    }
    let report = |path: &Path, message: &str| {
        if args.json { print_json(&json!({ "file": path.to_string_lossy() })) } else { print(message) }
    };
    if let Some(path) = &args.fleet_key_file {
        if args.add {
            file::add(path)?
        } else {
            file::create(path)?
        }
        return report(
            path,
            &format!(
                "Wrote a new fleet key to {}\nCopy the file only to the hubs, and keep it with your backups. It opens every leaf.\n",
                path.display()
            ),
        );
    }
    let nowhere = || ExitError::usage("cannot determine your configuration directory; pass --key-file");
    let path = args.key.key_file.or_else(file::default_path).ok_or_else(nowhere)?;
    let shown = path.display();
    if args.add {
        file::add(&path)?;
        return report(
            &path,
            &format!(
                "Added a new cluster key to {shown}\nCopy the file to every machine in the cluster. Once all nodes have loaded it, \
             reissue all tokens, and then remove the old key's line from every copy.\n"
            ),
        );
    }
    file::create(&path).map_err(|error| match error {
        KeyFileError::Exists(_) => anyhow!(
            "{shown} already exists, for example because `rumormill run` has created it; copy that file to the other machines \
             of the cluster, rotate its key with --add, or choose another file with --key-file"
        ),
        error => error.into(),
    })?;
    report(
        &path,
        &format!(
            "Wrote a new cluster key to {shown}\nCopy the file to every machine in the cluster. Protect it like a password: \
         it grants full access to the cluster.\n"
        ),
    )
}
