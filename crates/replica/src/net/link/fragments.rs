//! Splits large frames into WebSocket fragments.
//!
//! A socket's write buffer keeps the capacity of the largest message that it has contained. With fragments, a link that has
//! once carried a large batch does not keep that memory.

use bytes::Bytes;
use rumormill_core::Codec;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::frame::{Frame, Utf8Bytes};

const FRAGMENT_BYTES_MAX: usize = 64 * 1_024;

/// Converts the engine's frames to messages.
#[derive(Debug)]
pub(super) struct Fragmenter {
    codec: Codec,
    /// The part of the current frame that has not been returned yet.
    remainder: Bytes,
}

impl Fragmenter {
    pub(super) fn new(codec: Codec) -> Self {
        Self { codec, remainder: Bytes::new() }
    }

    /// Returns a frame as one message, or its first fragment. The previous frame must be complete.
    pub(super) fn start_frame(&mut self, frame: Bytes) -> Message {
        match self.codec {
            Codec::Json => {
                Message::Text(Utf8Bytes::try_from(frame).expect("the JSON codec encodes to UTF-8"))
            }
            Codec::Postcard if frame.len() <= FRAGMENT_BYTES_MAX => Message::Binary(frame),
            Codec::Postcard => {
                self.remainder = frame;
                self.take_fragment(Data::Binary)
            }
        }
    }

    /// Returns the next fragment, or `None` if the frame is complete.
    pub(super) fn next_fragment(&mut self) -> Option<Message> {
        if self.is_frame_complete() { None } else { Some(self.take_fragment(Data::Continue)) }
    }

    pub(super) fn is_frame_complete(&self) -> bool {
        self.remainder.is_empty()
    }

    fn take_fragment(&mut self, kind: Data) -> Message {
        let is_final = self.remainder.len() <= FRAGMENT_BYTES_MAX;
        let payload = if is_final {
            std::mem::take(&mut self.remainder)
        } else {
            self.remainder.split_to(FRAGMENT_BYTES_MAX)
        };
        Message::Frame(Frame::message(payload, OpCode::Data(kind), is_final))
    }
}
