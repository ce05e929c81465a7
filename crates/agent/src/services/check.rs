//! The definition of a registered check, and its current result and timers.

use crate::services::network_checks::{CheckRequester, Schedule, Target};
use rumormill_api::NOT_CHECKED;
use rumormill_core::membership::metadata::TTL_MS_MAX;
use rumormill_core::{CheckResult, Duration, Health, Instance, Instant, InvalidMetadata, TtlCheck};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Minimum interval of a registered check, as in Consul.
pub const INTERVAL_MS_MIN: u64 = 1_000;

/// The prefix of a check ID that is derived from an instance ID.
pub const CHECK_PREFIX: &str = "service:";

/// The IDs under which the Consul API shows a node's status and maintenance.
pub const SERF_CHECK: &str = "serfHealth";
pub const NODE_MAINTENANCE_CHECK: &str = "_node_maintenance";
pub const MAINTENANCE_PREFIX: &str = "_service_maintenance:";

/// Consul's minimum for `DeregisterCriticalServiceAfter`.
const CONSUL_DEREGISTER_MS_MIN: u64 = 60_000;

/// Delay of a change that affects only the output. It is the default of Consul's `check_update_interval`.
const CONSUL_OUTPUT_DELAY: Duration = Duration::from_secs(5 * 60);

/// The API through which a check was registered. It selects the rules for timers and for repeated registrations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RegistrationApi {
    Native,
    Consul,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckDefinition {
    /// Unique on this node. It is empty for the check that holds the health with which an instance was registered.
    pub id: String,
    pub name: String,
    pub notes: String,
    pub kind: CheckKind,
    /// The health until the first result. `None` means down.
    #[serde(rename = "initial")]
    pub initial_health: Option<Health>,
    /// How long the check may be down before its instance is deregistered.
    pub deregister_after_ms: Option<u64>,
    pub api: RegistrationApi,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CheckKind {
    /// The health stays as it was set.
    Fixed,
    Ttl {
        ttl_ms: u64,
    },
    Network(Arc<NetworkCheck>),
}

/// A check that the node runs by connecting to an address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkCheck {
    pub target: Target,
    pub schedule: Schedule,
    pub requester: CheckRequester,
}

impl CheckDefinition {
    pub fn new(id: String, kind: CheckKind, api: RegistrationApi) -> Self {
        Self {
            id,
            name: String::new(),
            notes: String::new(),
            kind,
            initial_health: None,
            deregister_after_ms: None,
            api,
        }
    }

    /// Returns the stand-in for a check that the node cannot run. It is saved as a fixed check with an ID.
    pub fn rejected(id: String, reason: String) -> Self {
        Self {
            notes: reason,
            initial_health: Some(Health::Down),
            ..Self::new(id, CheckKind::Fixed, RegistrationApi::Consul)
        }
    }

    pub(super) fn is_rejected(&self) -> bool {
        self.kind == CheckKind::Fixed && !self.id.is_empty()
    }

    pub(super) fn ttl_ms(&self) -> Option<u64> {
        match self.kind {
            CheckKind::Ttl { ttl_ms } => Some(ttl_ms),
            CheckKind::Fixed | CheckKind::Network(_) => None,
        }
    }

    pub(super) fn as_network_check(&self) -> Option<&Arc<NetworkCheck>> {
        match &self.kind {
            CheckKind::Network(network) => Some(network),
            CheckKind::Fixed | CheckKind::Ttl { .. } => None,
        }
    }

    pub(super) fn validate(&self) -> Result<(), InvalidMetadata> {
        let is_invalid = |ms: u64| !(1..=TTL_MS_MAX).contains(&ms);
        if self.id.is_empty() {
            return Err(InvalidMetadata::CheckId);
        }
        if self.ttl_ms().is_some_and(is_invalid) {
            return Err(InvalidMetadata::Ttl);
        }
        if self.deregister_after_ms.is_some_and(is_invalid) {
            return Err(InvalidMetadata::DeregisterAfter);
        }
        self.result(Health::Down, "").check()
    }

    /// Returns the size that counts towards the limits of the check's instance.
    pub(super) fn size_bytes(&self) -> usize {
        self.id.len() + self.name.len() + self.notes.len()
    }

    /// Describes a TTL check as the field `check` of an instance does.
    pub(super) fn to_ttl_check(&self) -> TtlCheck {
        let mut description = TtlCheck::new(&self.id);
        description.name.clone_from(&self.name);
        description.notes.clone_from(&self.notes);
        description.deregister_after_ms = self.deregister_after_ms;
        description
    }

    fn result(&self, health: Health, output: &str) -> CheckResult {
        let kind = match &self.kind {
            CheckKind::Network(network) => network.target.protocol(),
            CheckKind::Fixed if self.is_rejected() => CheckResult::REJECTED,
            CheckKind::Ttl { .. } if !self.id.is_empty() => "ttl",
            CheckKind::Ttl { .. } | CheckKind::Fixed => CheckResult::REPORTED,
        };
        let mut result = CheckResult::new(kind, health, output);
        result.id.clone_from(&self.id);
        result.name.clone_from(&self.name);
        result.notes.clone_from(&self.notes);
        result
    }
}

