use super::*;
use data_encoding::BASE64;
use flate2::Compression;
use flate2::write::GzEncoder;
use rumormill_agent::fleet::ChunkHash;
use rumormill_api::deployments::FileDiff;
use rumormill_core::rng::Rng;
use std::collections::{BTreeMap, BTreeSet};
use tar::{Builder, EntryType, Header};

/// Builds an archive without validation. The last field is a file's content or a link's target.
fn archive(members: &[(&str, EntryType, &str)]) -> String {
    let mut builder = Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    for (path, kind, text) in members {
        let mut header = Header::new_gnu();
        header.as_old_mut().name[..path.len()].copy_from_slice(path.as_bytes());
        header.set_entry_type(*kind);
        header.set_mode(0o6777);
        let (content, target) = if kind.is_file() { (*text, "") } else { ("", *text) };
        header.set_link_name_literal(target).unwrap();
        header.set_size(content.len() as u64);
        header.set_cksum();
        builder.append(&header, content.as_bytes()).unwrap();
    }
    BASE64.encode(&builder.into_inner().unwrap().finish().unwrap())
}

fn files(files: &[(&str, &str)]) -> Result<Contents, ArchiveError> {
    let members: Vec<_> = files.iter().map(|(path, text)| (*path, EntryType::Regular, *text)).collect();
    Contents::unpack(&archive(&members))
}

fn diff_of(old: Contents, new: Contents) -> Vec<FileDiff> {
    Files::Unpacked(new).compare_with(&Files::Unpacked(old), u64::MAX).unwrap().diff.files
}

#[test]
fn packing_keeps_bytes_executable_bits_and_links() {
    let entries = [
        (
            "ä/".repeat(80) + "long",
            Entry::File {
                bytes: b"\xff\0\r\n".to_vec().into(),
                is_executable: false,
                marks: Marks::default(),
            },
        ),
        (
            "run".to_owned(),
            Entry::File { bytes: Vec::new().into(), is_executable: true, marks: Marks::default() },
        ),
        ("enabled/run".to_owned(), Entry::Link { target: "../run".to_owned() }),
    ];
    let contents = Contents::new(entries.into()).unwrap();
    assert_eq!(Contents::unpack(&contents.pack().unwrap()).unwrap(), contents);
}

#[test]
fn order_and_spelling_of_an_archive_do_not_change_its_contents() {
    let first = files(&[("a", "1"), ("b/c", "2")]).unwrap();
    let second = files(&[("./b/c", "2"), ("./.git/HEAD", "main"), ("./a", "1")]).unwrap();
    assert_eq!(first.pack().unwrap(), second.pack().unwrap());
    assert_eq!(first.digest(), "a567a5ccf5e25c888065fa14f3e50ac2ee6b054c7958e635e5824e5c51b6e4f9");
}

#[test]
fn only_zeros_may_follow_an_archive() {
    let plain = archive(&[("a", EntryType::Regular, "1")]);
    let unpack_with = |suffix: &[u8]| {
        let bytes = [&BASE64.decode(plain.as_bytes()).unwrap(), suffix].concat();
        Contents::unpack(&BASE64.encode(&bytes))
    };
    assert_eq!(unpack_with(&[0; 10_000]).unwrap(), unpack_with(&[]).unwrap());
    assert!(unpack_with(&[0, 0, 1]).is_err());
    assert!(unpack_with(&[1]).is_err());
}

#[test]
fn saved_archive_is_not_intact_after_a_cut() {
    let mut saved = Vec::new();
    files(&[("a", "1")]).unwrap().save(&mut saved).unwrap();
    assert!(Contents::is_intact(saved.as_slice()));
    for length in 0..saved.len() {
        assert!(!Contents::is_intact(&saved[..length]), "{length}");
    }
}

#[test]
fn long_header_is_refused_before_its_end_is_read() {
    for kind in [EntryType::GNULongName, EntryType::GNULongLink, EntryType::XHeader] {
        let mut builder = Builder::new(GzEncoder::new(Vec::new(), Compression::none()));
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_size(6 << 20);
        header.set_cksum();
        builder.append(&header, vec![b'p'; 6 << 20].as_slice()).unwrap();
        let bytes = builder.into_inner().unwrap().finish().unwrap();
        let mut unread = bytes.as_slice();
        let error = Contents::load(&mut unread).unwrap_err().to_string();
        assert!(error.contains("the headers of a file are too long"), "{error}");
        assert!(unread.len() > 3 << 20);
    }
}

#[test]
fn entries_that_could_leave_the_directory_are_refused() {
    use EntryType::{Fifo, Link, Regular, Symlink};
    let cases: [&[_]; 14] = [
        &[("/etc/a", Regular, "")],
        &[("../a", Regular, "")],
        &[("a/../../b", Regular, "")],
        &[("...j2", Regular, "")],
        &[("..\\a", Regular, "")],
        &[("a", Symlink, "/etc")],
        &[("a/b", Symlink, "../..")],
        &[("a", Symlink, "."), ("b", Symlink, "a/..")],
        &[("a", Symlink, "."), ("a/b", Symlink, "..")],
        &[("a", Symlink, "b"), ("a.j2", Regular, "")],
        &[("a/b", Regular, ""), ("a.j2", Regular, "")],
        &[("a", Regular, ""), ("a", Regular, "")],
        &[("a", Link, "b")],
        &[("a", Fifo, "")],
    ];
    for members in cases {
        let result = Contents::unpack(&archive(members));
        assert!(matches!(result, Err(ArchiveError::Entries(_))), "{members:?}: {result:?}");
    }
}

