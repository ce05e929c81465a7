//! The order in which machines start a deployment, and their positions in its spread.

use rumormill_core::hash;

const MILLION: u64 = 1_000_000;

/// The order of the machines for one version. Each version has another order.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StartOrder {
    seed: u64,
}

impl StartOrder {
    pub(crate) fn of_version(version: &str) -> Self {
        Self { seed: hash::part(version, &[]) }
    }

    pub(crate) fn sort_key(self, machine: &str) -> u64 {
        hash::part(machine, &[self.seed])
    }
}

/// Returns the position of the machine with this rank, in millionths of the spread.
pub(crate) fn position_ppm(rank: usize, machine_count: usize) -> u32 {
    (rank as u64 * MILLION / machine_count.max(rank + 1) as u64) as u32
}

/// Returns the time for which the machine at this position waits.
pub(crate) fn delay_ms(position_ppm: u32, spread_ms: u64) -> u64 {
    spread_ms * u64::from(position_ppm) / MILLION
}
