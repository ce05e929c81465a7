//! What systemd is told of a node that it runs (`Type=notify`). Elsewhere nothing happens.

#[cfg(unix)]
use sd_notify::{NotifyState, notify};

/// Services that need the node may start.
pub(crate) fn is_ready() {
    #[cfg(unix)]
    tell(NotifyState::Ready);
}

/// The node leaves its cluster.
pub(crate) fn stops() {
    #[cfg(unix)]
    tell(NotifyState::Stopping);
}

#[cfg(unix)]
fn tell(state: NotifyState<'_>) {
    if let Err(error) = notify(&[state]) {
        tracing::warn!(%error, "systemd cannot be told how the node does");
    }
}
