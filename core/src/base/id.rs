//! Identifiers for nodes, node starts (generations and writer IDs), links and addresses.
//!
//! Names and addresses are validated when they are constructed.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::sync::Arc;
use core::cmp::Ordering;
use core::fmt;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use xxhash_rust::xxh3::xxh3_64;

/// Maximum length of a node name, in bytes. It is small enough for a thousand members to fit in one frame.
pub const NODE_ID_BYTES_MAX: usize = 64;

/// Maximum length of an address, in bytes.
pub const ADDRESS_BYTES_MAX: usize = 256;

/// The reason why a name or an address is invalid.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidName {
    /// The string is empty.
    #[error("is empty")]
    Empty,
    /// The string is longer than the given number of bytes.
    #[error("is longer than {0} bytes")]
    TooLong(usize),
    /// A node name contains a character other than `A-Z a-z 0-9 - _ .`.
    #[error("may only contain ASCII letters, digits, '-', '_' and '.'")]
    Character,
    /// An address does not start with `ws://` or `wss://`, or contains whitespace or a control character.
    #[error("must be a URL that starts with ws:// or wss://")]
    NotAWebSocketUrl,
}

/// The name of a node: 1 to 64 ASCII letters, digits, `-`, `_` or `.`.
///
/// Names are ordered bytewise, so all nodes sort a member list in the same way and derive the same broadcast
/// tree and ring from it.
#[derive(Clone)]
pub struct NodeId {
    name: Arc<str>,
    prefix: NamePrefix,
}

impl NodeId {
    /// Validates `name` and creates a node name from it.
    pub fn new(name: &str) -> Result<Self, InvalidName> {
        match name {
            "" => Err(InvalidName::Empty),
            _ if name.len() > NODE_ID_BYTES_MAX => Err(InvalidName::TooLong(NODE_ID_BYTES_MAX)),
            _ if !name.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_.".contains(&b)) => {
                Err(InvalidName::Character)
            }
            _ => Ok(Self { name: name.into(), prefix: NamePrefix::of(name) }),
        }
    }

    /// Returns the name as a string slice.
    pub fn as_str(&self) -> &str {
        &self.name
    }

    /// Returns a hash for tables in memory. It can differ between targets, so it must not influence any output.
    #[inline]
    pub(crate) fn table_hash(&self) -> u64 {
        if self.prefix.is_whole_name() { xxh3_64(&self.prefix.0) } else { xxh3_64(self.name.as_bytes()) }
    }
}

impl PartialEq for NodeId {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        self.prefix == other.prefix && (self.prefix.is_whole_name() || self.name == other.name)
    }
}

impl Eq for NodeId {}

impl PartialOrd for NodeId {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for NodeId {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        if self.prefix.is_whole_name() || self.prefix != other.prefix {
            return self.prefix.sort_key().cmp(&other.prefix.sort_key());
        }
        self.name.cmp(&other.name)
    }
}

impl Hash for NodeId {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.name.hash(state);
    }
}

/// Length of a [`NamePrefix`]. On 32-bit targets, code size and memory matter more than speed.
const PREFIX_BYTES: usize = if cfg!(target_pointer_width = "64") { 8 } else { 0 };

/// The start of a name, padded with zero bytes, which no name contains. The engine compares names in every lookup,
/// and the prefix decides many of those comparisons without a read from the heap.
#[derive(Clone, Copy, PartialEq, Eq)]
struct NamePrefix([u8; PREFIX_BYTES]);

impl NamePrefix {
    fn of(name: &str) -> Self {
        let mut prefix = [0; PREFIX_BYTES];
        for (slot, byte) in prefix.iter_mut().zip(name.bytes()) {
            *slot = byte;
        }
        Self(prefix)
    }

    #[inline]
    fn is_whole_name(self) -> bool {
        self.0.last() == Some(&0)
    }

    /// Returns a number that has the order of the bytes.
    #[inline]
    fn sort_key(self) -> u64 {
        self.0.first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes))
    }
}

/// The `ws://` or `wss://` URL at which a node can be dialled.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address(Arc<str>);

impl Address {
    /// Validates `url` and creates an address from it. The host is not resolved or contacted.
    pub fn new(url: &str) -> Result<Self, InvalidName> {
        match url {
            "" => Err(InvalidName::Empty),
            _ if url.len() > ADDRESS_BYTES_MAX => Err(InvalidName::TooLong(ADDRESS_BYTES_MAX)),
            _ if !(url.starts_with("ws://") || url.starts_with("wss://"))
                || url.bytes().any(|b| b.is_ascii_whitespace() || b.is_ascii_control()) =>
            {
                Err(InvalidName::NotAWebSocketUrl)
            }
            _ => Ok(Self(url.into())),
        }
    }

