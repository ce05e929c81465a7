//! The name of a node that has no configured name.

use xxhash_rust::xxh3::xxh3_64;

/// Returns a node name made of the host name and the port.
pub fn default_name(port: u16) -> String {
    name_from_host_and_port(&gethostname::gethostname().to_string_lossy(), port)
}

/// Shortens a long host name to its end, which usually distinguishes machines, and a hash of the whole name.
fn name_from_host_and_port(host: &str, port: u16) -> String {
    const KEPT: usize = 38;
    let host: String =
        host.trim().chars().filter(|c| c.is_ascii_alphanumeric() || "-_.".contains(*c)).collect();
    match host.len() {
        0 => format!("node-{port}"),
        1..=48 => format!("{host}-{port}"),
        len => format!("{:08x}{}-{port}", xxh3_64(host.as_bytes()) as u32, &host[len - KEPT..]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::NodeId;

    #[test]
    fn long_host_names_give_distinct_node_names() {
        assert_eq!(name_from_host_and_port("alpha\n", 7700), "alpha-7700");
        assert_eq!(name_from_host_and_port("", 1), "node-1");
        let long = |cluster: &str, node: usize| {
            name_from_host_and_port(
                &format!("prod-eu-{cluster}-1-analytics-platform-gossip-rumormill-{node}"),
                65_535,
            )
        };
        let names = [long("central", 0), long("central", 1), long("west", 0)];
        assert!(names[1].ends_with("platform-gossip-rumormill-1-65535"), "{}", names[1]);
        assert_ne!(names[0], names[1]);
        assert_ne!(names[0], names[2]);
        names.iter().for_each(|name| drop(NodeId::new(name).expect("a valid name")));
    }
}
