//! A limit on connections or requests that one token cannot exhaust for all others.
//!
//! All clients share the limit, and one client may use all of it. Beyond the limit, a small reserve admits tokens that
//! hold only a few permits.

use crate::log::warn_once;
use crate::trust::TokenId;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The limit divided by the size of the reserve.
const RESERVE_DIVISOR: usize = 8;

/// Number of tokens that it takes to exhaust the reserve.
const RESERVE_SHARES: usize = 4;

/// A pool of permits with a reserve.
#[derive(Debug)]
pub struct Quota {
    /// The name of the limited resource, such as `watches`.
    subject: &'static str,
    limit: usize,
    usage: Mutex<PermitsInUse>,
}

/// The numbers of permits that are in use.
#[derive(Debug, Default)]
struct PermitsInUse {
    shared: usize,
    reserved: usize,
    by_token: BTreeMap<TokenId, usize>,
}

/// A unit of a [`Quota`], which is returned on drop.
#[derive(Debug)]
pub struct Permit {
    quota: Arc<Quota>,
    token: Option<TokenId>,
    is_from_reserve: bool,
}

impl Quota {
    pub fn new(subject: &'static str, limit: usize) -> Arc<Self> {
        Arc::new(Self { subject, limit, usage: Mutex::default() })
    }

    /// Returns a permit, or `None` if none is available. A client without a token cannot use the reserve.
    pub fn acquire(self: &Arc<Self>, token: Option<&TokenId>) -> Option<Permit> {
        let permit = self.try_acquire(token);
        if permit.is_none() {
            let Self { subject, limit, .. } = &**self;
            warn_once!(
                "limit",
                subject,
                limit,
                "rejecting clients, because the node has reached its limit of {subject}; see docs/reference/limits.md"
            );
        }
        permit
    }

    fn try_acquire(self: &Arc<Self>, token: Option<&TokenId>) -> Option<Permit> {
        let mut usage = self.usage();
        let is_reserved = usage.shared >= self.limit;
        if is_reserved {
            let reserve = self.limit.div_ceil(RESERVE_DIVISOR);
            let held = usage.by_token.get(token?).copied().unwrap_or(0);
            if usage.reserved >= reserve || held >= reserve.div_ceil(RESERVE_SHARES) {
                return None;
            }
            usage.reserved += 1;
        } else {
            usage.shared += 1;
        }
        if let Some(token) = token {
            *usage.by_token.entry(token.clone()).or_default() += 1;
        }
        Some(Permit { quota: self.clone(), token: token.cloned(), is_from_reserve: is_reserved })
    }

    fn usage(&self) -> MutexGuard<'_, PermitsInUse> {
        self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Permit {
    /// Returns `true` if the permit is from the reserve.
    pub(crate) fn is_from_reserve(&self) -> bool {
        self.is_from_reserve
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut usage = self.quota.usage();
        if self.is_from_reserve {
            usage.reserved -= 1;
        } else {
            usage.shared -= 1;
        }
        let Some(token) = &self.token else { return };
        let held = usage.by_token.get_mut(token).expect("the permit was counted");
        *held -= 1;
        if *held == 0 {
            usage.by_token.remove(token);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn acquire_all(quota: &Arc<Quota>, token_number: u8) -> Vec<Permit> {
        let token = format!("{token_number}AAAAAAAAAA").parse().expect("a token ID");
        std::iter::from_fn(|| quota.acquire(Some(&token))).collect()
    }

    #[test]
    fn first_token_gets_the_limit_and_others_share_the_reserve() {
        let quota = Quota::new("tests", 64);
        // The second round shows that all permits are returned.
        for _ in 0..2 {
            let permits = [0, 1, 2, 3, 4, 5].map(|token_number| acquire_all(&quota, token_number));
            assert_eq!(permits.each_ref().map(Vec::len), [64, 2, 2, 2, 2, 0]);
        }
        assert!(quota.usage().by_token.is_empty());
    }

    #[test]
    fn client_without_a_token_cannot_use_the_reserve() {
        let quota = Quota::new("tests", 64);
        let _permits = acquire_all(&quota, 0);
        assert!(quota.acquire(None).is_none());
    }
}
