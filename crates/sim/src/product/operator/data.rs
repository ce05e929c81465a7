//! Draws writes, restores, rollbacks, rollouts and revocations.

use super::state::{Fault, KEYS, Operator, Revocation};
use crate::product::checks::Verdict;
use crate::product::cluster::{RestoreRun, TICK};
use crate::product::support::{CONFIG, SHOP, dry_run, key, node_id, text};
use rumormill_agent::history::HistoryError;
use rumormill_agent::keys::write::ValidatedChange;
use rumormill_agent::request::DecideHeld;
use rumormill_api::access::TokenId;
use rumormill_api::exact::Json;
use rumormill_api::held::Decision;
use rumormill_api::history::{PrefixRollback, RollbackView};
use rumormill_api::rollouts::RolloutRequest;
use rumormill_core::store::{Key, Reading, Value};
use rumormill_core::{Duration, Instant, Kind};

const PREFIXES: [&str; 4] = ["", "app/", "app/a", "web/"];

/// Number of targets per node and check.
const TARGETS: usize = 5;

/// A TTL that outlasts a run, but not a clock that is an hour ahead.
const LONG_TTL: Duration = Duration::from_secs(1_800);

impl Operator {
    /// Returns a value that the run has not used yet.
    pub(super) fn next_value(&mut self, prefix: &str) -> Value {
        self.value_count += 1;
        text(&format!("{prefix} {}", self.value_count))
    }

    pub(super) fn set(&mut self, node: usize, key: &Key) {
        let change = ValidatedChange::Set(self.next_value("value"), None);
        self.cluster.change(node, key, change, self.picker.pick(&[None, Some("deploy")]));
    }

    pub(super) fn write(&mut self, node: usize) {
        // Frequent writes to the consumers' key would cancel every rollout.
        let key = key(if self.picker.chance(5) { CONFIG } else { self.picker.pick(&KEYS[..KEYS.len() - 1]) });
        let change = match self.picker.between(0, 99) {
            0..2 if self.cluster.accepts_requests(node) => {
                let value = self.next_value("value");
                return self.cluster.create(node, &key, value);
            }
            0..48 => return self.set(node, &key),
            48..74 => ValidatedChange::Delete,
            74..80 => return self.cluster.running().into_iter().for_each(|node| self.set(node, &key)),
            80..86 => ValidatedChange::Set(
                text("lease"),
                Some(Duration::from_millis(self.picker.between(1, 8_000))),
            ),
            86..88 => ValidatedChange::Set(text("lease"), Some(LONG_TTL)),
            88..92 => return self.write_lease(node),
            92 => ValidatedChange::Increment(1),
            93 => ValidatedChange::Add(text("x")),
            94 => ValidatedChange::Remove(text("x")),
            95 => ValidatedChange::Put(text("x")),
            96..99 => return self.back_up(node),
            _ => return self.burst(node),
        };
        self.cluster.change(node, &key, change, None);
    }

    /// Writes a value with a TTL that no later write replaces.
    fn write_lease(&mut self, node: usize) {
        let change = ValidatedChange::Set(self.next_value("lease"), Some(LONG_TTL));
        self.cluster.change(node, &key(&format!("leases/{}", self.value_count)), change, None);
    }

    /// Writes at a rate of 1,000 per second.
    fn burst(&mut self, node: usize) {
        for _ in 0..30 {
            let key = key(self.picker.pick(&KEYS[..2]));
            if self.picker.chance(20) {
                self.cluster.write(node, &key, None)
            } else {
                self.set(node, &key)
            }
            self.cluster.run(Duration::from_millis(1));
            if !self.cluster.is_running(node) {
                return;
            }
        }
    }

    pub(super) fn write_confirmed(&mut self, node: usize) {
        let name = self.picker.pick(&KEYS[..KEYS.len() - 1]);
        let is_register = |reading: Reading<'_>| reading.kind() == Kind::Register;
        if self.cluster.store(node).get(&key(name)).all(is_register) {
            let change = ValidatedChange::Set(self.next_value("value"), None);
            let acks = self.picker.pick(&[None, Some(1), Some(3)]);
            self.cluster.write_confirmed(node, &key(name), change, self.picker.chance(60), acks);
        }
    }

    fn back_up(&mut self, node: usize) {
        self.backup = self.cluster.back_up(node);
        self.backup.keys.retain(|key| KEYS.contains(&key.name()));
        // The swarm for round trips restores revocations.
        self.backup.revocations.clear();
    }

    /// Runs `rumormill restore`. Returns `false` if it has failed.
    pub(super) fn restore(&mut self, node: usize) -> bool {
        if self.backup.keys.is_empty() {
            self.back_up(node);
        }
        // A node without the cluster's first write has lost its data, or has a wrong idea of the cluster's age.
        let has_first_write = self.cluster.truth.nodes[node].arrivals[0].is_some();
        self.may_hold_nodes |= !has_first_write || self.has(Fault::WrongClock);
        let round_trip = Duration::from_millis(self.picker.pick(&[0, 5]));
        let run = RestoreRun { overwrites: self.picker.chance(70), round_trip, ..RestoreRun::default() };
        let is_restored = self.cluster.restore(node, &self.backup, run).is_ok();
        if is_restored {
            self.count("restore");
        }
        is_restored
    }

