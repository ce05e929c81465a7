use crate::support::{check_problem, node, request};
use rumormill_api::Role;
use rumormill_core::store::{self, Limits, Value};
use rumormill_core::{Duration, Generation, Instant, NodeId, Writer};
use rumormill_disk::{Disk, LockedDirectory};
use rumormill_node::trust::{Key, Keys, REVOKED_PREFIX, TOKEN_LIFETIME_MAX, TokenId};
use rumormill_testkit::cluster::cluster_name;
use std::fs;
use std::path::Path;

/// Creates the data directory of a node that has revoked `token` with its clock in 1970.
fn save_revocation(directory: &Path, token: &TokenId) {
    let _ = fs::remove_dir_all(directory);
    fs::create_dir_all(directory).expect("failed to create the directory");
    let folder = LockedDirectory::take(directory).expect("the directory is not locked");
    let writer = Writer { node: NodeId::new("board").expect("a valid name"), generation: Generation(1) };
    let mut opened =
        Disk::open(folder, cluster_name(), writer, Limits::default()).expect("the database opens");
    let key = store::Key::new(&format!("{REVOKED_PREFIX}{token}")).expect("a valid key");
    let value = Value::json(&true.into()).expect("short");
    let ttl = Duration::from_secs(TOKEN_LIFETIME_MAX.as_secs());
    opened.store.set(&key, value, Some(ttl), Instant::ZERO).expect("unused key");
    opened.disk.commit(opened.store.save(), &[]).expect("failed to commit");
}

#[tokio::test]
async fn revocation_survives_a_clock_correction_without_peers() {
    let keys = Keys::from(Key::random());
    let token = keys.token(cluster_name(), Role::Read, TOKEN_LIFETIME_MAX);
    let bearer = format!("Bearer {token}");
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("revoked-in-1970");
    save_revocation(&directory, &token.parse().expect("a token has an ID"));
    for _ in 0..2 {
        let board =
            node("board").keys(keys.clone()).data_dir(&directory).start().await.expect("the node starts");
        let joiner =
            node("joiner").keys(keys.clone()).join(board.url()).start().await.expect("the node starts");
        joiner.synced().await.expect("the node is running");
        for node in [joiner, board] {
            let response = request(&node, "GET", "/api/v1/keys", &[("authorization", &bearer)], "").await;
            check_problem(&response, 401, "no-token", "revoked");
            node.shutdown_now().await;
        }
    }
}
