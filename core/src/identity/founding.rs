//! The beginning of a young cluster, by which another cluster recognises it as the replacement of a member.

use super::founders::Process;
use crate::time::{Duration, Instant};
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// The age up to which a cluster can count as a replacement. Members dial an absent one for as long.
pub(super) const REPLACEMENT_AGE_MAX: Duration = Duration::from_secs(600);

/// Maximum number of founders that are described.
const FOUNDERS_MAX: usize = 8;

/// The [hash of the seeds](crate::wire::IdentitySummary::seeds) of a node that has none besides itself.
pub(super) const NO_SEEDS: u32 = 1;

/// The JSON is part of the wire protocol and of the data directory. The times are those of the node that has it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Founding {
    pub(super) at: Instant,
    pub(super) founders: Vec<Founder>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Founder {
    pub(super) process: Process,
    pub(super) seeds: u32,
    pub(super) started_at: Instant,
}

impl Founding {
    pub(super) fn is_recent(&self, now: Instant) -> bool {
        now < self.at + REPLACEMENT_AGE_MAX
    }

    pub(super) fn add(&mut self, founder: Founder) {
        let is_listed = self.founders.iter().any(|listed| listed.process == founder.process);
        if !is_listed && self.founders.len() < FOUNDERS_MAX {
            self.founders.push(founder);
        }
    }

    /// Returns the founding of the union of two clusters, which is as old as the older one.
    pub(super) fn united(mut self, other: Self) -> Self {
        self.at = self.at.min(other.at);
        for founder in other.founders {
            self.add(founder);
        }
        self
    }

    pub(super) fn convert_times(&mut self, convert: impl Fn(Instant) -> Instant) {
        self.at = convert(self.at);
        for founder in &mut self.founders {
            founder.started_at = convert(founder.started_at);
        }
    }
}
