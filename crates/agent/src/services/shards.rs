//! Assigns shards to the instances of a service by rendezvous hashing (Thaler and Ravishankar, 1998).

use rumormill_api::{Catalog, InstanceView};
use rumormill_core::{Health, NodeId, service_name};
use std::sync::Arc;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// The assignment of a fixed number of shards to the instances of a service, as one node sees it.
///
/// Every instance that is up or degraded owns shards. One that is down, in maintenance, or on a node that is down owns
/// none. When an instance joins or leaves, only the shards that it gains or loses move. The shares are random, so use at least
/// ten shards for each instance.
///
/// **An assignment is not a lock.** Two nodes can own a shard briefly after a change, and for the whole of a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shards {
    local_node: NodeId,
    /// The owner of each shard. All are `None` if the service has no healthy instance.
    owners: Arc<[Option<Arc<InstanceView>>]>,
}

/// Returns the instances of `service` that own shards.
pub fn eligible_instances(service: &str, catalog: &Catalog) -> Vec<InstanceView> {
    let named = catalog.instances.iter().filter(|instance| service_name::is_same(&instance.name, service));
    named.filter(|instance| instance.health != Health::Down).cloned().collect()
}

/// Assigns `count` shards, which must not be zero. Nodes of all versions must agree, so the hashes must never change.
pub fn assign_shards(instances: &[InstanceView], count: u16, local_node: NodeId) -> Shards {
    let seed_of = |instance: &InstanceView| xxh3_64(format!("{}\0{}", instance.node, instance.id).as_bytes());
    let seeded: Vec<(u64, Arc<InstanceView>)> =
        instances.iter().map(|instance| (seed_of(instance), Arc::new(instance.clone()))).collect();
    let owner_of = |shard: u16| {
        let heaviest = seeded.iter().max_by_key(|(seed, _)| xxh3_64_with_seed(&shard.to_le_bytes(), *seed));
        heaviest.map(|(_, instance)| instance.clone())
    };
    Shards { local_node, owners: (0..count).map(owner_of).collect() }
}

impl Shards {
    /// Returns the shards that the instances on this node own, in ascending order.
    pub fn local(&self) -> Vec<u16> {
        (0..self.count()).filter(|shard| self.is_local(*shard)).collect()
    }

    /// Returns the shards that this node owns, and did not own in `earlier`.
    pub fn gained_since(&self, earlier: &Self) -> Vec<u16> {
        self.local().into_iter().filter(|shard| !earlier.is_local(*shard)).collect()
    }

    /// Returns the shards that this node owned in `earlier`, and no longer owns.
    pub fn lost_since(&self, earlier: &Self) -> Vec<u16> {
        earlier.gained_since(self)
    }

    /// Returns `true` if an instance on this node owns the shard.
    pub fn is_local(&self, shard: u16) -> bool {
        self.owner(shard).is_some_and(|instance| instance.node == self.local_node)
    }

    /// Returns the instance that owns a shard, or `None` if no instance is healthy or there is no such shard.
    pub fn owner(&self, shard: u16) -> Option<&InstanceView> {
        self.owners.get(usize::from(shard))?.as_deref()
    }

    /// Returns the shard of a key, such as a user ID: its 64-bit XXH3 hash modulo the number of shards.
    pub fn shard_of(&self, key: impl AsRef<[u8]>) -> u16 {
        (xxh3_64(key.as_ref()) % u64::from(self.count())) as u16
    }

    /// Returns the number of shards. They are numbered from zero.
    pub fn count(&self) -> u16 {
        self.owners.len() as u16
    }
}
