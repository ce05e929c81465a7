//! The data directories of all releases must open, with every kind of value.

use crate::support::{address, writer};
use flate2::read::GzDecoder;
use rumormill_core::Instant;
use rumormill_core::store::{Entry, Limits, Reading};
use rumormill_disk::{Disk, LockedDirectory, Opened};
use std::fs::{self, File};
use std::io::read_to_string;
use std::iter;
use std::path::{Path, PathBuf};

/// The releases that have listed the contents of their databases.
const LISTED: [&str; 4] = ["0.5.0", "0.6.0", "0.7.0", "0.8.0"];

/// An entry's key, a description of its value, and its expiry time.
type Row = (String, String, Option<Instant>);

fn words(Entry { key, reading }: Entry<'_>) -> Row {
    let mut ends = None;
    let words = match reading {
        Reading::Register { value, expires, .. } => {
            ends = expires;
            value.to_raw().to_string()
        }
        Reading::Counter { sum } => format!("{sum} in all"),
        Reading::MultiValue { values } => {
            values.iter().map(|(value, _)| value.to_json().to_string()).collect::<Vec<_>>().join(" or ")
        }
        Reading::Set { elements } => {
            elements.iter().map(|element| element.to_json().to_string()).collect::<Vec<_>>().join(" and ")
        }
    };
    (key.as_str().to_owned(), words, ends)
}

fn permanent(key: &str, value: &str) -> Row {
    (key.to_owned(), value.to_owned(), None)
}

fn expiring(key: &str, value: &str, expires_us: u64) -> Row {
    (key.to_owned(), value.to_owned(), Some(Instant::from_micros(expires_us)))
}

fn fixture(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/released").join(file)
}

/// Returns a reader for a compressed file in `tests/released/`.
fn unpack(file: &str) -> GzDecoder<File> {
    GzDecoder::new(File::open(fixture(file)).expect("the fixture exists"))
}

/// Opens a copy of the database and of its log, if it has one, in a directory of `tests/released/`.
fn open_released(directory: &str, cluster: &str, node: &str) -> Opened<LockedDirectory> {
    let name = format!("released-{}", directory.replace('/', "-"));
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&path);
    fs::create_dir_all(&path).expect("failed to create the directory");
    let has_log = fixture(&format!("{directory}/state.wal.gz")).exists();
    for name in iter::once("state.redb").chain(has_log.then_some("state.wal")) {
        let mut packed = unpack(&format!("{directory}/{name}.gz"));
        let mut file = File::create(path.join(name)).expect("failed to create the data file");
        std::io::copy(&mut packed, &mut file).expect("failed to unpack the data file");
    }

    let folder = LockedDirectory::take(&path).expect("the directory is not locked");
    let writer = writer(node, 4_000_000_000_000);
    Disk::open(folder, cluster, writer, Limits::default()).expect("the database opens")
}

/// Asserts that a database has exactly the contents that its release has listed.
fn assert_has_listed_contents(directory: &str, cluster: &str, node: &str) {
    let opened = open_released(directory, cluster, node);
    assert_eq!(opened.set_aside, None);
    let epoch = String::from_utf8_lossy(opened.store.annotation());
    let mut lines =
        vec![format!("epoch\t{epoch}"), format!("tombstones\t{}", opened.store.tombstone_count())];
    for (key, value, expires) in opened.store.iter().map(words) {
        lines.push(format!("{key}\t{value}\t{:?}", expires.map(|at| at.as_micros())));
    }
    let listed = read_to_string(unpack(&format!("{directory}/contents.txt.gz"))).expect("the list is text");
    assert_eq!(lines, listed.lines().collect::<Vec<_>>(), "{directory}");
}

