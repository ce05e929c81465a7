use super::*;
use data_encoding::BASE64;
use flate2::Compression;
use flate2::write::GzEncoder;
use std::collections::BTreeSet;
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

#[test]
fn packing_keeps_bytes_executable_bits_and_links() {
    let entries = [
        (
            "ä/".repeat(80) + "long",
            Entry::File { bytes: b"\xff\0\r\n".to_vec(), is_executable: false, marks: Marks::default() },
        ),
        ("run".to_owned(), Entry::File { bytes: Vec::new(), is_executable: true, marks: Marks::default() }),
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
        files(&[("a", new)]).unwrap().diff_from(&old).files.remove(0).diff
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
    assert!(matches!(files(&many), Err(ArchiveError::TooManyFiles)));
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
    let text: String = new.diff_from(&old).files.into_iter().map(|file| file.diff).collect();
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
    assert_eq!(new.diff_from(&old).files[0].diff, expected);
}
