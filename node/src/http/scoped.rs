//! Limits responses to the scope of the client's token. `authorization` decides whether a request is allowed at all.

use crate::handle::{NodeHandle, Stopped};
use crate::runtime::convert::Entry;
use crate::trust::Scope;
use rumormill_api::{ExtendedStatus, FactList, MinuteList, StatusView};
use rumormill_core::store::Fact;
use rumormill_core::{Engine, Event, Store, TraceEvent, TraceRecord};

/// Data that can describe keys outside a scope.
pub(super) trait Redact: Sized {
    /// Removes the names, values and counts of keys that a limited scope does not contain.
    fn redact(&mut self, scope: &Scope);

    /// Returns the part that a client with `scope` may receive.
    fn within(mut self, scope: &Scope) -> Self {
        if scope.is_limited() {
            self.redact(scope);
        }
        self
    }
}

impl Redact for StatusView {
    fn redact(&mut self, _: &Scope) {
        // Counting the keys in the scope would take time proportional to their number.
        (self.store.keys, self.store.bytes, self.store.repair) = (0, 0, None);
    }
}

impl Redact for ExtendedStatus {
    fn redact(&mut self, scope: &Scope) {
        self.base.redact(scope);
        self.extension.capacity = None;
        self.extension.scope = Some(scope.prefixes().to_vec());
    }
}

impl Redact for MinuteList {
    fn redact(&mut self, _: &Scope) {
        for minute in &mut self.minutes {
            (minute.keys, minute.store_bytes) = (0, 0);
        }
    }
}

impl Redact for Vec<TraceRecord> {
    fn redact(&mut self, scope: &Scope) {
        // Both enums are frozen, so no other event can come to name a key.
        self.retain(|record| match &record.event {
            TraceEvent::Node(Event::Changed { key, .. }) | TraceEvent::Wrote { key, .. } => {
                scope.contains(key.as_str())
            }
            _ => true,
        });
    }
}

impl Redact for FactList {
    fn redact(&mut self, scope: &Scope) {
        self.records.retain(|record| match &record.fact {
            Fact::Applied { .. } => true,
            Fact::Changed { key, .. } => scope.contains(key.as_str()),
            // A kind that is added later may name a key.
            _ => false,
        });
    }
}

/// Returns up to about `limit` entries after the key `after`, and the cursor for the next page of results. `prefixes`
/// is the result of [`Scope::narrow`]. Neither the entries nor the cursor depend on any other key.
pub(super) async fn page<T: Send + 'static>(
    node: &NodeHandle,
    prefixes: &[String],
    after: Option<String>,
    limit: usize,
    map: fn(&Engine<Store>, Entry) -> T,
    key_of: fn(&T) -> &str,
) -> Result<(Vec<T>, Option<String>), Stopped> {
    let mut all = Vec::new();
    for prefix in prefixes {
        // If the result is already full, one more entry shows whether it needs a cursor.
        let wanted = limit.saturating_sub(all.len()).max(1);
        let (entries, next) = node.page_with(prefix, after.clone(), wanted, map).await?;
        if all.len() >= limit && !entries.is_empty() {
            let next = all.last().map(|last| key_of(last).to_owned());
            return Ok((all, next));
        }
        all.extend(entries);
        if next.is_some() {
            return Ok((all, next));
        }
    }
    Ok((all, None))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trust::Claims;
    use rumormill_api::{MinuteView, Role};

    #[test]
    fn minutes_omit_the_size_of_the_store_for_a_limited_scope() {
        let activity = MinuteView { writes: 3, ..MinuteView::default() };
        let minutes = MinuteList { minutes: vec![MinuteView { keys: 2, store_bytes: 9, ..activity }] };
        let limited = Claims::new(Role::Read).scoped(["app/"]).expect("a valid scope").scope;
        assert_eq!(minutes.clone().within(&Scope::ALL), minutes);
        assert_eq!(minutes.within(&limited).minutes, [activity]);
    }
}
