//! A lock for each key that is in use.

use rumormill_core::store::Key;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use tokio::sync::OwnedMutexGuard;

#[derive(Debug, Default)]
pub(crate) struct KeyLocks(Mutex<Table>);

#[derive(Debug, Default)]
struct Table {
    mutexes: BTreeMap<Key, Weak<tokio::sync::Mutex<()>>>,
    /// The number of entries at which the unused ones are next removed.
    prune_at_len: usize,
}

impl KeyLocks {
    pub(crate) async fn lock(&self, key: &Key) -> OwnedMutexGuard<()> {
        self.mutex_of(key).lock_owned().await
    }

    fn mutex_of(&self, key: &Key) -> Arc<tokio::sync::Mutex<()>> {
        let Table { mutexes, prune_at_len } = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(mutex) = mutexes.get(key).and_then(Weak::upgrade) {
            return mutex;
        }
        if mutexes.len() >= *prune_at_len {
            mutexes.retain(|_, mutex| mutex.strong_count() > 0);
            *prune_at_len = 2 * mutexes.len();
        }
        let mutex = Arc::default();
        mutexes.insert(key.clone(), Arc::downgrade(&mutex));
        mutex
    }
}
