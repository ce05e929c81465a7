//! Fills a cluster, restores its backup into another, and compares their reads.

use super::clients::Clients;
use crate::product::cluster::{Cluster, Options, RestoreRun};
use crate::product::operator::{Counts, Outcome};
use crate::product::support::key;
use crate::swarm::picker::Picker;
use rumormill_agent::backup::{Backup, BackupKey};
use rumormill_agent::fleet::{Bundle, manifest_of, missing_chunks};
use rumormill_agent::keys::reserved::is_reserved;
use rumormill_api::restores::ClusterId;
use rumormill_core::store::{Key, Limits, Reading, Value};
use rumormill_core::{Duration, State};
use std::collections::BTreeMap;

const SOURCE_NODES: usize = 3;

/// A reading without the identities and the times of its writes. It does not depend on the format of a backup.
#[derive(Debug, PartialEq)]
enum Content {
    Register { value: Value, has_ttl: bool },
    Counter(i64),
    MultiValue(Vec<Value>),
    Set(Vec<Value>),
}

/// Runs one seed, and panics if a restore differs from its source.
pub(crate) fn run_seed(seed: u64, is_verbose: bool) -> Outcome {
    let mut picker = Picker::new("round trip", seed);
    let mut source = start_cluster(SOURCE_NODES, seed, is_verbose);
    fill(&mut source, &mut picker, seed);
    let mut backup = source.back_up(0);
    // The two clusters have the same IDs, because their nodes have the same names and start times.
    backup.marks.restored_ids = vec![ClusterId(1)];

    // The clock of this cluster is behind, so the longest TTL exceeds its limit.
    let mut target = start_cluster(2, seed, is_verbose);
    let interrupted_run = RestoreRun { writes_max: picker.between(0, 30) as usize, ..RestoreRun::default() };
    let was_interrupted = target.restore(0, &backup, interrupted_run).is_err();
    if was_interrupted {
        assert!(!target.process_mut(0).agent.cluster_lineage().continues(&backup.marks.restored_ids));
        let mut removals = backup.leaves.clone();
        removals.retain(|record| record.grant.is_none());
        assert_eq!(
            target.agent(0).leaf_records("").records,
            removals,
            "the leaves before the data is complete"
        );
    }
    restore_and_compare(&backup, &source, &mut target, false);
    let version = target.store(0).version();
    let repeated = target.restore(0, &backup, RestoreRun { overwrites: true, ..RestoreRun::default() });
    assert_eq!(repeated.expect("the node is ready").unchanged_count, backup.key_count());
    assert!(
        !backup.chunks.is_empty() || target.store(0).version() == version,
        "a repeated restore has written"
    );
    for node in target.running() {
        assert_eq!(contents(&target, node).len(), backup.keys.len());
        assert!(target.process_mut(node).agent.cluster_lineage().continues(&backup.marks.restored_ids));
        assert_eq!(target.agent(node).revoked_tokens(), source.agent(0).revoked_tokens());
        assert_eq!(target.agent(node).leaf_records(""), source.agent(0).leaf_records(""));
    }

    for _ in 0..15 {
        Clients { picker: &mut picker, cluster: &mut target, node: 0 }.send_random_request();
    }
    target.run(Duration::from_secs(1));
    restore_and_compare(&backup, &source, &mut target, true);
    Outcome { counts: count_cases(&backup, &source, was_interrupted), trace_hash: target.trace_hash }
}

fn start_cluster(size: usize, seed: u64, is_verbose: bool) -> Cluster {
    let mut cluster = Cluster::new(size, &[], Options { seed, tracks_writes: false, ..Options::default() });
    cluster.is_verbose = is_verbose;
    cluster.start_first(size);
    cluster
}

fn fill(cluster: &mut Cluster, picker: &mut Picker, seed: u64) {
    for _ in 0..picker.pick(&[0, 0, 1, 3]) {
        Clients { picker, cluster, node: 0 }.deploy_large_bundle();
    }
    // Full sets are slow, so fixed seeds have them.
    let filling_node_count = match seed % 100 {
        1 => 1,
        2 => 2,
        _ => 0,
    };
    let has_extremes = picker.chance(10);
    cluster.isolate_each();
    for node in 0..SOURCE_NODES {
        let request_count = picker.between(0, 15);
        let mut clients = Clients { picker, cluster, node };
        for _ in 0..request_count {
            clients.send_random_request();
        }
        if has_extremes {
            clients.write_extremes();
        }
        if node < filling_node_count {
            clients.fill_set();
        }
    }
    cluster.isolate(&[]);
    converge(cluster);
}

fn converge(cluster: &mut Cluster) {
    cluster.run(Duration::from_secs(1));
    cluster.run_until_all_pass(|cluster, node| {
        let is_equal = cluster.store(node).version() == cluster.store(0).version();
        if is_equal { Ok(()) } else { Err(format!("n{node} differs from n0")) }
    });
}

fn restore_and_compare(backup: &Backup, source: &Cluster, target: &mut Cluster, overwrites: bool) {
    let report = target
        .restore(0, backup, RestoreRun { overwrites, is_batched: true, ..RestoreRun::default() })
        .expect("the node is ready");
    assert!(report.refused.is_empty(), "{report:?}");
    assert!(report.differing.is_empty(), "{report:?}");
    converge(target);
    for node in target.running() {
        let restored = contents(target, node);
        for (key, expected) in contents(source, 0) {
            assert!(
                restored.get(&key) == Some(&expected),
                "{key} differs on n{node}; overwrites: {overwrites}"
            );
            if let Some(manifest) = Bundle::read(&key, source.store(0)).as_ref().and_then(manifest_of) {
                assert_eq!(missing_chunks(&key, manifest, target.store(node)), []);
            }
        }
    }
}

fn contents(cluster: &Cluster, node: usize) -> BTreeMap<Key, Vec<Content>> {
    let mut contents: BTreeMap<Key, Vec<Content>> = BTreeMap::new();
    for entry in cluster.store(node).iter().filter(|entry| !is_reserved(entry.key.as_str())) {
        let content = match entry.reading {
            Reading::Register { value, expires, .. } => {
                Content::Register { value: value.clone(), has_ttl: expires.is_some() }
            }
            Reading::Counter { sum } => Content::Counter(sum),
            Reading::MultiValue { values } => {
                Content::MultiValue(values.into_iter().map(|(value, _)| value.clone()).collect())
            }
            Reading::Set { elements } => Content::Set(elements),
        };
        contents.entry(entry.key).or_default().push(content);
    }
    contents
}

fn count_cases(backup: &Backup, source: &Cluster, was_interrupted: bool) -> Counts {
    let element_count = source.store(0).elements(&key("full set")).len() as u32;
    let cases = [
        ("interrupted restore", was_interrupted),
        ("several kinds", backup.keys.iter().any(BackupKey::has_several_kinds)),
        ("full set", element_count == Limits::default().elements),
        ("set beyond its limit", element_count > Limits::default().elements),
        ("siblings beyond a request", source.store(0).values(&key("siblings")).len() > 8),
        ("large bundle", !backup.chunks.is_empty()),
        ("revocation", !backup.revocations.is_empty()),
        ("removed leaf", backup.leaves.iter().any(|record| record.grant.is_none())),
        (
            "leaf at its limits",
            backup.leaves.iter().flat_map(|record| &record.grant).any(|grant| grant.prefixes.len() == 16),
        ),
    ];
    cases.into_iter().map(|(name, has_occurred)| (name.to_owned(), u64::from(has_occurred))).collect()
}
