//! Encodes a scan as the JSON of a `KeyList`, one page at a time.

use crate::read::{Interrupted, Scan};
use crate::runtime::convert::ExtendedEntry;
use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, stream};

/// Responds with the entries of `scan`. A result of several pages is streamed, and is aborted if a read fails.
pub(super) async fn respond(scan: Scan) -> Result<Response, Interrupted> {
    let mut encoder = Encoder { scan, has_entries: false };
    let first = encoder.next_chunk().await?;
    let body = if encoder.scan.is_done() {
        Body::from(first)
    } else {
        let rest = stream::try_unfold(encoder, Encoder::advance);
        Body::from_stream(stream::iter([Ok(first)]).chain(rest))
    };
    Ok(([(header::CONTENT_TYPE, "application/json")], body).into_response())
}

struct Encoder {
    scan: Scan,
    has_entries: bool,
}

impl Encoder {
    async fn advance(mut self) -> Result<Option<(Vec<u8>, Self)>, Interrupted> {
        if self.scan.is_done() {
            return Ok(None);
        }
        let chunk = self.next_chunk().await?;
        Ok(Some((chunk, self)))
    }

    async fn next_chunk(&mut self) -> Result<Vec<u8>, Interrupted> {
        let entries: Vec<ExtendedEntry> = self.scan.next_page().await?;
        let mut chunk = Vec::new();
        if !self.has_entries {
            chunk.extend(br#"{"keys":["#);
        }
        for entry in entries {
            if self.has_entries {
                chunk.push(b',');
            }
            serde_json::to_writer(&mut chunk, &entry).expect("entries always encode");
            self.has_entries = true;
        }
        if self.scan.is_done() {
            chunk.push(b']');
            if let Some(cursor) = self.scan.cursor() {
                chunk.extend(br#","next":"#);
                serde_json::to_writer(&mut chunk, cursor).expect("strings always encode");
            }
            chunk.push(b'}');
        }
        // The chunk stays in memory until the client has read it. An exact copy has no spare capacity.
        Ok(chunk.as_slice().to_vec())
    }
}