#[test]
fn error_names_all_invalid_links() {
    use EntryType::Symlink;
    let members =
        [("a", Symlink, "/etc"), ("b", Symlink, ".."), ("c.j2", Symlink, "d"), ("valid", Symlink, "d")];
    let error = Contents::unpack(&archive(&members)).unwrap_err().to_string();
    assert!(error.contains(r#"contain "a", "b": a link must be relative"#), "{error}");
    assert!(error.contains(r#"contain "c.j2": a template must be"#), "{error}");
    assert!(!error.contains("valid"), "{error}");
}

#[test]
fn error_shortens_a_very_long_path() {
    for size in [0, 3 << 20] {
        let mut builder = Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
        let mut header = Header::new_gnu();
        header.set_mode(0o644);
        header.set_size(size as u64);
        builder.append_data(&mut header, "ä".repeat(500_000), vec![0; size].as_slice()).unwrap();
        let archive = BASE64.encode(&builder.into_inner().unwrap().finish().unwrap());
        let error = Contents::unpack(&archive).unwrap_err().to_string();
        assert!(error.len() < 500, "{} bytes", error.len());
        assert!(error.contains("a path can have 255 bytes"), "{error}");
    }
}

#[test]
fn marks_survive_packing_and_change_the_digest() {
    let archive = archive(&[("a.j2", EntryType::Regular, "1")]);
    let path = ["a.j2".to_owned()];
    let mut digests = BTreeSet::new();
    for (private, literal) in [(&[][..], &[][..]), (&path, &[]), (&[], &path), (&path, &path)] {
        let contents = Contents::unpack_and_mark(&archive, private, literal).unwrap();
        assert_eq!(contents.private_paths(), private);
        assert_eq!(contents.literal_paths(), literal);
        assert_eq!(Contents::unpack(&contents.pack().unwrap()).unwrap(), contents);
        digests.insert(contents.digest());
    }
    assert_eq!(digests.len(), 4);
}

#[test]
fn diff_omits_the_lines_of_a_very_long_file() {
    let diff = |old: &str, new: &str| {
        let old = files(&[("a", old)]).unwrap();
        diff_of(old, files(&[("a", new)]).unwrap()).remove(0).diff
    };
    for ending in ["\n", "\r", "\r\n"] {
        let longest = ending.repeat(100_000);
        assert!(diff(&longest, "x").contains(&format!("-{ending}+x\n")), "{ending:?}");
        let too_long = longest + ending;
        let expected = "diff --git a/a b/a\nFiles a/a and b/a differ, and have too many lines to compare\n";
        assert_eq!(diff(&too_long, "x"), expected);
        assert_eq!(diff("x", &too_long), expected);
    }
}

#[test]
fn contents_above_the_limits_are_refused() {
    let error = files(&[("small", "x"), ("large", &"0".repeat(2 << 20))]).unwrap_err().to_string();
    assert!(error.contains(r#"the limit is 2097152; the largest are "large""#), "{error}");
    let names: Vec<_> = (0..1_001).map(|number| number.to_string()).collect();
    let many: Vec<_> = names.iter().map(|name| (name.as_str(), "")).collect();
    assert!(matches!(files(&many), Err(ArchiveError::TooManyFiles { .. })));
    files(&many[1..]).unwrap().pack().unwrap();
}

#[test]
fn truncated_archive_is_refused() {
    let complete = files(&[("a", "1"), ("b", "2")]).unwrap().pack().unwrap();
    for length in 0..complete.len() {
        assert!(Contents::unpack(&complete[..length]).is_err(), "{length}");
    }
}

#[test]
fn diff_has_one_entry_for_each_changed_file() {
    let old = files(&[("changed", "a\nb\n"), ("equal", "x"), ("removed", "\0")]).unwrap();
    let new = files(&[("added", ""), ("changed", "a\nb"), ("equal", "x")]).unwrap();
    let text: String = diff_of(old, new).into_iter().map(|file| file.diff).collect();
    let expected = r"diff --git a/added b/added
new file mode 100755
diff --git a/changed b/changed
--- a/changed
+++ b/changed
@@ -1,2 +1,2 @@
 a
-b
+b
\ No newline at end of file
diff --git a/removed b/removed
deleted file mode 100755
Binary files a/removed and /dev/null differ
";
    assert_eq!(text, expected);
}

#[test]
fn diff_removes_and_creates_a_file_that_becomes_a_link() {
    let old = files(&[("a", "text\n")]).unwrap();
    let new = Contents::unpack(&archive(&[("a", EntryType::Symlink, "b")])).unwrap();
    let expected = r"diff --git a/a b/a
deleted file mode 100755
--- a/a
+++ /dev/null
@@ -1 +0,0 @@
-text
diff --git a/a b/a
new file mode 120000
--- /dev/null
+++ b/a
@@ -0,0 +1 @@
+b
\ No newline at end of file
";
    assert_eq!(diff_of(old, new)[0].diff, expected);
}

fn random_contents(sizes: impl Iterator<Item = usize>) -> BTreeMap<String, Entry> {
    let mut rng = Rng::new(1);
    let files = sizes.enumerate().map(|(number, size)| {
        let bytes: Vec<u8> = (0..size).map(|_| rng.below(256) as u8).collect();
        (format!("directory/{number}"), plain_file(bytes))
    });
    files.collect()
}

fn plain_file(bytes: Vec<u8>) -> Entry {
    Entry::File { bytes: bytes.into(), is_executable: false, marks: Marks::default() }
}

fn chunk_sizes(entries: &BTreeMap<String, Entry>) -> BTreeMap<ChunkHash, u32> {
    Contents::new(entries.clone()).unwrap().pack_in_chunks().unwrap().1.sizes()
}

/// Returns the size of the chunks of `new` that are not in `old`.
fn transfer_bytes(old: &BTreeMap<ChunkHash, u32>, new: &BTreeMap<String, Entry>) -> u32 {
    chunk_sizes(new).iter().filter(|(hash, _)| !old.contains_key(hash)).map(|(_, size)| size).sum()
}

#[test]
fn chunks_keep_all_files_and_their_marks() {
    let mut entries = random_contents([0, 1, 40_448, 40_449, 0, 300_000, 5].into_iter());
    entries.insert("zeros".to_owned(), plain_file(vec![0; 500_000]));
    entries.insert("ä/".repeat(80) + "link", Entry::Link { target: "../".repeat(80) + "zeros" });
    let marks = Marks { is_private: true, is_literal: true };
    entries.insert("a.j2".to_owned(), Entry::File { bytes: "{{".into(), is_executable: true, marks });
    let contents = Contents::new(entries).unwrap();
    let (manifest, chunks) = contents.pack_in_chunks().unwrap();
    assert!(chunks.sizes().values().all(|size| *size < 41 << 10));
    let archive = chunks.archive(manifest).unwrap();
    assert_eq!(archive.unpack().unwrap(), contents);
    let digest = Files::Packed(archive).outline().unwrap().digest();
    assert_eq!(digest, Files::Unpacked(contents).outline().unwrap().digest());
    assert_eq!(digest, "9c2f8afd0870a79604110beab3db6f884cf846470e17cae8a47326b4152ce26e");
}

#[test]
fn growth_of_a_small_file_changes_only_its_chunk() {
    let entries = random_contents((0..60).map(|number| 1_000 + number * 150));
    let old = chunk_sizes(&entries);
    for (path, entry) in &entries {
        let mut changed = entries.clone();
        changed.insert(path.clone(), plain_file([entry.bytes(), &[1; 1_000]].concat()));
        let bytes = transfer_bytes(&old, &changed);
        assert!(bytes < 43 << 10, "{path}: {bytes} bytes");
    }
}

#[test]
fn insertion_into_a_large_file_changes_few_chunks() {
    let mut entries = random_contents([2_000_000].into_iter());
    let old = chunk_sizes(&entries);
    let (start, end) = entries["directory/0"].bytes().split_at(500_000);
    let changed = plain_file([start, b"a new line\n", end].concat());
    entries.insert("directory/0".to_owned(), changed);
    let bytes = transfer_bytes(&old, &entries);
    assert!(bytes < 120_000, "{bytes} bytes");
}

#[test]
fn repeated_chunk_cannot_exceed_the_limits() {
    let (manifest, mut chunks) = Contents::new([("a".to_owned(), plain_file(vec![0; 1 << 20]))].into())
        .unwrap()
        .pack_in_chunks()
        .unwrap();
    let listed = chunks.listed_in(manifest).unwrap();
    let repeated = hash_chunk([listed[0].0.to_vec(), listed[1].0.repeat(2_000)].concat());
    let hash = repeated.hash;
    chunks.insert(repeated);
    let error = chunks.archive(hash).unwrap().unpack().unwrap_err().to_string();
    assert!(error.contains("it exceeds"), "{error}");
}

#[test]
fn diff_shows_lines_only_within_its_budget() {
    let pack = |texts: [&str; 3]| {
        let contents = files(&[("a", texts[0]), ("b", texts[1]), ("c", texts[2])]).unwrap();
        let (manifest, chunks) = contents.pack_in_chunks().unwrap();
        Files::Packed(chunks.archive(manifest).unwrap())
    };
    let old = pack(["1\n", "a long line\n", "3\n"]);
    let new = pack(["2\n", "another line\n", "4\n"]);
    let diff = new.compare_with(&old, 8).unwrap().diff;
    let endings = ["-1\n+2\n", "differ, and the diff is too large to show them\n", "-3\n+4\n"];
    assert_eq!(diff.files.len(), endings.len());
    for (file, ending) in diff.files.iter().zip(endings) {
        assert!(file.diff.ends_with(ending), "{}", file.diff);
    }
}
