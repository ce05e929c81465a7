//! The limits of UDP.

/// A datagram size that fits in the MTU of Linux's loopback interface, or in the default limit of other systems.
pub(crate) const LOOPBACK_DATAGRAM_BYTES_MAX: u16 = if cfg!(target_os = "linux") { 65_000 } else { 8_192 };
