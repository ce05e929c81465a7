//! Detects acknowledged writes that may have been lost with the node that acknowledged them.
//!
//! Each generation of a node numbers its writes, and every node knows up to which number it has them all. The
//! dashboard records the observed node's write count and, after a failover, compares it with the count that
//! the new node has seen. This module performs no I/O.

use crate::format::{listed, when};
use crate::live::model::state::{Entries, View};
use crate::live::model::values::shown;
use rumormill_core::ordered::Map;
use rumormill_core::{Generation, Kind, NodeId, Status};
use std::rc::Rc;

/// Time for which the observed node may be missing writes before a warning appears, in milliseconds. Three
/// gossip rounds at the default interval give a newly started node time to sync.
const PATIENCE_MS: u64 = 3_000;

/// Maximum number of keys listed in a warning.
const KEYS_MAX: usize = 3;

/// Maximum number of characters of a value quoted in a warning.
const VALUE_CHARS_MAX: usize = 40;

/// One generation of a node, from its start until it exits.
pub type Run = (NodeId, Generation);

#[derive(Debug, Clone, Default)]
struct Writes {
    /// A lower bound on the number of writes that the node generation has made.
    made: u32,
    /// The node's entries when it was last observed, and the time of that observation in microseconds on
    /// its clock.
    last: (Rc<Entries>, u64),
    /// Time at which the observed node first reported that it is missing some of these writes, in
    /// milliseconds on the browser's clock.
    lacked_ms: Option<u64>,
    /// Whether the writes have been missing for at least `PATIENCE_MS`.
    is_overdue: bool,
    /// The entries that differed when the writes first became overdue. The list never grows, because later
    /// changes are unrelated to the missing writes. An overwritten entry is removed permanently, even if the
    /// new write is lost too.
    changed: Option<Vec<(String, Kind)>>,
}

/// Tracks the writes of each observed node generation until the currently observed node has them all.
#[derive(Debug, Clone, Default)]
pub struct AtRisk {
    runs: Map<Run, Writes>,
}

impl AtRisk {
    /// Returns the previously observed node generations whose writes `observed` may be missing.
    pub fn earlier<'a>(&'a self, observed: &'a Run) -> impl Iterator<Item = &'a Run> {
        self.runs.keys().filter(move |run| *run != observed)
    }

    /// Records that `observed` has the first `seen` writes of the node generation `run`.
    pub fn take(&mut self, observed: &Run, run: Run, seen: u32, now_ms: u64) {
        if run == *observed {
            self.runs.insert(run, Writes { made: seen, ..Writes::default() });
        } else if let Some(writes) = self.runs.get_mut(&run).filter(|writes| seen < writes.made) {
            writes.lacked_ms.get_or_insert(now_ms);
        } else {
            self.runs.remove(&run);
        }
    }

    /// Records the last entries of `run` when the dashboard stops observing it. Also resets the missing-write
    /// timers, which do not apply to the next observed node.
    pub fn leave(&mut self, run: &Run, entries: &Rc<Entries>, at_us: u64) {
        self.runs.values_mut().for_each(|writes| (writes.lacked_ms, writes.is_overdue) = (None, false));
        if let Some(writes) = self.runs.get_mut(run) {
            writes.last = (Rc::clone(entries), at_us);
        }
    }

    /// Marks writes as overdue if they have been missing for too long, and updates the lists of affected
    /// entries. `entries` are the observed node's current entries.
    pub fn compare(&mut self, entries: &Entries, now_ms: u64) {
        for writes in self.runs.values_mut() {
            writes.is_overdue =
                writes.lacked_ms.is_some_and(|since_ms| now_ms.saturating_sub(since_ms) >= PATIENCE_MS);
            if let Some(mut changed) = writes.changed.take() {
                changed.retain(|at| !writes.is_replaced(at, entries));
                writes.changed = Some(changed);
            } else if writes.is_overdue {
                let before = &writes.last.0;
                let all = before.keys().chain(entries.keys().filter(|at| !before.contains_key(at)));
                writes.changed = Some(all.filter(|at| writes.has_changed(at, entries)).cloned().collect());
            }
        }
    }

    /// Dismisses the warning about the writes of `run`.
    pub fn dismiss(&mut self, run: &Run) {
        self.runs.remove(run);
    }