    /// Returns the URL as a string slice.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the URL without the IP address to which its name has been resolved.
    pub(crate) fn url(&self) -> &str {
        self.0.split_once('#').map_or(&self.0, |(url, _)| url)
    }

    /// Returns the address whose name has been resolved to this one, if the result is a loopback address.
    pub(crate) fn name_on_loopback(&self) -> Option<&str> {
        let (url, number) = self.0.split_once('#')?;
        number.parse::<core::net::IpAddr>().ok()?.is_loopback().then_some(url)
    }

    /// Returns the host name or IP address. An IPv6 address is returned without brackets.
    pub fn host(&self) -> &str {
        let (_, rest) = self.0.split_once("://").expect("validated in `new`");
        let place = rest.split(['/', '?', '#']).next().unwrap_or_default();
        match place.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            Some((number, _)) => number,
            None => place.rsplit_once(':').map_or(place, |(host, _)| host),
        }
    }
}

macro_rules! text_newtype {
    ($name:ident) => {
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.as_str())
            }
        }
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.as_str())
            }
        }
        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
                s.serialize_str(self.as_str())
            }
        }
        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
                let text: Cow<'de, str> = deserialize_cow_str(d)?;
                $name::new(&text).map_err(de::Error::custom)
            }
        }
        impl core::str::FromStr for $name {
            type Err = InvalidName;
            fn from_str(text: &str) -> Result<Self, InvalidName> {
                Self::new(text)
            }
        }
    };
}
text_newtype!(NodeId);
text_newtype!(Address);

/// Deserializes a string, borrowing it if the format allows, so that a name needs only one allocation.
pub(crate) fn deserialize_cow_str<'de, D: Deserializer<'de>>(d: D) -> Result<Cow<'de, str>, D::Error> {
    struct CowStrVisitor;
    impl<'de> de::Visitor<'de> for CowStrVisitor {
        type Value = Cow<'de, str>;
        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a string")
        }
        fn visit_borrowed_str<E>(self, text: &'de str) -> Result<Self::Value, E> {
            Ok(Cow::Borrowed(text))
        }
        fn visit_str<E>(self, text: &str) -> Result<Self::Value, E> {
            Ok(Cow::Owned(String::from(text)))
        }
    }
    d.deserialize_str(CowStrVisitor)
}

/// Identifies one start of a node's process. Later starts have larger numbers.
///
/// Native nodes use the start time in Unix milliseconds, and the simulator uses a counter. The generation
/// also distinguishes two nodes that have the same name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Generation(pub u64);

impl Generation {
    /// Returns the incarnation number at which this generation starts.
    pub fn first_incarnation(self) -> Incarnation {
        Incarnation(self.0)
    }
}

/// A member's incarnation number (SWIM, §4.2). A member refutes a report that it is down by incrementing this
/// number.
///
/// The initial value is the node's generation number, which increases with every start. The member record of
/// a restarted node therefore supersedes all records from before the restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Incarnation(pub u64);

impl Incarnation {
    /// Returns the next incarnation number, saturating at the maximum.
    pub(crate) fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

/// A writer ID, which identifies the origin of a write: one start (generation) of one node.
///
/// A write is identified by its writer ID and a sequence number. Each start of a node uses a new writer ID,
/// so these pairs stay unique even if the node has lost its data and counts from 1 again.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Writer {
    /// The name of the node.
    pub node: NodeId,
    /// The generation of the node.
    pub generation: Generation,
}

impl fmt::Display for Writer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.node, self.generation.0)
    }
}

/// Identifies a connection between an engine and its driver. The engine assigns the IDs of outgoing
/// connections, and the driver assigns those of incoming connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LinkId {
    /// An outgoing connection, numbered by the engine.
    Dialed(u64),
    /// An incoming connection, numbered by the driver.
    Accepted(u64),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_ids_compare_like_their_names() {
        let names = ["-", "Z", "a", "a-", "b", "abcdefg", "abcdefgh", "abcdefgi", "abcdefgh-", "abcdefghi"];
        let id = |name| NodeId::new(name).expect("a valid name");
        for left in names {
            for right in names {
                assert_eq!(id(left).cmp(&id(right)), left.cmp(right), "{left} and {right}");
                assert_eq!(id(left) == id(right), left == right, "{left} and {right}");
            }
        }
    }

    #[test]
    fn host_is_extracted_from_address() {
        let host = |url: &str| Address::new(url).map(|address| String::from(address.host()));
        assert_eq!(host("ws://10.0.0.1:7700/gossip"), Ok("10.0.0.1".into()));
        assert_eq!(host("wss://gossip.example/a:b"), Ok("gossip.example".into()));
        assert_eq!(host("ws://[fe80::1]:7700#x"), Ok("fe80::1".into()));
        assert_eq!(host("ws://"), Ok("".into()));
    }
}
