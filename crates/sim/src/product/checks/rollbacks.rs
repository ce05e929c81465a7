//! Compares rollbacks with the truth.

use crate::product::cluster::{Cluster, Options};
use crate::product::support::{CONFIG, json_text, key, shifted};
use crate::product::truth::{FOREVER, NodeTruth, Read, Write};
use rumormill_agent::history::HistoryError;
use rumormill_agent::request::{RollBackKey, RollBackPrefix};
use rumormill_api::history::{KeyRollback, PrefixRollback, RollbackView, VersionState};
use rumormill_core::store::Key;
use rumormill_core::{Duration, Instant};

/// The age from which a missing write must cause a refusal: 5 s, and the precision of a note's age.
const LATE_CERTAINLY: Duration = Duration::from_millis(5_100);

/// The age from which a missing write may cause a refusal. Each hop rounds the age of a skipped write up.
const LATE_POSSIBLY: Duration = Duration::from_millis(4_500);

/// The time before a crash that a node may refuse.
const UNSAVED_MAX: Duration = Duration::from_secs(2);

pub(crate) type Verdict = Result<RollbackView, HistoryError>;

impl Cluster {
    /// Plans a rollback. Checks that an accepted plan is exact, and that a refusal names times that work.
    pub(crate) fn check_rollback(&mut self, node: usize, request: &PrefixRollback) -> Verdict {
        let verdict = self.plan_prefix(node, request);
        match &verdict {
            Ok(plan) => self.check_plan(node, request, plan),
            Err(error) => self.check_refusal(node, request, error),
        }
        verdict
    }

    /// Executes the plan of an accepted dry run.
    pub(crate) fn roll_back_prefix(&mut self, node: usize, mut request: PrefixRollback, plan: RollbackView) {
        let running = if CONFIG.starts_with(&request.prefix) { self.running_rollout(node) } else { None };
        request.dry_run = false;
        request.plan = Some(plan.plan.clone());
        self.submit(node, RollBackPrefix { request }, None, expect_changes_of(&plan));
        self.check_applied(node, &plan);
        self.check_aborted(node, running);
    }

    /// Rolls back a key if the node accepts a dry run. Returns `true` in that case.
    pub(crate) fn roll_back_key(&mut self, node: usize, key: &Key, version: Option<String>) -> bool {
        let running = if key.as_str() == CONFIG { self.running_rollout(node) } else { None };
        let Ok(plan) = self.plan_key(node, key, version.clone()) else { return false };
        let listed = self.versions(node, key).into_iter().find(|listed| Some(&listed.id) == version.as_ref());
        let mut request = KeyRollback::default();
        request.version = version;
        self.submit(node, RollBackKey { key: key.to_string(), request }, None, expect_changes_of(&plan));
        self.check_applied(node, &plan);
        self.check_aborted(node, running);
        if let Some(listed) = listed {
            let current = self.store(node).register(key).map(json_text);
            assert_eq!(
                current.as_deref(),
                listed.value.as_ref().map(|value| value.0.get()),
                "the requested version"
            );
        }
        true
    }

    pub(crate) fn plan_key(&mut self, node: usize, key: &Key, version: Option<String>) -> Verdict {
        let undoes_rollout =
            version.is_none() && key.as_str() == CONFIG && self.running_rollout(node).is_some();
        let mut request = KeyRollback::default();
        request.version = version;
        request.dry_run = true;
        let verdict = self
            .request(node, RollBackKey { key: key.to_string(), request })
            .expect("a dry run does not wait");
        if undoes_rollout {
            let plan = verdict.as_ref().expect("a running rollout can be rolled back");
            assert_eq!(plan.changes, [], "the rollback of a running rollout keeps the stable value");
        }
        verdict
    }

    fn plan_prefix(&mut self, node: usize, request: &PrefixRollback) -> Verdict {
        self.request(node, RollBackPrefix { request: request.clone() }).expect("a dry run does not wait")
    }

