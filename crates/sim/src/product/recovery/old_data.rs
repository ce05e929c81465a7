//! The checks of a rebuilt cluster and of the nodes that have old data, before and after the operator's decision.

use super::rebuild::{OLD, Rebuilt};
use super::run::{COUNTER, Contents, Run, contents_of};
use crate::product::cluster::{Cluster, parse_backup};
use crate::product::support::{key, node_id};
use rumormill_agent::request::{DecideError, DecideHeld};
use rumormill_api::access::TokenId;
use rumormill_api::held::Decision;
use rumormill_api::sample::WRITER_RANDOM_BITS;
use rumormill_core::{Duration, State};
use std::collections::BTreeMap;

/// The key whose history a held node purges.
const SECRET: &str = "secret";

/// Returns `true` if the node has a write of a process that ran before the cluster was lost.
fn has_old_data(cluster: &Cluster, node: usize, rebuilt: &Rebuilt) -> bool {
    let lost_ms = rebuilt.lost_at.as_micros() / 1_000;
    let has_discarded = !cluster.old_data_copies(node).is_empty();
    let is_old = |generation: u64| generation >> WRITER_RANDOM_BITS < lost_ms;
    !has_discarded && cluster.store(node).seen_writers().any(|writer| is_old(writer.generation.0))
}

impl Run {
    pub(super) fn has_old_data(&self, node: usize, rebuilt: &Rebuilt) -> bool {
        has_old_data(&self.cluster, node, rebuilt)
    }

    /// Fails if the first node has received old data, or if a node without any is held back.
    pub(super) fn check_separation(&self, rebuilt: &Rebuilt) {
        for node in self.cluster.running() {
            let is_old = self.has_old_data(node, rebuilt);
            assert!(node != 0 || !is_old, "old data has reached n0");
            let is_held = self.cluster.agent(node).held_view().held_by.is_some();
            assert!(is_old || !is_held, "n{node} is held back without old data");
        }
    }

    pub(super) fn check_holds_and_decide(&mut self, rebuilt: &Rebuilt) {
        self.cluster.run_until_all_pass(|cluster, node| check_hold(cluster, node, rebuilt));
        self.check_separation(rebuilt);
        check_contents(&self.contents(0), rebuilt);
        let held: Vec<usize> =
            self.nodes().into_iter().filter(|node| self.has_old_data(*node, rebuilt)).collect();
        let Some(&first_held) = held.first() else { return };
        self.count("hold");

        self.cluster.await_first_start(first_held);
        let refusal = self.cluster.request(first_held, DecideHeld { decision: Decision::Merge });
        let is_refused = matches!(refusal, Some(Err(DecideError::Held(_) | DecideError::NotRestored)));
        assert!(is_refused, "n{first_held} has decided about its own data: {refusal:?}");
        let token: TokenId = "0000000000A".parse().expect("eight bytes in Base64");
        self.cluster.revoke(first_held, &token);
        self.cluster.purge(first_held, SECRET);
        self.cluster.run(Duration::from_secs(5));
        let before: BTreeMap<usize, Contents> =
            held.iter().map(|node| (*node, self.contents(*node))).collect();
        let cluster_before = self.contents(0);

        let decision = self.picker.pick(&[Decision::Discard, Decision::Discard, Decision::Merge]);
        self.decide_under_faults(decision, &held, &cluster_before);
        let contents = self.converge();
        if decision == Decision::Discard {
            assert_eq!(contents, cluster_before, "a discard has changed the cluster");
        } else {
            check_merge(&before, &contents, &cluster_before);
        }
        self.check_copies(&before);
        self.cluster.run_until_all_pass(|cluster, node| {
            let view = cluster.agent(node).held_view();
            let is_reported =
                (0..cluster.hosts.len()).any(|other| cluster.has_open_incident(node, other, "held"));
            if is_reported || !view.nodes.is_empty() || view.held_by.is_some() {
                return Err(format!("n{node} still reports a hold: {view:?}"));
            }
            Ok(())
        });
        for node in self.nodes() {
            let agent = self.cluster.agent(node);
            assert!(
                agent.revoked_tokens().contains(&token),
                "n{node} accepts a token that a held node has revoked"
            );
            let history = agent.key_history(&key(SECRET), 1, self.cluster.engine_time(node));
            assert!(history.purged, "n{node} has missed the purge of a held node");
            self.cluster.commit(node);
            let is_saved = self.cluster.saved_store(node).version() == self.cluster.store(node).version();
            assert!(
                is_saved || self.cluster.hosts[node].is_diskless,
                "the disk of n{node} differs from its store"
            );
        }
        self.count(decision.as_str());
    }

