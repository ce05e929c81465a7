//! Requests to the HTTP API of a node that may be down, frozen or unreachable.

use crate::connection::Connection;
use anyhow::{Context, Result};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::time::Duration;
use tokio::time::timeout;

/// Time limit for a request, including its connection.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// A client that uses a new connection for each request.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) address: String,
}

impl Client {
    pub(crate) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        self.send(hyper::Method::GET, path, None).await
    }

    /// Sends a request to `/api/v1/{path}`. Any status other than 200 is an error.
    pub(crate) async fn send<T: DeserializeOwned>(
        &self,
        method: hyper::Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<T> {
        let body = body.map(Value::to_string).unwrap_or_default();
        let request = hyper::Request::builder()
            .method(method)
            .uri(format!("/api/v1/{path}"))
            .header("host", &self.address)
            .header("content-type", "application/json")
            .body(body.into())?;
        let exchange = async { Connection::open_address(&self.address).await?.send(request).await };
        let response = timeout(REQUEST_TIMEOUT, exchange).await.unwrap_or_else(|elapsed| Err(elapsed.into()));
        let response = response.with_context(|| format!("failed to request {path} from {}", self.address))?;
        Ok(serde_json::from_slice(&response)?)
    }
}