    fn check_applied(&self, node: usize, plan: &RollbackView) {
        for change in &plan.changes {
            let current = self.store(node).register(&key(&change.key)).map(json_text);
            assert_eq!(
                current.as_deref(),
                change.value.as_ref().map(|value| value.0.get()),
                "n{node}: {change:?}"
            );
        }
    }

    fn check_refusal(&mut self, node: usize, request: &PrefixRollback, error: &HistoryError) {
        assert!(
            !(request.force && matches!(error, HistoryError::Behind { .. })),
            "force did not override: {error}"
        );
        let usable = error.usable_times().expect("a refusal of a time");
        let times: Vec<u64> = usable.earlier_us.into_iter().chain(usable.later_us).collect();
        let has_wrong_clock = self.truth.nodes[node].has_had_wrong_clock();
        assert!(!times.is_empty() || has_wrong_clock, "n{node} names no time for {request:?}: {error}");
        for to_us in times {
            let mut retry = request.clone();
            retry.to_us = to_us;
            match self.plan_prefix(node, &retry) {
                Ok(plan) => self.check_plan(node, &retry, &plan),
                // The retention period can pass the named time between the two requests.
                Err(HistoryError::TooOld { .. }) if !self.names_time(node, request, to_us) => {}
                Err(error) => panic!("n{node} refuses the time that it named, {retry:?}: {error}"),
            }
        }
    }

    /// Returns `true` if the node refuses `request`, and offers `to_us` instead.
    fn names_time(&mut self, node: usize, request: &PrefixRollback, to_us: u64) -> bool {
        let usable = self.plan_prefix(node, request).err().and_then(|error| error.usable_times());
        usable.is_some_and(|usable| [usable.earlier_us, usable.later_us].contains(&Some(to_us)))
    }

    fn check_plan(&self, node: usize, request: &PrefixRollback, plan: &RollbackView) {
        let mut problem = "the node was not running at that time".to_owned();
        for time in self.true_times(node, request.to_us) {
            match self.compare(node, request, plan, time) {
                Ok(()) => return,
                Err(difference) => problem = difference,
            }
        }
        panic!("wrong plan on n{node}: {problem}\n{request:?}\n{plan:?}");
    }

    /// Returns the times that an accepted target can mean. There are several only if a crash may have removed the
    /// record of all of them.
    fn true_times(&self, node: usize, wall_us: u64) -> Vec<Instant> {
        let mut remembered = Vec::new();
        let mut forgotten = Vec::new();
        for period in &self.truth.nodes[node].periods {
            let time = shifted(Instant::from_micros(wall_us), -period.wall_offset_us);
            if period.times.contains(&time) && time <= self.now {
                if time < period.forgotten_since { remembered.push(time) } else { forgotten.push(time) }
            }
        }
        assert!(
            remembered.len() <= 1,
            "n{node} accepted {wall_us}, which its clock showed at {remembered:?}"
        );
        if remembered.is_empty() { forgotten } else { remembered }
    }

    /// Fails unless the plan restores what `node` returned at `time`.
    fn compare(
        &self,
        node: usize,
        request: &PrefixRollback,
        plan: &RollbackView,
        time: Instant,
    ) -> Result<(), String> {
        let truth = &self.truth.nodes[node];
        assert!(plan.changes.iter().all(|change| change.key.starts_with(&request.prefix)));
        for (index, key) in self.truth.keys.iter().enumerate() {
            if !key.as_str().starts_with(&request.prefix) {
                continue;
            }
            let then = &truth.reads_at(time)[index];
            let now = &truth.reads_at(FOREVER)[index];
            let skipped = plan.skipped.iter().find(|skipped| skipped.key == key.as_str());
            let is_right = match skipped {
                Some(skipped) => self.is_true_reason(key, &skipped.reason, then, now),
                None => self.is_restored(key, plan, then, now),
            };
            if !is_right {
                return Err(format!("{key} was {then:?} and is {now:?}"));
            }
        }
        match self.late_write(node, &request.prefix, time) {
            Some(write) if !request.force => Err(format!("the node was missing {write:?}")),
            _ => Ok(()),
        }
    }

