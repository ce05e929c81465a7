//! Staged changes to a fleet of machines: rollouts of values, deployments of directories, and leaves.
//!
//! The gossip system does not depend on these features, which coordinate through reserved keys. Other modules use only the items
//! that this file exports. Code that needs the [`Agent`](crate::Agent) is in `agent/fleet` and `request/fleet`, and the formats
//! that backups read are in `keys/fleet`.
//!
//! - **Rollouts** (`rollouts`, and the package `rumormill-rollout`). Consumers are separate processes that poll their node. The
//!   binary and the simulator drive the same consumer state machine.
//! - **Deployments** (`deploy`, `installer`, `chunks`). A bundle is stored in one register, which lists the chunks of a large one.
//!   On each machine, `sync` runs the installer's trial, and the node supplies the results of health checks and connection tests.
//!   The canaries also participate in a rollout, which commits the bundle once their trials have passed. Each machine's report is
//!   a register, so every node can decide whether the deployment is halted, and which machines it admits (`deploy/roles.rs`,
//!   `places.rs` and `admission.rs`, in that order). `agent/fleet/revisions` derives the target of a rollback from the history.
//! - **Leaves** (`leaf_hub`, `leaf_uplink`). A leaf's engine has no peers. The leaf copies its registers from a hub, which also
//!   stores the leaf's reports for it.

mod chunks;
mod rollouts;
mod spread;
mod deploy;
mod installer;
mod incidents;
mod diagnosis;
mod leaf_hub;
mod leaf_uplink;
mod state;

pub use crate::keys::fleet::bundle::{
    ARCHIVE_BYTES_MAX, Bundle, BundleFields, BundleOptions, transfer_limit,
};
pub use crate::keys::fleet::leaves::{InvalidGrant, LeafIdentity};
pub use chunks::{
    Chunk, ChunkAccess, ChunkHash, ReadableChunks, manifest_of, missing_chunks, parse_manifest, read_chunk,
    retained_manifests, stored_chunks,
};
pub use deploy::{KEYS_MAX, PATH_BYTES_MAX};
pub use installer::{Installer, InstallerConfig, Journal, Release, Step, StepError, StoredReleases};
pub use leaf_hub::{HubOutput, LeafRefusal, SessionId};
pub use leaf_uplink::{ConnectionId, Redial, UplinkInput, UplinkOutput};
pub use rollouts::{
    ConsumerDeclaration, ConsumerId, InvalidConsumer, MarkUpdate, OLD_FILES_ADVICE, RolloutCounts,
    RolloutError, RolloutStartMarks, TooManyConsumers, consumer_body, parse_offer,
};

pub(crate) use crate::keys::fleet::bundle::{FORMAT, FORMAT_WITH_CHUNKS, FORMAT_WITH_MARKS};
pub(crate) use crate::keys::fleet::leaves::{
    Grant, LEAF_RECORDS_MAX, announce_hub, forget_hub, known_hubs, list_records,
};
pub(crate) use chunks::{
    check_key_length, chunk_key, claim_revision, collect_chunks, has_files, purge_chunks, require_chunks,
};
pub(crate) use deploy::admission::{Applicant, Position};
pub(crate) use deploy::dial_test::has_uplink;
pub(crate) use deploy::halt::{add_spread_evidence, limited_bundle, remember_rejection};
pub(crate) use deploy::inventory::Inventory;
pub(crate) use deploy::places::initial_places;
pub(crate) use deploy::registers::{
    InvalidReport, limit_absent_keys, remove_machine, validate_report, value_stamp, write_report,
};
pub(crate) use deploy::resume::{ResumeError, Resumption};
pub(crate) use deploy::roles::{Pool, awaits_pass, consumer_id, held_place, rejected_version};
pub(crate) use deploy::slots::{Slot, find_slot};
pub(crate) use diagnosis::diagnose;
pub(crate) use leaf_hub::views::list_leaves;
pub(crate) use leaf_hub::{HubContext, LeafHub};
pub(crate) use leaf_uplink::{Heartbeat, Uplink};
pub(crate) use rollouts::survey::{ReadinessSurvey, UNRESPONSIVE, members_with_agents, responses_about};
pub(crate) use rollouts::turns::ConsumerName;
pub(crate) use rollouts::view::{rollout_view, rollout_without_value};
pub(crate) use rollouts::warnings::preview_warnings;
pub(crate) use state::Fleet;

/// The messages between a leaf and its hub.
pub mod leaf_protocol {
    pub use super::leaf_hub::protocol::*;
}
