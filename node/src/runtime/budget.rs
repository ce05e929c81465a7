//! Limits on the memory that all clients of a node hold together.
//!
//! A connection may hold about one page without a reservation. Anything larger is counted here.

use bytes::Bytes;
use rumormill_replica::trust::TokenId;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Size up to which a page or a response is not counted. It fits a page that ends with the largest value.
pub(crate) const UNCOUNTED_BYTES_MAX: usize = 160 * 1_024;

const BUDGET_BYTES_MIN: u64 = 4 << 20;

/// Size of each budget on a node without a memory limit.
const BUDGET_BYTES_MAX: u64 = 256 << 20;

/// Returns the size of each of a node's four budgets: for pages, responses, pending changes and blocking queries.
/// Together they equal the store's limit, which is the headroom that the manual tells operators to allow.
pub(crate) fn bytes_per_budget(store_memory_max: Option<u64>) -> usize {
    let share = store_memory_max.map_or(BUDGET_BYTES_MAX, |limit| limit / 4);
    share.clamp(BUDGET_BYTES_MIN, BUDGET_BYTES_MAX) as usize
}

/// A number of bytes that tasks can reserve. A request for more than the total reserves all of it.
#[derive(Debug, Clone)]
pub(crate) struct MemoryBudget {
    available_bytes: Arc<Semaphore>,
    pub(crate) bytes_max: usize,
}

/// A part of a [`MemoryBudget`], which is returned when the reservation is dropped.
pub(crate) type Reservation = OwnedSemaphorePermit;

impl MemoryBudget {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { available_bytes: Arc::new(Semaphore::new(bytes_max)), bytes_max }
    }

    pub(crate) fn try_reserve(&self, bytes: usize) -> Option<Reservation> {
        self.available_bytes.clone().try_acquire_many_owned(self.permits_for_bytes(bytes)).ok()
    }

    /// Waits for a reservation. Callers are served in order.
    pub(crate) async fn reserve(&self, bytes: usize) -> Reservation {
        let acquiring = self.available_bytes.clone().acquire_many_owned(self.permits_for_bytes(bytes));
        acquiring.await.expect("the semaphore is never closed")
    }

    fn permits_for_bytes(&self, bytes: usize) -> u32 {
        bytes.min(self.bytes_max) as u32
    }
}

/// The large responses that were built whole and that their clients have not received yet.
#[derive(Debug)]
pub(crate) struct UnsentResponses {
    bodies: Mutex<Vec<Weak<UnsentBody>>>,
    bytes_max: usize,
}

#[derive(Debug)]
struct UnsentBody {
    bytes: Bytes,
    token: Option<TokenId>,
}

/// Keeps a body counted for as long as any part of it is in use.
struct UnsentBodyGuard(Arc<UnsentBody>);

/// The error for a response that does not fit in the budget.
#[derive(Debug, thiserror::Error)]
#[error("the node is already sending too many large responses; retry later or request less data")]
pub(crate) struct OverBudget;

impl UnsentResponses {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { bodies: Mutex::default(), bytes_max }
    }

    /// Counts a body until the result is dropped. Responses that share a body count once.
    ///
    /// The last quarter of the budget is for tokens without an unsent response, so that one token cannot lock out the
    /// others. The last body may exceed the budget, so that no response is too large to be sent at all.
    pub(crate) fn admit(&self, bytes: Bytes, token: Option<&TokenId>) -> Result<Bytes, OverBudget> {
        if bytes.len() <= UNCOUNTED_BYTES_MAX {
            return Ok(bytes);
        }
        let mut bodies = self.bodies.lock().unwrap_or_else(PoisonError::into_inner);
        bodies.retain(|body| body.strong_count() > 0);
        let mut used = 0;
        let mut limit = self.bytes_max;
        for body in bodies.iter().filter_map(Weak::upgrade) {
            if body.bytes.as_ptr_range() == bytes.as_ptr_range() {
                return Ok(Bytes::from_owner(UnsentBodyGuard(body)));
            }
            used += body.bytes.len();
            if body.token.as_ref() == token {
                limit = self.bytes_max / 4 * 3;
            }
        }
        if used >= limit {
            return Err(OverBudget);
        }
        let body = Arc::new(UnsentBody { bytes, token: token.cloned() });
        bodies.push(Arc::downgrade(&body));
        Ok(Bytes::from_owner(UnsentBodyGuard(body)))
    }
}

impl AsRef<[u8]> for UnsentBodyGuard {
    fn as_ref(&self) -> &[u8] {
        &self.0.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_body_counts_once_until_its_last_response_is_sent() {
        let large = || Bytes::from(vec![0; 1 << 20]);
        let unsent = UnsentResponses::new(1 << 20);
        let shared = large();
        let first = unsent.admit(shared.clone(), None).expect("the budget is empty");
        let second = unsent.admit(shared.clone(), None).expect("the body is already counted");
        drop(first);
        assert!(unsent.admit(large(), None).is_err());
        drop(second);
        assert!(unsent.admit(large(), None).is_ok());
    }
}
