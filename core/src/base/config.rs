//! Engine configuration: the settings that are fixed at startup, and those that can change at runtime.
//!
//! Drivers are responsible for reading configuration files, flags and environment variables.

use crate::id::{Address, Generation, NodeId};
use crate::time::Duration;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;
use serde::{Deserialize, Serialize};

/// Maximum length of a cluster name, in bytes.
pub const CLUSTER_BYTES_MAX: usize = 64;

/// Maximum length of [`EngineConfig::state_kind`] in bytes. Two such names fit in the reason of a closed link.
pub const STATE_KIND_BYTES_MAX: usize = 32;

/// Precedes the kind of state in a handshake's cluster name. No command line can contain it.
pub(crate) const STATE_KIND_SEPARATOR: char = '\0';

/// The strategy that disseminates writes through the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Strategy {
    /// Synchronises with `fanout` random members in each round. Nothing is sent at the time of a write.
    /// (Demers et al., "Epidemic Algorithms for Replicated Database Maintenance", 1987, §1.3.)
    Random,
    /// Forwards each write immediately to the node's children in a k-ary tree, as Riak Core's recursive
    /// gossip does. There is no periodic anti-entropy, so a lost write stays missing until the next join or
    /// reconnect.
    Tree,
    /// Broadcasts each write immediately, so that every member receives it once. Each message assigns its
    /// receiver a range of members to forward to. A random push-pull exchange in each round repairs losses.
    #[default]
    Hybrid,
    /// Pushes each write along links that are pruned to a spanning tree, and announces it on the remaining
    /// links. A node requests announced writes that do not arrive. As with `Hybrid`, a random push-pull
    /// exchange in each round repairs losses. (Leitão, Pereira and Rodrigues, "Epidemic Broadcast Trees",
    /// 2007.)
    Plumtree,
}

impl Strategy {
    /// Returns `true` if the strategy forwards writes immediately.
    pub fn is_eager(self) -> bool {
        matches!(self, Self::Tree | Self::Hybrid | Self::Plumtree)
    }

    /// Returns `true` if the strategy always forwards writes along the k-ary tree.
    pub fn follows_tree(self) -> bool {
        self == Self::Tree
    }

    /// Returns `true` if the strategy runs anti-entropy repair in each round.
    pub fn repairs(self) -> bool {
        matches!(self, Self::Random | Self::Hybrid | Self::Plumtree)
    }
}

/// The direction in which data flows in an anti-entropy exchange.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mode {
    /// The initiator sends the writes that its peer is missing.
    Push,
    /// The initiator receives the writes that it is missing.
    Pull,
    /// Each side receives the writes that it is missing.
    #[default]
    PushPull,
}

impl Mode {
    /// Returns `true` if the initiator sends data.
    pub fn pushes(self) -> bool {
        matches!(self, Self::Push | Self::PushPull)
    }

    /// Returns `true` if the initiator receives data.
    pub fn pulls(self) -> bool {
        matches!(self, Self::Pull | Self::PushPull)
    }
}

/// How a node detects a member whose process has exited while its machine is still running.
///
/// See [`EngineConfig::crash_detection`].
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum CrashDetection {
    /// Like `Fast`, unless [`Tuning::probe_us`] exceeds 1 s or [`Tuning::suspicion_mult`] exceeds 4. Longer
    /// timeouts suggest that the operator wants to tolerate restarts.
    #[default]
    Auto,
    /// Marks a member as down once its address has refused connections for 0.9 s and other members confirm it.
    Fast,
    /// Treats a refused connection like any other failed probe, so the suspicion timeout applies.
    Timeout,
}

impl CrashDetection {
    /// Returns `true` if refused connections count as evidence of a crash.
    pub(crate) fn trusts_refused_connections(self, tuning: &Tuning) -> bool {
        match self {
            Self::Auto => tuning.probe_us <= Duration::from_secs(1) && tuning.suspicion_mult <= 4,
            Self::Fast => true,
            Self::Timeout => false,
        }
    }
}

