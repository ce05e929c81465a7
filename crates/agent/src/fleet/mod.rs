//! Staged changes to a fleet of machines: rollouts of values, deployments of directories, and leaves.
//!
//! The gossip system does not depend on these features, which coordinate through reserved keys. Other modules use only the items
//! that this file exports. Code that needs the [`Agent`](crate::Agent) is in `agent/fleet` and `request/fleet`, and the formats
//! that backups read are in `keys/fleet`.

mod chunks;
mod rollouts;
mod spread;
mod deploy;
mod installer;
mod incidents;
mod diagnosis;
mod leaf_hub;
mod leaf_uplink;

pub use crate::keys::fleet::bundle::{
    ARCHIVE_BYTES_MAX, Bundle, BundleFields, BundleOptions, transfer_limit,
};
pub use chunks::{
    Chunk, ChunkAccess, ChunkHash, ReadableChunks, manifest_of, missing_chunks, parse_manifest, read_chunk,
    retained_manifests, stored_chunks,
};
pub use deploy::{KEYS_MAX, PATH_BYTES_MAX};
pub use installer::{
    DataGaps, Installer, InstallerConfig, Journal, Release, Step, StepError, StoredReleases,
};
pub use leaf_hub::{HubOutput, InvalidGrant, LeafIdentity, LeafRefusal, SessionId};
pub use leaf_uplink::{ConnectionId, Redial, UplinkInput, UplinkOutput};
pub use rollouts::{
    ConsumerDeclaration, ConsumerId, InvalidConsumer, MarkUpdate, OLD_FILES_ADVICE, RolloutCounts,
    RolloutError, RolloutStartMarks, TooManyConsumers, consumer_body, parse_offer,
};

pub(crate) use crate::keys::fleet::bundle::{FORMAT, FORMAT_WITH_CHUNKS, FORMAT_WITH_MARKS};
pub(crate) use chunks::{
    ChunkKeeper, check_key_length, chunk_key, claim_revision, collect_chunks, has_files, purge_chunks,
    require_chunks,
};
pub(crate) use deploy::admission::{Admissions, Applicant, Position};
pub(crate) use deploy::dial_back::{DialBack, is_test_link};
pub(crate) use deploy::dial_test::{DialTest, has_uplink};
pub(crate) use deploy::halt::{add_spread_evidence, limited_bundle, remember_rejection};
pub(crate) use deploy::inventory::Inventory;
pub(crate) use deploy::leaf_table::Fleet;
pub(crate) use deploy::leases::ReportLeases;
pub(crate) use deploy::places::initial_places;
pub(crate) use deploy::registers::{
    InvalidReport, limit_absent_keys, remove_machine, validate_report, value_stamp, write_report,
};
pub(crate) use deploy::resume::{ResumeError, Resumption};
pub(crate) use deploy::roles::{Pool, awaits_pass, consumer_id, held_place, rejected_version};
pub(crate) use deploy::slots::{Slot, find_slot};
pub(crate) use diagnosis::diagnose;
pub(crate) use incidents::DeploymentIncidents;
pub(crate) use leaf_hub::registers::{
    announce_hub, carry_over_removals, forget_hub, known_hubs, read_fleet, update_fleet,
};
pub(crate) use leaf_hub::views::{list_leaves, list_records};
pub(crate) use leaf_hub::{Grant, HubContext, LEAF_RECORDS_MAX, LeafHub};
pub(crate) use leaf_uplink::{Heartbeat, Uplink};
pub(crate) use rollouts::local::LocalRollouts;
pub(crate) use rollouts::survey::{ReadinessSurvey, UNRESPONSIVE, members_with_agents, responses_about};
pub(crate) use rollouts::turns::ConsumerName;
pub(crate) use rollouts::view::{rollout_view, rollout_without_value};
pub(crate) use rollouts::warnings::preview_warnings;

/// The messages between a leaf and its hub.
pub mod leaf_protocol {
    pub use super::leaf_hub::protocol::*;
}
