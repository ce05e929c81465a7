//! A growable bit set.

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct BitSet(Vec<u64>);

impl BitSet {
    pub(crate) fn contains(&self, at: usize) -> bool {
        self.0.get(at / 64).is_some_and(|word| word >> (at % 64) & 1 == 1)
    }

    pub(crate) fn insert(&mut self, at: usize) {
        if self.0.len() <= at / 64 {
            self.0.resize(at / 64 + 1, 0);
        }
        self.0[at / 64] |= 1 << (at % 64);
    }

    pub(crate) fn insert_all(&mut self, other: &Self) {
        if self.0.len() < other.0.len() {
            self.0.resize(other.0.len(), 0);
        }
        for (ours, theirs) in self.0.iter_mut().zip(&other.0) {
            *ours |= theirs;
        }
    }

    pub(crate) fn remove_all(&mut self, other: &Self) {
        for (ours, theirs) in self.0.iter_mut().zip(&other.0) {
            *ours &= !theirs;
        }
    }

    /// Returns the smallest element of `self` that is not in `other`.
    pub(crate) fn first_not_in(&self, other: &Self) -> Option<usize> {
        self.0.iter().enumerate().find_map(|(word, ours)| {
            let beyond = ours & !other.0.get(word).copied().unwrap_or(0);
            (beyond != 0).then(|| word * 64 + beyond.trailing_zeros() as usize)
        })
    }
}

impl FromIterator<usize> for BitSet {
    fn from_iter<I: IntoIterator<Item = usize>>(numbers: I) -> Self {
        let mut bits = Self::default();
        numbers.into_iter().for_each(|at| bits.insert(at));
        bits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bit_set_supports_insert_union_and_difference() {
        let mut small = BitSet::default();
        let mut large = BitSet::default();
        for at in [0, 63, 64, 200] {
            large.insert(at);
            assert!(large.contains(at));
            assert!(!large.contains(at + 1));
        }
        small.insert(0);
        assert_eq!(large.first_not_in(&small), Some(63));
        assert_eq!(small.first_not_in(&large), None);
        small.insert_all(&large);
        assert_eq!(small, large);
        small.insert(70);
        small.remove_all(&large);
        assert!(small.contains(70));
        assert!(!small.contains(63));
    }
}
