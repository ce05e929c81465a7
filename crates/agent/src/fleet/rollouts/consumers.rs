//! The table of this node's consumers. Each request of a consumer replaces its entry and renews its lease.

use super::consumed::ConsumedKeys;
use rumormill_api::access::{Scope, TokenId};
use rumormill_api::rollouts::{ConsumerBody, StagedValue};
use rumormill_core::store::Key;
use rumormill_core::{Duration, Instant, InvalidMetadata, Service, service_name};
use rumormill_rollout::consumer::Offer;
use rumormill_rollout::{Consumer, DEADLINE_MAX, OUTPUT_BYTES_MAX, Rejection, RolloutId, consumer};

/// How long a consumer remains without a request. It is twice the time after which a consumer gives up on its node.
const LEASE: Duration = Duration::from_secs(10);

const CONSUMERS_MAX: usize = 256;

const CONSUMERS_PER_TOKEN_MAX: usize = 64;

const ID_BYTES_MAX: usize = 64;

/// Maximum total size of one consumer's keys and prefixes.
const INTEREST_BYTES_MAX: usize = 64 * 1_024;

/// The ID that a consumer has chosen, together with its token, so that a client cannot speak for another's consumer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerId {
    pub name: String,
    pub token: Option<TokenId>,
}

/// A validated request of a consumer.
#[derive(Debug)]
pub struct ConsumerDeclaration {
    pub id: ConsumerId,
    pub received_rollout: Option<RolloutId>,
    service: String,
    keys: Vec<String>,
    prefixes: Vec<String>,
    scope: Scope,
    applied_rollout: Option<RolloutId>,
    rejection: Option<Rejection>,
}

/// The reason that a consumer's request is invalid.
#[derive(Debug, thiserror::Error)]
pub enum InvalidConsumer {
    #[error("the ID of a consumer must be at most {ID_BYTES_MAX} bytes long")]
    IdTooLong,
    #[error(transparent)]
    Service(InvalidMetadata),
    #[error("the keys and prefixes must fit in {INTEREST_BYTES_MAX} bytes; use a common prefix")]
    TooManyKeys,
    #[error("'{field}' must be the ID of a rollout, or null")]
    RolloutId { field: &'static str },
}

impl ConsumerDeclaration {
    pub fn new(id: ConsumerId, body: ConsumerBody, scope: Scope) -> Result<Self, InvalidConsumer> {
        let ConsumerBody { service, keys, prefixes, received, applied, failed, output, .. } = body;
        if id.name.len() > ID_BYTES_MAX {
            return Err(InvalidConsumer::IdTooLong);
        }
        Service::new(&service).check().map_err(InvalidConsumer::Service)?;
        let interest_bytes: usize = keys.iter().chain(&prefixes).map(|text| text.len().max(1)).sum();
        if interest_bytes > INTEREST_BYTES_MAX {
            return Err(InvalidConsumer::TooManyKeys);
        }
        let output = output[..output.floor_char_boundary(OUTPUT_BYTES_MAX)].to_owned();
        let rejection = parse_rollout_id("failed", failed)?.map(|id| Rejection { id, output });
        let received = parse_rollout_id("received", received)?;
        let applied = parse_rollout_id("applied", applied)?;
        Ok(Self {
            id,
            received_rollout: received,
            service,
            keys,
            prefixes,
            scope,
            applied_rollout: applied,
            rejection,
        })
    }

    fn uses_key(&self, service: &str, key: &Key) -> bool {
        let key = key.as_str();
        let is_named = self.keys.iter().any(|named| named == key);
        let is_under_prefix = self.prefixes.iter().any(|prefix| key.starts_with(prefix));
        service_name::is_same(&self.service, service)
            && self.scope.contains(key)
            && (is_named || is_under_prefix)
    }
}

/// Returns the body of a consumer's request, without its keys.
pub fn consumer_body(request: consumer::Request, service: &str) -> ConsumerBody {
    let mut body = ConsumerBody::default();
    body.service = service.to_owned();
    body.received = request.received.map(|id| id.to_string());
    body.applied = request.applied.map(|id| id.to_string());
    if let Some(rejection) = request.rejection {
        body.failed = Some(rejection.id.to_string());
        body.output = rejection.output;
    }
    body
}

/// Converts the staged value in a node's response. Returns `None` if the ID of its rollout is invalid.
pub fn parse_offer<V>(
    staged: StagedValue,
    parse_value: impl FnOnce(StagedValue) -> V,
    now: Instant,
) -> Option<Offer<V>> {
    let id = RolloutId::parse(&staged.rollout)?;
    let remaining = Duration::from_millis(staged.remaining_ms.min(DEADLINE_MAX.as_millis()));
    let is_repair = staged.repair;
    Some(Offer { id, value: parse_value(staged), expires_at: now + remaining, is_repair })
}

fn parse_rollout_id(field: &'static str, text: Option<String>) -> Result<Option<RolloutId>, InvalidConsumer> {
    let Some(text) = text else { return Ok(None) };
    RolloutId::parse(&text).map(Some).ok_or(InvalidConsumer::RolloutId { field })
}

#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error(
    "a node can have {CONSUMERS_MAX} consumers, and {CONSUMERS_PER_TOKEN_MAX} for each token; stop another consumer"
)]
pub struct TooManyConsumers;

