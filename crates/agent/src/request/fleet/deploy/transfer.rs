//! The cost of a large bundle for the members: the time of its transfer, and its space in their stores.

use super::warnings::format_nodes;
use crate::fleet::{ChunkHash, ReadinessSurvey, RolloutError, members_with_agents, read_chunk};
use crate::request::fleet::start_rollout::{SURVEY_POLL_INTERVAL, begin_survey};
use crate::request::session::{Session, call};
use rumormill_api::stopped::Stopped;
use rumormill_core::store::Key;
use rumormill_core::{Duration, NodeId, Store};
use std::collections::BTreeMap;

/// The space that a chunk needs in addition to its bytes and its bundle's key: the rest of its name, and the store's entry.
const CHUNK_OVERHEAD_BYTES: u64 = 300;

/// How long a preview waits for the members' responses.
const CAPACITY_SURVEY_TIMEOUT: Duration = Duration::from_secs(2);

/// An archive that is stored in chunks.
#[derive(Debug, Clone)]
pub struct ChunkedArchive {
    pub manifest: ChunkHash,
    /// The size of each chunk in bytes, including the manifest.
    pub sizes: BTreeMap<ChunkHash, u32>,
}

/// The chunks that the cluster does not have yet.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Transfer {
    pub(super) bytes: u64,
    /// The space that they need in a store.
    pub(super) stored_bytes: u64,
}

/// The members that may not be able to store a transfer.
#[derive(Debug, Default)]
pub(super) struct CapacitySurvey {
    too_small: Vec<NodeId>,
    /// The running members that have not responded.
    unknown: Vec<NodeId>,
}

impl ChunkedArchive {
    pub(super) fn bytes(&self) -> u64 {
        self.sizes.values().copied().map(u64::from).sum()
    }

    pub(super) fn transfer(&self, key: &Key, store: &Store) -> Transfer {
        let mut transfer = Transfer::default();
        for (hash, size) in &self.sizes {
            if read_chunk(key, *hash, store).is_none() {
                transfer.bytes += u64::from(*size);
                transfer.stored_bytes += u64::from(*size) + key.as_str().len() as u64 + CHUNK_OVERHEAD_BYTES;
            }
        }
        transfer
    }
}

impl CapacitySurvey {
    /// Requests the free capacity of all members, and waits briefly for their responses.
    pub(super) async fn run(session: &impl Session, key: Key, transfer: Transfer) -> Result<Self, Stopped> {
        let request = ReadinessSurvey::of_all_members(key.clone());
        let begun = call(session, move |agent, now| (begin_survey(request, agent, now), now));
        let (survey, started_at) = begun.await?;
        loop {
            session.sleep(SURVEY_POLL_INTERVAL).await;
            let survey = survey.clone();
            let key = key.clone();
            let result = call(session, move |agent, now| {
                let engine = &agent.engine;
                let mut result = Self::default();
                for node in members_with_agents(engine) {
                    let is_awaited = survey.awaits_response_from(&node, engine);
                    if is_awaited && now.since(started_at) < CAPACITY_SURVEY_TIMEOUT {
                        return None;
                    }
                    match survey.free_bytes_of(&node, engine) {
                        Some(free_bytes) if free_bytes <= transfer.stored_bytes => {
                            result.too_small.push(node)
                        }
                        None => result.unknown.push(node),
                        Some(_) => {}
                    }
                }
                // A stopped machine stays in the inventory, and receives the chunks when it returns.
                for machine in agent.deployment(&key).machines.iter().filter(|machine| !machine.is_leaf) {
                    let unlisted = NodeId::new(&machine.node)
                        .ok()
                        .filter(|node| engine.members().member(node).is_none());
                    result.unknown.extend(unlisted);
                }
                result.unknown.sort();
                result.unknown.dedup();
                Some(result)
            });
            if let Some(result) = result.await? {
                return Ok(result);
            }
        }
    }

    /// Returns the warnings of the preview. Fails if a member is too small, unless `ignores_capacity` is set.
    pub(super) fn judge(
        self,
        transfer: Transfer,
        ignores_capacity: bool,
    ) -> Result<Vec<String>, RolloutError> {
        let mut warnings = Vec::new();
        if !self.too_small.is_empty() {
            let problem = format!(
                "the new chunks need {} bytes, which would fill the store of {}",
                transfer.stored_bytes,
                format_nodes(&self.too_small)
            );
            if !ignores_capacity {
                return Err(RolloutError::Refused(format!(
                    "{problem}; raise `store_memory_max` or `store_bytes_max` there, or remove earlier revisions with \
                     `rumormill history KEY --purge`, after which no rollback can return to them or to the current one; \
                     with the field `ignore_capacity`, such a member stores the chunks anyway, \
                     then rejects writes, and can run out of memory"
                )));
            }
            warnings.push(problem);
        }
        if !self.unknown.is_empty() {
            warnings.push(format!(
                "the free capacity of these members is unknown, because they are offline or slow to respond: {}",
                format_nodes(&self.unknown)
            ));
        }
        Ok(warnings)
    }
}
