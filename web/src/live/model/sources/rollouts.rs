//! The rollouts that the connected node reports, and the schedule on which they are polled.

use rumormill_api::exact::Json;
use rumormill_api::rollouts::{ParticipantState, RolloutList, RolloutState, RolloutView};
use rumormill_api::{InstanceView, MemberView};
use rumormill_core::store::Value;
use rumormill_core::{Health, Status, service_name};
use rumormill_rollout::ValueVersion;

/// Minimum time between a response and the next request, in milliseconds.
const INTERVAL_MIN_MS: u64 = 1_000;

/// Time after which a list is requested although the store is unchanged, in milliseconds. Incidents end with time.
const REFRESH_MS: u64 = 15_000;

/// Maximum average rate at which the list is polled, in bytes per millisecond.
const BYTES_PER_MS: u64 = 100;

pub(in crate::live::model) const UNCONFIRMED_ABORT: &str = "No other node has confirmed the abort, so the rollout may continue and commit. Abort it on another node too.";

#[derive(Debug, Clone, Default)]
pub struct Rollouts {
    /// The latest list, or `None` if the node has returned none.
    pub list: Option<RolloutList>,
    /// The error of the latest request, if it failed.
    pub error: Option<String>,
    /// The node's write count at the latest request.
    requested_writes: Option<u64>,
    is_pending: bool,
    /// The earliest time of the next request, in milliseconds.
    next_ms: u64,
}

impl Rollouts {
    /// Returns `true` if the caller must request the list now. Rollouts advance through writes, so the list rarely
    /// changes unless the node's write count does.
    pub fn start_request(&mut self, writes: u64, now_ms: u64) -> bool {
        if now_ms < self.next_ms {
            return false;
        }
        let is_outdated = !self.all().is_empty() && now_ms >= self.next_ms + REFRESH_MS;
        // A participant goes down without a write.
        let needs_refresh = is_outdated || self.is_running_under("");
        let needs_retry = self.is_pending || self.error.is_some();
        if self.requested_writes == Some(writes) && !needs_refresh && !needs_retry {
            return false;
        }
        self.requested_writes = Some(writes);
        self.is_pending = true;
        self.next_ms = now_ms + REFRESH_MS;
        true
    }

    /// Applies the body of a response, or records the error and keeps the previous list.
    pub fn on_response(&mut self, response: Result<String, String>, now_ms: u64) {
        self.is_pending = false;
        self.error = response.and_then(|body| self.replace_list(&body, now_ms)).err();
    }

    /// Abandons the pending request, because the connection to the node has ended.
    pub fn interrupt(&mut self) {
        self.requested_writes = None;
        self.next_ms = 0;
    }

    /// Returns the latest rollout of each key: the running ones, and then the newest.
    pub fn all(&self) -> &[RolloutView] {
        self.list.as_ref().map_or(&[], |list| &list.rollouts)
    }

    /// Returns `true` if a key that starts with `prefix` has a running rollout.
    pub fn is_running_under(&self, prefix: &str) -> bool {
        self.all()
            .iter()
            .any(|rollout| rollout.key.starts_with(prefix) && rollout.state == RolloutState::Running)
    }

    /// Returns the failed rollouts that are open incidents.
    pub fn incidents(&self) -> impl Iterator<Item = &RolloutView> {
        self.all().iter().filter(|rollout| rollout.is_incident)
    }

    pub fn is_running(&self, key: &str) -> bool {
        self.all().iter().any(|rollout| rollout.key == key && rollout.state == RolloutState::Running)
    }

    /// Returns `true` if a rollout of this value has recently failed.
    pub fn has_failed(&self, key: &str, value: &Json) -> bool {
        let Ok(value) = Value::raw(&value.0) else { return false };
        let fingerprint = ValueVersion::fingerprint(&value);
        self.all().iter().any(|rollout| rollout.key == key && rollout.fingerprint == Some(fingerprint))
    }

    fn replace_list(&mut self, body: &str, now_ms: u64) -> Result<(), String> {
        self.list = Some(serde_json::from_str(body).map_err(|error| error.to_string())?);
        self.next_ms = now_ms + INTERVAL_MIN_MS.max(body.len() as u64 / BYTES_PER_MS);
        Ok(())
    }
}

