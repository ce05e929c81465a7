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
    // The removals of a name must not be in a later batch than its next grant.
    let mut records = records.to_vec();
    records.sort_by_cached_key(|record| {
        let name = LeafIdentity::parse(&record.leaf).map(|identity| identity.name);
        (name, record.grant.is_some())
    });
    let mut admitted = Vec::new();
    for batch in records.chunks(BATCH_RECORDS) {
        let mut body = LeafRecords::default();
        body.records = batch.to_vec();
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
