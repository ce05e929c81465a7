//! Connections to other nodes: addresses, name resolution, proxies, tunnels and gossip links.

pub mod address;
pub mod user_agent;
pub mod resolver;
pub mod progress;
pub mod tcp;
pub mod proxy;
pub mod tunnel;
pub mod connector;
pub mod link;
pub mod faults;
