//! A copy-on-write wrapper, which makes snapshots of a simulated cluster cheap.

use alloc::sync::Arc;
use core::ops::{Deref, DerefMut};

/// A reference-counted, copy-on-write value. Cloning increments the count. Mutable access copies the value if
/// another clone still exists.
#[derive(Debug, Clone, Default)]
pub(crate) struct Shared<T>(Arc<T>);

impl<T> Shared<T> {
    pub(crate) fn new(value: T) -> Self {
        Self(Arc::new(value))
    }
}

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Clone> DerefMut for Shared<T> {
    fn deref_mut(&mut self) -> &mut T {
        Arc::make_mut(&mut self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;

    #[test]
    fn mutation_does_not_affect_clones() {
        let mut one: Shared<Vec<u32>> = Shared::default();
        one.push(1);
        let before = one.as_ptr();
        let other = one.clone();
        assert_eq!(other.as_ptr(), before, "clones share storage until one is mutated");
        one.push(2);
        assert_eq!((&*one, &*other), (&Vec::from([1, 2]), &Vec::from([1])));
    }
}
