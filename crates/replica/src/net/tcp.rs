//! Connects to a host that has several addresses, some of which may be unreachable (RFC 8305).

use crate::os::sockets;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::sleep;

/// Time after which the next address is tried while earlier attempts continue. The RFC recommends this value.
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// Returns the first connection that succeeds, or the last error.
pub async fn connect(addresses: &[SocketAddr], segment_bytes_max: Option<u16>) -> io::Result<TcpStream> {
    race(addresses, |address| sockets::connect(address, segment_bytes_max)).await
}

async fn race<T, F>(addresses: &[SocketAddr], connect: impl Fn(SocketAddr) -> F) -> io::Result<T>
where
    F: Future<Output = io::Result<T>>,
{
    let mut waiting = alternate_families(addresses).into_iter();
    let mut attempts = FuturesUnordered::new();
    let mut last_error = io::Error::new(io::ErrorKind::InvalidInput, "the host has no address");
    loop {
        attempts.extend(waiting.next().map(&connect));
        tokio::select! {
            attempt = attempts.next() => match attempt {
                Some(Ok(stream)) => return Ok(stream),
                Some(Err(error)) => last_error = error,
                None => return Err(last_error),
            },
            () = sleep(ATTEMPT_DELAY), if waiting.len() > 0 => {}
        }
    }
}

/// Interleaves IPv6 and IPv4 addresses, and otherwise keeps the resolver's order.
fn alternate_families(addresses: &[SocketAddr]) -> Vec<SocketAddr> {
    let prefers_ipv6 = addresses.first().is_some_and(SocketAddr::is_ipv6);
    let mut others = addresses.iter().filter(|address| address.is_ipv6() != prefers_ipv6);
    let mut ordered = Vec::new();
    for preferred in addresses.iter().filter(|address| address.is_ipv6() == prefers_ipv6) {
        ordered.push(*preferred);
        ordered.extend(others.next());
    }
    ordered.extend(others);
    ordered
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::Instant;

    /// Port 1 connects, port 2 refuses, and port 3 does not respond.
    async fn time_race(addresses: &[&str]) -> (io::Result<SocketAddr>, Duration) {
        let addresses: Vec<SocketAddr> =
            addresses.iter().map(|text| text.parse().expect("an address")).collect();
        let started = Instant::now();
        let result = race(&addresses, async |address| match address.port() {
            1 => Ok(address),
            2 => Err(io::ErrorKind::ConnectionRefused.into()),
            _ => std::future::pending().await,
        });
        (result.await, started.elapsed())
    }

    #[tokio::test(start_paused = true)]
    async fn silent_family_costs_one_delay_and_a_refusal_none() {
        let (connected, elapsed) = time_race(&["[::1]:3", "[::2]:3", "192.0.2.1:1"]).await;
        assert!(connected.expect("the last address connects").is_ipv4());
        assert_eq!(elapsed, ATTEMPT_DELAY);

        let (connected, elapsed) = time_race(&["192.0.2.1:2", "192.0.2.2:1"]).await;
        assert!(connected.is_ok());
        assert_eq!(elapsed, Duration::ZERO);

        let (refused, _) = time_race(&["192.0.2.1:2", "[::1]:2"]).await;
        assert_eq!(refused.expect_err("all refuse").kind(), io::ErrorKind::ConnectionRefused);
    }
}
