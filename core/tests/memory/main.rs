//! Checks that the memory needed to decode a frame is bounded for any content.
//!
//! This is a separate binary with a single test, because the allocator counts all allocations in the process.

use peak_alloc::PeakAlloc;
use rumormill_core::Codec;
use rumormill_core::store::{Delta, SyncRequest};
use rumormill_core::wire::{FRAME_BYTES_MAX, MessageKind, decode_frame};

#[global_allocator]
static MEMORY: PeakAlloc = PeakAlloc;

/// Maximum number of bytes that decoding may allocate for each byte of the frame.
const BYTES_PER_BYTE: usize = 10;

/// Additional allowance per frame, in bytes, for lists that are limited by length.
const BYTES_PER_FRAME: usize = 16 * 1024 * 1024;

/// Encodes an integer as a postcard varint.
fn number(mut number: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number > 127 {
        bytes.push(number as u8 | 128);
        number >>= 7;
    }
    bytes.push(number as u8);
    bytes
}

/// Encodes a list of `count` copies of `entry`.
fn list(entry: &[u8], count: usize) -> Vec<u8> {
    [number(count), entry.repeat(count)].concat()
}

/// Encodes a length-prefixed record.
fn record(body: &[&[u8]]) -> Vec<u8> {
    let body = body.concat();
    [number(body.len()), body].concat()
}

/// Encodes a binary frame. The message tag is the index of `kind` in `MessageKind::ALL`, excluding the
/// handshake.
fn message(kind: MessageKind, body: &[&[u8]]) -> Vec<u8> {
    let kind = MessageKind::ALL.iter().position(|other| *other == kind).expect("all are listed") - 1;
    [vec![1, kind as u8], record(body)].concat()
}

/// Encodes `count` tags. Their names are distinct up to 65,536 tags.
fn tags(count: usize) -> Vec<u8> {
    let tag = |n: usize| [b"\x04", format!("{:04x}", n % 0x10000).as_bytes(), b"\0"].concat();
    [number(count), (0..count).flat_map(tag).collect()].concat()
}

const NAME: &[u8] = b"\x01a";
const WRITER: &[u8] = b"\x01a\x01";
const PLACE: &[u8] = b"\x03k\x000";

fn question(seen: &[u8], others: &[u8]) -> Vec<u8> {
    message(MessageKind::Digest, &[&[2], WRITER, &[1, 0], seen, others])
}

fn page(writers: &[u8], context: &[u8], entries: &[u8], others: &[u8]) -> Vec<u8> {
    let head = [&[0, 1], writers, &[0, 1], WRITER, &[1, 0, 0, 0, 0]].concat();
    message(MessageKind::Delta, &[&head, context, entries, others])
}

fn rumor(writes: &[u8], passed: &[u8]) -> Vec<u8> {
    record(&[PLACE, writes, passed, &[0, 0]])
}

fn member(accusers: &[u8], metadata: &[u8]) -> Vec<u8> {
    record(&[NAME, &[1, 1, 1, 0, 0], accusers, &record(&[metadata])])
}

/// Decodes frames that are filled with minimal items, both at the maximum size and at a smaller size.
#[test]
#[ignore = "second tier"]
fn decoding_memory_is_bounded_by_frame_size() {
    let mut violations = Vec::new();
    let mut measure_in = |codec, what: &str, bytes: Vec<u8>| {
        assert!(bytes.len() <= FRAME_BYTES_MAX, "frame with {what} is too long: {}", bytes.len());
        let before = MEMORY.current_usage();
        MEMORY.reset_peak_usage();
        let _frame = decode_frame::<SyncRequest, Delta>(&bytes, codec);
        let taken = MEMORY.peak_usage() - before;
        if taken > BYTES_PER_BYTE * bytes.len() + BYTES_PER_FRAME {
            violations.push(format!("{what}: {taken} bytes for {}", bytes.len()));
        }
    };
    for size in [500_000, FRAME_BYTES_MAX - 100] {
        let zeros =
            |before: &str, after: &str| format!("{before}[{}0]{after}", "0,".repeat(size / 2 - 200)).into();
        let before = r#"{"number":1,"message":{"rumor":{"delta":{"writers":[],"page":null,"rumors":[{"place":"k\u00000",
            "passed":[],"replaced":[],"only_whole":false,"writes":[{"dot":{"writer":0,"sequence":1},"stamp":0,
            "left":null,"content":{"Value":{"json":"#;
        measure_in(Codec::Json, "a long value", zeros(before, "}}}]}]}}}}"));
        measure_in(Codec::Json, "an unknown message", zeros(r#"{"number":1,"message":{"new":"#, "}}"));

        let mut measure = |what: &str, bytes| measure_in(Codec::Postcard, what, bytes);
        let many = |entry: &[u8]| list(entry, size / entry.len());
        measure("writers in a sync request", question(&many(&[WRITER, &[0, 0]].concat()), &[0]));
        measure("runs", question(&[&[1], WRITER, &many(&[2, 0]), &[0]].concat(), &[0]));
        measure("context hashes", question(&[0], &many(&[1])));
        measure("announced writes", message(MessageKind::Announce, &[&many(&[1])]));
        measure("missing writes", message(MessageKind::Graft, &[&many(&[1])]));
        measure("hashes of a list", message(MessageKind::Members, &[&[0, 1, 0], &many(&[1])]));
        measure("parts of a list", message(MessageKind::Members, &[&[0, 1, 1, 1], &many(&[1])]));
        let half = |entry: &[u8]| list(entry, size / entry.len() / 2);
        measure("writers", page(&half(WRITER), &half(&[0, 0, 0, 0]), &[0], &[0]));
        measure("other writers", page(&half(WRITER), &[0], &[0], &[&[1], &half(&[0, 0])[..]].concat()));
        let taken = [&[0, 0, 0, 4][..], &list(&[0, 0, 0], size / 3)].concat();
        let deleted = rumor(&[&[1], &record(&[&taken])[..]].concat(), &[0]);
        measure("runs of a counter", message(MessageKind::Rumor, &[&[0, 1], &deleted]));
        for within in [1, 30, 1_000, 4_000, 30_000] {
            let rumors = many(&rumor(&list(&[0], within), &[0]));
            measure(&format!("rumors of {within} writes"), message(MessageKind::Rumor, &[&[0], &rumors]));
            let rumors = many(&rumor(&[0], &list(&[0, 1], within)));
            measure(
                &format!("rumors of {within} superseded writes"),
                message(MessageKind::Rumor, &[&[0], &rumors]),
            );
            let places = many(&[PLACE, &list(&[0, 0], within)].concat());
            measure(&format!("entries of {within} writes"), page(&[0], &[0], &places, &[0]));
            let members = many(&member(&list(NAME, within), &[]));
            measure(&format!("members with {within} accusers"), message(MessageKind::Members, &[&members]));
            let members = many(&member(&[0], &[&[0, 0][..], &tags(within)].concat()));
            measure(&format!("members with {within} tags"), message(MessageKind::Members, &[&members]));
        }
        let services: Vec<u8> =
            (b'a'..=b'z').flat_map(|name| record(&[&[1, name, 0, 0, 0, 0], &tags(30)])).collect();
        let members = many(&member(&[0], &[&[0, 0, 0, 26][..], &services].concat()));
        measure("members with services", message(MessageKind::Members, &[&members]));
    }
    assert!(violations.is_empty(), "{}", violations.join("\n"));
}
