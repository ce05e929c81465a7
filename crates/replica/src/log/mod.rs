//! Formats the node's log messages.
//!
//! `info` covers what operators need, such as members joining and leaving, and `debug` covers every message
//! exchange. A recurring problem is logged once as a warning and then at `debug`.

pub(crate) mod floods;

use rumormill_core::engine::{Due, Notice, SyncState};
use rumormill_core::wire::CloseReason;
use rumormill_core::{Address, CloseCode, Engine, Event, Health, LinkId, NodeId, State};
use std::collections::HashMap;
use std::fmt;
use std::net::IpAddr;
use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tracing::{debug, error, info, warn};
use xxhash_rust::xxh3::xxh3_64;

/// Minimum interval between repetitions of a warning. An hourly reminder shows that the problem persists.
const REPEAT_AFTER: Duration = Duration::from_secs(3_600);

/// Maximum number of remembered warnings. When it is reached, all are forgotten.
const WARNINGS_MAX: usize = 1_024;

/// How long a join address may be unreachable before a warning is logged. Nodes that start together, for
/// example after a power failure, normally connect within seconds.
const UNREACHABLE_WARNING_AFTER: Duration = Duration::from_secs(10);

/// When each recurring problem began and when it was last logged. This is global, because a process has one log.
static WARNINGS: LazyLock<Mutex<HashMap<String, RepeatedWarning>>> = LazyLock::new(Mutex::default);

#[derive(Debug, Clone, Copy)]
struct RepeatedWarning {
    first_seen_at: Instant,
    logged_at: Option<Instant>,
}

/// Logs an engine notice.
pub fn engine_notice(node: &NodeId, notice: &Notice) {
    match notice {
        Notice::Sync(SyncState::Incomplete) => warn!(target: TARGET, %node,
            "the first sync has stalled and data is missing; the node serves only the keys that it has, and keeps trying; \
             do not restart other nodes until it is synced, or run `rumormill accept-loss` if the data is \
             permanently lost"
        ),
        Notice::Sync(state) => info!(target: TARGET, %node, %state, "sync state changed"),
        Notice::ClustersMerged { via, peer, .. } => warn!(target: TARGET, %node, %via, %peer,
            "two clusters that both had data are being merged, and keys that exist in both may be overwritten; \
             if this is unintended, check the join addresses of `via` and `peer`, and restore from a backup"
        ),
        Notice::HubsChanged { hubs, .. } if hubs.is_empty() => {
            warn!(target: TARGET, %node, "this outbound-only node has no hub; it keeps its writes until it reaches one"
            )
        }
        Notice::HubsChanged { hubs, .. } => {
            let names: Vec<&str> = hubs.iter().map(NodeId::as_str).collect();
            info!(target: TARGET, %node, hubs = names.join(","), "this node's hubs changed");
        }
        Notice::HubFull { hub, reason, .. }
            if is_warning_due("full hub", format_args!("{node} {hub}"), Duration::ZERO) =>
        {
            warn!(target: TARGET, %node, %hub, reason, "a member has no room for this node; raise outbound_peers_max there, or add a hub"
            )
        }
        Notice::OutboundPeerRejected { peer, .. }
            if is_warning_due("rejected peer", node, Duration::ZERO) =>
        {
            warn!(target: TARGET, %node, %peer, "rejected an outbound-only node because this hub is full; raise outbound_peers_max, or add a hub"
            )
        }
        Notice::Undiallable { member, address, .. }
            if is_warning_due("undiallable", node, Duration::ZERO) =>
        {
            warn!(target: TARGET, %node, %member, %address,
                "a member is alive but cannot be dialled, so writes take longer to reach it; if it is behind NAT, run it \
                 with --outbound-only, and otherwise check its --advertise address and the firewall"
            )
        }
        Notice::MessageNotSent { peer, reason, .. } if is_warning_due("not sent", node, Duration::ZERO) => {
            warn!(target: TARGET, %node, %peer, reason, "failed to send a message");
        }
        Notice::StatesDiverged { peer, reason, .. } if is_warning_due("diverged", node, Duration::ZERO) => {
            warn!(target: TARGET, %node, %peer, %reason, "this node's data stays different from a peer's");
        }
        _ => debug!(target: TARGET, %node, ?notice, "engine notice"),
    }
}

/// Returns `true` if the problem has persisted for `lasts` and has not been logged recently.
pub fn is_warning_due(what: &str, of: impl fmt::Display, lasts: Duration) -> bool {
    let mut troubles = WARNINGS.lock().unwrap_or_else(PoisonError::into_inner);
    if troubles.len() >= WARNINGS_MAX {
        troubles.clear();
    }
    let new = RepeatedWarning { first_seen_at: Instant::now(), logged_at: None };
    let trouble = troubles.entry(format!("{what}: {of}")).or_insert(new);
    let was_said = trouble.logged_at.is_some_and(|at| at.elapsed() < REPEAT_AFTER);
    let is_new = !was_said && trouble.first_seen_at.elapsed() >= lasts;
    if is_new {
        trouble.logged_at = Some(Instant::now());
    }
    is_new
}

