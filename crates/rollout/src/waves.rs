//! Divides the participants into waves.

use alloc::vec::Vec;
use core::str::FromStr;
use rumormill_core::id::NodeId;

/// The sizes of a rollout's waves, such as `1,10%,100%`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Waves(Vec<WaveSize>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WaveSize {
    Count(u16),
    /// A share of all participants, rounded up.
    Percent(u16),
}

/// The string is not a list of wave sizes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the waves must be a list of counts from 1 and percentages from 1% to 100%, such as 1,10%,100%")]
pub struct InvalidWaves;

impl FromStr for Waves {
    type Err = InvalidWaves;

    fn from_str(text: &str) -> Result<Self, InvalidWaves> {
        let sizes: Option<Vec<WaveSize>> = text.split(',').map(|size| WaveSize::parse(size.trim())).collect();
        sizes.map(Self).ok_or(InvalidWaves)
    }
}

impl WaveSize {
    fn parse(text: &str) -> Option<Self> {
        match text.strip_suffix('%') {
            Some(percent) => {
                percent.parse().ok().filter(|percent| (1..=100).contains(percent)).map(Self::Percent)
            }
            None => text.parse().ok().filter(|count| *count > 0).map(Self::Count),
        }
    }
}

impl Waves {
    /// Like [`assign`](Self::assign), but omits the remaining nodes.
    pub fn select(&self, candidates: &[NodeId]) -> Vec<Vec<NodeId>> {
        let mut waves = self.assign(candidates);
        waves.truncate(self.0.len());
        waves
    }

    /// Fills the waves in order. The remaining participants form a last wave, and no wave is empty.
    pub fn assign(&self, participants: &[NodeId]) -> Vec<Vec<NodeId>> {
        let mut waves = Vec::new();
        let mut remaining = participants;
        for size in self.0.iter().chain([&WaveSize::Percent(100)]) {
            if remaining.is_empty() {
                break;
            }
            let count = match *size {
                WaveSize::Count(count) => usize::from(count),
                WaveSize::Percent(percent) => (participants.len() * usize::from(percent)).div_ceil(100),
            };
            let (wave, rest) = remaining.split_at(count.min(remaining.len()));
            waves.push(wave.to_vec());
            remaining = rest;
        }
        waves
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;

    fn sizes(waves: &str, participants: u32) -> Vec<usize> {
        let nodes: Vec<_> =
            (0..participants).map(|index| NodeId::new(&format!("n{index}")).unwrap()).collect();
        let waves = waves.parse::<Waves>().unwrap().assign(&nodes);
        assert_eq!(waves.concat(), nodes);
        waves.iter().map(Vec::len).collect()
    }

    #[test]
    fn every_participant_is_in_one_wave() {
        assert_eq!(sizes("1,3,6", 10), [1, 3, 6]);
        assert_eq!(sizes("1, 10%, 100%", 25), [1, 3, 21]);
        assert_eq!(sizes("1,10%,100%", 1), [1]);
        assert_eq!(sizes("2", 7), [2, 5]);
    }

    #[test]
    fn invalid_sizes_are_rejected() {
        for text in ["", "0", "0%", "101%", "1,,2", "-1", "1.5", "half"] {
            assert_eq!(text.parse::<Waves>(), Err(InvalidWaves), "{text}");
        }
    }
}
