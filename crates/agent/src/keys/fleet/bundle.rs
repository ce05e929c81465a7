//! The value that contains a directory. The agent treats its archive as opaque text.

use rumormill_api::views::format_hash;
use rumormill_core::store::{Key, Value};
use rumormill_core::{Duration, Store, record};
use serde::{Deserialize, Serialize};
use std::num::NonZeroU32;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

pub(crate) const FORMAT: u32 = 1;

/// The format of a bundle with private or literal files.
pub(crate) const FORMAT_WITH_MARKS: u32 = 2;

/// The format of a bundle whose `archive` is the hash of a [manifest](super::chunks).
pub(crate) const FORMAT_WITH_CHUNKS: u32 = 3;

/// Maximum size of a compressed archive. In Base64, it leaves 4 kB of a rollout's plan for the other fields and the canaries.
pub const ARCHIVE_BYTES_MAX: usize = 44_000;

/// Maximum length of a revision. A SHA-256 commit ID fits.
pub(crate) const REVISION_BYTES_MAX: usize = 64;

/// The time that a trial has in addition to its warm-up and soak, for its command and two runs of the health checks.
const TRIAL_SLACK: Duration = Duration::from_secs(5 * 60);

/// The time that a trial has for its final checks, which need one more run of the health checks.
pub(crate) const FINAL_CHECKS_LIMIT: Duration = Duration::from_secs(3 * 60);

/// Maximum soak, warm-up and spread time, which is one day.
const TIME_MS_MAX: u64 = 24 * 3_600_000;

/// The time that a failing trial needs in addition to its warm-up and soak, until other machines know of the rejection.
pub(crate) const REJECTION_DELAY_MS: u64 = 20_000;

/// With a limit of failures, the spread lasts as long as this many trials, so that most machines start after the first has ended.
const TRIALS_PER_SPREAD: u64 = 3;

/// The rounds of trials for which time limits allow if passes admit the machines. They suffice for 300,000 machines.
const ADMISSION_ROUNDS: u64 = 10;

/// With a limit of failures, one in this many members of a service runs a trial at the same time.
pub(crate) const MEMBER_SHARE: usize = 4;

/// The throughput for which time limits allow, in bytes per second. A link of 64 kbit/s achieves it.
const TRANSFER_BYTES_PER_S_MIN: u64 = 6_000;

/// Returns the time within which a machine on a slow link receives chunks of this size.
pub fn transfer_limit(bytes: u64) -> Duration {
    Duration::from_secs(bytes / TRANSFER_BYTES_PER_S_MIN)
}

/// The stored form of a bundle. The version depends on the order of the fields.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BundleFields {
    #[serde(rename = "bundle")]
    pub format: u32,
    pub revision: String,
    pub service: String,
    /// Distinguishes two deployments of the same files.
    pub created_us: u64,
    pub soak_ms: u64,
    pub warm_up_ms: u64,
    pub spread_ms: u64,
    pub unchecked: bool,
    pub force: bool,
    /// A hash of the files, which does not depend on their compression.
    pub digest: String,
    pub archive: String,
}

/// The settings of a bundle that are not part of its version.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BundleOptions {
    /// Whether a change of a register that a template reads gets a trial.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub try_keys: bool,
    /// The number of rejections after which no further machine starts a trial.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_failures: Option<NonZeroU32>,
    /// Present if machines wait for their admission. It then replaces `spread_ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admission_spread_ms: Option<u64>,
    /// The version that this bundle has replaced, if rollbacks must skip it because no machine had passed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces_unproven: Option<String>,
    /// The version that this bundle has replaced, if that was halted or stalled. A rollback must not select it by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces_stopped: Option<String>,
    /// The version that this bundle has replaced, if that had places and had not passed everywhere. The preview of a rollback states that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces_unfinished: Option<String>,
    /// Whether a machine with an unhealthy service tries the bundle without waiting for a place.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub repair: bool,
}

impl BundleOptions {
    /// Returns `true` if a machine with an unhealthy service must wait as the others do.
    pub(crate) fn paces_unhealthy(&self) -> bool {
        self.max_failures.is_some() && self.admission_spread_ms.is_some() && !self.repair
    }

