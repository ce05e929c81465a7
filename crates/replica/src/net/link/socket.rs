//! WebSocket settings for gossip links, and the classification of socket errors.

use rumormill_core::engine::LinkFailure;
use rumormill_core::wire::FRAME_BYTES_MAX;
use std::io::{self, ErrorKind};
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;

/// Size of a link's read buffer and of its write buffer, in bytes. It is small because most frames are small
/// and every link has both buffers.
const BUFFER_BYTES: usize = 4 * 1024;

/// Maximum size of a frame from a browser client, in bytes. Such a client sends only its own writes and its
/// causal context, and this is enough for a context of 30,000 writers. Incomplete frames from 100 clients can
/// occupy 100 MB.
const PAGE_FRAME_BYTES_MAX: usize = 1024 * 1024;

/// Returns the WebSocket settings for a gossip link. The limit for nodes is slightly above the protocol's
/// maximum, so that the engine can report an oversized frame itself.
pub fn socket_config(is_page: bool) -> WebSocketConfig {
    let largest = Some(if is_page { PAGE_FRAME_BYTES_MAX } else { FRAME_BYTES_MAX + BUFFER_BYTES });
    WebSocketConfig::default()
        .read_buffer_size(BUFFER_BYTES)
        .write_buffer_size(BUFFER_BYTES)
        .max_message_size(largest)
        .max_frame_size(largest)
}

/// Maps an I/O error to a link failure. Returns `None` if the error implies nothing about the peer.
pub(super) fn to_link_failure(error: &io::Error) -> Option<LinkFailure> {
    match error.kind() {
        ErrorKind::ConnectionRefused => Some(LinkFailure::Refused),
        ErrorKind::ConnectionReset | ErrorKind::ConnectionAborted | ErrorKind::BrokenPipe => {
            Some(LinkFailure::Reset)
        }
        ErrorKind::UnexpectedEof => Some(LinkFailure::Closed),
        ErrorKind::TimedOut => Some(LinkFailure::NoAnswer),
        ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable => Some(LinkFailure::NoRoute),
        _ => None,
    }
}
