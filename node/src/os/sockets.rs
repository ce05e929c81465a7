//! Socket options and limits.

use tokio::net::TcpStream;

/// A datagram size that fits in the MTU of Linux's loopback interface, or in the default limit of other systems.
#[cfg(feature = "dns")]
pub(crate) const LOOPBACK_DATAGRAM_BYTES_MAX: u16 = if cfg!(target_os = "linux") { 65_000 } else { 8_192 };

/// Limits the data that the kernel queues for a client that does not read. By default it queues several megabytes, which
/// count towards a container's memory. Data in flight is not limited, so fast connections keep their throughput.
#[cfg(target_os = "linux")]
pub(crate) fn limit_send_queue(stream: &TcpStream) {
    const QUEUED_BYTES_MAX: u32 = 64 * 1_024;
    // Some sandboxes lack the option, and the connection works without it.
    let _ = socket2::SockRef::from(stream).set_tcp_notsent_lowat(QUEUED_BYTES_MAX);
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn limit_send_queue(_stream: &TcpStream) {}
