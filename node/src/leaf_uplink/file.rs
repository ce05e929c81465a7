//! The leaf file: a JSON object with the leaf's identity, its key and the URLs of its hubs.

use crate::trust::leaf::LeafCredential;
use rumormill_agent::fleet::LeafIdentity;
use rumormill_api::leaves::NewLeaf;
use rumormill_core::{Address, NodeId};
use rumormill_replica::net::address::{InvalidAddress, parse_address};
use rumormill_replica::os::{files, small_file};
use rumormill_replica::text::{Extent, decode_text};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::{fs, io};
use tracing::warn;

const FORMAT: u32 = 1;

/// The content of a leaf file.
#[derive(Debug, Clone)]
pub struct LeafFile {
    pub(crate) credential: LeafCredential,
    /// Each hub's URL as in the file, and its address.
    pub(crate) hubs: Vec<(String, Address)>,
}

/// The reason that a leaf file cannot be used. The message never contains the key.
#[non_exhaustive]
#[derive(Debug, thiserror::Error)]
pub enum LeafFileError {
    /// The file cannot be read.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// Other users could point the leaf to a hub of their own.
    #[error("other users can write to it; restrict it with `chmod 600`")]
    Writable,
    /// The file is not the output of `rumormill leaf add`.
    #[error("it is empty, damaged or not a leaf file; copy the whole output of `rumormill leaf add`")]
    Damaged,
    /// The file is not valid JSON from this line on.
    #[error("it is damaged at line {0}; correct it, or copy the whole output of `rumormill leaf add`")]
    Syntax(usize),
    /// A later release has written the file.
    #[error("it has the format {0}; upgrade this machine")]
    Format(u32),
    /// The list of hubs is empty.
    #[error("it names no hub; add a URL to its list `hubs`")]
    NoHub,
    /// A hub's URL is invalid.
    #[error(transparent)]
    Hub(#[from] InvalidAddress),
}

#[derive(Serialize, Deserialize)]
struct Fields {
    format: u32,
    name: String,
    id: String,
    key: String,
    hubs: Vec<String>,
}

impl LeafFile {
    /// Returns the text of a new leaf's file.
    pub fn encode(name: &NodeId, leaf: NewLeaf, hubs: Vec<String>) -> String {
        let fields = Fields { format: FORMAT, name: name.to_string(), id: leaf.id, key: leaf.key, hubs };
        serde_json::to_string_pretty(&fields).expect("the fields are strings") + "\n"
    }

    /// Reads a file, and logs a warning if all users can read it.
    ///
    /// # Errors
    /// Fails if the file is unreadable, invalid, or writable by other users.
    pub fn read(path: &Path) -> Result<Self, LeafFileError> {
        let text = decode_text(&small_file::read(path)?, Extent::WholeFile)
            .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
        let file = text.parse()?;
        let mode = files::mode(&fs::metadata(path)?).unwrap_or(0);
        if mode & 0o022 != 0 {
            return Err(LeafFileError::Writable);
        }
        if mode & 0o004 != 0 {
            let path = path.display();
            warn!("the leaf file {path} is readable by all users; run `chmod o-r {path}`");
        }
        Ok(file)
    }

    /// Returns the name of the leaf.
    pub fn name(&self) -> &NodeId {
        &self.credential.identity.name
    }
}

impl std::str::FromStr for LeafFile {
    type Err = LeafFileError;

    fn from_str(text: &str) -> Result<Self, LeafFileError> {
        // The parser's message could quote the key.
        let fields: Fields = serde_json::from_str(text.trim_start_matches('\u{feff}')).map_err(|error| {
            if error.is_syntax() { LeafFileError::Syntax(error.line()) } else { LeafFileError::Damaged }
        })?;
        if fields.format != FORMAT {
            return Err(LeafFileError::Format(fields.format));
        }
        let identity =
            LeafIdentity::parse(&format!("{}:{}", fields.name, fields.id)).ok_or(LeafFileError::Damaged)?;
        let key = fields.key.parse().map_err(|_| LeafFileError::Damaged)?;
        let mut hubs = Vec::new();
        for url in fields.hubs {
            // In this format, a hub without a scheme and a port means port 80.
            let scheme = if url.contains("://") { "" } else { "http://" };
            let address = parse_address(&format!("{scheme}{}", url.trim()), true)?;
            hubs.push((url, address));
        }
        if hubs.is_empty() {
            return Err(LeafFileError::NoHub);
        }
        Ok(Self { credential: LeafCredential { identity, key }, hubs })
    }
}
