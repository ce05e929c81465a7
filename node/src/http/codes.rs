//! Codes that open the dashboard once. A link with a token in it would open it for whoever finds the link later; so it
//! holds a code, which is good for a short time, at one node, and once. The page exchanges it for a token.

use crate::trust::random;
use data_encoding::BASE64URL_NOPAD;
use rumormill_api::Role;
use std::fmt;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// What every code begins with, which tells it from a token.
pub(super) const CODE_PREFIX: &str = "rmc1.";

/// For how long a code is good if nobody says.
pub(super) const CODE_LIFETIME: Duration = Duration::from_secs(60);

/// For how long one may be good at most.
pub(super) const CODE_LIFETIME_MAX: Duration = Duration::from_secs(3_600);

/// Most codes that wait to be used; after that the oldest goes. A guess.
const CODES_MAX: usize = 64;

/// The codes that nobody has used yet, and until when they are good, on the clock that goes on while the machine sleeps.
#[derive(Default)]
pub(super) struct Codes(Mutex<Vec<(String, Role, Duration)>>);

impl fmt::Debug for Codes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Codes(…)")
    }
}

impl Codes {
    /// Makes one.
    pub(super) fn make(&self, role: Role, lifetime: Duration, now: Duration) -> String {
        let secret = random::bytes::<16>();
        let code = format!("{CODE_PREFIX}{}", BASE64URL_NOPAD.encode(&secret));
        let mut codes = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        codes.retain(|(.., ends)| *ends > now);
        if codes.len() == CODES_MAX {
            codes.remove(0);
        }
        codes.push((code.clone(), role, now + lifetime.min(CODE_LIFETIME_MAX)));
        code
    }

    /// Uses one up. None if it is none, was used, or its time is over.
    pub(super) fn take(&self, code: &str, now: Duration) -> Option<Role> {
        let mut codes = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let at = codes.iter().position(|(known, ..)| known == code)?;
        let (_, role, ends) = codes.remove(at);
        (ends > now).then_some(role)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_is_good_once_and_for_a_while() {
        let (codes, now) = (Codes::default(), Duration::from_secs(1));
        let code = codes.make(Role::Read, CODE_LIFETIME, now);
        assert_eq!(codes.take("rmc1.other", now), None);
        assert_eq!(codes.take(&code, now), Some(Role::Read));
        assert_eq!(codes.take(&code, now), None, "once");
        let code = codes.make(Role::Admin, Duration::MAX, now);
        assert_eq!(codes.take(&code, now + CODE_LIFETIME_MAX), None, "too late");
        let first = codes.make(Role::Read, CODE_LIFETIME, now);
        (0..CODES_MAX).for_each(|_| drop(codes.make(Role::Read, CODE_LIFETIME, now)));
        assert_eq!(codes.take(&first, now), None, "too many came after it");
    }
}
