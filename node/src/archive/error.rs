//! The reasons that files cannot form a bundle, and the limits that they name.

use rumormill_agent::fleet::ChunkHash;
use std::collections::BTreeMap;

pub(super) const PATH_BYTES_MAX: usize = 255;

#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    #[error("the archive is not a gzip-compressed tar file in Base64: {0}")]
    Malformed(#[from] std::io::Error),
    #[error("a bundle cannot contain {}", describe_entries(.0))]
    Entries(Vec<InvalidEntry>),
    #[error("a bundle can have at most {limit} files; {directory}, and the largest are {largest}")]
    TooManyFiles { limit: usize, directory: String, largest: String },
    #[error("the files need more chunks than a manifest can list; remove some of them")]
    TooManyChunks,
    #[error("the chunk {0} is missing")]
    MissingChunk(ChunkHash),
    #[error("the files have {size} bytes {form}, but the limit is {limit}; the largest are {largest}")]
    TooLarge { size: u64, form: &'static str, limit: u64, largest: String },
}

/// A file or link that breaks a rule.
#[derive(Debug)]
pub struct InvalidEntry {
    path: String,
    problem: &'static str,
}

impl InvalidEntry {
    /// Keeps only the start of a path that is too long, because an archive can contain a path of several megabytes.
    pub(super) fn new(path: &str, problem: &'static str) -> Self {
        let start = &path[..path.floor_char_boundary(PATH_BYTES_MAX)];
        let ellipsis = if start.len() < path.len() { "…" } else { "" };
        Self { path: format!("{start}{ellipsis}"), problem }
    }
}

impl From<InvalidEntry> for ArchiveError {
    fn from(entry: InvalidEntry) -> Self {
        Self::Entries(vec![entry])
    }
}

fn describe_entries(entries: &[InvalidEntry]) -> String {
    let mut paths_by_problem: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for InvalidEntry { path, problem } in entries {
        paths_by_problem.entry(problem).or_default().push(format!("{path:?}"));
    }
    let groups: Vec<_> =
        paths_by_problem.iter().map(|(problem, paths)| format!("{}: {problem}", paths.join(", "))).collect();
    groups.join(". It also cannot contain ")
}
