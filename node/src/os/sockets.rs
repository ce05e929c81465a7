//! Socket options and limits, and a listener that releases its port.

use std::net::Shutdown;
use std::ops::Deref;
use tokio::net::{TcpListener, TcpStream};

/// A datagram size that fits in the MTU of Linux's loopback interface, or in the default limit of other systems.
#[cfg(feature = "dns")]
pub(crate) const LOOPBACK_DATAGRAM_BYTES_MAX: u16 = if cfg!(target_os = "linux") { 65_000 } else { 8_192 };

/// A listener whose port is free as soon as it has been dropped.
///
/// Closing the socket is not enough. A child process that another thread is starting has a copy of every socket until it
/// has loaded its own program.
#[derive(Debug)]
pub(crate) struct ExclusiveListener {
    socket: TcpListener,
}

impl ExclusiveListener {
    /// Wraps a socket that is not intentionally shared with another process.
    pub(crate) fn new(socket: TcpListener) -> Self {
        Self { socket }
    }
}

impl Deref for ExclusiveListener {
    type Target = TcpListener;

    fn deref(&self) -> &TcpListener {
        &self.socket
    }
}

impl Drop for ExclusiveListener {
    fn drop(&mut self) {
        // On Linux, this stops all copies from listening. Other systems reject the call for a listener.
        let _ = socket2::SockRef::from(&self.socket).shutdown(Shutdown::Both);
    }
}

/// Lets a burst of connections wait until the node accepts them. By default the kernel queues 128, and each further client
/// tries again only after a second.
pub(crate) fn lengthen_accept_queue(listener: &TcpListener) {
    const QUEUED_CONNECTIONS_MAX: i32 = 1_024;
    // A system that cannot change the length keeps its default, and the listener works with it.
    let _ = socket2::SockRef::from(listener).listen(QUEUED_CONNECTIONS_MAX);
}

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
