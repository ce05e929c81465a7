//! `rumormill demo --room`: opens a listener through which phones join the demo as browser clients, and
//! prints its QR code and a security notice.

use super::cluster::DemoCluster;
use crate::support::exit::ExitError;
use anstyle::{Ansi256Color, Style};
use anyhow::Context;
use qrcode::render::unicode::Dense1x2;
use qrcode::{Color, EcLevel, QrCode};
use rumormill_api::room::Invitation;
use rumormill_node::http::Room;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use tokio::net::TcpListener;

/// White on black, independent of the terminal's colour scheme.
const CODE_STYLE: Style =
    Ansi256Color(231).on_default().bg_color(Some(anstyle::Color::Ansi256(Ansi256Color(16))));

/// Opens the listener at `address`. The default is this machine's network address and the port after the last
/// node's.
pub(crate) async fn open_listener(
    address: Option<SocketAddr>,
    cluster: &DemoCluster,
) -> anyhow::Result<Room> {
    let next_port = cluster.specs.last().map_or(0, |last| last.listen.port().wrapping_add(1));
    let address = address.or_else(|| Some(SocketAddr::new(default_route_ip()?, next_port)));
    let Some(address) = address.filter(|address| !address.ip().is_unspecified()) else {
        return Err(ExitError::usage(format!(
            "cannot determine an address that phones can reach; specify one, such as --room 192.168.1.20:{next_port}"
        )));
    };
    let listener = TcpListener::bind(address).await.with_context(|| {
        format!("failed to listen on {address} (use --room ADDRESS to choose another address)")
    })?;
    let address = listener.local_addr()?;
    let room = Room::open(listener, &cluster.nodes).await?;
    let link = format!("http://{address}/#room={}", room.token());
    let code = QrCode::with_error_correction_level(&link, EcLevel::L)?;
    println!();
    for line in code.render().dark_color(Dense1x2::Light).light_color(Dense1x2::Dark).build().lines() {
        anstream::println!("{CODE_STYLE}{line}{CODE_STYLE:#}");
    }
    println!(
        "\nRoom: {link}\n\
         {address} is open to the network without TLS until the demo stops. Anyone who has or intercepts\n\
         the link can join and read and write this demo's keys. The API and the dashboard are not exposed."
    );
    let is_dark: Vec<bool> = code.to_colors().into_iter().map(|color| color == Color::Dark).collect();
    let invitation = Invitation { link, code: is_dark.chunks(code.width()).map(<[bool]>::to_vec).collect() };
    let controls = cluster.controls.as_ref().expect("a demo in one process has controls");
    controls.invitation.set(invitation).expect("a demo opens one room");
    Ok(room)
}

/// Returns the local address of the default route. Connecting a UDP socket sends no packets.
fn default_route_ip() -> Option<IpAddr> {
    let socket = UdpSocket::bind("0.0.0.0:0").ok()?;
    // This address is reserved for documentation (RFC 5737).
    socket.connect("192.0.2.1:9").ok()?;
    Some(socket.local_addr().ok()?.ip())
}
