//! The data directories of all releases must open, with every kind of value.

use crate::support::{address, writer};
use flate2::read::GzDecoder;
use rumormill_core::Instant;
use rumormill_core::store::{Entry, Limits, Reading};
use rumormill_disk::{Disk, Folder};
use std::fs::{self, File};
use std::path::Path;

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

/// Opens the data directory that release `version` wrote. Asserts that it contains the keys common to the
/// test data of all releases, plus the keys in `expected`.
fn assert_contains(version: &str, mut expected: Vec<Row>) {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("released-{version}"));
    let _ = fs::remove_dir_all(&path);
    fs::create_dir_all(&path).expect("failed to create the directory");
    let released =
        Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../tests/released/{version}/state.redb.gz"));
    let mut packed = GzDecoder::new(File::open(released).expect("the fixture exists"));
    let mut file = File::create(path.join("state.redb")).expect("failed to create the data file");
    std::io::copy(&mut packed, &mut file).expect("failed to unpack the data file");

    let folder = Folder::take(&path).expect("the directory is not locked");
    let writer = writer("keeper", 4_000_000_000_000);
    let opened = Disk::open(folder, "rumormill", writer, Limits::default()).expect("the database opens");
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
    assert_eq!(opened.store.deletes(), 3, "tombstones are kept, so peers cannot restore deleted keys");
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