    /// Returns a warning for each node generation whose writes the observed node is missing and that can no
    /// longer send them.
    pub fn warnings(&self, view: &View) -> Vec<(Run, String)> {
        let warning = |(run, writes): (&Run, &Writes)| {
            let ((node, generation), changed, own) = (run, writes.changed.as_ref()?, view.node()?);
            let member = view.members.get(node).map(|member| &member.view);
            let is_running =
                member.is_some_and(|it| it.generation == *generation && it.status == Status::Alive);
            let keys = writes.last_shown(changed, &view.entries);
            // Do not warn if the writer can still send its writes, or if no entry differs.
            if is_running || keys.is_empty() {
                return None;
            }
            let (writes_of, fate) = match member.is_some_and(|member| member.generation > *generation) {
                true => (format!("from before the restart of {node}"), "are lost".to_owned()),
                false => {
                    (format!("that {node} made"), format!("only come back if {node} does, with its data"))
                }
            };
            let time = when(writes.last.1, view.told_at().0);
            let words = format!(
                "{own} lacks writes {writes_of}. At {time} {node} showed {keys}. Unless another member has them, they {fate}."
            );
            Some((run.clone(), words))
        };
        self.runs.iter().filter(|(_, writes)| writes.is_overdue).filter_map(warning).collect()
    }
}

impl Writes {
    /// Returns `true` if the register `at` has been overwritten since the writer was last observed.
    fn is_replaced(&self, at: &(String, Kind), now: &Entries) -> bool {
        let (before, at_us) = &self.last;
        now.get(at)
            .is_some_and(|now| now.view.stamp_us > before.get(at).map_or(Some(*at_us), |it| it.view.stamp_us))
    }

    /// Returns `true` if the entry `at` differs from the writer's last observed version, and not because of a
    /// later write.
    fn has_changed(&self, at: &(String, Kind), now: &Entries) -> bool {
        let [before, after] = [&*self.last.0, now].map(|entries| entries.get(at).map(|it| &it.view.version));
        before != after && !self.is_replaced(at, now)
    }

