//! Divides the grants and the removals of leaves among requests.

use crate::keys::fleet::leaves::{LEAF_RECORDS_MAX, LeafIdentity};
use rumormill_api::leaves::LeafRecord;
use std::collections::BTreeMap;

/// The number of records in one request. The largest ones then stay below the limit on a request body.
const BATCH_RECORDS: usize = LEAF_RECORDS_MAX / 2;

/// Keeps the records of a name in one batch if they fit, because a dry run does not remember earlier batches.
pub(super) fn split_into_batches(records: &[LeafRecord]) -> Vec<Vec<LeafRecord>> {
    let mut records_by_name: BTreeMap<_, Vec<LeafRecord>> = BTreeMap::new();
    for record in records {
        let name = LeafIdentity::parse(&record.leaf).map(|identity| identity.name);
        records_by_name.entry(name).or_default().push(record.clone());
    }
    let mut batches: Vec<Vec<LeafRecord>> = Vec::new();
    for mut group in records_by_name.into_values() {
        // A removal frees the name for the next grant.
        group.sort_by_key(|record| record.grant.is_some());
        match batches.last_mut() {
            Some(batch) if batch.len() + group.len() <= BATCH_RECORDS => batch.extend(group),
            _ => batches.extend(group.chunks(BATCH_RECORDS).map(<[_]>::to_vec)),
        }
    }
    batches
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_api::leaves::LeafGrant;
    use rumormill_core::NodeId;

    #[test]
    fn removal_precedes_its_successor_in_the_same_batch() {
        let mut records = Vec::new();
        for (id, grant) in [(1, Some(LeafGrant::default())), (2, None)] {
            for number in 0..BATCH_RECORDS {
                let name = NodeId::new(&format!("shop-{number}")).expect("a valid name");
                let mut record = LeafRecord::default();
                record.leaf = LeafIdentity { name, id }.to_string();
                record.grant.clone_from(&grant);
                records.push(record);
            }
        }
        let batches = split_into_batches(&records);
        assert_eq!(batches.concat().len(), records.len());
        for batch in batches {
            assert!(batch.len() <= BATCH_RECORDS);
            for pair in batch.chunks(2) {
                let [removal, successor] = pair else { panic!("a name spans two batches") };
                assert_eq!(removal.leaf.split(':').next(), successor.leaf.split(':').next());
                assert!(removal.grant.is_none());
                assert!(successor.grant.is_some());
            }
        }
    }
}
