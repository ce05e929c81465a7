//! Writes that a node has confirmed and that may have ended with it. Each run of a node numbers its writes, and every node
//! knows up to which number it has them. So the page notes how far the observed node has come, and asks the next one. Pure.

use crate::live::model::state::View;
use crate::live::model::way::listed;
use rumormill_core::ordered::Map;
use rumormill_core::{Generation, NodeId, Status, TraceEvent};

/// A node that has just started fetches what the others have: it may lack writes for so long without a warning, in
/// milliseconds. A guess: three rounds.
const PATIENCE_MS: u64 = 3_000;

/// Most keys that a warning names.
const KEYS_MAX: usize = 3;

/// A node between a start and its end.
pub type Run = (NodeId, Generation);

#[derive(Debug, Clone, Default)]
struct Writes {
    /// How many the run has made, at least.
    made: u32,
    /// How many of them the observed node has, and since when it says that it lacks some, on the page's clock.
    here: Option<(u32, u64)>,
}

/// The runs that the page has observed, until the present one has their writes.
#[derive(Debug, Clone, Default)]
pub struct AtRisk {
    runs: Map<Run, Writes>,
}

impl AtRisk {
    /// The runs whose writes the observed one may lack.
    pub fn earlier<'a>(&'a self, observed: &'a Run) -> impl Iterator<Item = &'a Run> {
        self.runs.keys().filter(move |run| *run != observed)
    }

    /// The observed run has said up to which write of a run it has all.
    pub fn take(&mut self, observed: &Run, run: Run, seen: u32, now_ms: u64) {
        if run == *observed {
            self.runs.insert(run, Writes { made: seen, here: None });
        } else if let Some(writes) = self.runs.get_mut(&run).filter(|writes| seen < writes.made) {
            writes.here = Some((seen, writes.here.map_or(now_ms, |(_, since_ms)| since_ms)));
        } else {
            self.runs.remove(&run);
        }
    }

    /// Another run is observed: what the one before had says nothing of it.
    pub fn ask_anew(&mut self) {
        self.runs.values_mut().for_each(|writes| writes.here = None);
    }

    /// The user has read the warning about a run.
    pub fn dismiss(&mut self, run: &Run) {
        self.runs.remove(run);
    }

    /// The runs whose writes the observed node lacks, and that cannot send them; each with its warning.
    pub fn warnings(&self, view: &View, now_ms: u64) -> Vec<(Run, String)> {
        let warning = |(run, writes): (&Run, &Writes)| {
            let ((node, generation), (seen, since_ms), own) = (run, writes.here?, view.node()?);
            let member = view.members.get(node).map(|member| &member.view);
            let is_running =
                member.is_some_and(|it| it.generation == *generation && it.status == Status::Alive);
            if is_running || now_ms.saturating_sub(since_ms) < PATIENCE_MS {
                return None;
            }
            let keys = last_keys(view, run, (writes.made - seen) as usize);
            let keys = if keys.is_empty() { keys } else { format!(" Its last writes went to {keys}.") };
            let words = if member.is_some_and(|member| member.generation > *generation) {
                format!(
                    "{own} lacks writes that {node} made before it was restarted.{keys} Unless another member has them, \
                     they are lost."
                )
            } else {
                format!(
                    "{own} lacks writes that {node} made.{keys} Unless another member has them, they only come back if \
                     {node} does, with its data."
                )
            };
            Some((run.clone(), words))
        };
        self.runs.iter().filter_map(warning).collect()
    }
}

