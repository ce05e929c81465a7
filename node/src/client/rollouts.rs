//! Requests for staged rollouts and their consumers.

use super::error::ClientError;
use super::requests::{Client, key_path, query_value};
use hyper::Method;
use rumormill_api::rollouts::{
    ConsumerBody, ConsumerView, RolloutList, RolloutRequest, RolloutStart, RolloutView,
};

impl Client {
    /// Starts or previews a rollout of `key` (`POST /api/v1/rollouts/{key}`). It does not wait for the outcome.
    ///
    /// # Errors
    /// See [`ClientError`]. If the response is lost, the rollout may have started.
    pub async fn start_rollout(
        &self,
        key: &str,
        request: &RolloutRequest,
    ) -> Result<RolloutStart, ClientError> {
        self.send(Method::POST, &rollout_path(key), Some(request)).await
    }

    /// Returns the latest rollout of `key` (`GET /api/v1/rollouts/{key}`).
    ///
    /// # Errors
    /// See [`ClientError`]. The status is 404 if the node knows no rollout of the key.
    pub async fn rollout(&self, key: &str) -> Result<RolloutView, ClientError> {
        self.get(&rollout_path(key)).await
    }

    /// Returns the latest rollout of each key (`GET /api/v1/rollouts`).
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn rollouts(&self) -> Result<RolloutList, ClientError> {
        self.get("rollouts").await
    }

    /// Aborts the running rollout of `key` (`DELETE /api/v1/rollouts/{key}`). If `id` is given, it must match.
    ///
    /// # Errors
    /// See [`ClientError`]. The status is 409 if the rollout has already ended.
    pub async fn abort_rollout(&self, key: &str, id: Option<&str>) -> Result<RolloutView, ClientError> {
        let mut path = rollout_path(key);
        if let Some(id) = id {
            path += &format!("?id={}", query_value(id));
        }
        self.send(Method::DELETE, &path, None::<&()>).await
    }

    /// Reports the state of a consumer, and waits up to a second for its staged value to change
    /// (`PUT /api/v1/consumers/{id}`). Dropping the future removes the consumer.
    ///
    /// # Errors
    /// See [`ClientError`]. After an error, the consumer must restore the stable value.
    pub async fn poll_consumer(&self, id: &str, state: &ConsumerBody) -> Result<ConsumerView, ClientError> {
        self.send(Method::PUT, &format!("consumers/{}", query_value(id)), Some(state)).await
    }

    /// Removes a consumer (`DELETE /api/v1/consumers/{id}`). If it has a staged value, that rollout fails.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn remove_consumer(&self, id: &str) -> Result<(), ClientError> {
        let path = format!("/api/v1/consumers/{}", query_value(id));
        self.request(Method::DELETE, &path, &[], None).await?;
        Ok(())
    }
}

fn rollout_path(key: &str) -> String {
    format!("rollouts/{}", key_path(key))
}
