//! A UDP socket that replies from the address at which a query arrived.
//!
//! On a wildcard address, the system would otherwise choose the source address by route, and clients discard a reply
//! from an address that they did not query (RFC 2181, section 4.1).

use quinn_udp::{RecvMeta, Transmit, UdpSocketState};
use std::io::{self, IoSliceMut};
use std::net::{IpAddr, SocketAddr};
use std::slice::Chunks;
use tokio::io::Interest;
use tokio::net::UdpSocket;
use tracing::warn;

#[derive(Debug)]
pub(super) struct Socket {
    socket: UdpSocket,
    /// Reads and sets the local address of each datagram. Only a socket on a wildcard address needs it.
    wildcard_bind_state: Option<UdpSocketState>,
}

/// The two ends of an exchange.
#[derive(Clone, Copy)]
pub(super) struct DatagramAddresses {
    pub(super) client: SocketAddr,
    local_ip: Option<IpAddr>,
}

impl Socket {
    pub(super) async fn bind(address: SocketAddr) -> io::Result<Self> {
        let socket = UdpSocket::bind(address).await?;
        let wildcard = address.ip().is_unspecified().then(|| UdpSocketState::new((&socket).into()));
        let wildcard = wildcard.transpose().unwrap_or_else(|error| {
            warn!(%error, "DNS replies may come from the wrong address on this system; bind `dns` to one address");
            None
        });
        Ok(Self { socket, wildcard_bind_state: wildcard })
    }

    /// Receives datagrams from one client. The system may deliver several of them together.
    pub(super) async fn receive<'a>(
        &self,
        buffer: &'a mut [u8],
    ) -> io::Result<(Chunks<'a, u8>, DatagramAddresses)> {
        let Some(state) = &self.wildcard_bind_state else {
            let (length, client) = self.socket.recv_from(buffer).await?;
            return Ok((
                buffer[..length].chunks(length.max(1)),
                DatagramAddresses { client, local_ip: None },
            ));
        };
        let mut meta = [RecvMeta::default()];
        let receive = || state.recv((&self.socket).into(), &mut [IoSliceMut::new(buffer)], &mut meta);
        self.socket.async_io(Interest::READABLE, receive).await?;
        let [RecvMeta { addr, len, stride, dst_ip, .. }] = meta;
        Ok((buffer[..len].chunks(stride.max(1)), DatagramAddresses { client: addr, local_ip: dst_ip }))
    }

    pub(super) async fn send(&self, contents: &[u8], route: DatagramAddresses) -> io::Result<()> {
        let Some(state) = &self.wildcard_bind_state else {
            return self.socket.send_to(contents, route.client).await.map(drop);
        };
        let datagram = Transmit {
            destination: route.client,
            src_ip: route.local_ip,
            contents,
            ecn: None,
            segment_size: None,
        };
        self.socket.async_io(Interest::WRITABLE, || state.try_send((&self.socket).into(), &datagram)).await
    }
}
