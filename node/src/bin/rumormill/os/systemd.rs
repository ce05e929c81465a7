//! Status notifications for systemd units with `Type=notify`. They have no effect outside systemd.

/// Notifies systemd that the node is ready, so that dependent units can start.
pub(crate) fn notify_ready() {
    notify("READY=1\n");
}

/// Sets the text that `systemctl status` shows.
pub(crate) fn notify_status(text: &str) {
    notify(&format!("STATUS={text}\n"));
}

/// Notifies systemd that the node is shutting down.
pub(crate) fn notify_stopping() {
    notify("STOPPING=1\n");
}

#[cfg(unix)]
fn notify(message: &str) {
    #[cfg(target_os = "linux")]
    use std::os::linux::net::SocketAddrExt;
    use std::os::unix::net::{SocketAddr, UnixDatagram};

    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else { return };
    let address = SocketAddr::from_pathname(&socket);
    #[cfg(target_os = "linux")]
    let address =
        socket.as_encoded_bytes().strip_prefix(b"@").map_or(address, SocketAddr::from_abstract_name);
    let sent =
        address.and_then(|address| UnixDatagram::unbound()?.send_to_addr(message.as_bytes(), &address));
    if let Err(error) = sent {
        tracing::warn!(%error, "failed to send a status notification to systemd");
    }
}

#[cfg(not(unix))]
fn notify(_message: &str) {}
