//! The one-line cluster status that is shown above the Lab and announced to screen readers.

use crate::format::group;
use crate::protocol::Spread;
use crate::protocol::paths::blocked_paths_label;
use crate::ui::Tone;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterStatus {
    /// No simulation is running and no recording is open.
    Nothing,
    /// The simulation waits for the user's confirmation.
    Held,
    /// The worker is still starting the simulation.
    Starting,
    AllDown,
    /// Nothing has been written.
    Quiet,
    /// The latest write is propagating.
    Spreading,
    /// No running node has the latest write.
    Missing,
    /// All nodes have the latest write, but older ones are still propagating.
    Settling,
    /// All running nodes have the same state.
    Converged,
    Partitioned,
    /// Some nodes lack a write and will not receive it: no message with writes is pending, and the gossip
    /// strategy has no anti-entropy repair.
    Diverged,
    /// Some nodes lack a write, and all that have it have lost interest.
    DiedOut,
}

impl ClusterStatus {
    pub fn of(spread: &Spread) -> Self {
        let all = spread.informed == spread.up;
        match spread.since_us {
            _ if spread.up == 0 => Self::AllDown,
            _ if spread.is_partitioned => Self::Partitioned,
            None => Self::Quiet,
            Some(_) if spread.informed == 0 => Self::Missing,
            Some(_) if all && spread.converged => Self::Converged,
            Some(_) if spread.has_died_out => Self::DiedOut,
            Some(_) if !spread.pending && !spread.has_anti_entropy => Self::Diverged,
            Some(_) if all => Self::Settling,
            Some(_) => Self::Spreading,
        }
    }

    /// Returns the text of the cluster status indicator. Blocked paths between single pairs of nodes do not
    /// count as a partition, so their number is appended to the text.
    pub fn label(self, spread: &Spread) -> String {
        let words = self.base_label(spread);
        match spread.paths_cut {
            0 => words,
            _ if matches!(self, Self::Nothing | Self::Held | Self::Starting) => words,
            count => format!("{words}, {}", blocked_paths_label(count)),
        }
    }

    fn base_label(self, spread: &Spread) -> String {
        let informed = group(u64::from(spread.informed));
        let up = group(u64::from(spread.up));
        match self {
            Self::Nothing => "No run".to_owned(),
            Self::Held => "Not started".to_owned(),
            Self::Starting => "Starting…".to_owned(),
            Self::AllDown => "No node is running".to_owned(),
            Self::Quiet => "No writes yet".to_owned(),
            Self::Spreading => format!("Propagating, {informed} of {up}"),
            Self::Missing => format!("Latest write missing, 0 of {up}"),
            Self::Settling => format!("Converging, {informed} of {up} have the write"),
            Self::Converged => format!("Converged, {up} of {up}"),
            Self::Partitioned if spread.since_us.is_none() => "Partitioned".to_owned(),
            Self::Partitioned => format!("Partitioned, {informed} of {up} have the write"),
            Self::DiedOut if informed == up => "Died out, older write missing".to_owned(),
            Self::DiedOut => format!("Died out, {informed} of {up}"),
            Self::Diverged if informed == up => "Diverged, older write missing".to_owned(),
            Self::Diverged => format!("Diverged, {informed} of {up}"),
        }
    }

    /// Returns a short explanation of the status for the user.
    pub fn explanation(self) -> &'static str {
        match self {
            Self::Nothing => "There is no cluster.",
            Self::Held => "A cluster of this size starts only after you confirm it.",
            Self::Starting => "The nodes are starting.",
            Self::AllDown => "Every node has crashed or left. Restart one.",
            Self::Quiet => "Nothing has been written, so all stores are empty.",
            Self::Spreading => "The latest write is propagating.",
            Self::Missing => {
                "No running node is known to have the latest write. Only an in-flight message or \
                 stored data can restore it."
            }
            Self::Settling => "All nodes have the latest write, but some are missing an older one.",
            Self::Converged => "All running nodes have the same state.",
            Self::Partitioned => {
                "The network is partitioned. No message crosses the partition until it heals."
            }
            Self::DiedOut => "All nodes with the write have lost interest. Only a new write revives it.",
            Self::Diverged => {
                "Some nodes are missing a write that is not in flight. The tree strategy may deliver \
                 it late or never."
            }
        }
    }

    pub fn tone(self) -> Tone {
        match self {
            Self::Nothing | Self::Held | Self::Starting | Self::Quiet => Tone::Still,
            Self::Spreading | Self::Settling => Tone::Busy,
            Self::Converged => Tone::Good,
            Self::Partitioned | Self::DiedOut => Tone::Warn,
            Self::AllDown | Self::Missing | Self::Diverged => Tone::Bad,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(change: impl FnOnce(&mut Spread), expected: ClusterStatus, words: &str) {
        let mut spread = Spread {
            since_us: Some(1),
            informed: 74,
            up: 100,
            pending: true,
            has_anti_entropy: true,
            ..Spread::default()
        };
        change(&mut spread);
        assert_eq!(ClusterStatus::of(&spread), expected);
        assert_eq!(expected.label(&spread), words);
    }

    #[test]
    fn every_status_has_a_label() {
        check(|_| {}, ClusterStatus::Spreading, "Propagating, 74 of 100");
        check(|s| s.since_us = None, ClusterStatus::Quiet, "No writes yet");
        check(
            |s| s.is_partitioned = true,
            ClusterStatus::Partitioned,
            "Partitioned, 74 of 100 have the write",
        );
        let converged = |s: &mut Spread| {
            s.informed = 100;
            s.converged = true;
            s.paths_cut = 1;
        };
        check(converged, ClusterStatus::Converged, "Converged, 100 of 100, 1 path blocked");
        check(|s| s.paths_cut = 3, ClusterStatus::Spreading, "Propagating, 74 of 100, 3 paths blocked");
        check(
            |s| {
                s.is_partitioned = true;
                s.paths_cut = 2;
            },
            ClusterStatus::Partitioned,
            "Partitioned, 74 of 100 have the write, 2 paths blocked",
        );
        check(
            |s| {
                s.informed = 100;
                s.converged = true;
            },
            ClusterStatus::Converged,
            "Converged, 100 of 100",
        );
        check(|s| s.informed = 100, ClusterStatus::Settling, "Converging, 100 of 100 have the write");
        check(
            |s| {
                s.pending = false;
                s.has_anti_entropy = false;
            },
            ClusterStatus::Diverged,
            "Diverged, 74 of 100",
        );
        check(|s| s.pending = false, ClusterStatus::Spreading, "Propagating, 74 of 100");
        check(|s| s.informed = 0, ClusterStatus::Missing, "Latest write missing, 0 of 100");
        check(|s| s.up = 0, ClusterStatus::AllDown, "No node is running");
        assert_eq!(ClusterStatus::Nothing.label(&Spread::default()), "No run");
    }
}
