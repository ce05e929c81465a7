//! The data directories of all releases must open, with every kind of value.

use crate::support::{address, writer};
use flate2::read::GzDecoder;
use rumormill_core::Instant;
use rumormill_core::store::{Entry, Limits, Reading};
use rumormill_disk::{Disk, Folder};
use std::fs::{self, File};
use std::path::Path;

/// Returns an entry's key, a description of its value, and its expiry time.
fn words(Entry { key, reading }: Entry<'_>) -> (String, String, Option<Instant>) {
    let mut ends = None;
    let words = match reading {
        Reading::Register { value, expires, .. } => {
            ends = expires;
            value.to_json().to_string()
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

#[test]
fn released_data_directories_contain_every_key() {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("released");
    let _ = fs::remove_dir_all(&path);
    fs::create_dir_all(&path).expect("a place for it");
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("../released/0.1.0/state.redb.gz");
    let mut packed = GzDecoder::new(File::open(released).expect("it is there"));
    let mut file = File::create(path.join("state.redb")).expect("a place for it");
    std::io::copy(&mut packed, &mut file).expect("it unpacks");

    let folder = Folder::take(&path).expect("nobody uses it");
    let life = writer("keeper", 4_000_000_000_000);
    let opened = Disk::open(folder, "rumormill", life, Limits::default()).expect("it opens");
    assert_eq!((opened.set_aside, opened.contacts), (None, vec![address("127.0.0.1:7791")]));
    let read: Vec<_> = opened.store.iter().map(words).collect();
    let value = |key: &str, value: &str, ends| (key.to_owned(), value.to_owned(), ends);
    let lasting = |key, text| value(key, text, None);
    let mortal = |key, text, ends_us| value(key, text, Some(Instant::from_micros(ends_us)));
    assert_eq!(
        read,
        [
            lasting("big", "12345678901234567890"),
            lasting("color", "\"blue\""),
            lasting("draft", "\"a\" or \"b\""),
            lasting("größe/with space", "\"two\\nlines\""),
            mortal("lease", "1", 1_829_397_621_396_913),
            lasting("limits", r#"{"max":10,"none":null,"on":true,"share":0.25}"#),
            mortal("rumormill:revoked:CpnFVLceiLs", "true", 1_829_397_621_593_723),
            lasting("team", "\"ada\" and [1]"),
            lasting("visits", "42 in all"),
        ]
    );
    assert_eq!(opened.store.deletes(), 3, "so what was deleted does not come back from others");
}