/// The size of the batches in which a node sends the data that a peer is missing. A peer requests one batch in each round trip.
///
/// See [`EngineConfig::batch_size`].
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum BatchSize {
    /// Batches have the state's own size, which is [`Limits::page_bytes`](crate::store::Limits::page_bytes) for a store.
    #[default]
    Fixed,
    /// Batches grow up to 512 KiB on a link that delivers them within 0.4 s. They grow only while the batches in flight on all
    /// links have less than 4 MiB.
    ///
    /// Both ends of a link need this setting. Batches do not grow on a link with the JSON codec.
    Growing,
}

/// Whether the rate limiter applies to the messages that carry acknowledged writes.
///
/// See [`EngineConfig::ack_limit`].
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum AckLimit {
    /// Like `Exempt` while [`Tuning::limiter`] has its default value, and like `Limited` otherwise.
    #[default]
    Auto,
    /// A message that requests an acknowledgement needs no token if the peer has answered the previous request.
    /// Such a message also carries all writes that are pending for that peer.
    Exempt,
    /// Every request for an acknowledgement needs a token.
    Limited,
}

impl AckLimit {
    /// Returns `true` if a request for an acknowledgement can be sent without a token.
    pub(crate) fn is_exempt_from_limiter(self, tuning: &Tuning) -> bool {
        match self {
            Self::Auto => tuning.limiter == LimiterConfig::default(),
            Self::Exempt => true,
            Self::Limited => false,
        }
    }
}

/// Whether a node that has never synchronised waits for its cluster, in the state [`Starting`](crate::engine::SyncState::Starting).
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum SeedPolicy {
    /// A node that finds no peer assumes that it is the first of its cluster.
    #[default]
    Optional,
    /// A node that has a seed besides itself waits until it has found a synced peer, or until all seeds have responded.
    OtherSeeds,
    /// Like `OtherSeeds`, but a node without such a seed waits for any peer.
    Required,
}

macro_rules! words {
    ($type:ident, $what:literal, $($word:literal => $value:ident),+) => {
        impl $type {
            /// Returns the name used in configuration files, in the API and on the command line.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$value => $word),+ }
            }
        }
        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(self.as_str())
            }
        }
        impl FromStr for $type {
            type Err = UnknownWord;
            fn from_str(word: &str) -> Result<Self, UnknownWord> {
                match word {
                    $($word => Ok(Self::$value),)+
                    _ => Err(UnknownWord { setting_name: $what, allowed_words: &[$($word),+] }),
                }
            }
        }
    };
}
words!(Strategy, "strategy", "random" => Random, "tree" => Tree, "hybrid" => Hybrid, "plumtree" => Plumtree);
words!(Mode, "mode", "push" => Push, "pull" => Pull, "push-pull" => PushPull);
words!(AckLimit, "acknowledgement limit", "auto" => Auto, "exempt" => Exempt, "limited" => Limited);
words!(CrashDetection, "crash detection", "auto" => Auto, "fast" => Fast, "timeout" => Timeout);

/// The error returned when a string is not the name of a [`Strategy`], [`Mode`] or [`CrashDetection`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UnknownWord {
    setting_name: &'static str,
    allowed_words: &'static [&'static str],
}

impl fmt::Display for UnknownWord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "unknown {}; allowed: {}", self.setting_name, self.allowed_words.join(", "))
    }
}

impl core::error::Error for UnknownWord {}

