//! The result of a read, which several blocked requests can share.

use super::index::{self, BlockingIndex, StaleIndexes};
use super::listing::KeyListing;
use crate::read::{ReadInterrupted, ScopedReader};
use crate::runtime::budget::{MemoryBudget, Reservation};
use axum::body::Body;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use serde_json::Value;
use std::sync::Arc;

#[derive(Debug, Clone)]
pub(super) struct QueryResponse {
    pub(super) fingerprint: u32,
    content: Content,
}

#[derive(Debug, Clone)]
enum Content {
    /// No key matched.
    NotFound,
    Json(Bytes),
    Raw(Bytes),
    /// A listing that is too large to keep in memory. Each response reads it again.
    Streamed(KeyListing),
}

/// The latest answer to a blocking query.
#[derive(Debug)]
pub(super) struct CachedResponse {
    pub(super) fingerprint: u32,
    /// `None` if the answer did not fit in the budget. Each request then evaluates the query again.
    pub(super) response: Option<QueryResponse>,
    _reservation: Option<Reservation>,
}

impl QueryResponse {
    pub(super) fn into_cached(self, budget: &MemoryBudget) -> CachedResponse {
        let reservation = budget.try_reserve(match &self.content {
            Content::Json(body) | Content::Raw(body) => body.len(),
            Content::NotFound | Content::Streamed(_) => 0,
        });
        CachedResponse {
            fingerprint: self.fingerprint,
            response: reservation.is_some().then_some(self),
            _reservation: reservation,
        }
    }

    /// Returns a JSON answer whose fingerprint covers the whole body.
    pub(super) fn json_for_path(path: &str, body: &Value) -> Self {
        let body = body.to_string();
        Self::json_text(index::fingerprint(path, body.as_bytes()), body)
    }

    pub(super) fn json(fingerprint: u32, body: &Value) -> Self {
        Self::json_text(fingerprint, body.to_string())
    }

    fn json_text(fingerprint: u32, body: String) -> Self {
        Self { fingerprint, content: Content::Json(body.into()) }
    }

    pub(super) fn raw(fingerprint: u32, body: Vec<u8>) -> Self {
        Self { fingerprint, content: Content::Raw(body.into()) }
    }

    pub(super) fn not_found(fingerprint: u32) -> Self {
        Self { fingerprint, content: Content::NotFound }
    }

    pub(super) async fn of_listing(
        listing: &KeyListing,
        reader: &ScopedReader,
    ) -> Result<Self, ReadInterrupted> {
        let summary = listing.summarize(reader).await?;
        if !summary.has_keys {
            return Ok(Self::not_found(summary.fingerprint));
        }
        let content = match summary.body {
            Some(body) => Content::Json(body.into()),
            None => Content::Streamed(listing.clone()),
        };
        Ok(Self { fingerprint: summary.fingerprint, content })
    }

    /// Returns the response for the client that `reader` belongs to.
    pub(super) fn into_http_response(
        self,
        index: BlockingIndex,
        reader: &ScopedReader,
        mismatches: &Arc<StaleIndexes>,
    ) -> Response {
        let json = [(header::CONTENT_TYPE, "application/json")];
        let mut response = match self.content {
            Content::NotFound => StatusCode::NOT_FOUND.into_response(),
            Content::Json(body) => (json, body).into_response(),
            Content::Raw(body) => {
                ([(header::CONTENT_TYPE, "application/octet-stream")], body).into_response()
            }
            Content::Streamed(listing) => {
                let chunks = listing.stream_body(reader, index, mismatches.clone());
                (json, Body::from_stream(chunks)).into_response()
            }
        };
        let headers = response.headers_mut();
        headers.insert("x-consul-index", index.as_u64().into());
        // There is no leader, but clients fail or retry without these two headers.
        headers.insert("x-consul-knownleader", HeaderValue::from_static("true"));
        headers.insert("x-consul-lastcontact", HeaderValue::from_static("0"));
        headers.insert("x-consul-effective-consistency", HeaderValue::from_static("stale"));
        response
    }
}