/// Logs a warning, or a debug message if the same warning was logged recently.
#[doc(hidden)]
#[macro_export]
macro_rules! __warn_once {
    ($what:literal, $of:expr, $($message:tt)*) => {
        $crate::log::warn_once!(after std::time::Duration::ZERO, $what, $of, $($message)*)
    };
    (after $delay:expr, $what:literal, $of:expr, $($message:tt)*) => {
        if $crate::log::is_warning_due($what, $of, $delay) {
            tracing::warn!(target: $crate::log::TARGET, $($message)*);
        } else {
            tracing::debug!(target: $crate::log::TARGET, $($message)*);
        }
    };
}
pub use __warn_once as warn_once;

/// The `tracing` target of this package's messages. The documented filter `rumormill_node=debug` must select them.
pub const TARGET: &str = "rumormill_node::net";

/// Returns `true` if the log's filter shows each message, for which the engine must trace them.
pub fn shows_messages() -> bool {
    tracing::enabled!(target: TARGET, tracing::Level::DEBUG)
}

/// Logs a step of the system clock.
pub(crate) fn clock_stepped(node: &NodeId, by_us: i64) {
    let by_s = by_us / 1_000_000;
    if by_s == 0 {
        debug!(target: TARGET, %node, by_us, "the system clock was changed");
    } else {
        warn!(target: TARGET, %node, by_s, "the system clock was changed; new writes use the new time");
    }
}

/// Logs that the same engine timer keeps firing without progress.
pub(crate) fn timer_stuck(node: &NodeId, due: Due) {
    error!(target: TARGET, %node, ?due, "a timer keeps firing without progress, which is a bug; restart the node and report this message");
}

/// Logs a link that this node closed.
pub fn link_closed(node: &NodeId, link: LinkId, remote: &str, CloseReason { code, reason }: &CloseReason) {
    match code {
        code if is_routine_close(*code) => {
            debug!(target: TARGET, %node, remote, %code, %reason, "closed a link")
        }
        CloseCode::Myself if matches!(link, LinkId::Dialed(_)) => {
            info!(target: TARGET, %node, remote, "ignoring a join address that leads to this node itself");
        }
        CloseCode::Myself => {}
        _ => warn_once!(
            "refused",
            format_args!("{node} {code} {reason}"),
            %node, remote, %code, number = code.number(), %reason, "rejected a connection"
        ),
    }
}

/// Logs a link that the peer closed.
pub(crate) fn closed_by_peer(node: &NodeId, remote: &str, CloseReason { code, reason }: &CloseReason) {
    if is_routine_close(*code) || *code == CloseCode::Myself {
        debug!(target: TARGET, %node, remote, %code, %reason, "the peer closed a link");
    } else {
        // Each incoming link has another port.
        let source = remote
            .parse::<std::net::SocketAddr>()
            .map_or_else(|_| remote.to_owned(), |socket| socket.ip().to_string());
        warn_once!(
            "was refused",
            format_args!("{node} {source} {code}"),
            %node, remote, %code, number = code.number(), %reason, "the peer rejected the connection"
        );
    }
}

/// Logs a link that broke or could not be established. Only a join address or a rejection causes a warning.
pub(crate) fn link_lost<S: State>(engine: &Engine<S>, remote: &str, reason: &str, is_refused: bool) {
    let is_member = |remote: &str| {
        let members = engine.members().iter().chain(engine.purged_members());
        let mut addresses = members.filter_map(|member| member.address.as_ref());
        addresses.any(|address| address.as_str() == remote)
    };
    let node = engine.id();
    if remote.starts_with("ws") && !is_member(remote) {
        warn_once!(
            after if is_refused { Duration::ZERO } else { UNREACHABLE_WARNING_AFTER },
            "cannot join",
            format_args!("{node} {remote} {}", if is_refused { reason } else { "" }),
            %node, address = remote, reason, "failed to join; retrying in the background"
        );
    } else if is_refused {
        warn_once!(
            "rejected by member",
            format_args!("{node} {reason}"),
            %node, address = remote, reason, "a member rejected the connection; retrying in the background"
        );
    } else {
        debug!(target: TARGET, %node, remote, reason, "lost a link");
    }
}

