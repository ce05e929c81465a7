//! The shell commands that the dashboard suggests. Addresses come from links and cluster names come from
//! servers, so every argument is quoted.

use super::failure::Challenge;
use crate::address::NodeAddress;
use rumormill_api::shell::shell_word;

/// The cluster name that the CLI assumes.
const DEFAULT_CLUSTER: &str = "rumormill";

/// Returns the command that prints an access token.
pub fn token(challenge: &Challenge) -> String {
    format!("rumormill token --role admin --for 12h{}", cluster_flag(challenge))
}

/// Returns the command that prints a dashboard link. Returns `None` behind a TLS proxy, through which the CLI
/// cannot prove that it has the cluster key.
pub fn link(address: &NodeAddress, challenge: &Challenge) -> Option<String> {
    let url = shell_word(address.page_url().trim_end_matches('/'));
    (!address.is_secure())
        .then(|| format!("rumormill dashboard --no-open --url {url}{}", cluster_flag(challenge)))
}

/// Returns the command that starts a node without a cluster key at `address`, and allows `origin` to use it.
pub fn allow_origin(address: &NodeAddress, origin: &str) -> String {
    let listen = address.listen_address().map(|listen| format!(" --listen {}", shell_word(&listen)));
    format!("rumormill run{} --insecure --origins {}", listen.unwrap_or_default(), shell_word(origin))
}

fn cluster_flag(challenge: &Challenge) -> String {
    let cluster = challenge.cluster.as_deref().filter(|cluster| *cluster != DEFAULT_CLUSTER);
    cluster.map(|cluster| format!(" --cluster={}", shell_word(cluster))).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::address::PageOrigin;

    #[test]
    fn arguments_are_quoted() {
        let address = NodeAddress::parse("[::1]:7700", PageOrigin::Plain).expect("a valid address");
        let challenge = Challenge { cluster: Some("a'; $(b)\n".to_owned()), ..Challenge::default() };
        let expected = r"rumormill dashboard --no-open --url 'http://[::1]:7700' --cluster='a'\''; $(b)'";
        assert_eq!(link(&address, &challenge).as_deref(), Some(expected));
        assert_eq!(token(&Challenge::default()), "rumormill token --role admin --for 12h");
    }
}