/// The settings that can be changed while an engine is running.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Tuning {
    /// The dissemination strategy. Defaults to hybrid.
    pub strategy: Strategy,
    /// The exchange mode of the random strategy. Defaults to push-pull, which converges fastest (Demers et
    /// al. 1987, §1.3). The hybrid strategy always uses push-pull.
    pub mode: Mode,
    /// Number of members contacted in each round. Defaults to 1, as in Demers et al. and Akka.
    pub fanout: u32,
    /// Time between rounds, in microseconds. Defaults to 1 s, the gossip interval of Akka and chitchat.
    pub interval_us: Duration,
    /// Random variation of each interval, in percent. It keeps nodes that started together from running their
    /// rounds in lockstep. Defaults to 10.
    pub jitter_percent: u8,
    /// Number of children of each tree node. Defaults to 2, as in Riak Core.
    pub arity: u32,
    /// Whether the leaves of the tree wrap around to its first nodes, which a write needs in order to reach
    /// every node from any origin. Defaults to `true`, as in Riak Core.
    pub cycles: bool,
    /// The rate limit for outgoing messages.
    pub limiter: LimiterConfig,
    /// Time within which a probed member must respond, directly or indirectly, before it is suspected, in
    /// microseconds. This is SWIM's protocol period. Defaults to 1 s, the probe interval of memberlist.
    pub probe_us: Duration,
    /// Number of members that are requested to probe an unresponsive member indirectly (SWIM's k; Das et al.
    /// 2002, §3.1). Defaults to 3, as in memberlist.
    pub indirect_probes: u8,
    /// Multiplier for the minimum suspicion timeout (Lifeguard's α). With n members, the minimum is
    /// `suspicion_mult` × `probe_us` × max(1, log10 n). Defaults to 4, as in memberlist.
    pub suspicion_mult: u8,
    /// The maximum suspicion timeout as a multiple of the minimum (Lifeguard's β). The maximum applies while
    /// no other member confirms the suspicion. Defaults to 6, as in memberlist. A value of 1 gives SWIM's
    /// fixed timeout.
    pub suspicion_max_mult: u8,
    /// Limit on the local health multiplier, which extends probe timeouts while the local node itself appears
    /// to be slow. Defaults to 8, as in Lifeguard (Dadgar et al. 2018, §4.1). A value of 0 disables it.
    pub local_health_max: u8,
    /// How long a member that is down or has left stays in the member list, in microseconds. Defaults to 24
    /// h, the reconnect timeout of Serf.
    pub forget_us: Duration,
    /// How long an idle link stays open, in microseconds, unless the strategy needs it. Defaults to 10 s,
    /// which is ten rounds at the default interval.
    pub link_idle_us: Duration,
    /// Maximum number of links that a node dials or keeps open. Defaults to 64.
    pub links_max: u32,
}

impl Default for Tuning {
    fn default() -> Self {
        Self {
            strategy: Strategy::default(),
            mode: Mode::default(),
            fanout: 1,
            interval_us: Duration::from_secs(1),
            jitter_percent: 10,
            arity: 2,
            cycles: true,
            limiter: LimiterConfig::default(),
            probe_us: Duration::from_secs(1),
            indirect_probes: 3,
            suspicion_mult: 4,
            suspicion_max_mult: 6,
            local_health_max: 8,
            forget_us: Duration::from_secs(24 * 3_600),
            link_idle_us: Duration::from_secs(10),
            links_max: 64,
        }
    }
}

/// The rate limit for outgoing messages. Each gossip message costs one token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum LimiterConfig {
    /// No limit.
    Unlimited,
    /// A token bucket that allows bursts of `capacity` messages and a sustained rate of `refill_per_s`.
    Bucket {
        /// Number of tokens in a full bucket. A value of 0 blocks all gossip.
        capacity: u32,
        /// Number of tokens added per second.
        refill_per_s: u32,
        /// Number of tokens reserved for anti-entropy repair, so that a burst of rumors cannot starve it.
        reserve: u32,
    },
    /// A fixed window, as in Riak Core. The budget is reset to `tokens` at the start of each period.
    Window {
        /// Number of tokens per window. A value of 0 blocks all gossip.
        tokens: u32,
        /// Length of the window, in microseconds.
        period_us: Duration,
        /// Number of tokens reserved for anti-entropy repair.
        reserve: u32,
    },
}

