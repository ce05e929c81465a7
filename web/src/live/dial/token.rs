//! Reads credentials that the user enters, and the claims of an access token. Only a node can verify a token,
//! so the claims serve only to label the session and to hide controls that the node would reject.

use data_encoding::BASE64URL_NOPAD;
use rumormill_api::Role;
use rumormill_api::access::claimed_role;

const TOKEN_PREFIX: &str = "rmt1.";
const CODE_PREFIX: &str = "rmc1.";

/// The start of the URL fragment that carries a login code in a dashboard link.
pub const CODE_FRAGMENT: &str = "#code=";

/// Extracts the credential from an access token, a login code or a dashboard link. Returns `None` for any
/// other text.
pub fn credential(text: &str) -> Option<&str> {
    let text = text.trim();
    let text = text
        .split_once(CODE_FRAGMENT)
        .map_or(text.trim_start_matches("Bearer "), |(_, rest)| split_route(rest).0);
    // A browser rejects a WebSocket subprotocol with other characters.
    let is_valid = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.~".contains(&byte));
    Some(text).filter(|text| is_valid && (text.starts_with(TOKEN_PREFIX) || is_code(text)))
}

/// Splits the fragment of a dashboard link into the login code and the route that may follow it.
pub fn split_route(fragment: &str) -> (&str, &str) {
    fragment.split_at(fragment.find('/').unwrap_or(fragment.len()))
}

/// Returns `true` if a credential is a single-use login code.
pub fn is_code(credential: &str) -> bool {
    credential.starts_with(CODE_PREFIX)
}

/// The permissions that an access token states.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claims {
    pub role: Role,
    /// The token's name, or an empty string.
    pub name: String,
    /// The key prefixes to which the token is restricted. Empty if the token is not scoped.
    pub prefixes: Vec<String>,
}

impl Claims {
    /// Returns `true` if `key` is within the token's scope.
    pub fn covers(&self, key: &str) -> bool {
        self.prefixes.is_empty() || self.prefixes.iter().any(|prefix| key.starts_with(prefix))
    }

    /// Reads the claims of `token`. Returns `None` if it is not an access token.
    pub fn of(token: &str) -> Option<Self> {
        let fields: Vec<&str> = token.strip_prefix(TOKEN_PREFIX)?.split('.').collect();
        let decode = |field: &str| String::from_utf8(BASE64URL_NOPAD.decode(field.as_bytes()).ok()?).ok();
        let (name, prefixes) = match fields[..] {
            // A tilde separates the name from the service that the token may stage.
            [_, _, _, _, _, name, prefixes, _, ..] => (decode(name.split('~').next()?)?, prefixes),
            _ => (String::new(), ""),
        };
        let prefixes = prefixes.split('~').filter(|prefix| !prefix.is_empty()).filter_map(decode).collect();
        Some(Self { role: claimed_role(token)?, name, prefixes })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credential_is_extracted_from_tokens_and_links() {
        for (text, expected) in [
            (" rmt1.k.read.1.2.id.sig\n", Some("rmt1.k.read.1.2.id.sig")),
            ("Bearer rmt1.k.read.1.2.id.sig", Some("rmt1.k.read.1.2.id.sig")),
            ("http://127.0.0.1:7700/#code=rmc1.a-b_c", Some("rmc1.a-b_c")),
            ("http://127.0.0.1:7700/", None),
            ("rmt1.k.read two", None),
            ("rmk1.a-cluster-key", None),
        ] {
            assert_eq!(credential(text), expected, "{text}");
        }
    }

    #[test]
    fn claims_are_read_from_plain_and_scoped_tokens() {
        let plain = Claims { role: Role::Admin, name: String::new(), prefixes: Vec::new() };
        assert_eq!(Claims::of("rmt1.k.admin.1.2.id.sig"), Some(plain.clone()));
        assert_eq!(Claims::of("rmt1.k.admin.1.2.id.bjI.sig"), Some(plain), "a token for one node");
        let scoped =
            Claims { role: Role::Write, name: "bot".into(), prefixes: vec!["a/".into(), "b/".into()] };
        assert_eq!(Claims::of("rmt1.k.write.1.2.id.Ym90~c2hvcA.YS8~Yi8.sig"), Some(scoped.clone()));
        assert_eq!(Claims::of("rmt1.k.write.1.2.id.Ym90.YS8~Yi8.sig"), Some(scoped));
        assert_eq!(Claims::of("rmc1.code"), None);
    }
}
