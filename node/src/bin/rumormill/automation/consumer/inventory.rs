//! The parts of reporting that `sync` and `render --staged` share.

use hyper::Method;
use rumormill_agent::fleet::PATH_BYTES_MAX;
use rumormill_api::reports::{ReportBody, ReportResponse};
use rumormill_node::client::{Client, ClientError};
use std::path::{self, Path};
use std::time::Duration;

/// How often a consumer checks whether another program has changed its files.
pub(crate) const INSPECTION_INTERVAL: Duration = Duration::from_secs(5);

/// Returns the absolute path, or as much of its end as a report can contain.
pub(crate) fn reported_path(given: &Path) -> String {
    let path = path::absolute(given).unwrap_or(given.to_owned()).display().to_string();
    path[path.ceil_char_boundary(path.len().saturating_sub(PATH_BYTES_MAX))..].to_owned()
}

pub(crate) async fn send_report(body: &ReportBody, client: &Client) -> Result<ReportResponse, ClientError> {
    client.send(Method::PUT, "inventory", Some(body)).await
}
