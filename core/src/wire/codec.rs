//! Encodes and decodes frames, in postcard or in the equivalent JSON.
//!
//! Decoding never panics: any input yields a value or a [`CloseReason`]. It allocates at most about ten times the
//! frame's size, plus a few megabytes.

use super::close::{CloseCode, CloseReason};
use super::message::{
    Extensions, FRAME_BYTES_MAX, Frame, Hello, Message, MessageKind, VERSION, VERSION_OLDEST,
};
use super::signal::Signal;
use crate::base::record;
use crate::config::STATE_KIND_SEPARATOR;
use alloc::string::String;
use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
#[cfg(feature = "json")]
use serde_json::value::RawValue;

/// The encoding of frames.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Codec {
    /// The compact binary encoding, sent in WebSocket binary frames.
    #[default]
    Postcard,
    /// The human-readable encoding, sent in WebSocket text frames.
    #[cfg(feature = "json")]
    Json,
}

impl Codec {
    /// All codecs, in order of preference.
    #[cfg(feature = "json")]
    pub const ALL: [Self; 2] = [Self::Postcard, Self::Json];

    /// All codecs that this build supports.
    #[cfg(not(feature = "json"))]
    pub const ALL: [Self; 1] = [Self::Postcard];

    /// Returns the WebSocket subprotocol that selects this codec.
    pub fn subprotocol(self) -> &'static str {
        match self {
            Self::Postcard => "rumormill.v1",
            #[cfg(feature = "json")]
            Self::Json => "rumormill.v1+json",
        }
    }
}

/// Encodes a handshake message.
pub fn encode_hello(hello: &Hello, codec: Codec) -> Bytes {
    match codec {
        Codec::Postcard => record::encode(hello).into(),
        #[cfg(feature = "json")]
        Codec::Json => encode_json(hello).expect("a handshake always encodes"),
    }
}

/// The values that follow the binary handshake of a node that [compares identities](Hello::compares_identities).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, serde::Deserialize)]
pub(crate) struct IdentitySummary {
    /// A hash of the identity of the sender's cluster, or 0 if it has none.
    pub(crate) fingerprint: u32,
    /// A hash of the sender's seeds, or 0 from 0.8.0.
    pub(crate) seeds: u32,
}

pub(crate) fn encode_hello_with_summary(hello: &Hello, summary: IdentitySummary) -> Bytes {
    record::encode(&(hello, summary)).into()
}

pub(crate) fn decode_identity_summary(hello: &[u8]) -> IdentitySummary {
    record::decode_with_trailer::<Hello, _>(hello).map(|(_, summary)| summary).unwrap_or_default()
}

/// Encodes a frame: its number, followed by the message's type, length and body.
///
/// # Panics
/// Panics if `codec` cannot represent the digest or the delta.
pub fn encode<D: Serialize, X: Serialize>(frame: &Frame<D, X>, codec: Codec) -> Bytes {
    encode_with_extensions(frame, &Extensions::default(), codec).expect("the state's types can be encoded")
}

/// Encodes a frame with extensions. The error is the serialiser's message.
pub(crate) fn encode_with_extensions<D: Serialize, X: Serialize>(
    frame: &Frame<D, X>,
    extensions: &Extensions,
    codec: Codec,
) -> Result<Bytes, String> {
    match codec {
        Codec::Postcard => encode_postcard(frame.number, &(&frame.message, extensions)),
        #[cfg(feature = "json")]
        Codec::Json if *extensions == Extensions::default() => encode_json(frame),
        #[cfg(feature = "json")]
        Codec::Json => encode_json(&JsonFrame { number: frame.number, message: &frame.message, extensions }),
    }
}

/// The JSON form of a frame with extensions.
#[cfg(feature = "json")]
#[derive(Serialize, Deserialize)]
struct JsonFrame<M, T> {
    number: u64,
    message: M,
    /// The frame's optional extension fields.
    #[serde(default, rename = "delivery")]
    extensions: T,
}