#[derive(Debug)]
struct ConsumerEntry {
    number: u64,
    polled_at: Instant,
    declaration: ConsumerDeclaration,
    /// The latest value that the consumer has received.
    last_delivery: Option<Delivery>,
}

#[derive(Debug)]
struct Delivery {
    rollout: RolloutId,
    key: Key,
}

#[derive(Debug, Default)]
pub(super) struct Consumers {
    entries: Vec<ConsumerEntry>,
    last_assigned_number: u64,
}

impl Consumers {
    /// Adds or renews a consumer, and returns its number.
    pub(super) fn renew(
        &mut self,
        declaration: ConsumerDeclaration,
        now: Instant,
    ) -> Result<u64, TooManyConsumers> {
        self.expire(now);
        if let Some(entry) = self.entries.iter_mut().find(|entry| entry.declaration.id == declaration.id) {
            entry.polled_at = now;
            entry.declaration = declaration;
            return Ok(entry.number);
        }
        let token = &declaration.id.token;
        let with_token = self.entries.iter().filter(|entry| entry.declaration.id.token == *token).count();
        if self.entries.len() >= CONSUMERS_MAX || (token.is_some() && with_token >= CONSUMERS_PER_TOKEN_MAX) {
            return Err(TooManyConsumers);
        }
        self.last_assigned_number += 1;
        self.entries.push(ConsumerEntry {
            number: self.last_assigned_number,
            polled_at: now,
            declaration,
            last_delivery: None,
        });
        Ok(self.last_assigned_number)
    }

    pub(super) fn remove(&mut self, id: &ConsumerId) {
        self.entries.retain(|entry| entry.declaration.id != *id);
    }

    pub(super) fn expire(&mut self, now: Instant) {
        self.entries.retain(|entry| now < entry.polled_at + LEASE);
    }

    /// Drops the rejections of other rollouts than the active ones, because their output can quote a value.
    pub(super) fn retain_rejections(&mut self, is_active: impl Fn(RolloutId) -> bool) {
        for entry in &mut self.entries {
            entry.declaration.rejection.take_if(|rejection| !is_active(rejection.id));
        }
    }

    /// Returns when the next lease expires.
    pub(super) fn next_lease_expiry(&self) -> Option<Instant> {
        self.entries.iter().map(|entry| entry.polled_at + LEASE).min()
    }

    pub(super) fn count(&self) -> usize {
        self.entries.len()
    }

    /// Returns the consumers that use `key` for `service`, oldest first.
    pub(super) fn using_key(&self, service: &str, key: &Key) -> Vec<Consumer> {
        let entries = self.entries.iter().filter(|entry| entry.declaration.uses_key(service, key));
        let consumers = entries.map(|entry| Consumer {
            number: entry.number,
            polled_at: entry.polled_at,
            applied: entry.declaration.applied_rollout,
            rejection: entry.declaration.rejection.clone(),
        });
        consumers.collect()
    }

    /// Returns the keys of the consumers of `service`, or `None` if it has no consumer.
    pub(super) fn consumed_keys(&self, service: &str) -> Option<ConsumedKeys> {
        let mut consumed: Option<ConsumedKeys> = None;
        for ConsumerEntry { declaration, .. } in &self.entries {
            if !service_name::is_same(&declaration.service, service) {
                continue;
            }
            let ConsumerDeclaration { keys, prefixes, scope, .. } = declaration;
            let consumed = consumed.get_or_insert_default();
            consumed.keys.extend(keys.iter().filter(|key| scope.contains(key)).cloned());
            consumed.prefixes.extend(prefixes.iter().flat_map(|prefix| scope.intersect_prefix(prefix)));
        }
        consumed
    }

    pub(super) fn record_delivery(&mut self, number: u64, rollout: RolloutId, key: &Key) {
        if let Some(entry) = self.entries.iter_mut().find(|entry| entry.number == number) {
            entry.last_delivery = Some(Delivery { rollout, key: key.clone() });
        }
    }

    /// Returns the key of `rollout`, if that is the latest one that the consumer has received.
    pub(super) fn delivered_key(&self, number: u64, rollout: RolloutId) -> Option<&Key> {
        let delivery = self.entries.iter().find(|entry| entry.number == number)?.last_delivery.as_ref()?;
        if delivery.rollout == rollout { Some(&delivery.key) } else { None }
    }
}
