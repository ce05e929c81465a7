//! The nodes and the faults of a simulated network.

use crate::net::address::gossip_address;
use crate::net::link::LinkEnd;
use futures_util::future::BoxFuture;
use rumormill_core::{Address, hash};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// Maximum number of nodes, which is the number of hosts in the range of their addresses.
pub(super) const NODES_MAX: usize = 254;

/// The default latency, and the smallest one, because it is the resolution of tokio's timers.
const LATENCY_MIN: Duration = Duration::from_millis(1);

/// The first retransmission timeout of TCP on Linux.
const RETRANSMIT_MIN: Duration = Duration::from_millis(200);

/// The timeout doubles up to this limit.
const RETRANSMIT_MAX: Duration = Duration::from_millis(3_200);

/// One start of one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Process {
    pub(super) node: usize,
    pub(super) start_count: u64,
}

#[derive(Clone)]
pub(super) struct Network(Arc<Mutex<NetworkState>>);

#[derive(Default)]
pub(super) struct NetworkState {
    pub(super) latency: Duration,
    /// The probability that a transmission is lost.
    pub(super) loss: f64,
    /// Each pair of nodes that cannot communicate, in both orders.
    pub(super) cut_pairs: BTreeSet<(usize, usize)>,
    /// The process of each node that has not crashed.
    pub(super) hosts: BTreeMap<usize, Host>,
    seed: u64,
    /// The number of transmissions from one node to another.
    transmission_counts: BTreeMap<(usize, usize), u64>,
}

#[derive(Clone)]
pub(super) struct Host {
    pub(super) process: Process,
    /// `None` if the node accepts no links.
    pub(super) listener: Option<Listener>,
}

/// Adds an incoming link from an address to a driver. The result is `None` if that driver has stopped.
pub(super) type Listener = Arc<dyn Fn(SocketAddr) -> BoxFuture<'static, Option<LinkEnd>> + Send + Sync>;

impl Network {
    pub(super) fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(NetworkState { seed, ..NetworkState::default() })))
    }

    pub(super) fn state(&self) -> MutexGuard<'_, NetworkState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn is_running(&self, process: Process) -> bool {
        self.state().hosts.get(&process.node).is_some_and(|host| host.process == process)
    }

    /// Waits until a packet arrives. A lost packet is sent again, as by TCP.
    pub(super) async fn transmit(&self, from: usize, to: usize, mut sent_at: Instant) {
        let mut retransmit_after = RETRANSMIT_MIN;
        loop {
            let latency = self.state().latency.max(LATENCY_MIN);
            sleep_until(sent_at + latency).await;
            if !self.state().loses_next_packet(from, to) {
                return;
            }
            sent_at = Instant::now().max(sent_at + retransmit_after);
            retransmit_after = RETRANSMIT_MAX.min(2 * retransmit_after);
        }
    }
}

impl NetworkState {
    fn loses_next_packet(&mut self, from: usize, to: usize) -> bool {
        if self.cut_pairs.contains(&(from, to)) {
            return true;
        }
        // Each direction has its own random sequence, so that its losses do not depend on other traffic.
        let count = self.transmission_counts.entry((from, to)).or_default();
        *count += 1;
        let draw = hash::part("loss", &[self.seed, from as u64, to as u64, *count]);
        (draw as f64) < self.loss * u64::MAX as f64
    }
}

/// Returns the address of a node. Its range is reserved for documentation (RFC 5737), so it belongs to no real host.
pub(super) fn socket_address(node: usize) -> SocketAddr {
    SocketAddr::new(Ipv4Addr::new(192, 0, 2, node as u8 + 1).into(), 7700)
}

/// Returns the node whose address this is.
pub(super) fn node_at(address: &Address) -> Option<usize> {
    let host: Ipv4Addr = address.host().parse().ok()?;
    let node = usize::from(host.octets()[3].checked_sub(1)?);
    (node < NODES_MAX && gossip_address(socket_address(node)) == *address).then_some(node)
}