    pub(crate) fn default_spread_ms(&self, warm_up_ms: u64, soak_ms: u64) -> u64 {
        if self.max_failures.is_none() {
            return soak_ms;
        }
        let trial_ms = warm_up_ms.saturating_add(soak_ms).saturating_add(REJECTION_DELAY_MS);
        trial_ms.saturating_mul(TRIALS_PER_SPREAD).min(TIME_MS_MAX)
    }
}

#[derive(Serialize)]
struct StoredBundle<'a> {
    #[serde(flatten)]
    fields: &'a BundleFields,
    #[serde(flatten)]
    options: &'a BundleOptions,
}

/// A bundle whose fields are valid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bundle {
    pub version: String,
    pub fields: Arc<BundleFields>,
    pub options: BundleOptions,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidBundle {
    #[error("the format of the bundle is unknown")]
    Format,
    #[error("the revision must have 1 to {REVISION_BYTES_MAX} bytes, and no control characters")]
    Revision,
    #[error("the soak, warm-up and spread times can each be at most one day")]
    Time,
}

impl Bundle {
    pub(crate) fn new(fields: BundleFields, options: BundleOptions) -> Result<Self, InvalidBundle> {
        if !matches!(fields.format, FORMAT | FORMAT_WITH_MARKS | FORMAT_WITH_CHUNKS) {
            return Err(InvalidBundle::Format);
        }
        if !(1..=REVISION_BYTES_MAX).contains(&fields.revision.len())
            || fields.revision.contains(char::is_control)
        {
            return Err(InvalidBundle::Revision);
        }
        let spread_ms = fields.spread_ms.max(options.admission_spread_ms.unwrap_or(0));
        if fields.soak_ms.max(fields.warm_up_ms).max(spread_ms) > TIME_MS_MAX {
            return Err(InvalidBundle::Time);
        }
        let version = format_hash(xxh3_64(&record::encode(&fields)));
        Ok(Self { version, fields: Arc::new(fields), options })
    }

    /// Returns `None` unless `json` is a bundle in a known format.
    pub fn parse(json: &str) -> Option<Self> {
        let fields = serde_json::from_str(json).ok()?;
        let options = serde_json::from_str(json).ok()?;
        Self::new(fields, options).ok()
    }

    /// Returns the bundle that is stored at `key`.
    pub fn read(key: &Key, store: &Store) -> Option<Self> {
        let Value::Json(json) = store.register(key)? else { return None };
        Self::parse(json)
    }

    pub fn to_json(&self) -> String {
        let stored = StoredBundle { fields: &self.fields, options: &self.options };
        serde_json::to_string(&stored).expect("the fields always encode")
    }

    pub fn soak(&self) -> Duration {
        Duration::from_millis(self.fields.soak_ms)
    }

    pub fn warm_up(&self) -> Duration {
        Duration::from_millis(self.fields.warm_up_ms)
    }

    pub(crate) fn has_default_spread(&self) -> bool {
        self.fields.spread_ms == self.options.default_spread_ms(self.fields.warm_up_ms, self.fields.soak_ms)
    }

    /// Returns the spread of the trials of changed data. No failure halts those, so a longer default would only delay them.
    pub(crate) fn data_spread_ms(&self) -> u64 {
        if self.has_default_spread() { self.fields.soak_ms } else { self.fields.spread_ms }
    }

    /// Returns the time within which all machines start their trials, if those pass. Members need up to four more rounds than
    /// leaves, because only a quarter of them run trials at once.
    pub fn start_limit(&self) -> Duration {
        let spread = Duration::from_millis(self.fields.spread_ms);
        if self.options.max_failures.is_none() || self.options.admission_spread_ms.is_none() {
            return spread;
        }
        let round = self.warm_up() + self.soak() + Duration::from_millis(REJECTION_DELAY_MS);
        spread + round * (ADMISSION_ROUNDS + MEMBER_SHARE as u64)
    }

    /// Returns the time limit of one trial, and of one wave of canaries.
    pub fn trial_limit(&self) -> Duration {
        self.soak_limit() + FINAL_CHECKS_LIMIT
    }

    /// Returns the time within which a trial must finish its soak.
    pub(crate) fn soak_limit(&self) -> Duration {
        self.warm_up() + self.soak() + TRIAL_SLACK
    }
}