    /// Decides once. Held nodes may be offline then, and may stop during their download.
    fn decide_under_faults(&mut self, decision: Decision, held: &[usize], cluster_before: &Contents) {
        let mut has_decided = false;
        let mut common: BTreeMap<usize, Vec<String>> = BTreeMap::new();
        for node in held {
            let keys = self.contents(*node).into_keys().filter(|name| cluster_before.contains_key(name));
            common.insert(*node, keys.collect());
        }
        for step in 0..30 {
            let node = self.picker.pick(held);
            if !has_decided && (step >= 2 || self.picker.chance(50)) {
                let response = self.cluster.request(0, DecideHeld { decision });
                response.expect("the node keeps running").expect("the rebuilt cluster decides");
                has_decided = true;
            }
            match self.picker.between(0, 9) {
                _ if !self.cluster.is_running(node) => self.cluster.start(node),
                0 if !self.cluster.hosts[node].is_diskless => {
                    let stop = self.draw_stop();
                    self.cluster.stop(node, stop);
                }
                1 => self.disturb_network(),
                _ => self.pause(),
            }
            for (node, keys) in common.iter().filter(|(node, _)| self.cluster.is_running(**node)) {
                let contents = self.contents(*node);
                let missing = keys.iter().find(|name| !contents.contains_key(*name));
                assert_eq!(missing, None, "n{node} has briefly lost a key that both sides have");
            }
        }
        self.heal(&self.nodes());
    }

    fn check_copies(&mut self, before: &BTreeMap<usize, Contents>) {
        self.cluster.run(Duration::from_millis(200));
        for (node, old) in before {
            let copies = self.cluster.old_data_copies(*node);
            let is_kept = copies.iter().any(|copy| contents_of(&parse_backup(copy)) == *old);
            assert!(is_kept, "n{node} has no copy of {old:?}, but {copies:?}");
        }
    }
}

/// Fails unless a node with old data is held back and reported on both sides, and any other node agrees with the first.
fn check_hold(cluster: &mut Cluster, node: usize, rebuilt: &Rebuilt) -> Result<(), String> {
    // A held node that has never synchronised waits until the decision.
    let awaits_decision = has_old_data(cluster, node, rebuilt) && cluster.agent(node).engine().awaits_seed();
    if !cluster.accepts_requests(node) && !awaits_decision {
        return Err(cluster.describe_refusal(node));
    }
    if !has_old_data(cluster, node, rebuilt) {
        return cluster.check_keys(node);
    }
    // A site that has a hub with old data dials no other, and so never meets the rebuilt cluster.
    if cluster.hosts[node].is_outbound_only && !cluster.agent(node).engine().linked_peers().is_empty() {
        return Ok(());
    }
    if !cluster.has_open_incident(node, node, "held") || !cluster.has_open_incident(0, node, "held") {
        return Err(format!("the hold of {} is not reported on both sides", node_id(node)));
    }
    Ok(())
}

fn check_contents(contents: &Contents, rebuilt: &Rebuilt) {
    let mut expected = rebuilt.expected.clone();
    expected.retain(|name, _| contents.contains_key(name) || !rebuilt.uncertain.contains(name));
    assert_eq!(*contents, expected, "the rebuilt cluster is not the backup plus its later writes");
}

/// A merge loses no key of either side, and adds up the counters.
fn check_merge(before: &BTreeMap<usize, Contents>, contents: &Contents, cluster_before: &Contents) {
    let count =
        |contents: &Contents| contents.get(COUNTER).map_or(0, |text| text.parse::<i64>().expect("a number"));
    for name in cluster_before.keys() {
        assert!(contents.contains_key(name), "a merge has deleted {name}");
    }
    let old_count_max = before.values().map(count).max().expect("a node is held");
    assert!(count(contents) >= count(cluster_before) + old_count_max, "a merge has lost increments");
    // One held node may have a delete that another has missed.
    for name in before.values().flat_map(Contents::keys).filter(|name| name.starts_with(OLD)) {
        let is_everywhere = before.values().all(|old| old.contains_key(name));
        assert!(!is_everywhere || contents.contains_key(name), "a merge has lost {name}");
    }
}
