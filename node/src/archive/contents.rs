//! A set of files that is safe to write below a directory.

use super::error::{ArchiveError, InvalidEntry, PATH_BYTES_MAX};
use bytes::Bytes;
use data_encoding::HEXLOWER;
use ring::digest::{Context, SHA256};
use std::collections::BTreeMap;

pub const TEMPLATE_SUFFIX: &str = ".j2";

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Entry {
    File { bytes: Bytes, is_executable: bool, marks: Marks },
    Link { target: String },
}

/// The properties of a file that need the bundle format 2.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Marks {
    /// Whether only the owner may read the installed file.
    pub is_private: bool,
    /// Whether the file is installed unchanged, although its name ends in `.j2`.
    pub is_literal: bool,
}

/// Files and links by their relative paths, with `/` as the separator. Clones share the bytes of the files.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Contents(BTreeMap<String, Entry>);

impl Marks {
    /// Returns the names of the marks, or `None` without any. Digests and archives contain this text.
    pub fn label(self) -> Option<&'static str> {
        match (self.is_private, self.is_literal) {
            (false, false) => None,
            (true, false) => Some("private"),
            (false, true) => Some("literal"),
            (true, true) => Some("private,literal"),
        }
    }
}

impl Entry {
    /// Returns the content of a file, or the target of a link.
    pub fn bytes(&self) -> &[u8] {
        match self {
            Self::File { bytes, .. } => bytes,
            Self::Link { target } => target.as_bytes(),
        }
    }

    /// Returns the size that counts towards the limits, which is 0 for a link.
    fn size(&self) -> u64 {
        match self {
            Self::File { bytes, .. } => bytes.len() as u64,
            Self::Link { .. } => 0,
        }
    }

    pub fn marks(&self) -> Marks {
        match self {
            Self::File { marks, .. } => *marks,
            Self::Link { .. } => Marks::default(),
        }
    }

    fn is_template(&self, path: &str) -> bool {
        matches!(self, Self::File { marks, .. } if !marks.is_literal) && path.ends_with(TEMPLATE_SUFFIX)
    }

    pub(super) fn git_mode(&self) -> &'static str {
        match self {
            Self::File { is_executable: false, .. } => "100644",
            Self::File { is_executable: true, .. } => "100755",
            Self::Link { .. } => "120000",
        }
    }
}

impl Contents {
    /// Validates the paths and the links.
    pub fn new(entries: BTreeMap<String, Entry>) -> Result<Self, ArchiveError> {
        let mut invalid = Vec::new();
        for (path, entry) in &entries {
            if let Err(problem) = check_entry(path, entry, &entries) {
                invalid.push(InvalidEntry::new(path, problem));
            }
        }
        if !invalid.is_empty() {
            return Err(ArchiveError::Entries(invalid));
        }
        Ok(Self(entries))
    }

    pub fn entries(&self) -> &BTreeMap<String, Entry> {
        &self.0
    }

    pub fn private_paths(&self) -> Vec<String> {
        self.0.iter().filter(|(_, entry)| entry.marks().is_private).map(|(path, _)| path.clone()).collect()
    }

    pub fn literal_paths(&self) -> Vec<String> {
        self.0.iter().filter(|(_, entry)| entry.marks().is_literal).map(|(path, _)| path.clone()).collect()
    }

    pub(super) fn sizes(&self) -> BTreeMap<String, u64> {
        self.0.iter().map(|(path, entry)| (path.clone(), entry.size())).collect()
    }

    /// Returns the path and the source of each template.
    pub fn templates(&self) -> impl Iterator<Item = (&str, &[u8])> {
        let templates = self.0.iter().filter(|(path, entry)| entry.is_template(path));
        templates.map(|(path, entry)| (path.as_str(), entry.bytes()))
    }

    /// Returns the files to install. `outputs` contains the output of each template, by the template's path.
    pub fn with_outputs(&self, outputs: BTreeMap<String, Vec<u8>>) -> Result<Self, ArchiveError> {
        let mut entries = self.0.clone();
        for (path, bytes) in outputs {
            let Some(Entry::File { is_executable, marks, .. }) = entries.remove(&path) else {
                return Err(InvalidEntry::new(&path, "it has an output, but is not a template").into());
            };
            let installed = path.strip_suffix(TEMPLATE_SUFFIX).unwrap_or(&path);
            entries.insert(installed.to_owned(), Entry::File { bytes: bytes.into(), is_executable, marks });
        }
        Self::new(entries)
    }

    /// Returns a hash of the paths, the contents, the executable bits and the marks.
    pub fn digest(&self) -> String {
        let mut hash = Context::new(&SHA256);
        for (path, entry) in &self.0 {
            if let Some(label) = entry.marks().label() {
                hash.update(format!("{label} ").as_bytes());
            }
            hash.update(format!("{} {} {path}\n", entry.git_mode(), entry.bytes().len()).as_bytes());
            hash.update(entry.bytes());
        }
        HEXLOWER.encode(hash.finish().as_ref())
    }
}

fn check_entry(path: &str, entry: &Entry, all: &BTreeMap<String, Entry>) -> Result<(), &'static str> {
    check_characters(path)?;
    if entry.marks().is_literal && !path.ends_with(TEMPLATE_SUFFIX) {
        return Err("only a file that ends in `.j2` can be literal");
    }
    let installed = match path.strip_suffix(TEMPLATE_SUFFIX) {
        Some(output) if entry.is_template(path) => output,
        _ => path,
    };
    if installed != path && (installed.is_empty() || installed.ends_with('/')) {
        return Err("a template needs a name before `.j2`");
    }
    if installed.split('/').any(|name| matches!(name, "" | "." | "..")) {
        return Err("a path must be relative, and must not contain `.`, `..` or an empty name");
    }
    let is_output = |path: &str| {
        let source = format!("{path}{TEMPLATE_SUFFIX}");
        all.get(&source).is_some_and(|entry| entry.is_template(&source))
    };
    let parents: Vec<&str> = path.match_indices('/').map(|(end, _)| &path[..end]).collect();
    if parents.iter().any(|parent| all.contains_key(*parent) || is_output(parent)) {
        return Err("its directory is also a file or a link");
    }
    if is_output(path) {
        return Err("a template has the same name; remove one of them");
    }
    match entry {
        Entry::Link { .. } if path.ends_with(TEMPLATE_SUFFIX) => {
            Err("a template must be a regular file; link to its output instead")
        }
        Entry::Link { target } => check_link(target, parents.len()),
        Entry::File { .. } => Ok(()),
    }
}

fn check_link(target: &str, depth: usize) -> Result<(), &'static str> {
    check_characters(target)?;
    let names: Vec<&str> = target.split('/').filter(|name| *name != ".").collect();
    let ascents = names.iter().take_while(|name| **name == "..").count();
    // A later `..` could follow another link, and so reach any directory.
    if target.is_empty() || target.starts_with('/') || ascents > depth || names[ascents..].contains(&"..") {
        return Err("a link must be relative and stay within the bundle, with `..` only at its start; \
             replace any other link with a copy of its target");
    }
    Ok(())
}

pub(super) fn check_characters(path: &str) -> Result<(), &'static str> {
    if path.len() > PATH_BYTES_MAX || path.contains(|c: char| c == '\\' || c.is_control()) {
        return Err("a path can have 255 bytes, and no backslash or control character");
    }
    Ok(())
}
