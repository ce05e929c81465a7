//! What travels on a link: one greeting each way, then numbered messages, each
//! with its type, its length and its body. Another version may add types, and
//! fields at the end of a body or of a record: what is not known is skipped. Who
//! says what, and when, is not decided here.

mod close;
mod codec;
mod message;

pub use close::{CloseCode, Refusal};
pub use codec::{Codec, FRAME_BYTES_MAX, decode_frame, decode_hello, encode, encode_hello};
pub(crate) use codec::{decode_with, encode_with, preview, preview_unknown};
pub use message::{
    Cause, Compare, Frame, Hello, JOINS, LEAVES_OUT, MemberUpdate, Message, MessageKind, RANGES, Report,
    VERSION, VERSION_OLDEST, update_bytes_max,
};
pub(crate) use message::{Extensions, MergeReport, ORIGIN_MAX, ORIGINS, Origin, SyncFlag};