    /// Lets held nodes merge. The swarm for recovery tests the other decision.
    pub(super) fn merge_held(&mut self, node: usize) -> bool {
        matches!(self.cluster.request(node, DecideHeld { decision: Decision::Merge }), Some(Ok(_)))
    }

    pub(super) fn start_rollout(&mut self, node: usize) {
        if self.cluster.store(node).get(&key(CONFIG)).next().is_none() {
            self.set(node, &key(CONFIG));
        }
        let prefix = if self.picker.chance(45) {
            format!("{:?}", self.picker.pick(&self.symptoms))
        } else {
            "value".into()
        };
        let mut body = RolloutRequest::new(SHOP, Json(self.next_value(&prefix).to_raw()));
        body.waves = Some(self.picker.pick(&["1", "1,1", "100%"]).into());
        body.soak_ms = Some(self.picker.pick(&[0, 300, 1_000]));
        body.warm_up_ms = self.picker.pick(&[None, None, Some(500)]);
        body.deadline_ms = Some(self.picker.pick(&[5_000, 12_000]));
        body.repair = self.picker.chance(25);
        body.alone = self.picker.chance(25);
        body.dry_run = self.picker.chance(5);
        for other in 0..self.cluster.hosts.len() {
            let is_known = self.cluster.agent(node).engine().members().member(&node_id(other)).is_some();
            let is_cut = self.cluster.connections.paths.is_cut(node as u32, other as u32);
            if is_known && (is_cut || !self.cluster.is_running(other)) && self.picker.chance(80) {
                body.without.push(node_id(other));
            }
        }
        self.cluster.start_rollout(node, body, self.valid_token(node));
    }

    /// A client keeps using a token until its node rejects it.
    pub(super) fn valid_token(&self, node: usize) -> Option<TokenId> {
        (0..).map(token_id).find(|token| !self.cluster.agent(node).revoked_tokens().contains(token))
    }

    pub(super) fn revoke(&mut self, node: usize) {
        let token = token_id(self.revocations.len());
        self.cluster.revoke(node, &token);
        self.revocations.push(Revocation { token, node, crash_count: self.cluster.hosts[node].crash_count });
    }

    pub(super) fn roll_back_key(&mut self, node: usize) -> bool {
        let key = key(if self.picker.chance(50) { CONFIG } else { self.picker.pick(&KEYS) });
        let position = self.picker.between(0, 8) as usize;
        let version = self.cluster.versions(node, &key).into_iter().nth(position);
        self.cluster.roll_back_key(node, &key, version.map(|version| version.id))
    }

    pub(super) fn roll_back_prefix(&mut self, node: usize) -> bool {
        if !self.can_plan(node) {
            return false;
        }
        let Some((request, plan)) = self.plan_random_rollback(node) else { return false };
        self.cluster.roll_back_prefix(node, request, plan);
        true
    }

    /// Checks dry runs on all nodes.
    pub(super) fn check_rollbacks(&mut self) {
        for node in self.cluster.running() {
            if self.can_plan(node) {
                self.cluster.check_key_rollbacks(node);
                for _ in 0..TARGETS {
                    self.plan_random_rollback(node);
                }
            }
        }
    }

    fn can_plan(&self, node: usize) -> bool {
        self.cluster.process(node).is_synced() && self.cluster.accepts_requests(node)
    }

    fn plan_random_rollback(&mut self, node: usize) -> Option<(PrefixRollback, RollbackView)> {
        let time = self.draw_target(node);
        let to_us = self.cluster.truth.wall_us(node, time).min(self.cluster.wall_us(node));
        let mut request = dry_run(self.picker.pick(&PREFIXES), to_us);
        let verdict = self.cluster.check_rollback(node, &request);
        self.count(describe(&verdict));
        let error = match verdict {
            Ok(plan) => return Some((request, plan)),
            Err(error) => error,
        };
        let must_accept =
            self.faults.is_empty() || (self.faults == [Fault::Kill] && self.cluster.was_healthy(node, time));
        assert!(!must_accept, "n{node} refused {request:?} without need: {error}");
        if !matches!(error, HistoryError::Behind { .. }) {
            return None;
        }
        request.force = true;
        let plan = self.cluster.check_rollback(node, &request).expect("force overrides the refusal");
        Some((request, plan))
    }

    /// Returns a random time, or one directly before or after a change.
    fn draw_target(&mut self, node: usize) -> Instant {
        let change = self.picker.pick(&self.cluster.truth.change_times(node));
        let any = Instant::from_micros(
            self.picker.between(self.started_at.as_micros(), self.cluster.now.as_micros()),
        );
        self.picker.pick(&[any, any, change, change - TICK]).max(self.started_at)
    }
}

fn token_id(number: usize) -> TokenId {
    format!("{number:010}A").parse().expect("eight bytes in Base64")
}

fn describe(verdict: &Verdict) -> &'static str {
    match verdict {
        Ok(_) => "plan: accepted",
        Err(HistoryError::TooOld { .. }) => "plan: before the history",
        Err(HistoryError::Unrecorded { .. }) => "plan: not recorded",
        Err(HistoryError::AmbiguousTime { .. }) => "plan: ambiguous",
        Err(HistoryError::Gap { .. }) => "plan: evicted",
        Err(HistoryError::Behind { .. }) => "plan: behind",
        Err(other) => panic!("unexpected error: {other}"),
    }
}