#[cfg(feature = "json")]
fn encode_json(value: &impl Serialize) -> Result<Bytes, String> {
    serde_json::to_vec(value).map(Bytes::from).map_err(|error| alloc::format!("{error}"))
}

/// Encodes a postcard frame with an additional unknown field, as a later version might send it.
pub(crate) fn encode_with_unknown_field<D: Serialize, X: Serialize>(
    frame: &Frame<D, X>,
    extensions: &Extensions,
) -> Result<Bytes, String> {
    encode_postcard(frame.number, &(&frame.message, extensions, "new"))
}

/// Encodes a postcard frame with an unknown message type.
pub(crate) fn encode_unknown_message() -> Bytes {
    encode_postcard(0, &(u8::MAX, "new")).expect("a number and a string encode")
}

fn encode_postcard(number: u64, message: &impl Serialize) -> Result<Bytes, String> {
    let message = record::try_encode(message).map_err(|error| alloc::format!("{error}"))?;
    // The first byte is the message type. `message` can be empty, because the record encoding omits trailing
    // zeros and the first `Message` variant has type 0.
    let (kind, body) = message.split_first().unwrap_or((&0, &[]));
    let head = postcard::to_vec(&(number, *kind, body.len() as u32)).expect("numbers encode");
    Ok([&head, body].concat().into())
}

/// Decodes a handshake message, and checks that the sender belongs to `cluster` and supports a compatible
/// protocol version.
pub fn decode_hello(bytes: &[u8], codec: Codec, cluster: &str) -> Result<Hello, CloseReason> {
    #[cfg(feature = "json")]
    #[derive(Deserialize)]
    struct HelloVersions {
        version: u16,
        #[serde(rename = "oldest", default)]
        oldest_supported: u16,
    }
    let malformed = || CloseReason::new(CloseCode::Malformed, "the first frame is not a Rumormill handshake");
    check_frame_size(bytes)?;
    let (version, oldest) = match codec {
        Codec::Postcard => match record::decode::<u16>(bytes) {
            Ok(version) if (1..VERSION_OLDEST).contains(&version) => (version, 0),
            _ => {
                let prefix = record::decode::<(u16, String, u16)>(bytes).map_err(|_| malformed())?;
                if prefix.2 == 0 {
                    return Err(malformed());
                }
                (prefix.0, prefix.2)
            }
        },
        #[cfg(feature = "json")]
        Codec::Json => {
            let prefix: HelloVersions = serde_json::from_slice(bytes).map_err(|_| malformed())?;
            (prefix.version, prefix.oldest_supported)
        }
    };
    if version < VERSION_OLDEST {
        let reason = alloc::format!("protocol version {version} is too old here; upgrade that node");
        return Err(CloseReason::new(CloseCode::Version, reason));
    }
    if oldest > VERSION {
        let reason = alloc::format!("protocol version {oldest} is not supported yet; upgrade this node");
        return Err(CloseReason::new(CloseCode::Version, reason));
    }
    let hello: Hello = match codec {
        Codec::Postcard => record::decode(bytes).map_err(|_| malformed())?,
        #[cfg(feature = "json")]
        Codec::Json => serde_json::from_slice(bytes).map_err(|_| malformed())?,
    };
    if hello.cluster != cluster {
        return Err(CloseReason::new(CloseCode::Cluster, describe_other_cluster(cluster, &hello.cluster)));
    }
    Ok(hello)
}

/// Explains the difference between the cluster names of two handshakes, which include the kind of state.
fn describe_other_cluster(ours: &str, theirs: &str) -> String {
    let [(ours, our_kind), (theirs, their_kind)] =
        [ours, theirs].map(|name| match name.split_once(STATE_KIND_SEPARATOR) {
            Some((cluster, kind)) => (cluster, alloc::format!("'{kind}'")),
            None => (name, "Store".into()),
        });
    if our_kind == their_kind {
        alloc::format!("this is cluster '{ours}', not '{theirs}'; use the same name to join them")
    } else {
        alloc::format!("the nodes have different kinds of state: {our_kind} and {their_kind}")
    }
}

