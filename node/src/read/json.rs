//! Encodes a long JSON array in chunks, so that neither a slow client nor the encoding holds up the node.

use super::page::PAGE_BYTES;
use futures_util::{Stream, StreamExt, stream};
use serde::Serialize;
use std::{iter, mem};

/// Returns the chunks of `prefix`, an array of `elements`, and `suffix`. Each is encoded when it is requested.
pub(crate) fn array_chunks<I>(
    prefix: &str,
    mut elements: I,
    suffix: String,
) -> impl Iterator<Item = Vec<u8>> + use<I>
where
    I: Iterator<Item: Serialize>,
{
    let mut opening = format!("{prefix}[").into_bytes();
    let mut has_elements = false;
    let mut is_done = false;
    iter::from_fn(move || {
        if is_done {
            return None;
        }
        let mut chunk = mem::take(&mut opening);
        while chunk.len() < PAGE_BYTES {
            let Some(element) = elements.next() else {
                chunk.push(b']');
                chunk.extend(suffix.as_bytes());
                is_done = true;
                break;
            };
            if has_elements {
                chunk.push(b',');
            }
            serde_json::to_writer(&mut chunk, &element).expect("views always encode");
            has_elements = true;
        }
        // The chunk stays in memory until the client has read it. An exact copy has no spare capacity.
        Some(chunk.as_slice().to_vec())
    })
}

/// Returns the chunks as a stream that lets other tasks run between them.
pub(crate) fn yielding_stream(chunks: impl Iterator<Item = Vec<u8>>) -> impl Stream<Item = Vec<u8>> {
    stream::iter(chunks).then(|chunk| async {
        tokio::task::yield_now().await;
        chunk
    })
}
