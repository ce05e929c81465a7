//! The result of a read, which several blocked requests can share.

use super::index::{self, Index};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use serde_json::Value;

#[derive(Debug, Clone)]
pub(super) struct Answer {
    pub(super) fingerprint: u32,
    /// The content type and the body, or `None` if no key matched.
    content: Option<(&'static str, Bytes)>,
}

impl Answer {
    /// Returns a JSON answer whose fingerprint covers the whole body.
    pub(super) fn at(path: &str, body: &Value) -> Self {
        let body = body.to_string();
        Self::json_text(index::fingerprint(path, body.as_bytes()), body)
    }

    pub(super) fn json(fingerprint: u32, body: &Value) -> Self {
        Self::json_text(fingerprint, body.to_string())
    }

    fn json_text(fingerprint: u32, body: String) -> Self {
        Self { fingerprint, content: Some(("application/json", body.into())) }
    }

    pub(super) fn raw(fingerprint: u32, body: Vec<u8>) -> Self {
        Self { fingerprint, content: Some(("application/octet-stream", body.into())) }
    }

    pub(super) fn not_found(fingerprint: u32) -> Self {
        Self { fingerprint, content: None }
    }

    /// Returns the response for a client that sent the index `known`.
    pub(super) fn respond(self, known: Option<Index>) -> Response {
        let index = known.map_or(Index::first(self.fingerprint), |known| known.next(self.fingerprint));
        let mut response = match self.content {
            Some((kind, body)) => ([(header::CONTENT_TYPE, kind)], body).into_response(),
            None => StatusCode::NOT_FOUND.into_response(),
        };
        let headers = response.headers_mut();
        headers.insert("x-consul-index", index.get().into());
        // There is no leader, but clients fail or retry without these two headers.
        headers.insert("x-consul-knownleader", HeaderValue::from_static("true"));
        headers.insert("x-consul-lastcontact", HeaderValue::from_static("0"));
        headers.insert("x-consul-effective-consistency", HeaderValue::from_static("stale"));
        response
    }
}