/// Decodes a frame that follows the handshake. Returns `None` if the message type is from a later version.
pub fn decode_frame<D, X>(bytes: &[u8], codec: Codec) -> Result<Option<Frame<D, X>>, CloseReason>
where
    D: DeserializeOwned,
    X: DeserializeOwned,
{
    Ok(decode_with_extensions(bytes, codec)?
        .map(|ReceivedFrame { number, message, .. }| Frame { number, message }))
}

/// A decoded frame with its extensions.
pub(crate) struct ReceivedFrame<D, X> {
    pub(crate) number: u64,
    pub(crate) message: Message<D, X>,
    /// Set if `message` is empty and only carries this signal.
    pub(crate) signal: Option<Signal>,
    pub(crate) extensions: Extensions,
}

impl<D, X> ReceivedFrame<D, X> {
    fn new(number: u64, message: Message<D, X>, mut extensions: Extensions) -> Self {
        let signal = Signal::take(&message, &mut extensions);
        Self { number, message, signal, extensions }
    }
}

/// Like [`decode_frame`], but also returns the extensions.
pub(crate) fn decode_with_extensions<D, X>(
    bytes: &[u8],
    codec: Codec,
) -> Result<Option<ReceivedFrame<D, X>>, CloseReason>
where
    D: DeserializeOwned,
    X: DeserializeOwned,
{
    check_frame_size(bytes)?;
    let malformed = |reason: String| CloseReason::new(CloseCode::Malformed, reason);
    match codec {
        Codec::Postcard => {
            let ((number, kind, length), rest) = postcard::take_from_bytes::<(u64, u8, u32)>(bytes)
                .map_err(|_| malformed("a frame without a message".into()))?;
            if rest.len() != length as usize {
                return Err(malformed(alloc::format!(
                    "{} bytes instead of {length} in a message",
                    rest.len()
                )));
            }
            // Skip message types that a later release has added. The number of known types is one less than
            // the length of `MessageKind::ALL`, because `Hello` has no type number.
            if usize::from(kind) >= MessageKind::ALL.len() - 1 {
                return Ok(None);
            }
            let (message, extensions) = record::decode_with_trailer(&[&[kind], rest].concat())
                .map_err(|error| malformed(alloc::format!("failed to decode a message: {error}")))?;
            Ok(Some(ReceivedFrame::new(number, message, extensions)))
        }
        #[cfg(feature = "json")]
        Codec::Json => match serde_json::from_slice::<JsonFrame<Message<D, X>, Extensions>>(bytes) {
            Ok(JsonFrame { number, message, extensions }) => {
                Ok(Some(ReceivedFrame::new(number, message, extensions)))
            }
            Err(_) if has_unknown_message_type(bytes) => Ok(None),
            Err(error) => Err(malformed(alloc::format!("failed to decode a frame: {error}"))),
        },
    }
}

/// Returns `true` if the bytes are a JSON frame with an unknown message type.
#[cfg(feature = "json")]
fn has_unknown_message_type(bytes: &[u8]) -> bool {
    #[derive(Deserialize)]
    struct UnparsedFrame<'a> {
        #[serde(borrow)]
        message: &'a RawValue,
    }
    let frame: Option<UnparsedFrame<'_>> = serde_json::from_slice(bytes).ok();
    // In JSON, a message is either a string that names its type, or an object whose only key names its type.
    let kind = frame.and_then(|UnparsedFrame { message }| {
        let text = message.get();
        text.strip_prefix('{').unwrap_or(text).trim_start().strip_prefix('"')?.split('"').next()
    });
    kind.is_some_and(|kind| MessageKind::ALL.iter().all(|known| known.as_str() != kind))
}

fn check_frame_size(bytes: &[u8]) -> Result<(), CloseReason> {
    if bytes.len() > FRAME_BYTES_MAX {
        let reason =
            alloc::format!("a frame has {} bytes; at most {FRAME_BYTES_MAX} are allowed", bytes.len());
        return Err(CloseReason::new(CloseCode::TooLarge, reason));
    }
    Ok(())
}