/// Selects between the outputs that the cluster sees and those that may still be delayed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OutputVersion {
    Published,
    Latest,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Check {
    pub(super) definition: CheckDefinition,
    pub(super) health: Health,
    pub(super) output: String,
    /// When the result was last set. For a TTL check that is up, this is its latest heartbeat.
    pub(super) updated_at: Instant,
    published_output: String,
    /// When `output` is published, if it is delayed.
    publish_output_at: Option<Instant>,
    /// When the TTL expires, unless it has expired already.
    pub(super) ttl_expires_at: Option<Instant>,
    down_since: Option<Instant>,
    /// Identifies the task of a network check, so that a late result of a replaced check is ignored.
    pub(super) job_number: u64,
}

impl Check {
    /// Creates a check and starts its TTL.
    pub(super) fn new(definition: CheckDefinition, health: Health, output: &str, now: Instant) -> Self {
        let mut check = Self {
            definition,
            health,
            output: String::new(),
            published_output: String::new(),
            updated_at: now,
            publish_output_at: None,
            ttl_expires_at: None,
            down_since: None,
            job_number: 0,
        };
        check.set_result(health, output, now);
        check.restart_ttl(now);
        check
    }

    /// Creates the check for the health and the TTL with which an instance is registered.
    pub(super) fn for_reported_health(instance: &Instance, previous: Option<&Self>, now: Instant) -> Self {
        let kind = instance.service.ttl_ms.map_or(CheckKind::Fixed, |ttl_ms| CheckKind::Ttl { ttl_ms });
        let mut definition = CheckDefinition::new(String::new(), kind, RegistrationApi::Native);
        definition.deregister_after_ms = instance.check.as_ref().and_then(|check| check.deregister_after_ms);
        let mut check = Self::new(definition, instance.service.health, &instance.service.reason, now);
        if let Some(previous) = previous {
            check.keep_deregistration_deadline(previous);
        }
        check
    }

    /// Returns a check with a new definition and this check's result, so that the instance keeps its traffic.
    pub(super) fn with_definition(&self, definition: CheckDefinition, now: Instant) -> Self {
        let mut check = Self { definition, down_since: self.down_since.and(Some(now)), ..self.clone() };
        check.keep_deregistration_deadline(self);
        check.restart_ttl(now);
        check
    }

    /// Ensures that repeated registrations do not postpone a deregistration.
    fn keep_deregistration_deadline(&mut self, previous: &Self) {
        let is_same = self.definition.deregister_after_ms == previous.definition.deregister_after_ms;
        if is_same && self.health == previous.health {
            self.down_since = previous.down_since;
        }
    }

    pub(super) fn restart_ttl(&mut self, now: Instant) {
        self.ttl_expires_at = self.definition.ttl_ms().map(|ttl_ms| now + Duration::from_millis(ttl_ms));
    }

    pub(super) fn set_result(&mut self, health: Health, output: &str, now: Instant) {
        let is_first_output = matches!(self.published_output.as_str(), "" | NOT_CHECKED);
        let may_wait =
            self.definition.api == RegistrationApi::Consul && health == self.health && !is_first_output;
        self.health = health;
        self.updated_at = now;
        self.output = output.to_owned();
        self.down_since = if health == Health::Down { self.down_since.or(Some(now)) } else { None };
        if may_wait && self.output != self.published_output {
            self.publish_output_at.get_or_insert(now + CONSUL_OUTPUT_DELAY);
        } else {
            self.publish_output();
        }
    }

    fn publish_output(&mut self) {
        self.published_output.clone_from(&self.output);
        self.publish_output_at = None;
    }

    /// Expires the TTL and publishes a delayed output, if they are due.
    pub(super) fn handle_timeout(&mut self, now: Instant) {
        if self.ttl_expires_at.take_if(|at| *at <= now).is_some() {
            let ttl = Duration::from_millis(self.definition.ttl_ms().unwrap_or_default());
            self.set_result(Health::Down, &format!("TTL expired: no health update for {ttl}"), now);
        }
        if self.publish_output_at.is_some_and(|at| at <= now) {
            self.publish_output();
        }
    }

    /// Returns when the check's instance is deregistered if the check stays down.
    pub(super) fn deregisters_at(&self) -> Option<Instant> {
        let after_ms = match self.definition.api {
            RegistrationApi::Native => self.definition.deregister_after_ms?,
            RegistrationApi::Consul => self.definition.deregister_after_ms?.max(CONSUL_DEREGISTER_MS_MIN),
        };
        Some(self.down_since? + Duration::from_millis(after_ms))
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        [self.ttl_expires_at, self.publish_output_at, self.deregisters_at()].into_iter().flatten().min()
    }

    pub(super) fn result(&self, outputs: OutputVersion) -> CheckResult {
        match outputs {
            OutputVersion::Published => self.definition.result(self.health, &self.published_output),
            OutputVersion::Latest => self.definition.result(self.health, &self.output),
        }
    }
}
