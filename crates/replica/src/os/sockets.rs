//! Socket options and limits, and a listener that releases its port.

use std::io;
use std::net::{Shutdown, SocketAddr};
use std::ops::Deref;
use tokio::net::{TcpListener, TcpSocket, TcpStream};

/// Maximum number of connections that wait until the node accepts them. A further client tries again only after a second, and on
/// Windows it is refused, which a peer takes as evidence of a crash.
const QUEUED_CONNECTIONS_MAX: u32 = 1_024;

/// A listener whose port is free as soon as it has been dropped.
///
/// Closing the socket is not enough. A child process that another thread is starting has a copy of every socket until it
/// has loaded its own program.
#[derive(Debug)]
pub struct ExclusiveListener {
    socket: TcpListener,
}

impl ExclusiveListener {
    /// Listens on the first of the addresses that can be bound, or returns the last error.
    pub fn bind(addresses: impl IntoIterator<Item = SocketAddr>) -> io::Result<Self> {
        let mut last_error = io::Error::new(io::ErrorKind::InvalidInput, "the host has no address");
        for address in addresses {
            match listen(address) {
                Ok(socket) => return Ok(Self { socket }),
                Err(error) => last_error = error,
            }
        }
        Err(last_error)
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

fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = new_socket(address)?;
    // A restarted node must not wait for its old connections to expire. On Windows, the option would share the port.
    socket.set_reuseaddr(cfg!(unix))?;
    socket.bind(address)?;
    socket.listen(QUEUED_CONNECTIONS_MAX)
}

/// Opens a connection. A limit on its segments applies to both directions, because the handshake announces it.
pub async fn connect(address: SocketAddr, segment_bytes_max: Option<u16>) -> io::Result<TcpStream> {
    let socket = new_socket(address)?;
    if let Some(bytes) = segment_bytes_max {
        limit_segments(&socket, bytes);
    }
    socket.connect(address).await
}

fn new_socket(address: SocketAddr) -> io::Result<TcpSocket> {
    if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }
}

#[cfg(unix)]
fn limit_segments(socket: &TcpSocket, bytes: u16) {
    // Some systems reject the option before the connection exists. The engine then reports the stall.
    let _ = socket2::SockRef::from(socket).set_tcp_mss(bytes.into());
}

#[cfg(not(unix))]
fn limit_segments(_socket: &TcpSocket, _bytes: u16) {}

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
