//! Backs up and restores the permissions and the removals of leaves.

use crate::commands::leaf::explain_leaf_error;
use crate::support::connect::{Method, explain_client_error};
use crate::support::output::print_streaming;
use hyper::StatusCode;
use rumormill_agent::backup::BackupLine;
use rumormill_agent::leaves::LeafIdentity;
use rumormill_agent::request::LEAF_RECORDS_MAX;
use rumormill_api::leaves::{LeafRecord, LeafRecords, RestoredLeaves};
use rumormill_node::client::{Client, query_value};
use std::collections::BTreeMap;

/// The number of records in one request. The largest ones then stay below the limit on a request body.
const BATCH_RECORDS: usize = LEAF_RECORDS_MAX / 2;

pub(super) async fn export(client: &Client) -> anyhow::Result<()> {
    let mut next = Some(String::new());
    while let Some(after) = next {
        let page: LeafRecords = match client.get(&format!("leaf-records?after={}", query_value(&after))).await
        {
            // A node before 0.5.0 has no such route.
            Err(error) if error.status() == Some(StatusCode::NOT_FOUND) => return Ok(()),
            page => page.map_err(explain_client_error)?,
        };
        for record in &page.records {
            print_streaming(&(serde_json::to_string(&BackupLine::of_leaf(record))? + "\n"))?;
        }
        next = page.next;
    }
    Ok(())
}

/// Returns the names of the leaves that hubs admit as a result.
pub(super) async fn restore(
    records: &[LeafRecord],
    is_dry_run: bool,
    client: &Client,
) -> anyhow::Result<Vec<String>> {
    let mut admitted = Vec::new();
    for batch in split_into_batches(records) {
        let mut body = LeafRecords::default();
        body.records = batch;
        body.dry_run = is_dry_run;
        let restored = client.send::<RestoredLeaves>(Method::POST, "leaf-records", Some(&body)).await;
        admitted.extend(
            restored
                .map_err(|error| explain_leaf_error(error).context("failed to restore the leaves"))?
                .admitted,
        );
    }
    Ok(admitted)
}

/// Keeps the records of a name in one batch if they fit, because a dry run does not remember earlier batches.
fn split_into_batches(records: &[LeafRecord]) -> Vec<Vec<LeafRecord>> {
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
