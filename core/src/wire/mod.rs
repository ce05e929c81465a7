//! The wire protocol: message types, their encoding and close codes.
//!
//! Each end of a link sends one handshake, followed by numbered frames that contain a message's type, length
//! and body. Receivers skip unknown message types, and unknown fields at the end of a body or record, so
//! later versions can add them.

mod close;
mod codec;
mod instances;
mod message;
mod patch;
mod signal;

pub use close::{CloseCode, CloseReason};
pub use codec::Codec;
pub(crate) use codec::{
    IdentitySummary, ReceivedFrame, decode_identity_summary, decode_with_extensions,
    encode_hello_with_summary, encode_unknown_message, encode_with_extensions, encode_with_unknown_field,
};
#[doc(hidden)]
pub use codec::{decode_frame, decode_hello, encode, encode_hello};
pub(crate) use instances::{InstanceListVersion, InstanceSync};
pub use message::{Cause, FRAME_BYTES_MAX, MessageKind, StatusReport, VERSION, VERSION_OLDEST};
pub(crate) use message::{
    ClusterMergeReport, ClusterOrigin, DependencyRequest, DownRecords, Extensions, GROWN_BATCHES, IDENTITIES,
    INSTANCES, JOINS, NOTES, ORIGIN_MAX, OUTBOUND_ONLY, SiteDetails, SyncFlag, WritePrefix, epoch_features,
};
#[doc(hidden)]
pub use message::{Compare, Frame, Hello, MemberUpdate, Message, REQUIRED_FEATURES, update_bytes_max};
pub(crate) use patch::{PATCHED_BYTES_MAX, PatchDictionary};
pub(crate) use signal::Signal;
