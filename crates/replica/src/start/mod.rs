//! The rules with which every kind of node starts: its name, its port, its key and its seeds.

pub mod discovery;
pub mod location;
pub mod name;
pub mod process_key;

/// The default cluster name.
pub const DEFAULT_CLUSTER: &str = "rumormill";

/// The default name of the tag that holds a node's zone.
pub const DEFAULT_ZONE_TAG: &str = "zone";

/// The default listen address, which is reachable only from this machine.
pub const DEFAULT_LISTEN: &str = "127.0.0.1:7700";
