//! Releases the chunks of a key that no longer has a bundle, once no member's history can restore one.
//!
//! Members can have different retentions, and can be offline when the key is deleted. Each therefore records its retention while
//! the key has claims, unless a longer one is recorded. The time runs from an *end mark*, because the key's tombstone may be
//! garbage-collected earlier.

use super::claims::{Claims, parse_claim_key};
use super::collection::{Revisions, collect_claims, delete_all, is_value_on_its_way, manifests_in_use};
use crate::keys::fleet::bundle::Bundle;
use crate::keys::reserved::Family;
use rumormill_core::store::{Key, Value};
use rumormill_core::{Duration, Engine, Instant, Store};
use std::collections::BTreeSet;

/// The time between two reviews of a node.
pub(super) const REVIEW_INTERVAL: Duration = Duration::from_secs(4);

/// Minimum time after the end mark. Within it, every connected member reviews the key and records its retention.
const RETENTION_MIN: Duration = Duration::from_secs(8);

const END_MARK: &str = "ended";

/// The registers that decide when the chunks of one key expire.
#[derive(Default)]
struct Term {
    registers: Vec<Key>,
    longest_retention_ms: u64,
    ended_us: Option<u64>,
}

/// Reviews every key that has claims. `retention` is that of this node's history.
pub(super) fn review_keys(retention: Duration, grace: Duration, engine: &mut Engine<Store>, now: Instant) {
    let store = engine.state();
    let with_claims =
        Family::ChunkClaim.scan("", store).filter_map(|register| parse_claim_key(&register.key));
    let with_term =
        Family::ChunkTerm.scan("", store).filter_map(|register| Some(parse_term_key(&register.key)?.0));
    for key in with_claims.chain(with_term).collect::<BTreeSet<Key>>() {
        review_key(&key, retention, grace, engine, now);
    }
}

fn review_key(key: &Key, retention: Duration, grace: Duration, engine: &mut Engine<Store>, now: Instant) {
    let store = engine.state();
    let term = Term::read(key, store);
    let claims = Claims::read(key, store);
    let Some(claimed_us) = claims.known.iter().map(|stored| stored.written_us).max() else {
        return delete_all(&term.registers, engine, now);
    };
    if retention.as_millis() > term.longest_retention_ms {
        return write_term(key, &retention.as_millis().to_string(), engine, now);
    }
    let is_in_use = Bundle::read(key, store).is_some()
        || !manifests_in_use(key, store).is_empty()
        || claims.known.iter().any(|stored| is_value_on_its_way(&stored.claim, key, store));
    let term_us = term.longest_retention_ms.saturating_mul(1_000).max(RETENTION_MIN.as_micros());
    match term.ended_us {
        None if is_in_use => {}
        Some(_) if is_in_use => delete_all(term_key(key, END_MARK).as_slice(), engine, now),
        // A later claim shows that the key has had another bundle since the mark.
        Some(ended_us) if ended_us > claimed_us => {
            if store.unix(now).as_micros() >= ended_us.saturating_add(term_us) {
                collect_claims(key, grace, Revisions::Release, engine, now);
            }
        }
        _ => write_term(key, END_MARK, engine, now),
    }
}

impl Term {
    fn read(key: &Key, store: &Store) -> Self {
        let mut term = Self::default();
        for register in Family::ChunkTerm.scan(&format!("{key}:"), store) {
            match parse_term_key(&register.key) {
                Some((owner, END_MARK)) if owner == *key => term.ended_us = Some(register.written_us),
                Some((owner, name)) if owner == *key => {
                    // A register of a later release must not shorten the term.
                    term.longest_retention_ms =
                        term.longest_retention_ms.max(name.parse().unwrap_or(u64::MAX));
                }
                _ => continue,
            }
            term.registers.push(register.key);
        }
        term
    }
}

fn term_key(key: &Key, name: &str) -> Option<Key> {
    Family::ChunkTerm.try_key(format!("{key}:{name}"))
}

fn parse_term_key(register: &Key) -> Option<(Key, &str)> {
    let (key, name) = Family::ChunkTerm.suffix_of(register.as_str())?.rsplit_once(':')?;
    Some((Key::new(key).ok()?, name))
}

fn write_term(key: &Key, name: &str, engine: &mut Engine<Store>, now: Instant) {
    let Some(register) = term_key(key, name) else { return };
    // The key is reserved, so it cannot contain another kind of value.
    let _ = engine.set(&register, Value::bytes(&[]).expect("the value is empty"), None, now);
}
