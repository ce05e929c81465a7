//! Requests that read and write keys.

use super::error::ClientError;
use super::requests::{Client, key_path, query_value};
use hyper::Method;
use rumormill_api::{DeleteView, EntryView, KeyList};
use serde_json::{Value, json};

impl Client {
    /// Returns the entry of `key`, or `None` if the key does not exist (`GET /api/v1/keys/{key}`).
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn get_key(&self, key: &str) -> Result<Option<EntryView>, ClientError> {
        match self.get(&entry_path(key)).await {
            Ok(entry) => Ok(Some(entry)),
            // Any other response with status 404 is no evidence about the key.
            Err(ClientError::Refused(problem)) if problem.kind == "/problems/no-such-key" => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Sets a register, and returns its new entry (`PUT /api/v1/keys/{key}`).
    ///
    /// ```no_run
    /// # async fn run() -> Result<(), rumormill_node::client::ClientError> {
    /// let client = rumormill_node::client::Client::new("http://127.0.0.1:7700")?;
    /// let entry = client.set_key("colour", "blue").await?;
    /// assert_eq!(entry.value, "blue");
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// See [`ClientError`]. If the response is lost, the write may have taken effect.
    pub async fn set_key(&self, key: &str, value: impl Into<Value>) -> Result<EntryView, ClientError> {
        let body = json!({ "value": value.into() });
        self.send(Method::PUT, &entry_path(key), Some(&body)).await
    }

    /// Deletes a key of any kind, and returns `true` if it existed (`DELETE /api/v1/keys/{key}`).
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn delete_key(&self, key: &str) -> Result<bool, ClientError> {
        let response: DeleteView = self.send(Method::DELETE, &entry_path(key), None::<&()>).await?;
        Ok(response.deleted)
    }

    /// Returns the entries whose keys start with `prefix`, in key order (`GET /api/v1/keys`).
    ///
    /// # Errors
    /// See [`ClientError`]. The listing must fit in [`RESPONSE_BYTES_MAX`](super::RESPONSE_BYTES_MAX).
    pub async fn list_keys(&self, prefix: &str) -> Result<Vec<EntryView>, ClientError> {
        let list: KeyList = self.get(&format!("keys?prefix={}", query_value(prefix))).await?;
        Ok(list.keys)
    }
}

fn entry_path(key: &str) -> String {
    format!("keys/{}", key_path(key))
}
