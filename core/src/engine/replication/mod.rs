//! The engine's replication of the state: broadcasts, anti-entropy, acknowledgements and the first sync.

pub(super) mod acks;
pub(super) mod comparison_pause;
pub(super) mod digest_patches;
pub(super) mod dissemination;
pub(super) mod divergence;
pub(super) mod exchange;
pub(super) mod grown_batches;
pub(super) mod readiness;