/// Returns a warning unless the response to an abort reports that another node has confirmed it.
pub fn unconfirmed_abort_warning(response: &str) -> Option<&'static str> {
    match serde_json::from_str::<RolloutView>(response) {
        Ok(rollout) if rollout.abort_confirmed == Some(true) => None,
        _ => Some(UNCONFIRMED_ABORT),
    }
}

/// Says where a failed rollout stopped, and how healthy its service now is on that node.
pub fn failure_summary<'a>(
    rollout: &RolloutView,
    mut members: impl Iterator<Item = &'a MemberView>,
    instances: &[InstanceView],
) -> String {
    const NOT_COMMITTED: &str = "The value was not committed.";
    let Some(node) = rollout.failure.as_ref().and_then(|failure| failure.node.as_ref()) else {
        return NOT_COMMITTED.to_owned();
    };
    let service = &rollout.service;
    let is_reachable = members.any(|member| member.id.as_str() == node && member.status == Status::Alive);
    if !is_reachable {
        return format!(
            "Stopped on {node}, which is not reachable now, so the health of {service} there is unknown. {NOT_COMMITTED}"
        );
    }
    let is_affected = |instance: &&InstanceView| {
        instance.node.as_str() == node && service_name::is_same(&instance.name, service)
    };
    let mut affected = instances.iter().filter(is_affected).peekable();
    let state = if affected.peek().is_none() {
        "has no known instance"
    } else if affected.all(|instance| instance.health == Health::Up) {
        "is now healthy"
    } else {
        "is not healthy"
    };
    format!("Stopped on {node}, where {service} {state}. {NOT_COMMITTED}")
}

/// Describes a participant's latest report. After a rollout has stopped, no participant is waiting or soaking.
pub fn participant_label(participant: ParticipantState, rollout: RolloutState) -> &'static str {
    let has_stopped =
        matches!(rollout, RolloutState::Failed | RolloutState::Aborted | RolloutState::Cancelled);
    match participant {
        ParticipantState::Waiting if has_stopped => "not reached",
        ParticipantState::Started if has_stopped => "interrupted",
        _ => participant.as_str(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{failed_rollouts, instance, member, own};

    #[test]
    fn empty_list_is_requested_again_only_after_a_write_or_a_reconnection() {
        let mut rollouts = Rollouts::default();
        assert!(rollouts.start_request(1, 0));
        assert!(!rollouts.start_request(2, 2_000), "a request is pending");
        rollouts.on_response(Ok(r#"{"rollouts": [], "omitted": 0}"#.to_owned()), 2_000);
        assert!(!rollouts.start_request(2, 2_001));
        assert!(!rollouts.start_request(1, 60_000));
        assert!(rollouts.start_request(2, 60_000));
        rollouts.interrupt();
        assert!(rollouts.start_request(2, 60_001));
        assert!(rollouts.start_request(2, 60_001 + REFRESH_MS), "the request has timed out");
    }

    #[test]
    fn failed_refresh_keeps_the_incident_and_is_retried() {
        for response in [Err("HTTP status 502".to_owned()), Ok("<html>".to_owned())] {
            let mut rollouts = Rollouts::default();
            rollouts.start_request(1, 0);
            rollouts.on_response(Ok(failed_rollouts("app/config")), 0);
            assert!(rollouts.start_request(1, 60_000));
            rollouts.on_response(response, 60_000);
            assert!(rollouts.error.is_some());
            assert_eq!(rollouts.incidents().count(), 1);
            assert!(!rollouts.start_request(2, 62_000));
            assert!(rollouts.start_request(1, 60_000 + REFRESH_MS));
        }
    }

    #[test]
    fn failed_node_has_recovered_only_if_all_its_instances_pass() {
        let mut rollout = RolloutView::default();
        rollout.service = "shop".into();
        rollout.failure.get_or_insert_default().node = Some("a".into());
        let instances = [
            instance("b", "shop", Health::Up),
            instance("a", "Shop", Health::Up),
            instance("a", "shop", Health::Down),
        ];
        for (status_of_a, count, expected) in [
            (Status::Alive, 1, "no known instance"),
            (Status::Alive, 2, "now healthy"),
            (Status::Alive, 3, "not healthy"),
            (Status::Down, 3, "is unknown"),
            (Status::Suspect, 2, "is unknown"),
        ] {
            let members = [own("b"), member("a", status_of_a)];
            assert!(
                failure_summary(&rollout, members.iter(), &instances[..count]).contains(expected),
                "{expected}"
            );
        }
    }
}
