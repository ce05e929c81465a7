//! Requests that list, register and remove service instances.

use super::error::ClientError;
use super::requests::{Client, is_problem, key_path, query_value};
use hyper::{Method, StatusCode};
use rumormill_api::{InstanceBody, InstanceList, InstanceView};

impl Client {
    /// Returns the service instances of all members (`GET /api/v1/services`).
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn instances(&self) -> Result<Vec<InstanceView>, ClientError> {
        Ok(self.get::<InstanceList>("services").await?.instances)
    }

    /// Registers an instance on the node, or replaces the one with the same ID (`POST /api/v1/services`).
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn register(&self, instance: &InstanceBody) -> Result<InstanceList, ClientError> {
        self.send(Method::POST, "services", Some(instance)).await
    }

    /// Removes an instance from the node (`DELETE /api/v1/services/{id}`).
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn deregister(&self, id: &str) -> Result<InstanceList, ClientError> {
        let path = format!("/api/v1/services/{}", query_value(id));
        let (response, connection) = self.exchange(Method::DELETE, &path, &[], None).await?;
        // Apache rejects an encoded slash.
        if response.status() == StatusCode::NOT_FOUND && !is_problem(&response) && has_plain_segments(id) {
            return self.send(Method::DELETE, &format!("services/{}", key_path(id)), None::<&()>).await;
        }
        let (response, connection) = self.check_status(response, connection).await?;
        self.read_json(response, connection).await
    }
}

/// Returns `true` if an ID contains slashes, and a proxy would not normalise it to another ID.
fn has_plain_segments(id: &str) -> bool {
    id.contains('/') && id.split('/').all(|segment| !matches!(segment, "" | "." | ".."))
}