    /// Describes the writer's last observed values for the entries in `changed` that still differ.
    fn last_shown(&self, changed: &[(String, Kind)], now: &Entries) -> String {
        let mut words = Vec::new();
        let mut differing = changed.iter().filter(|at| self.has_changed(at, now));
        for at in differing.by_ref().take(KEYS_MAX) {
            let mut value =
                self.last.0.get(at).map_or("nothing".to_owned(), |entry| shown(&entry.view.value));
            if let Some((end, _)) = value.char_indices().nth(VALUE_CHARS_MAX) {
                value.replace_range(end.., "…");
            }
            words.push(format!("{value} under “{}”", at.0));
        }
        let more = differing.next().map(|_| "more that differs");
        listed(&words.iter().map(String::as_str).chain(more).collect::<Vec<_>>())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{entry, id, member, own, snapshot, status};
    use crate::live::model::around::Wants;
    use rumormill_api::exact::{Command, EntryView, Reply, ServerMessage};
    use rumormill_api::{MemberView, PeerQuery, StatusView};
    use serde_json::json;

    /// Responds to the due write-count queries, and returns the resulting warnings. The observed node reports
    /// `seen` writes from generation 7 of `a`, and none from other writers.
    fn warnings(view: &mut View, seen: u32, now_ms: u64) -> Vec<String> {
        let mut around = std::mem::take(&mut view.around);
        let due = around.due_remembered(view, Wants::default(), now_ms);
        view.around = around;
        for request in due {
            if let Command::Query { query: PeerQuery::Seen { node, generation }, .. } = request.command {
                let writes = if (node, generation) == (id("a"), Generation(7)) { seen } else { 0 };
                let reply = Reply::Shown(json!({ "writes": writes }).into());
                view.apply(ServerMessage::Answer { id: request.id, reply }, now_ms);
            }
        }
        view.around.at_risk.warnings(view).into_iter().map(|(_, words)| words).collect()
    }

    /// Returns a snapshot with the given keys, each paired with its write timestamp in microseconds.
    fn holding(status: StatusView, a: MemberView, keys: [(&str, u64); 3]) -> ServerMessage {
        let entries =
            keys.map(|(key, us)| EntryView { stamp_us: Some(us), version: us.to_string(), ..entry(key, 0) });
        ServerMessage::Snapshot {
            at_us: 9,
            status: Box::new(status),
            members: vec![a],
            entries: entries.into(),
            badge: None,
        }
    }

    /// Returns a view in which the observed node `a` has made three writes.
    fn written() -> View {
        let mut view = View::default();
        view.apply(holding(status("a", 3), own("a"), [("old", 1), ("color", 5), ("port", 5)]), 0);
        assert!(warnings(&mut view, 3, 0).is_empty());
        view
    }

    fn go_on_through(view: &mut View, node: &str, of_a: Status, now_ms: u64) {
        let a = MemberView { generation: Generation(7), ..member("a", of_a) };
        view.apply(holding(status(node, 1), a, [("old", 1), ("deleted", 2), ("port", 20)]), now_ms);
    }

    #[test]
    fn warning_lasts_while_writes_of_a_down_node_are_missing() {
        let view = &mut written();
        go_on_through(view, "b", Status::Down, 1_000);
        assert!(warnings(view, 1, 1_000).is_empty(), "the writes may still be in transit");
        let said = warnings(view, 1, 4_000).concat();
        assert!(
            said.starts_with(
                "b lacks writes that a made. At 00:00:00 a showed 0 under “color” and nothing under “deleted”."
            ),
            "{said}"
        );
        Rc::make_mut(&mut view.entries).remove(&("old".to_owned(), Kind::Register));
        assert_eq!(
            warnings(view, 1, 5_000).concat(),
            said,
            "an unrelated delete does not change the warning"
        );
        go_on_through(view, "c", Status::Down, 5_000);
        assert!(view.around.at_risk.warnings(view).is_empty(), "c has not been queried yet");
        Rc::make_mut(&mut view.entries).remove(&("old".to_owned(), Kind::Register));
        warnings(view, 2, 9_000);
        assert_eq!(warnings(view, 2, 12_000).concat(), said.replacen('b', "c", 1));
        assert!(warnings(view, 3, 13_000).is_empty());
    }

    #[test]
    fn rejected_write_count_query_is_retried() {
        let view = &mut View::default();
        view.apply(holding(status("a", 3), own("a"), [("old", 1), ("color", 5), ("port", 5)]), 0);
        let seen = view.clone();
        for request in view.around.due_remembered(&seen, Wants::default(), 100) {
            view.apply(ServerMessage::Answer { id: request.id, reply: Reply::Refused("busy".into()) }, 100);
        }
        warnings(view, 3, 2_100);
        go_on_through(view, "b", Status::Down, 3_000);
        warnings(view, 1, 3_000);
        assert_eq!(warnings(view, 1, 6_000).len(), 1);
    }

    #[test]
    fn writes_that_arrive_after_the_warning_do_not_hide_a_lost_write() {
        let entries = |keys: &[&str]| -> Entries {
            let mut view = View::default();
            let (status, entries) =
                (Box::new(status("a", 1)), keys.iter().map(|key| entry(key, 0)).collect());
            view.apply(ServerMessage::Update { at_us: 0, status, members: vec![], entries, gone: vec![] }, 0);
            Rc::unwrap_or_clone(view.entries)
        };
        let (run, last) = ((id("a"), Generation(7)), (Rc::new(entries(&["b", "c", "d", "e", "lost"])), 0));
        let writes = Writes { made: 5, last, lacked_ms: Some(0), ..Writes::default() };
        let mut at_risk = AtRisk { runs: Map::from_iter([(run, writes)]) };
        at_risk.compare(&entries(&[]), PATIENCE_MS);
        let writes = at_risk.runs.values().next().expect("the writes should still be tracked");
        let changed = writes.changed.as_ref().expect("the writes should be overdue");
        assert!(writes.last_shown(changed, &entries(&[])).ends_with("more that differs"));
        assert_eq!(writes.last_shown(changed, &entries(&["b", "c", "d", "e"])), "0 under “lost”");
    }

    #[test]
    fn overwritten_key_is_not_reported_again_if_the_new_write_is_lost() {
        let view = &mut written();
        go_on_through(view, "b", Status::Down, 1_000);
        warnings(view, 1, 1_000);
        assert!(warnings(view, 1, 4_000).concat().contains("color"));
        let a = MemberView { generation: Generation(7), ..member("a", Status::Down) };
        view.apply(holding(status("b", 1), a, [("old", 1), ("color", 30), ("deleted", 2)]), 5_000);
        warnings(view, 1, 7_000);
        go_on_through(view, "c", Status::Down, 8_000);
        warnings(view, 1, 10_000);
        let said = warnings(view, 1, 13_000).concat();
        assert!(said.contains("deleted") && !said.contains("color"), "{said}");
    }

    #[test]
    fn no_warning_while_the_writer_is_alive() {
        let view = &mut written();
        go_on_through(view, "b", Status::Alive, 1_000);
        assert!([1_000, 9_000].into_iter().all(|now_ms| warnings(view, 1, now_ms).is_empty()));
    }

    #[test]
    fn warning_appears_if_the_writer_restarts_without_its_data() {
        let (view, generation) = (&mut written(), Generation(9));
        let again = StatusView { generation, ..status("a", 0) };
        view.apply(snapshot(9_000, again, vec![MemberView { generation, ..own("a") }]), 1_000);
        warnings(view, 2, 1_000);
        let said = warnings(view, 2, 4_000).concat();
        assert!(said.starts_with("a lacks writes from before the restart of a."), "{said}");
    }
}