    fn is_true_reason(&self, key: &Key, reason: &str, then: &Read, now: &Read) -> bool {
        if reason == "purged" {
            return self.truth.purges.iter().any(|purge| purge.covers(key));
        }
        then.others.contains(&reason) || now.others.contains(&reason)
    }

    fn is_restored(&self, key: &Key, plan: &RollbackView, then: &Read, now: &Read) -> bool {
        let change = plan.changes.iter().find(|change| change.key == key.as_str());
        let Some(change) = change else {
            // A history that evicts cannot list every counter, set and value with a TTL that has ended.
            let can_evict = self.options.history.bytes_max < Options::default().history.bytes_max;
            let is_reported = then.others.is_empty() || then.value.is_some() || can_evict;
            return now.value == then.value && now.others.is_empty() && is_reported;
        };
        match &change.value {
            Some(value) => then.value.as_deref() == Some(value.0.get()),
            None => *then == Read::default(),
        }
    }

    /// Returns a write under `prefix` that was old at `time`, and that reached `node` only afterwards.
    fn late_write(&self, node: usize, prefix: &str, time: Instant) -> Option<&Write> {
        // Only wall clocks measure the time that a write spends in a stalled connection or on a stopped node.
        if self.truth.nodes.iter().any(NodeTruth::has_had_wrong_clock) {
            return None;
        }
        let mut late = self.arrivals_after(node, time, LATE_CERTAINLY);
        late.find(|write| write.key.as_str().starts_with(prefix))
    }

    /// Returns the writes that were older than `age` at `time`, and reached `node` afterwards.
    fn arrivals_after(&self, node: usize, time: Instant, age: Duration) -> impl Iterator<Item = &Write> {
        let writes = self.truth.writes.iter().zip(&self.truth.nodes[node].arrivals);
        writes
            .filter(move |(write, arrival)| write.made + age < time && **arrival > Some(time))
            .map(|(write, _)| write)
    }

    /// Checks that the rollback of a key restores its previous value, a later one, or one that lost a conflict.
    pub(crate) fn check_key_rollbacks(&mut self, node: usize) {
        // A crash removes the latest values from the store and the history alike.
        if self.truth.nodes[node].periods.iter().any(|period| period.forgotten_since < period.times.end) {
            return;
        }
        for (index, key) in self.truth.keys.clone().iter().enumerate() {
            let Ok(plan) = self.plan_key(node, key, None) else { continue };
            let truth = &self.truth.nodes[node];
            let Some((since, previous)) = truth.previous_value(index) else { continue };
            let Some(change) = plan.changes.first() else { continue };
            let restored = change.value.as_ref().map(|value| value.0.get().to_owned());
            let mut writes = self.truth.writes.iter().zip(&truth.arrivals);
            let is_later = writes.any(|(write, arrival)| {
                write.key == *key && write.value == restored && *arrival >= Some(since)
            });
            let versions = self.versions(node, key);
            let is_lost = versions.iter().any(|version| {
                version.state == VersionState::Lost && change.version.as_ref() == Some(&version.id)
            });
            let has_ttl = truth.reads_at(FOREVER)[index].others.contains(&"ttl");
            let is_right = restored == *previous
                || is_later
                || (is_lost && restored.is_some())
                || (has_ttl && restored.is_none());

            assert!(is_right, "n{node} rolls {key} back to {restored:?}, but it was {previous:?}");
        }
    }

    /// Returns `true` if `node` was synced and up to date at `time`, and did not stop soon afterwards.
    pub(crate) fn was_healthy(&self, node: usize, time: Instant) -> bool {
        let Some(period) = self.truth.nodes[node].period_at(time) else { return false };
        let is_recorded = time >= period.synced_since && time + UNSAVED_MAX < period.times.end;
        is_recorded && self.arrivals_after(node, time, LATE_POSSIBLY).next().is_none()
    }
}

fn expect_changes_of(plan: &RollbackView) -> impl FnOnce(&mut Cluster, Verdict) + use<> {
    let changes = plan.changes.clone();
    move |_, response| {
        assert_eq!(response.map(|view| view.changes), Ok(changes), "the changes of the dry run")
    }
}
