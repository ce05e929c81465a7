//! Status notifications for systemd units with `Type=notify`. They have no effect outside systemd.

#[cfg(unix)]
use sd_notify::{NotifyState, notify};

/// Notifies systemd that the node is ready, so that dependent units can start.
pub(crate) fn notify_ready() {
    #[cfg(unix)]
    send_notification(NotifyState::Ready);
}

/// Sets the text that `systemctl status` shows.
#[cfg_attr(not(unix), expect(unused_variables, reason = "systemd exists only on Unix"))]
pub(crate) fn notify_status(text: &str) {
    #[cfg(unix)]
    send_notification(NotifyState::Status(text));
}

/// Notifies systemd that the node is shutting down.
pub(crate) fn notify_stopping() {
    #[cfg(unix)]
    send_notification(NotifyState::Stopping);
}

#[cfg(unix)]
fn send_notification(state: NotifyState<'_>) {
    if let Err(error) = notify(&[state]) {
        tracing::warn!(%error, "failed to send a status notification to systemd");
    }
}