/// The keys of so many last writes of a run, as far as the page was told of them.
fn last_keys(view: &View, (node, generation): &Run, count: usize) -> String {
    let next = view.members.get(node).map(|member| member.view.generation).filter(|next| next > generation);
    let during_ms = generation.0..next.map_or(u64::MAX, |next| next.0);
    let records = view.feed.lines().rev().filter_map(|line| line.record());
    let written = records.filter_map(|record| match &record.event {
        TraceEvent::Wrote { key, .. }
            if record.node.as_ref() == Some(node) && during_ms.contains(&(record.at.as_micros() / 1_000)) =>
        {
            Some(format!("“{key}”"))
        }
        _ => None,
    });
    let mut keys: Vec<String> = Vec::new();
    for key in written.take(count) {
        if !keys.contains(&key) {
            keys.push(key);
        }
    }
    let more = (keys.len() > KEYS_MAX).then_some("others");
    listed(&keys.iter().map(String::as_str).take(KEYS_MAX).chain(more).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{id, member, own, snapshot, status};
    use crate::live::model::around::Wants;
    use rumormill_api::{Command, MemberView, PeerQuery, Reply, ServerMessage, StatusView};
    use rumormill_core::{Instant, TraceRecord, store::Key};
    use serde_json::json;

    /// The observed node answers that it has so many writes of a's run 7, and none of any other. The warnings then.
    fn warnings(view: &mut View, seen: u32, now_ms: u64) -> Vec<String> {
        let mut around = std::mem::take(&mut view.around);
        let due = around.due_remembered(view, Wants::default(), now_ms);
        view.around = around;
        for request in due {
            if let Command::Query { query: PeerQuery::Seen { node, generation }, .. } = request.command {
                let writes = if (node, generation) == (id("a"), Generation(7)) { seen } else { 0 };
                let reply = Reply::Shown(json!({ "writes": writes }));
                view.apply(ServerMessage::Answer { id: request.id, reply }, now_ms);
            }
        }
        view.around.at_risk.warnings(view, now_ms).into_iter().map(|(_, words)| words).collect()
    }

    /// The page has seen a make three writes.
    fn written() -> View {
        let mut view = View::default();
        view.apply(snapshot(1, status("a", 3), vec![own("a")]), 0);
        let records = ["old", "color", "port"].map(|key| TraceRecord {
            at: Instant::from_micros(8_000),
            node: Some(id("a")),
            event: TraceEvent::Wrote { key: Key::new(key).expect("a valid key"), what: "set".to_owned() },
        });
        view.apply(ServerMessage::Trace { records: records.into(), dropped: 0 }, 0);
        assert!(warnings(&mut view, 3, 0).is_empty());
        view
    }

    fn go_on_through(view: &mut View, node: &str, of_a: Status, now_ms: u64) {
        let a = MemberView { generation: Generation(7), ..member("a", of_a) };
        view.apply(snapshot(9_000, status(node, 1), vec![own(node), a]), now_ms);
    }

    #[test]
    fn the_page_warns_for_as_long_as_the_observed_node_lacks_writes_of_one_that_is_gone() {
        let view = &mut written();
        go_on_through(view, "b", Status::Down, 1_000);
        assert!(warnings(view, 1, 1_000).is_empty(), "they may be under way");
        let said = warnings(view, 1, 4_000).concat();
        assert!(
            said.starts_with("b lacks writes that a made. Its last writes went to “port” and “color”."),
            "{said}"
        );
        go_on_through(view, "c", Status::Down, 5_000);
        assert!(view.around.at_risk.warnings(view, 9_000).is_empty(), "c has not been asked");
        warnings(view, 2, 9_000);
        assert!(warnings(view, 2, 12_000).concat().contains("went to “port”."));
        assert!(warnings(view, 3, 13_000).is_empty());
    }

    #[test]
    fn a_writer_that_runs_can_still_send_them() {
        let view = &mut written();
        go_on_through(view, "b", Status::Alive, 1_000);
        assert!([1_000, 9_000].into_iter().all(|now_ms| warnings(view, 1, now_ms).is_empty()));
    }

    #[test]
    fn a_writer_that_was_restarted_without_its_data_lacks_them_itself() {
        let (view, generation) = (&mut written(), Generation(9));
        let again = StatusView { generation, ..status("a", 0) };
        view.apply(snapshot(9_000, again, vec![MemberView { generation, ..own("a") }]), 1_000);
        warnings(view, 2, 1_000);
        let said = warnings(view, 2, 4_000).concat();
        assert!(said.starts_with("a lacks writes that a made before it was restarted."), "{said}");
    }
}
