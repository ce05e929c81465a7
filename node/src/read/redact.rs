//! Removes the keys outside a scope from the status, the statistics, the incidents and the trace.

use rumormill_api::access::Scope;
use rumormill_api::sample::Sample;
use rumormill_api::{FactList, IncidentList, MinuteList, StatusView, exact};
use rumormill_core::store::Fact;
use rumormill_core::{Event, TraceEvent, TraceRecord};

/// Data that can describe keys outside a scope.
pub(crate) trait Redact: Sized {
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
    fn redact(&mut self, scope: &Scope) {
        // Counting the keys in the scope would take time proportional to their number.
        self.store.keys = 0;
        self.store.bytes = 0;
        self.store.repair = None;
        self.capacity = None;
        if let Some(uplink) = &mut self.uplink {
            uplink.grant = None;
        }
        if let Some(sync) = &mut self.sync {
            sync.hide_details();
        }
        self.scope = Some(scope.prefixes().to_vec());
    }
}

impl Redact for Vec<exact::EntryView> {
    fn redact(&mut self, scope: &Scope) {
        self.retain(|entry| scope.contains(&entry.key));
    }
}

impl Redact for IncidentList {
    fn redact(&mut self, scope: &Scope) {
        self.deployments.retain(|incident| scope.contains(&incident.key));
        // An outage also names the leaves of other keys.
        for outage in self.deployments.iter_mut().filter(|incident| incident.service.is_some()) {
            outage.nodes.clear();
            outage.detail = "see `rumormill deploy status`".to_owned();
        }
    }
}

impl Redact for MinuteList {
    fn redact(&mut self, _: &Scope) {
        for minute in &mut self.minutes {
            minute.keys = 0;
            minute.store_bytes = 0;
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

impl Redact for Sample {
    fn redact(&mut self, _: &Scope) {
        // A sample describes only the requested key, which the scope contains.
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

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_api::MinuteView;

    #[test]
    fn minutes_omit_the_size_of_the_store_for_a_limited_scope() {
        let mut activity = MinuteView::default();
        activity.writes = 3;
        let mut minute = activity;
        minute.keys = 2;
        minute.store_bytes = 9;
        let minutes = MinuteList { minutes: vec![minute] };
        let limited = Scope::new(vec!["app/".into()]).expect("a valid scope");
        assert_eq!(minutes.clone().within(&Scope::ALL), minutes);
        assert_eq!(minutes.within(&limited).minutes, [activity]);
    }
}