/// Logs a client that has none of the cluster keys. `forwarded_for` is its address according to a proxy.
pub(crate) fn key_rejected(node: &NodeId, remote: Option<IpAddr>, forwarded_for: Option<IpAddr>) {
    let group = warning_group(remote, forwarded_for);
    let node = node.as_str();
    let remote = remote.map(tracing::field::display);
    let forwarded_for = forwarded_for.map(tracing::field::display);
    warn_once!(
        "rejected key",
        format_args!("{node} {group}"),
        node,
        remote,
        forwarded_for,
        "rejected a request: no key matched; check the client's key file and cluster name"
    );
}

pub fn leaf_key_rejected(node: &NodeId, remote: Option<IpAddr>, forwarded_for: Option<IpAddr>) {
    let group = warning_group(remote, forwarded_for);
    let remote = remote.map(tracing::field::display);
    let forwarded_for = forwarded_for.map(tracing::field::display);
    warn_once!(
        "rejected leaf key",
        format_args!("{node} {group}"),
        %node, remote, forwarded_for, "rejected a leaf: its credential does not match; check this hub's fleet key and cluster name"
    );
}

/// Clients share a few warnings, so that many addresses cannot flood the log.
fn warning_group(remote: Option<IpAddr>, forwarded_for: Option<IpAddr>) -> u64 {
    const WARNINGS_PER_HOUR: u64 = 64;
    xxh3_64(format!("{remote:?} {forwarded_for:?}").as_bytes()) % WARNINGS_PER_HOUR
}

/// Logs an engine event.
pub fn engine_event(node: &NodeId, event: &Event) {
    match event {
        Event::Member { id, status, was, incarnation } if id == node => {
            let was = was.map(|was| was.as_str());
            info!(target: TARGET, %node, %status, was, incarnation = incarnation.0, "this node's status changed");
        }
        Event::Member { id, status, was: None, .. } => {
            info!(target: TARGET, %node, member = %id, %status, "discovered a member")
        }
        Event::Member { id, status, was: Some(was), .. } if status == was => {
            info!(target: TARGET, %node, member = %id, %status, %was, "a member's record changed");
        }
        Event::Member { id, status, was: Some(was), .. } => {
            info!(target: TARGET, %node, member = %id, %status, %was, "a member's status changed");
        }
        Event::LinkUp { peer, dialed } => {
            debug!(target: TARGET, %node, %peer, dialed, "linked")
        }
        Event::Sent { to, kind, bytes, writes, cause, number } => {
            let to = to.as_ref().map(NodeId::as_str);
            debug!(target: TARGET, %node, to, number, %kind, bytes, writes, because = cause.as_str(), "sent");
        }
        Event::Received { from, kind, bytes, news, number } => {
            debug!(target: TARGET, %node, %from, number, %kind, bytes, news, "received");
        }
        Event::ClockAhead { from, writes } => {
            warn_once!(
                "clock",
                format_args!("{node} {from}"),
                %node, %from, writes, "received writes with timestamps from the future; check the clocks of all nodes"
            );
        }
        Event::Throttled { to, purpose } => {
            debug!(target: TARGET, %node, %to, ?purpose, "the rate limiter deferred a message");
        }
        Event::NameTaken { address, kept: true, .. } => {
            let other = address.as_ref().map(Address::as_str);
            warn!(target: TARGET, %node, other, "rejected another node that uses this node's name; start it with another --name");
        }
        Event::NameTaken { address, kept: false, .. } => {
            let other = address.as_ref().map(Address::as_str);
            error!(target: TARGET, %node, other, "stopping because another node has this name; start this node with another --name");
        }
        Event::Service { node: whose, name, health, reason } => {
            let health = health.map_or("withdrawn", Health::as_str);
            info!(target: TARGET, %node, service = %name, of = %whose, health, %reason, "service");
        }
        Event::Changed { key, kind, from } => {
            debug!(target: TARGET, %node, %key, %kind, from = from.as_ref().map(NodeId::as_str), "changed");
        }
        Event::Stopped => info!(target: TARGET, %node, "left the cluster"),
        // Closed links are logged separately, with details from the transport.
        Event::Round { .. } | Event::LinkDown { .. } => {}
        _ => debug!(target: TARGET, %node, ?event, "engine event"),
    }
}

/// Returns `true` if links are closed with this code in normal operation.
fn is_routine_close(code: CloseCode) -> bool {
    matches!(
        code,
        CloseCode::Idle | CloseCode::GoingAway | CloseCode::Silent | CloseCode::Superseded | CloseCode::Busy
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recurring_warning_is_logged_once() {
        let is_new = |what, of| is_warning_due(what, of, Duration::ZERO);
        assert!(is_new("test", "a"));
        assert!(!is_new("test", "a"));
        assert!(is_new("test", "b"));
        assert!(is_new("another test", "a"));
        assert!(
            !is_warning_due("test", "c", Duration::from_millis(50)),
            "the problem has not lasted long enough"
        );
        std::thread::sleep(Duration::from_millis(50));
        assert!(is_warning_due("test", "c", Duration::from_millis(50)));
    }
}
