//! The rate counts and the shared value that two nodes wrote through the library.

use super::data::{PEER, data_directory};
use crate::support::plain_node;
use rumormill_agent::tasks::rate_limit::{RateTable, UserHash};
use rumormill_core::store::Limits;
use rumormill_core::{Duration, Generation, Instant, NodeId, Writer};
use rumormill_disk::{Disk, LockedDirectory};
use rumormill_node::RateDecision;
use rumormill_testkit::cluster::use_default_cluster;
use std::collections::BTreeSet;

/// The directory of each release, and a time shortly after its requests, in microseconds since the Unix epoch.
const RELEASES: [(&str, u64); 4] = [
    ("0.5.0/library", 1_798_859_000_000_000),
    ("0.6.0/library", 1_799_056_400_000_000),
    ("0.7.0/library", 1_799_168_000_000_000),
    ("0.8.0/library", 1_799_525_700_000_000),
];

#[tokio::test]
async fn shared_value_merges_both_versions_and_accepts_updates() {
    use_default_cluster();
    for (directory, _) in RELEASES {
        let builder = plain_node().name("keeper").advertise(PEER);
        let node =
            builder.data_dir(data_directory(directory, "shared")).start().await.expect("the node starts");
        let seen = node.shared::<BTreeSet<u64>>("seen");
        assert_eq!(seen.get().await, Ok(BTreeSet::from([1, 2])));
        seen.update(|seen| seen.insert(3)).await.expect("the update succeeds");
        assert_eq!(seen.get().await, Ok(BTreeSet::from([1, 2, 3])));
    }
}

/// A node would expire the counts, so they are read without one, at a time within their window.
#[test]
fn rate_limit_continues_from_the_counts_of_both_nodes() {
    use_default_cluster();
    for (directory, written_us) in RELEASES {
        let path = data_directory(directory, "rate");
        let folder = LockedDirectory::take(&path).expect("the directory is not locked");
        let writer = Writer { node: NodeId::new("keeper").expect("a valid name"), generation: Generation(1) };
        let opened = Disk::open(folder, "rumormill", writer, Limits::default()).expect("the database opens");
        let written = Instant::from_micros(written_us);
        let mut table = RateTable::new("api", Duration::from_secs(24 * 3_600), 100, &opened.store, written);
        // The start of the SHA-256 hash of "abc", which made two requests on this node and three on the other.
        let user = UserHash(u64::from_le_bytes([0xba, 0x78, 0x16, 0xbf, 0x8f, 0x01, 0xcf, 0xea]));
        let decision = table.check(user, 10, written);
        assert!(matches!(decision, RateDecision::Allowed { remaining: 4, .. }), "{directory}: {decision:?}");
    }
}
