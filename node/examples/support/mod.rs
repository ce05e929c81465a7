//! The start and the input that the examples have in common.

use rumormill_node::trust::file::read_or_create;
use rumormill_node::{Node, NodeHandle};
use std::error::Error;
use std::path::Path;
use tokio::io::{AsyncBufReadExt, BufReader, Lines, Stdin, stdin};

/// Starts a node from the arguments `KEY_FILE LISTEN [SEED]...`. The first run creates the key file. Copy it to run an
/// instance on another machine.
pub(crate) async fn start_node() -> Result<NodeHandle, Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [key_file, listen, seeds @ ..] = &arguments[..] else {
        return Err(
            "expected the arguments KEY_FILE LISTEN [SEED]..., such as example.key 127.0.0.1:7801".into()
        );
    };
    let mut builder = Node::builder().keys(read_or_create(Path::new(key_file))?).listen(listen);
    for seed in seeds {
        builder = builder.join(seed);
    }
    Ok(builder.start().await?)
}

/// Prints what to type, and returns the lines of standard input.
pub(crate) fn prompt(what: &str) -> Lines<BufReader<Stdin>> {
    println!("Type {what}. Ctrl-D leaves the cluster.");
    BufReader::new(stdin()).lines()
}
