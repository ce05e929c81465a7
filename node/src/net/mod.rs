//! Connections to other nodes: addresses, name resolution, proxies, tunnels and gossip links.

pub mod address;
pub(crate) mod user_agent;
pub(crate) mod resolver;
pub(crate) mod progress;
pub(crate) mod tcp;
pub(crate) mod proxy;
pub(crate) mod tunnel;
pub(crate) mod connector;
pub(crate) mod link;
pub(crate) mod faults;
