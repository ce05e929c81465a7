//! Describes the lost writes that still affect the connected node.

use crate::format::{counted, listed};
use crate::live::model::sources::lost_writes::{LostWrites, Tracked, Write};
use crate::live::model::state::View;
use crate::live::model::values::summary_text;
use rumormill_core::{Status, Writer};

/// Time for which the connected node may be missing writes before a warning appears, in milliseconds. Three
/// gossip rounds at the default interval give a newly started node time to sync.
const GRACE_MS: u64 = 3_000;

/// Maximum number of keys listed in a warning.
const KEYS_MAX: usize = 3;

/// Maximum number of characters of a value quoted in a warning.
const VALUE_CHARS_MAX: usize = 40;

impl LostWrites {
    /// Returns a warning for each writer whose writes the connected node is missing and that can no longer send
    /// them. Keys that have been overwritten since, or that have the same version anyway, are omitted.
    pub fn warnings(&self, view: &View, now_ms: u64) -> Vec<(Writer, String)> {
        let warning = |(writer, tracked): (&Writer, &Tracked)| {
            let received = tracked.received?;
            if now_ms.saturating_sub(received.since_ms) < GRACE_MS {
                return None;
            }
            let count = received.count;
            let node = &writer.node;
            let own = view.node()?;
            let member = view.members.get(node).map(|member| &member.view);
            let has_restarted = member.is_some_and(|member| member.generation > writer.generation);
            if !has_restarted && member.is_some_and(|member| member.status == Status::Alive) {
                return None;
            }
            let is_missing = |write: &&Write| {
                let now = view.entries_of(&write.key).next();
                write.sequence > count
                    && now.map(|entry| &entry.version) != write.entry.as_ref().map(|entry| &entry.version)
                    && now.is_none_or(|entry| entry.stamp_us <= Some(write.at_us))
            };
            let missing: Vec<&Write> = tracked.writes.iter().rev().filter(is_missing).collect();
            let mut items: Vec<String> =
                missing.iter().take(KEYS_MAX).map(|write| write.describe()).collect();
            items.extend(
                (missing.len() > KEYS_MAX)
                    .then(|| counted(missing.len() - KEYS_MAX, "other key", "other keys")),
            );
            let items = listed(&items.iter().map(String::as_str).collect::<Vec<_>>());
            let outlook = match has_restarted {
                true => format!("{node} has restarted, so they are lost unless another node has them."),
                false => format!(
                    "Unless another node has them, they arrive when {node} is reachable again with its data."
                ),
            };
            (!missing.is_empty())
                .then(|| (writer.clone(), format!("{own} is missing writes from {node}: {items}. {outlook}")))
        };
        self.0.iter().filter_map(warning).collect()
    }
}

impl Write {
    fn describe(&self) -> String {
        let Some(entry) = &self.entry else { return format!("the delete of “{}”", self.key) };
        let mut value = summary_text(&self.key, &entry.value);
        if let Some((end, _)) = value.char_indices().nth(VALUE_CHARS_MAX) {
            value.replace_range(end.., "…");
        }
        format!("“{}” = {value}", self.key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{change, changed, entry, member, own, status, writer};
    use rumormill_api::exact::ServerMessage;
    use rumormill_api::{FactList, MemberView, StatusView};
    use rumormill_core::Generation;
    use rumormill_core::store::ChangeCause;

    /// Returns a snapshot with the given keys, each paired with its write timestamp in microseconds.
    fn holding(status: StatusView, a: MemberView, keys: &[(&str, u64)]) -> ServerMessage {
        let entries = keys.iter().map(|(key, us)| {
            changed(entry(key, 0), |view| {
                view.stamp_us = Some(*us);
                view.version = us.to_string();
            })
        });
        ServerMessage::Snapshot {
            at_us: 9,
            status: Box::new(status),
            members: vec![a],
            entries: entries.collect(),
            badge: None,
        }
    }

    /// Returns a view in which the connected node `a` has made four writes.
    fn written() -> View {
        let mut view = View::default();
        view.apply(holding(status("a", 4), own("a"), &[("old", 1), ("color", 5), ("port", 5)]), 0);
        let write = ChangeCause::Write;
        let delete = ChangeCause::Delete;
        let changes = [("old", write, 1), ("deleted", delete, 2), ("color", write, 3), ("port", write, 4)];
        view.apply_facts(&FactList::new(
            changes.map(|(key, cause, number)| change(5, key, cause, "a", number)).into(),
            None,
        ));
        view
    }

    /// Switches to `b`, on which `port` has been overwritten.
    fn fail_over(view: &mut View, status_of_a: Status, generation_of_a: u64) {
        let mut a = member("a", status_of_a);
        a.generation = Generation(generation_of_a);
        view.apply(holding(status("b", 1), a, &[("old", 1), ("deleted", 2), ("port", 20)]), 1_000);
    }

    fn warnings(view: &mut View, received: u32, now_ms: u64) -> String {
        assert!(view.queries.lost_writes.former_writers().eq([&writer("a")]));
        view.queries.lost_writes.on_received(&writer("a"), received, now_ms);
        view.queries.lost_writes.warnings(view, now_ms).into_iter().map(|(_, text)| text).collect()
    }

    #[test]
    fn warning_names_exactly_the_missing_writes() {
        let view = &mut written();
        fail_over(view, Status::Down, 7);
        assert_eq!(warnings(view, 1, 1_000), "", "the writes may still be in transit");
        let text = warnings(view, 1, 4_000);
        assert!(
            text.starts_with("b is missing writes from a: “color” = 0 and the delete of “deleted”. Unless"),
            "{text}"
        );
        assert!(warnings(view, 2, 5_000).starts_with("b is missing writes from a: “color” = 0. "));
        assert_eq!(warnings(view, 4, 6_000), "");
        assert_eq!(view.queries.lost_writes.former_writers().count(), 0, "polling stops");
    }

    #[test]
    fn no_warning_while_the_writer_is_alive() {
        let view = &mut written();
        fail_over(view, Status::Alive, 7);
        assert_eq!([1_000, 9_000].map(|now_ms| warnings(view, 1, now_ms)), ["", ""]);
    }

    #[test]
    fn warning_appears_if_the_writer_restarts_without_its_data() {
        let view = &mut written();
        fail_over(view, Status::Alive, 9);
        warnings(view, 2, 1_000);
        assert!(warnings(view, 2, 4_000).contains("a has restarted"));
    }
}