/// Opens the data directory that release `version` wrote. Asserts that it contains the keys common to the
/// test data of all releases, plus the keys in `expected`.
fn assert_contains(version: &str, mut expected: Vec<Row>) {
    let opened = open_released(version, "rumormill", "keeper");
    assert_eq!((opened.set_aside, opened.contacts), (None, vec![address("127.0.0.1:7791")]));
    expected.extend([
        permanent("big", "12345678901234567890"),
        permanent("color", "\"blue\""),
        permanent("draft", "\"a\" or \"b\""),
        permanent("größe/with space", "\"two\\nlines\""),
        permanent("limits", r#"{"max":10,"none":null,"on":true,"share":0.25}"#),
        permanent("team", "\"ada\" and [1]"),
        permanent("visits", "42 in all"),
    ]);
    expected.sort();
    assert_eq!(opened.store.iter().map(words).collect::<Vec<_>>(), expected);
    assert_eq!(
        opened.store.tombstone_count(),
        3,
        "tombstones are kept, so peers cannot restore deleted keys"
    );
}

#[test]
fn data_directory_of_0_1_0_contains_every_key() {
    let expected = vec![
        expiring("lease", "1", 1_829_397_621_396_913),
        expiring("rumormill:revoked:CpnFVLceiLs", "true", 1_829_397_621_593_723),
    ];
    assert_contains("0.1.0", expected);
}

#[test]
fn data_directory_of_0_1_1_contains_every_key() {
    let expected = vec![
        permanent("app/big", "12345678901234567890123"),
        permanent("app/größe 1", "\"two\\nlines\""),
        permanent("app/limits", r#"{"max":10,"share":0.25}"#),
        expiring("lease", "1", 1_829_818_096_819_851),
        expiring("rumormill:revoked:16mnvXHBVus", "true", 1_829_818_098_322_755),
    ];
    assert_contains("0.1.1", expected);
}

#[test]
fn data_directory_of_0_2_0_contains_every_key() {
    let expected = vec![
        permanent("app/big", "12345678901234567890123"),
        permanent("app/größe 1", "\"two\\nlines\""),
        permanent("app/limits", r#"{"max":10,"share":0.25}"#),
        permanent("mode", "\"winner\""),
        permanent("password", "\"rotated\""),
        permanent("web/logo", "[0,255,110,101,119]"),
        permanent("web/pool", "30"),
        permanent("rumormill:purged:9cfa9055952177da0b120be86072a8f0", "1798428720813089"),
        expiring("lease", "1", 1_829_964_720_193_296),
        expiring("rumormill:revoked:Bg7RRUToPEY", "true", 1_829_964_720_274_568),
    ];
    assert_contains("0.2.0", expected);
}

#[test]
fn data_directory_of_0_3_0_contains_every_key() {
    let expected = vec![
        permanent("app/big", "12345678901234567890123"),
        permanent("app/größe 1", "\"two\\nlines\""),
        permanent("app/limits", r#"{"max":10,"share":0.25}"#),
        permanent("mode", "\"winner\""),
        permanent("password", "\"rotated\""),
        permanent("web/logo", "[0,255,110,101,119]"),
        permanent("web/pool", "30"),
        permanent("rumormill:purged:9cfa9055952177da0b120be86072a8f0", "1798523649141981"),
        expiring("lease", "1", 1_830_059_648_004_281),
        expiring("rumormill:revoked:qKF-riGcWs0", "true", 1_830_059_648_104_461),
    ];
    assert_contains("0.3.0", expected);
}

#[test]
fn data_directory_of_0_4_0_contains_every_key() {
    let expected = vec![
        permanent("app/big", "12345678901234567890123"),
        permanent("app/größe 1", "\"two\\nlines\""),
        permanent("app/limits", r#"{"max":10,"share":0.25}"#),
        permanent("mode", "\"winner\""),
        permanent("password", "\"rotated\""),
        permanent("web/logo", "[0,255,110,101,119]"),
        permanent("web/pool", "30"),
        permanent("rumormill:purged:9cfa9055952177da0b120be86072a8f0", "1798692448787598"),
        expiring("lease", "1", 1_830_228_448_391_189),
        expiring("rumormill:revoked:ZtvHbb230jQ", "true", 1_830_228_448_441_596),
    ];
    assert_contains("0.4.0", expected);
}

#[test]
fn data_directories_since_0_5_0_contain_every_key() {
    for version in LISTED {
        assert_has_listed_contents(version, "rumormill", "keeper");
    }
}

#[test]
fn hub_keeps_its_epoch_chunks_and_leaves() {
    for version in LISTED {
        assert_has_listed_contents(&format!("{version}/fleet/hub"), "rumormill", "keeper");
    }
}

#[test]
fn leaf_keeps_its_mirror() {
    for version in LISTED {
        assert_has_listed_contents(&format!("{version}/fleet/leaf"), "(leaf)", "till");
    }
}

#[test]
fn library_node_keeps_its_rate_counts_and_shared_value() {
    for version in LISTED {
        assert_has_listed_contents(&format!("{version}/library"), "rumormill", "keeper");
    }
}

#[test]
fn node_keeps_its_spare_places() {
    for version in ["0.7.0", "0.8.0"] {
        assert_has_listed_contents(&format!("{version}/spare-places"), "rumormill", "keeper");
    }
}

#[test]
fn killed_node_of_0_8_0_keeps_the_commits_in_its_log() {
    let opened = open_released("0.8.0/log", "rumormill", "keeper");
    assert_eq!(opened.set_aside, None);
    let expected =
        [permanent("added", "\"2\""), permanent("kept", "\"1\""), permanent("replaced", "\"new\"")];
    assert_eq!(opened.store.iter().map(words).collect::<Vec<_>>(), expected);
}
