//! One-time login codes for the dashboard.
//!
//! A URL that contained a token would work for anyone who found it later. A login URL therefore contains a
//! code that is short-lived, single-use and valid at one node only. The dashboard exchanges it for a token.

use crate::trust::{Claims, random};
use data_encoding::BASE64URL_NOPAD;
use std::fmt;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// The prefix that distinguishes a code from a token.
pub(crate) const CODE_PREFIX: &str = "rmc1.";

/// Default lifetime of a code.
pub const CODE_LIFETIME: Duration = Duration::from_secs(60);

/// Maximum lifetime of a code.
pub(crate) const CODE_LIFETIME_MAX: Duration = Duration::from_secs(3_600);

/// Maximum number of unused codes. Beyond it, the oldest is evicted.
const CODES_MAX: usize = 64;

/// The unused codes with their claims and expiry times. The times are on the boot clock, which advances during
/// system suspend.
#[derive(Default)]
pub struct LoginCodes(Mutex<Vec<(String, Claims, Duration)>>);

impl fmt::Debug for LoginCodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Codes(…)")
    }
}

impl LoginCodes {
    /// Issues a code for a session with `claims`.
    pub fn issue(&self, claims: Claims, lifetime: Duration, now: Duration) -> String {
        let secret = random::secure_random_bytes::<16>();
        let code = format!("{CODE_PREFIX}{}", BASE64URL_NOPAD.encode(&secret));
        let mut codes = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        codes.retain(|(.., ends)| *ends > now);
        if codes.len() == CODES_MAX {
            codes.remove(0);
        }
        codes.push((code.clone(), claims, now + lifetime.min(CODE_LIFETIME_MAX)));
        code
    }

    /// Returns `true` if a code can be redeemed.
    pub fn is_valid(&self, code: &str, now: Duration) -> bool {
        let codes = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        codes.iter().any(|(known, _, ends)| known == code && *ends > now)
    }

    /// Redeems a code. Returns `None` if it is unknown, already used or expired.
    pub(crate) fn redeem(&self, code: &str, now: Duration) -> Option<Claims> {
        let mut codes = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let at = codes.iter().position(|(known, ..)| known == code)?;
        let (_, claims, ends) = codes.remove(at);
        (ends > now).then_some(claims)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_api::Role;

    #[test]
    fn code_is_single_use_and_expires() {
        let codes = LoginCodes::default();
        let now = Duration::from_secs(1);
        let code = codes.issue(Claims::new(Role::Read), CODE_LIFETIME, now);
        assert_eq!(codes.redeem("rmc1.other", now), None);
        assert_eq!(codes.redeem(&code, now), Some(Claims::new(Role::Read)));
        assert_eq!(codes.redeem(&code, now), None, "already used");
        let code = codes.issue(Claims::new(Role::Admin), Duration::MAX, now);
        assert_eq!(codes.redeem(&code, now + CODE_LIFETIME_MAX), None, "expired");
        let first = codes.issue(Claims::new(Role::Read), CODE_LIFETIME, now);
        (0..CODES_MAX).for_each(|_| drop(codes.issue(Claims::new(Role::Read), CODE_LIFETIME, now)));
        assert_eq!(codes.redeem(&first, now), None, "evicted by newer codes");
    }
}