impl LimiterConfig {
    /// Riak Core's default limit: 45 tokens per 10 seconds, with no reserve (`riak_core_gossip.erl`,
    /// `?DEFAULT_LIMIT`).
    pub const RIAK: Self = Self::Window { tokens: 45, period_us: Duration::from_secs(10), reserve: 0 };

    /// Returns the reason why the configuration is invalid, or `None` if it is valid.
    pub fn invalid(&self) -> Option<&'static str> {
        match *self {
            Self::Bucket { capacity, reserve, .. } if capacity > 0 && reserve >= capacity => {
                Some("rate limiter reserve must be below its capacity")
            }
            Self::Window { tokens, reserve, .. } if tokens > 0 && reserve >= tokens => {
                Some("rate limiter reserve must be below its tokens")
            }
            Self::Window { period_us, .. } if period_us.is_zero() => {
                Some("rate limiter period must be greater than 0")
            }
            _ => None,
        }
    }
}

impl Default for LimiterConfig {
    /// Returns a bucket of 256 tokens that refills at 128 per second and reserves 32 for repair.
    ///
    /// A node that forwards to two children stays within this limit at 60 separate writes per second. At
    /// higher rates, queued writes are coalesced into shared messages.
    fn default() -> Self {
        Self::Bucket { capacity: 256, refill_per_s: 128, reserve: 32 }
    }
}

/// Maximum value of [`Tuning::fanout`].
pub const FANOUT_MAX: u32 = 64;
/// Maximum value of [`Tuning::arity`].
pub const ARITY_MAX: u32 = 64;
/// Maximum value of [`Tuning::indirect_probes`].
pub const INDIRECT_PROBES_MAX: u8 = 16;
/// Minimum gossip interval and probe period. Shorter rounds would overlap on a real network.
pub const INTERVAL_MIN: Duration = Duration::from_millis(10);
/// Maximum gossip interval and probe period.
pub const INTERVAL_MAX: Duration = Duration::from_secs(3_600);

impl Tuning {
    /// Returns the direction of the exchanges in a gossip round. Only the random strategy uses `mode`.
    pub(crate) fn round_exchange_mode(&self) -> Mode {
        if self.strategy == Strategy::Random { self.mode } else { Mode::PushPull }
    }

    /// Checks that all settings are within their limits, and returns the first violation.
    pub fn check(&self) -> Result<(), ConfigError> {
        let within = |ok: bool, error: ConfigError| if ok { Ok(()) } else { Err(error) };
        within(self.fanout <= FANOUT_MAX, ConfigError::Fanout)?;
        within(self.arity <= ARITY_MAX, ConfigError::Arity)?;
        within((INTERVAL_MIN..=INTERVAL_MAX).contains(&self.interval_us), ConfigError::Interval)?;
        within(self.jitter_percent <= 100, ConfigError::Jitter)?;
        within((INTERVAL_MIN..=INTERVAL_MAX).contains(&self.probe_us), ConfigError::Probe)?;
        within(self.indirect_probes <= INDIRECT_PROBES_MAX, ConfigError::IndirectProbes)?;
        within((1..=100).contains(&self.suspicion_mult), ConfigError::Suspicion)?;
        within((1..=100).contains(&self.suspicion_max_mult), ConfigError::Suspicion)?;
        within(self.local_health_max <= 100, ConfigError::LocalHealth)?;
        within(self.forget_us >= self.probe_us * 10, ConfigError::Forget)?;
        within(self.links_max >= 4, ConfigError::Links)?;
        self.limiter.invalid().map_or(Ok(()), |why| Err(ConfigError::Limiter(why)))
    }
}

