//! The claims of an access token: its role, its name and its scope.

use data_encoding::BASE64URL_NOPAD;
use rumormill_api::Role;
use rumormill_api::access::{InvalidScope, Scope};
use rumormill_core::{InvalidMetadata, Service};
use std::sync::Arc;

/// Maximum length of a token's name in bytes.
const NAME_BYTES_MAX: usize = 64;

/// Separates the items of a field in a token. It is valid in a bearer token and in a WebSocket subprotocol.
const SEPARATOR: &str = "~";

/// The third item of a token's name field, which grants the rollback of bundles.
const ROLLBACK_CLAIM: &str = "rollback";

/// The string is not a valid name for a token.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a token's name must have 1 to {NAME_BYTES_MAX} characters: ASCII letters, digits, or any of -_.@:/")]
pub struct InvalidTokenName;

/// The role, name and scope of an access token. Sign them with [`Keys::token_with`](super::Keys::token_with).
///
/// # Examples
///
/// ```
/// use rumormill_replica::trust::{Claims, Key, Keys, Role};
/// use std::time::Duration;
///
/// let claims = Claims::new(Role::Write).named("deploy-bot")?.scoped(["app/"])?;
/// let token = Keys::from(Key::random()).token_with("rumormill", &claims, Duration::from_secs(3_600));
/// assert!(token.starts_with("rmt1."));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claims {
    pub(crate) role: Role,
    pub(crate) name: Option<Arc<str>>,
    pub(crate) scope: Scope,
    /// The service for which the token may act as a consumer of rollouts.
    pub(crate) staged_service: Option<Arc<str>>,
    /// Whether a write token may list and roll back the revisions of the bundles in its scope.
    pub(crate) can_roll_back: bool,
}

impl Claims {
    /// Creates the claims of an unnamed token that has `role` for all keys.
    pub fn new(role: Role) -> Self {
        Self { role, name: None, scope: Scope::ALL, staged_service: None, can_roll_back: false }
    }

    /// Sets the name that the history records for the token's writes. Names need not be unique.
    ///
    /// # Errors
    /// Fails unless the name consists of 1 to 64 ASCII letters, digits and characters from `-_.@:/`.
    pub fn named(self, name: &str) -> Result<Self, InvalidTokenName> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.@:/".contains(&byte);
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) || !name.bytes().all(is_allowed) {
            return Err(InvalidTokenName);
        }
        Ok(Self { name: Some(name.into()), ..self })
    }

    /// Limits the token to the keys that start with one of `prefixes`, replacing any earlier scope.
    ///
    /// Prefixes are compared byte by byte, so `app` also matches `apple`, whereas `app/` does not.
    ///
    /// # Errors
    /// See [`InvalidScope`].
    pub fn scoped(self, prefixes: impl IntoIterator<Item = impl Into<String>>) -> Result<Self, InvalidScope> {
        if !matches!(self.role, Role::Read | Role::Write) {
            return Err(InvalidScope::Role);
        }
        Ok(Self { scope: Scope::new(prefixes.into_iter().map(Into::into).collect())?, ..self })
    }

    /// Lets a read token act as a consumer in the rollouts of `service`. Its holder can then confirm or
    /// reject the staged values in its scope.
    ///
    /// # Errors
    /// Fails if `service` is not a valid name for a service.
    pub fn staging(self, service: &str) -> Result<Self, InvalidMetadata> {
        Service::new(service).check()?;
        Ok(Self { staged_service: Some(service.into()), ..self })
    }

    /// Lets a write token list and roll back the revisions of the bundles in its scope. Its holder can then read the files
    /// of earlier bundles. The claim has no effect with another role.
    #[must_use]
    pub fn with_rollback(self) -> Self {
        Self { can_roll_back: true, ..self }
    }

    /// Encodes two fields that are each preceded by a dot: `NAME[~SERVICE[~rollback]]`, and the scope. Returns an empty
    /// string if the token has only a role.
    pub(super) fn encode(&self) -> String {
        if *self == Self::new(self.role) {
            return String::new();
        }
        let encode = |text: &str| BASE64URL_NOPAD.encode(text.as_bytes());
        let prefixes: Vec<String> = self.scope.prefixes().iter().map(|prefix| encode(prefix)).collect();
        let mut names = vec![encode(self.name.as_deref().unwrap_or_default())];
        if self.can_roll_back {
            names.push(encode(self.staged_service.as_deref().unwrap_or_default()));
            names.push(ROLLBACK_CLAIM.to_owned());
        } else {
            names.extend(self.staged_service.as_deref().map(encode));
        }
        format!(".{}.{}", names.join(SEPARATOR), prefixes.join(SEPARATOR))
    }

    /// Decodes and validates the fields of a token. An empty field means that there is no name, or no scope.
    pub(super) fn decode(role: &str, names: &str, prefixes: &str) -> Option<Self> {
        let decode = |text: &str| String::from_utf8(BASE64URL_NOPAD.decode(text.as_bytes()).ok()?).ok();
        let mut claims = Self::new(role.parse().ok()?);
        let items: Vec<&str> = names.split(SEPARATOR).collect();
        let (name, service) = match items[..] {
            [name] | [name, "", ROLLBACK_CLAIM] => (name, None),
            [name, service] | [name, service, ROLLBACK_CLAIM] => (name, Some(service)),
            _ => return None,
        };
        claims.can_roll_back = items.get(2) == Some(&ROLLBACK_CLAIM);
        if let Some(service) = service {
            claims = claims.staging(&decode(service)?).ok()?;
        }
        if !name.is_empty() {
            claims = claims.named(&decode(name)?).ok()?;
        }
        if !prefixes.is_empty() {
            claims =
                claims.scoped(prefixes.split(SEPARATOR).map(decode).collect::<Option<Vec<_>>>()?).ok()?;
        }
        Some(claims)
    }
}
