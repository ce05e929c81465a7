//! The inputs that a driver passes to the engine, and the outputs that it performs.

use super::event::Event;
use super::notice::Notice;
use crate::id::{Address, LinkId, NodeId};
use crate::wire::{CloseReason, Codec};
use alloc::borrow::Cow;
use bytes::Bytes;

/// An event that the driver passes to [`Engine::handle`](crate::Engine::handle).
///
/// # The transport's contract
///
/// A link behaves like a WebSocket, or like a TCP connection whose frames have a length prefix. The driver must:
///
/// | Rule | Otherwise |
/// |---|---|
/// | Give each accepted link its own [`LinkId::Accepted`], from a counter. The dialling node's number is not unique. | The engine closes the link, and reports [`Notice::LinkIdReused`]. |
/// | Report the result of each [`Output::Dial`], and fail a dial that takes more than a few seconds. | The engine has no timeout for dials, so it never dials that peer again. |
/// | Pass [`LinkUp`](Self::LinkUp) before a link's first frame, and report each link that breaks. | The link is closed or remains unusable. |
/// | Deliver a link's frames whole, once and in order. A frame can have [8 MiB](crate::wire::FRAME_BYTES_MAX). | A lost or overtaken handshake closes the link, possibly as a wrong protocol version, and so does a repeated one. Dropping all large frames prevents repair. |
/// | Pass [`Sent`](Self::Sent) once for each [`Output::Send`]. | The engine stops sending on the link, and healthy members are marked as down. |
/// | Pass [`Timeout`](Self::Timeout) at the deadline, and call [`poll`](crate::Engine::poll) after every input. | Rounds, probes and deferred messages stop. |
///
/// If a frame cannot be delivered, report the link as down. Anti-entropy repairs an occasional silent loss after the handshake,
/// but [`Strategy::Tree`](crate::Strategy::Tree) has no anti-entropy.
#[non_exhaustive]
#[derive(Debug, Clone)]
pub enum Input {
    /// A dialled or accepted link is ready to carry frames.
    LinkUp {
        /// The link.
        link: LinkId,
        /// The negotiated codec.
        codec: Codec,
    },
    /// A browser client has connected. It may submit only its own writes and its own member record, which
    /// must have no address.
    #[doc(alias = "browser client")]
    GuestUp {
        /// The accepted link.
        link: LinkId,
        /// The negotiated codec.
        codec: Codec,
        /// The client's name, which the driver has authenticated.
        name: NodeId,
    },
    /// A link broke, or a dial failed. Not needed for links that the engine closed.
    LinkDown {
        /// The link.
        link: LinkId,
        /// A human-readable reason.
        reason: Cow<'static, str>,
    },
    /// The peer closed a link with a close code.
    LinkClosed {
        /// The link.
        link: LinkId,
        /// The peer's close code and reason.
        refusal: CloseReason,
    },
    /// A frame was received.
    Received {
        /// The link.
        link: LinkId,
        /// The frame.
        frame: Bytes,
    },
    /// The peer violated the transport protocol, so nothing more can be read from the link.
    Invalid {
        /// The link.
        link: LinkId,
        /// The close code and reason to send to the peer.
        refusal: CloseReason,
    },
    /// The oldest pending frame from [`Output::Send`] has been written. The engine uses this for
    /// backpressure.
    Sent {
        /// The link.
        link: LinkId,
    },
    /// The time returned by [`Engine::deadline`](crate::Engine::deadline) has been reached.
    Timeout,
    /// Like [`LinkDown`](Self::LinkDown), for a driver that knows the kind of failure. Refused connections
    /// let the engine detect a dead member sooner.
    LinkFailed {
        /// The link.
        link: LinkId,
        /// The kind of failure.
        failure: LinkFailure,
        /// A human-readable reason.
        reason: Cow<'static, str>,
    },
}

/// The way in which a link or a dial failed.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkFailure {
    /// The host refused the connection because no process is listening.
    Refused,
    /// The peer reset the connection.
    Reset,
    /// The connection was closed without a close code.
    Closed,
    /// The attempt timed out.
    NoAnswer,
    /// The host or network is unreachable.
    NoRoute,
    /// The host accepted the connection, but a later handshake, such as that of TLS, timed out. Its packets may be too large.
    HandshakeStalled,
}

/// An action that the driver must perform, returned by [`Engine::poll`](crate::Engine::poll).
///
/// Later versions may add variants, which a driver can ignore.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq)]
pub enum Output {
    /// Open a link, and report the result as [`Input::LinkUp`], [`Input::LinkFailed`] or [`Input::LinkDown`].
    Dial {
        /// The ID of the new link.
        link: LinkId,
        /// The address to connect to.
        address: Address,
    },
    /// Write a frame, and then report [`Input::Sent`].
    Send {
        /// The link.
        link: LinkId,
        /// The frame.
        frame: Bytes,
    },
    /// Write the pending frames, and then close the link. The engine has already removed it.
    Close {
        /// The link.
        link: LinkId,
        /// The WebSocket close code and reason.
        refusal: CloseReason,
    },
    /// Deliver an event to the application.
    Event(Event),
    /// Handle a result or a problem. A driver that has no other use for a notice should log it.
    Notice(Notice),
}