/// An invalid configuration value.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// The cluster name is empty or too long.
    #[error("cluster name must be 1 to {CLUSTER_BYTES_MAX} bytes long")]
    Cluster,
    /// `fanout` exceeds [`FANOUT_MAX`].
    #[error("fanout must be 0 to {FANOUT_MAX}")]
    Fanout,
    /// `arity` exceeds [`ARITY_MAX`].
    #[error("arity must be 0 to {ARITY_MAX}")]
    Arity,
    /// `interval_us` is below [`INTERVAL_MIN`] or above [`INTERVAL_MAX`].
    #[error("interval must be 10 ms to 1 hour")]
    Interval,
    /// `jitter_percent` exceeds 100.
    #[error("jitter must be 0 to 100 percent")]
    Jitter,
    /// `probe_us` is below [`INTERVAL_MIN`] or above [`INTERVAL_MAX`].
    #[error("probe timeout must be 10 ms to 1 hour")]
    Probe,
    /// `indirect_probes` exceeds [`INDIRECT_PROBES_MAX`].
    #[error("indirect probes must be 0 to {INDIRECT_PROBES_MAX}")]
    IndirectProbes,
    /// `suspicion_mult` or `suspicion_max_mult` is 0 or exceeds 100.
    #[error("suspicion multipliers must be 1 to 100")]
    Suspicion,
    /// `local_health_max` exceeds 100.
    #[error("local health limit must be 0 to 100")]
    LocalHealth,
    /// `forget_us` is less than ten times `probe_us`, so a member could be removed before the cluster learns
    /// that it is down.
    #[error("forget time must be at least ten times the probe timeout")]
    Forget,
    /// `links_max` is less than 4, which is too few for both the broadcast and the gossip round.
    #[error("link limit must be at least 4")]
    Links,
    /// The rate limiter configuration is invalid, for the given reason.
    #[error("{0}")]
    Limiter(&'static str),
    /// The name of the kind of state is empty or too long, or contains other characters.
    #[error(
        "the kind of state must have 1 to {STATE_KIND_BYTES_MAX} ASCII letters, digits or punctuation marks"
    )]
    StateKind,
}

/// The time at which a node runs its first gossip round.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FirstRound {
    /// At a random time within the first interval.
    #[default]
    Random,
    /// After exactly this delay. Intended for experiments in which all nodes start each round together.
    After(Duration),
}

/// The default of [`EngineConfig::outbound_peers_max`].
pub const OUTBOUND_PEERS_MAX: u32 = 512;
/// The longest [`EngineConfig::heartbeat`] that a node applies.
pub const HEARTBEAT_MAX: Duration = Duration::from_secs(3_600);

