//! Finds free ports on loopback. A test that restarts a server, or relies on a closed port, must use these instead of port 0.

use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicU32, Ordering};
use tokio::net::TcpSocket;

/// The ports are below the ephemeral range (from 32768 on Linux and 49152 elsewhere), where an outgoing connection
/// could take one at any time.
const FIRST_PORT: u32 = 12_000;
const PORT_COUNT: u32 = 20_000;

/// Minimum distance between two results. It leaves room for a demo that adds nodes.
const SPACING: u16 = 32;

/// Returns the first of `count` consecutive free ports. Concurrent callers in one process get different ports.
///
/// # Panics
/// Panics if there are no such ports.
pub fn consecutive_ports(count: u16) -> u16 {
    static NEXT_OFFSET: AtomicU32 = AtomicU32::new(0);
    // Concurrent processes start at different ports.
    let process_offset = std::process::id().wrapping_mul(97) % PORT_COUNT;
    let step = u32::from(count.max(SPACING));
    for _ in 0..PORT_COUNT / step {
        let offset = (process_offset + NEXT_OFFSET.fetch_add(step, Ordering::Relaxed)) % PORT_COUNT;
        let first = u16::try_from(FIRST_PORT + offset).expect("the range contains only valid ports");
        if offset + step <= PORT_COUNT && (first..first + count).all(is_free) {
            return first;
        }
    }
    panic!("failed to find {count} consecutive free ports");
}

/// Returns the loopback address with this port, as `host:port`.
pub fn loopback(port: u16) -> String {
    format!("127.0.0.1:{port}")
}

/// Binds the port without listening. A child process that another thread is starting would keep a listener open for a moment.
fn is_free(port: u16) -> bool {
    let socket = TcpSocket::new_v4().expect("create a socket");
    // On Windows, this option would allow a port that is in use.
    socket.set_reuseaddr(cfg!(unix)).expect("set a socket option");
    socket.bind((Ipv4Addr::LOCALHOST, port).into()).is_ok()
}
