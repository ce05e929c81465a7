//! The families of reserved keys, with the clients that may read each and whether listings contain it.
//!
//! Prefixes are stored, so they never change.
//!
//! Backups omit a reserved key, purges keep it, and a held node loses it when it discards its data. A family that needs
//! anything else has its own step in `write_backup`, `purge_reserved_keys` or `Agent::on_store_replaced`.

use rumormill_core::store::{RATE_PREFIX, RESERVED_PREFIX};
use rumormill_rollout as rollout;

/// The treatment of one family.
#[derive(Debug, Clone, Copy)]
struct Rules {
    readers: Readers,
    visibility: Visibility,
}

/// The clients that may read a key by its name. No scope or grant contains a reserved key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Readers {
    /// All readers without a scope.
    Unscoped,
    /// The same while the key is a chunk in use, and otherwise only clients with the permission of `deploy history`.
    WhileInUse,
}

/// The treatment by listings and watches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Visibility {
    /// Listings contain the keys, because commands read them there. A watch reports them only if its own prefix is
    /// reserved, because watches feed users' commands and templates.
    Listed,
    Hidden,
}

macro_rules! families {
    ($(
        $(#[$doc:meta])*
        $name:ident = $prefix:expr, readers: $readers:ident, visibility: $visibility:ident;
    )*) => {
        /// A kind of reserved key. Each description starts with the text that follows the prefix.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Family {
            $($(#[$doc])* $name,)*
        }

        impl Family {
            const ALL: &[Self] = &[$(Self::$name,)*];

            pub const fn prefix(self) -> &'static str {
                match self {
                    $(Self::$name => $prefix,)*
                }
            }

            fn rules(self) -> Rules {
                match self {
                    $(Self::$name => Rules {
                        readers: Readers::$readers,
                        visibility: Visibility::$visibility,
                    },)*
                }
            }
        }
    };
}

families! {
    /// `ID`: a revoked token.
    Revocation = "rumormill:revoked:", readers: Unscoped, visibility: Listed;
    /// `HASH`: the time of a purge of one key.
    KeyPurgeMark = "rumormill:purged:", readers: Unscoped, visibility: Listed;
    /// `HASH`: a purged prefix, and the time of that purge.
    PrefixPurgeMark = "rumormill:purged-prefix:", readers: Unscoped, visibility: Listed;
    /// `NAME:WINDOW_MS:NODE:SEGMENT`: a node's counts for a rate limit.
    RateSegment = RATE_PREFIX, readers: Unscoped, visibility: Hidden;
    /// `KEY`: the latest rollout of a key, with its value.
    RolloutPlan = rollout::PLAN_PREFIX, readers: Unscoped, visibility: Hidden;
    /// `ID:NODE`: a participant's result, with the output of its command.
    RolloutReport = rollout::REPORT_PREFIX, readers: Unscoped, visibility: Hidden;
    /// `ID`: a register whose TTL measures a rollout's deadline.
    RolloutTimer = rollout::TIMER_PREFIX, readers: Unscoped, visibility: Hidden;
    /// `NONCE`: the readiness request before a rollout.
    SurveyRequest = "rumormill:rollout:survey:", readers: Unscoped, visibility: Hidden;
    /// `NONCE:NODE`: the response to it, which can quote the output of a check.
    SurveyResponse = "rumormill:rollout:response:", readers: Unscoped, visibility: Hidden;
    /// `SERVICE:NODE`: the keys that a failing service's consumers use.
    ConsumedKeys = "rumormill:rollout:consumed:", readers: Unscoped, visibility: Hidden;
    /// `NODE:HASH`: a member's inventory report.
    MachineReport = "rumormill:rollout:applied:", readers: Unscoped, visibility: Hidden;
    /// `NODE`: the time of a request for test connections, and the peers that should open them.
    DialRequest = "rumormill:rollout:dial:", readers: Unscoped, visibility: Hidden;
    /// `HASH:VERSION`: the end of a halt. It has no TTL, because a rollback can restore any version.
    /// `HASH:VERSION:places` and `HASH:VERSION:spare-places`: the number of places that were freed after a stall.
    /// `HASH:VERSION:excused`: the machines whose failures after their passes no longer stall the deployment.
    LiftedHalt = "rumormill:rollout:resumed:", readers: Unscoped, visibility: Hidden;
    /// `KEY:HASH`: a part of a large bundle.
    Chunk = "rumormill:rollout:chunk:", readers: WhileInUse, visibility: Hidden;
    /// `KEY:ID`: a claim that retains chunks.
    ChunkClaim = "rumormill:rollout:bundle:", readers: Unscoped, visibility: Hidden;
    /// `KEY:MS`: the retention of a member's history, for which the chunks outlast the key's last bundle.
    /// `KEY:ended`: a register whose timestamp starts that time.
    ChunkTerm = "rumormill:rollout:term:", readers: Unscoped, visibility: Hidden;
    /// `NAME:ID:grant` or `NAME:ID:removed`. A removal is a permanent mark, because a delete of the grant would lose against
    /// a concurrent change.
    LeafRecord = "rumormill:rollout:leaf:id:", readers: Unscoped, visibility: Hidden;
    /// `NAME`: a leaf's hub and its reports.
    LeafState = "rumormill:rollout:leaf:state:", readers: Unscoped, visibility: Hidden;
    /// `NODE`: present until that member starts without the fleet key, or is forgotten.
    Hub = "rumormill:rollout:leaf:hub:", readers: Unscoped, visibility: Hidden;
    /// `NAME:ID:NODE`: the removal that a hub has received. That hub admits no leaf of this name.
    RemovalConfirmation = "rumormill:rollout:leaf:confirmed:", readers: Unscoped, visibility: Hidden;
    /// `HASH`: on a leaf, the write from which a value came.
    MirrorSource = "rumormill:rollout:mirror:source:", readers: Unscoped, visibility: Hidden;
    /// One key: on a leaf, the grant with which it has last compared all of its keys.
    MirrorGrant = "rumormill:rollout:mirror:grant", readers: Unscoped, visibility: Hidden;
    /// `HASH`: on a leaf, a granted key that has only kinds which no leaf receives.
    OmittedKey = "rumormill:rollout:mirror:omitted:", readers: Unscoped, visibility: Hidden;
    /// `ID`: an ID of a cluster from whose backup this one was restored.
    RestoredCluster = "rumormill:restored:", readers: Unscoped, visibility: Hidden;
    /// `NODE`: a node that the cluster holds back.
    HeldNode = "rumormill:rollout:held:", readers: Unscoped, visibility: Hidden;
    /// `EPOCH`: the operator's decision about those nodes.
    HeldDecision = "rumormill:rollout:held-decision:", readers: Unscoped, visibility: Hidden;
    /// `EPOCH`: another side's restore that an operator has declared to be a mistake.
    DismissedEpoch = "rumormill:rollout:held-dismissed:", readers: Unscoped, visibility: Hidden;
}

impl Family {
    /// Returns `None` for a client's key, and for a reserved key of a later release.
    pub fn of(key: &str) -> Option<Self> {
        if !is_reserved(key) {
            return None;
        }
        Self::ALL.iter().copied().find(|family| key.starts_with(family.prefix()))
    }
}

pub fn is_reserved(key: &str) -> bool {
    key.starts_with(RESERVED_PREFIX)
}

/// Returns `true` if listings contain the key. They omit the families of later releases.
pub fn is_listed(key: &str) -> bool {
    !is_reserved(key) || Family::of(key).is_some_and(|family| family.rules().visibility == Visibility::Listed)
}

/// Returns `true` if a watch of `prefix` reports the key.
pub fn is_watched(key: &str, prefix: &str) -> bool {
    is_within_watch(key, prefix) && is_listed(key)
}

/// Returns `true` if a watch of `prefix` reports all that a watch of `narrower` would.
pub fn is_within_watch(narrower: &str, prefix: &str) -> bool {
    narrower.starts_with(prefix) && is_reserved(narrower) == is_reserved(prefix)
}

/// Returns the readers of a reserved key. The family of a later release gets the stricter rule.
pub(crate) fn readers_of(key: &str) -> Readers {
    Family::of(key).map_or(Readers::WhileInUse, |family| family.rules().readers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_prefix_contains_another() {
        for family in Family::ALL {
            assert!(is_reserved(family.prefix()), "{family:?}");
            let containing = Family::ALL.iter().filter(|other| family.prefix().starts_with(other.prefix()));
            assert_eq!(containing.count(), 1, "{family:?}");
        }
    }

    #[test]
    fn listings_contain_no_family_with_restricted_readers() {
        for family in Family::ALL.iter().filter(|family| is_listed(family.prefix())) {
            assert_eq!(family.rules().readers, Readers::Unscoped, "{family:?}");
        }
    }

    #[test]
    fn watch_reports_reserved_keys_only_under_a_reserved_prefix() {
        for (key, prefix, expected) in [
            ("rum", "", true),
            ("rum", "x", false),
            ("rumormill:revoked:a", "", false),
            ("rumormill:revoked:a", "rum", false),
            ("rumormill:revoked:a", "rumormill:", true),
            ("rumormill:rollout:plan:a", "rumormill:", false),
            ("rumormill:of-a-later-release", "rumormill:", false),
        ] {
            assert_eq!(is_watched(key, prefix), expected, "{key} under {prefix:?}");
        }
    }
}