/// The startup configuration of an engine. Create it with [`new`](Self::new), and then change its fields.
#[non_exhaustive]
#[derive(Debug, Clone)]
pub struct EngineConfig {
    /// The cluster name. Links to nodes of a different cluster are rejected.
    pub cluster: String,
    /// The name of the [`State`](crate::State)'s type, such as `bloom-v1`. Links to nodes with another kind are rejected, before
    /// either side decodes the other's data. The default is `None`, which means [`Store`](crate::Store).
    pub state_kind: Option<String>,
    /// The name of this node.
    pub id: NodeId,
    /// The address at which peers can dial this node, or `None` if it accepts no connections.
    pub address: Option<Address>,
    /// Identifies this start of the node. It must be larger at each start, or the node reuses the IDs of its earlier writes.
    pub generation: Generation,
    /// Seed addresses for joining the cluster. The list may include the node's own address.
    pub join: Vec<Address>,
    /// The initial values of the settings that can change at runtime.
    pub tuning: Tuning,
    /// The time of the first gossip round.
    pub first_round: FirstRound,
    /// Whether a node that starts without data waits for its cluster. By default it does not.
    pub seed_policy: SeedPolicy,
    /// Whether writes were lost from the state with which the engine starts, as after damage to a file. The node is then
    /// [incomplete](crate::engine::SyncState::Incomplete) until it has compared with a synced peer that has data.
    pub has_lost_writes: bool,
    /// The time without progress after which a syncing node becomes ready but
    /// [incomplete](crate::engine::SyncState::Incomplete). Defaults to 120 s.
    pub sync_timeout: Duration,
    /// The tag that contains each member's zone. A broadcast then crosses to each other zone only once.
    ///
    /// An empty tag, which is the default, disables zones. All nodes should use the same tag.
    pub zone_tag: String,
    /// Whether refused connections let this node mark a member as down before the suspicion timeout.
    ///
    /// All nodes should use the same setting, because a node accepts its peers' reports that a member is down.
    pub crash_detection: CrashDetection,
    /// Whether the batches of first syncs, repairs and handoffs grow on fast links.
    ///
    /// With [`BatchSize::Growing`], the driver must call [`on_link_progress`](crate::Engine::on_link_progress), because a link
    /// can slow down while it carries a large batch.
    pub batch_size: BatchSize,
    /// Whether acknowledged writes are subject to the rate limiter.
    pub ack_limit: AckLimit,
    /// The number of [outbound-only](crate::Engine::outbound_only) peers that this node accepts. They do not count towards
    /// [`Tuning::links_max`]. Defaults to [`OUTBOUND_PEERS_MAX`].
    pub outbound_peers_max: u32,
    /// The interval at which an idle outbound-only node probes each hub. A long one saves traffic on a metered link.
    ///
    /// Writes are still sent immediately, but both ends take up to that much longer to notice a silent failure. With zero,
    /// which is the default, the node probes a hub in each round. Other kinds of nodes ignore the setting.
    pub heartbeat: Duration,
    /// Whether an outbound-only node ignores the addresses of members, for example because its seeds are reverse proxies
    /// in front of a private network. Other kinds of nodes ignore the setting.
    pub dials_only_seeds: bool,
    /// Whether to emit an event for every message sent or received.
    pub tracing: bool,
    /// Whether to imitate a future protocol version, for testing rolling upgrades. The node then appends an
    /// extra field to each message, and sends a message of an unknown type in each round.
    pub preview: bool,
}

impl EngineConfig {
    /// Creates a configuration with default settings, no seeds, no address and generation 1.
    pub fn new(cluster: &str, id: NodeId) -> Self {
        Self {
            cluster: cluster.into(),
            state_kind: None,
            id,
            address: None,
            generation: Generation(1),
            join: Vec::new(),
            tuning: Tuning::default(),
            first_round: FirstRound::default(),
            seed_policy: SeedPolicy::default(),
            has_lost_writes: false,
            sync_timeout: Duration::from_secs(120),
            zone_tag: String::new(),
            crash_detection: CrashDetection::default(),
            batch_size: BatchSize::default(),
            ack_limit: AckLimit::default(),
            outbound_peers_max: OUTBOUND_PEERS_MAX,
            heartbeat: Duration::ZERO,
            dials_only_seeds: false,
            tracing: false,
            preview: false,
        }
    }

    /// Checks that the cluster name and all settings are within their limits.
    pub fn check(&self) -> Result<(), ConfigError> {
        if self.cluster.is_empty() || self.cluster.len() > CLUSTER_BYTES_MAX {
            return Err(ConfigError::Cluster);
        }
        let is_name = |kind: &String| {
            (1..=STATE_KIND_BYTES_MAX).contains(&kind.len())
                && kind.bytes().all(|byte| byte.is_ascii_graphic())
        };
        if !self.state_kind.as_ref().is_none_or(is_name) {
            return Err(ConfigError::StateKind);
        }
        self.tuning.check()
    }

    /// Returns the name that a handshake carries in [`Hello::cluster`](crate::wire::Hello::cluster). It includes the kind of state, so
    /// that releases without kinds reject the handshake too.
    #[doc(hidden)]
    pub fn handshake_name(&self) -> String {
        match &self.state_kind {
            Some(kind) => alloc::format!("{}{STATE_KIND_SEPARATOR}{kind}", self.cluster),
            None => self.cluster.clone(),
        }
    }
}
