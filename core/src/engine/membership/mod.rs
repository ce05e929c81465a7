//! The engine's handling of members: joins, failures, leaves and their services.

pub(super) mod challenge;
pub(super) mod detect;
pub(super) mod down_members;
pub(super) mod instances;
pub(super) mod leave;
pub(super) mod members;
pub(super) mod merge;
pub(super) mod missing_members;
pub(super) mod name_conflict;
pub(super) mod records;
pub(super) mod redial;
pub(super) mod services;
pub(super) mod undiallable;
