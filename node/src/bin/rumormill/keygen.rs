//! `rumormill keygen`: generates a cluster key and, by default, stores it where nodes and client commands
//! look for it.

use crate::args::KeygenArgs;
use crate::exit::Exit;
use crate::table::print;
use rumormill_node::trust::{Key, file};

pub(crate) fn run(args: KeygenArgs) -> anyhow::Result<()> {
    if args.print {
        return print(&format!("{}\n", Key::random().to_secret_text()));
    }
    let nowhere =
        || Exit::usage("there is no folder for your configuration here; name a file with --key-file");
    let path = args.key.key_file.or_else(file::default_path).ok_or_else(nowhere)?;
    let shown = path.display();
    if args.add {
        file::add(&path)?;
        return print(&format!(
            "{shown} holds one more key.\nCopy the file to every machine of the cluster. Once all nodes have it, remove the \
             older key's line everywhere.\n"
        ));
    }
    file::create(&path)?;
    print(&format!(
        "{shown} holds the key of a new cluster.\nCopy the file to every machine of the cluster, as carefully as a password: \
         whoever has it is a member.\n"
    ))
}
