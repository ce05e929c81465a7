//! Classifies connection failures, and describes each one with advice for the user. This module performs
//! no I/O.

use crate::address::NodeAddress;
use crate::format::capitalized;
use rumormill_api::{OBSERVE_SUBPROTOCOL, SyncView};
use rumormill_core::CloseCode;
use rumormill_core::engine::SyncState;
use serde::Deserialize;

/// Maximum number of characters quoted from an unrecognised response.
const QUOTE_CHARS_MAX: usize = 60;

/// A node's demand for a credential.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Challenge {
    /// The name of the cluster, if the response contains it.
    pub cluster: Option<String>,
    /// The reason that the node rejected the credential, or `None` if the dashboard presented none.
    pub rejection: Option<String>,
    /// Whether only the application that runs the node can create a credential.
    pub needs_link: bool,
}

/// A failure in a node's own words.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Statement {
    title: String,
    text: String,
}

/// The result of probing an address over HTTP after its WebSocket failed to open.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Probe {
    NoResponse,
    /// A server responded, but does not allow this page to read the response.
    Opaque,
    /// A server responded that is not a node. Contains a summary of the response.
    OtherServer(String),
    SignIn(Challenge),
    /// A server denied access for another reason, with the HTTP status and its explanation.
    Denied {
        status: u16,
        detail: Option<String>,
    },
    /// A node has stated why it serves no dashboard here.
    Stated(Statement),
    /// A node with this name and version responded.
    Node {
        name: String,
        version: String,
    },
}

impl Probe {
    /// Identifies the server from its response to a request for the node status. `has_credential` tells whether
    /// the request carried a credential.
    pub fn from_response(status: u16, body: &str, has_credential: bool) -> Self {
        // Read single fields, so that nodes of other versions are recognised too.
        let fields = serde_json::from_str::<serde_json::Value>(body).unwrap_or_default();
        let field = |name: &str| fields.get(name).and_then(serde_json::Value::as_str).map(str::to_owned);
        if let (Some(name), Some(version)) = (field("node"), field("version")) {
            return match SyncView::deserialize(&fields["sync"]) {
                // Only the status is exempt from the wait.
                Ok(sync) if has_credential && sync.state != SyncState::Synced => {
                    let condition = sync.condition();
                    let text = format!(
                        "The node is {}. Until it has its cluster’s revocations, it accepts no token, but only a new link from \
                         `rumormill dashboard`.",
                        condition.statement()
                    );
                    Self::Stated(Statement { title: format!("{name} is {}", condition.kind), text })
                }
                _ => Self::Node { name, version },
            };
        }
        if let (Some("/problems/room"), Some(title), Some(detail)) =
            (field("type").as_deref(), field("title"), field("detail"))
        {
            return Self::Stated(Statement { title, text: capitalized(&detail) + "." });
        }
        if let Some("/problems/no-token" | "/problems/role") = field("type").as_deref() {
            let rejection = match (status, field("reason").as_deref()) {
                _ if !has_credential => None,
                (403, _) => {
                    Some("The token’s role is too low. The dashboard needs at least the role read.".into())
                }
                (_, Some(reason)) if let Some(text) = rejection(reason) => Some(text.to_owned()),
                _ => Some(format!(
                    "The node rejected the credential: {}.",
                    field("detail").unwrap_or_default()
                )),
            };
            return Self::SignIn(Challenge {
                cluster: field("cluster"),
                rejection,
                needs_link: fields["needs_link"] == true,
            });
        }
        if matches!(status, 401 | 403) {
            // An RFC 9457 problem document explains the error in `detail`.
            return Self::Denied { status, detail: field("detail").or_else(|| quoted(body)) };
        }
        let quote = quoted(body).map_or_else(|| "an empty body".to_owned(), |quote| format!("“{quote}”"));
        Self::OtherServer(format!("HTTP {status} with {quote}"))
    }
}

fn rejection(reason: &str) -> Option<&'static str> {
    Some(match reason {
        "token-unknown" => {
            "The token is not valid. It is incomplete, belongs to another cluster, or its cluster key was removed."
        }
        "token-expired" => "The token has expired. Create a new one.",
        "token-not-yet-valid" => {
            "The token is not valid yet. Check the clocks of the node and of the machine that created it."
        }
        "token-revoked" => "The token was revoked. Create a new one.",
        "code-invalid" => {
            "The link has expired, was already used, or belongs to another node. Create a new one."
        }
        _ => return None,
    })
}

/// Returns the start of a response body as plain text, or `None` if it contains no text.
fn quoted(body: &str) -> Option<String> {
    let plain: String = without_tags(body).split_whitespace().collect::<Vec<_>>().join(" ");
    let mut quote: String = plain.chars().take(QUOTE_CHARS_MAX).collect();
    if quote.len() < plain.len() {
        quote.push('…');
    }
    Some(quote).filter(|quote| !quote.is_empty())
}

/// Strips the HTML tags from a response body.
fn without_tags(body: &str) -> String {
    let mut is_tag = false;
    let is_text = |char: &char| {
        let was_tag = is_tag;
        is_tag = *char == '<' || (is_tag && *char != '>');
        !was_tag && !is_tag
    };
    body.replace('<', " <").chars().filter(is_text).collect()
}

/// The reason that the dashboard is not connected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Failure {
    /// No server responds at the address, or the browser rejects its certificate.
    Unreachable,
    /// A server responds, but does not allow requests from this page's origin.
    OriginNotAllowed,
    /// A server responds that is not a Rumormill node. Contains a summary of its response.
    OtherServer(String),
    /// The cluster has a key, and the dashboard has no valid credential.
    SignIn(Challenge),
    /// The server denied access, with the HTTP status and its explanation.
    Denied { status: u16, detail: Option<String> },
    /// A node has stated why it serves no dashboard here.
    Stated(Statement),
    /// A node responds over HTTP, but its WebSocket failed to open.
    NoWebSocket { node: String, version: String },
    /// The node sent a message that the dashboard cannot decode.
    Malformed { detail: String },
    /// The browser blocked the connection.
    Blocked { detail: String },
    /// The node announced that it is shutting down.
    Shutdown { reason: String },
    /// The connection broke, or the node closed it with this WebSocket close code.
    Closed { code: u16, reason: String },
    /// The node sent no first message within this many milliseconds.
    TimedOut { for_ms: u64 },
    /// The connection is open, but the node has sent no message for this many milliseconds.
    Unresponsive { for_ms: u64 },
}

impl Failure {
    /// Converts the result of an HTTP probe into the reason that the socket failed to open.
    pub fn from_probe(probe: Probe) -> Self {
        match probe {
            Probe::NoResponse => Self::Unreachable,
            Probe::Opaque => Self::OriginNotAllowed,
            Probe::OtherServer(response) => Self::OtherServer(response),
            Probe::SignIn(challenge) => Self::SignIn(challenge),
            Probe::Denied { status, detail } => Self::Denied { status, detail },
            Probe::Stated(statement) => Self::Stated(statement),
            Probe::Node { name, version } => Self::NoWebSocket { node: name, version },
        }
    }

    /// Returns a short title for the failure.
    pub fn title(&self) -> &str {
        match self {
            Self::Unreachable => "Connection failed",
            Self::OriginNotAllowed => "Origin not allowed",
            Self::OtherServer(_) => "Not a Rumormill node",
            Self::SignIn(_) => "Sign-in required",
            Self::Denied { .. } => "Access denied",
            Self::Stated(statement) => &statement.title,
            Self::NoWebSocket { .. } => "WebSocket rejected",
            Self::Malformed { .. } => "Incompatible version",
            Self::Blocked { .. } => "Blocked by the browser",
            Self::Shutdown { .. } => "Node stopped",
            Self::Closed { .. } => "Connection lost",
            Self::TimedOut { .. } => "Connection timed out",
            Self::Unresponsive { .. } => "Node unresponsive",
        }
    }

    /// Explains the failure and what the user can do. `origin` is the dashboard's origin.
    pub fn explain(&self, address: &NodeAddress, origin: &str) -> String {
        let label = address.label();
        match self {
            Self::Unreachable => {
                let mut text = format!(
                    "Cannot connect to {label}. Check the host and the port, and that the node is running."
                );
                if address.is_secure() {
                    text += " The browser also blocks a server whose certificate it does not trust. Open the \
                        address in a new tab to check the certificate.";
                } else if origin.starts_with("https:") {
                    text += " Safari blocks every unencrypted connection from an HTTPS page, even to this machine. \
                        Open the address in a new tab to use the node’s own dashboard.";
                }
                if !["://127.", "://localhost", "://[::1]"].iter().any(|host| origin.contains(host)) {
                    text += " If the browser requests access to your local network, allow it.";
                }
                text
            }
            Self::OriginNotAllowed => format!(
                "The server at {label} does not allow requests from {origin}. If it is a node without a cluster \
                 key, open its own dashboard, or restart it with the flags of this command:"
            ),
            Self::OtherServer(response) => {
                format!("The server at {label} responded {response}. Check the port.")
            }
            Self::SignIn(_) => format!("The node at {label} requires an access token or a dashboard link."),
            Self::Denied { status, detail } => {
                let detail =
                    detail.as_deref().unwrap_or("if a proxy is in front of the node, sign in there first");
                format!("The server at {label} denied access (HTTP {status}): {detail}.")
            }
            Self::Stated(statement) => statement.text.clone(),
            Self::NoWebSocket { node, version } => format!(
                "Node {node} at {label} (version {version}) responds over HTTP, but rejected the WebSocket \
                 ({OBSERVE_SUBPROTOCOL}). Check that any proxy forwards WebSockets, or open the node’s own dashboard."
            ),
            Self::Malformed { detail } => format!(
                "The node at {label} sent a message that this dashboard cannot decode ({detail}). Open the node’s \
                 own dashboard."
            ),
            Self::Blocked { detail } => format!("The browser blocked the connection to {label}: {detail}"),
            Self::Shutdown { reason } => format!("The node at {label} closed the connection: {reason}."),
            Self::Closed { code, reason } => closed(&label, *code, reason),
            Self::TimedOut { for_ms } => format!(
                "The node at {label} did not respond within {} s. It is paused or overloaded, or a firewall drops \
                 the connection.",
                for_ms / 1_000
            ),
            Self::Unresponsive { for_ms } => format!(
                "The node at {label} has sent no message for {} s. It is paused, overloaded or unreachable.",
                for_ms / 1_000
            ),
        }
    }

    /// Returns `true` if an immediate retry would probably fail in the same way, so that the reconnect delay
    /// should be longer.
    pub fn is_persistent(&self) -> bool {
        matches!(
            self,
            Self::OriginNotAllowed
                | Self::OtherServer(_)
                | Self::Denied { .. }
                | Self::Malformed { .. }
                | Self::Blocked { .. }
        )
    }
}

/// Describes a closed connection. Codes 1005 and 1006 are never sent; they mean that no close code was
/// received (RFC 6455, §7.4.1).
fn closed(label: &str, code: u16, reason: &str) -> String {
    let known = CloseCode::ALL.into_iter().find(|known| known.number() == code);
    let why = match (code, reason, known) {
        (1005 | 1006, _, _) => return format!("The connection to {label} closed unexpectedly."),
        (_, "", Some(known)) => format!("{known:?}"),
        (_, "", None) => format!("close code {code}"),
        (_, reason, _) => format!("{reason} ({code})"),
    };
    format!("The node at {label} closed the connection: {why}.")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::address::PageOrigin;

    fn explain(failure: &Failure, address: &str) -> String {
        failure.explain(
            &NodeAddress::parse(address, PageOrigin::Plain).expect("a valid address"),
            "http://page.lan",
        )
    }

    #[test]
    fn each_failure_has_a_distinct_explanation_that_names_the_address() {
        let failures = [
            Failure::Unreachable,
            Failure::OriginNotAllowed,
            Failure::OtherServer("“It works!”".to_owned()),
            Failure::SignIn(Challenge::default()),
            Failure::Denied { status: 401, detail: None },
            Failure::Denied { status: 403, detail: Some("log in".to_owned()) },
            Failure::NoWebSocket { node: "n1".to_owned(), version: "9.9.9".to_owned() },
            Failure::Malformed { detail: "unknown variant".to_owned() },
            Failure::Blocked { detail: "insecure".to_owned() },
            Failure::Shutdown { reason: "stopped by its operator".to_owned() },
            Failure::Closed { code: 1006, reason: String::new() },
            Failure::Closed { code: 1001, reason: String::new() },
            Failure::Closed { code: 4408, reason: "too slow".to_owned() },
            Failure::TimedOut { for_ms: 8_000 },
            Failure::Unresponsive { for_ms: 12_000 },
        ];
        let mut texts: Vec<String> = failures.iter().map(|failure| explain(failure, "n1.lan:7700")).collect();
        assert!(texts.iter().all(|text| text.contains("n1.lan:7700")), "{texts:#?}");
        texts.sort();
        texts.dedup();
        assert_eq!(texts.len(), failures.len());
    }

    #[test]
    fn certificate_is_mentioned_only_for_tls() {
        let mentions = |address| explain(&Failure::Unreachable, address).contains("certificate");
        assert_eq!(["https://n1.lan", "n1.lan:7700"].map(mentions), [true, false]);
    }

    #[test]
    fn probe_result_determines_the_failure_and_the_retry_delay() {
        assert_eq!(Failure::from_probe(Probe::NoResponse), Failure::Unreachable);
        assert!(Failure::from_probe(Probe::Opaque).is_persistent());
        assert!(!Failure::Unreachable.is_persistent());
    }

    #[test]
    fn status_response_distinguishes_nodes_from_other_servers() {
        let check =
            |body: &str, expected| assert_eq!(Probe::from_response(200, body, false), expected, "{body}");
        let node = Probe::Node { name: "n1".to_owned(), version: "9.0".to_owned() };
        check(r#"{"node": "n1", "version": "9.0", "more": [1]}"#, node);
        let other = |summary: &str| Probe::OtherServer(format!("HTTP 200 with {summary}"));
        check(r#"{"version": "9.0"}"#, other("“{\"version\": \"9.0\"}”"));
        check("<h1>It\n works!</h1>", other("“It works!”"));
        check("", other("an empty body"));
        check(&"ä".repeat(1_000), other(&format!("“{}…”", "ä".repeat(60))));
    }

    #[test]
    fn access_denial_includes_the_servers_explanation() {
        let check = |status, body: &str, expected: Option<&str>| {
            let probe = Probe::from_response(status, body, false);
            assert_eq!(probe, Probe::Denied { status, detail: expected.map(str::to_owned) }, "{body}");
            assert!(Failure::from_probe(probe).is_persistent());
        };
        check(401, "", None);
        check(403, "<h1>No</h1> entry", Some("No entry"));
        check(403, r#"{"title": "Forbidden", "detail": "only for operators"}"#, Some("only for operators"));
    }

    #[test]
    fn rejection_without_a_known_reason_quotes_its_explanation() {
        let body = r#"{"type": "/problems/no-token", "detail": "too old"}"#;
        assert_eq!(Probe::from_response(401, body, false), Probe::SignIn(Challenge::default()));
        let rejection = Some("The node rejected the credential: too old.".to_owned());
        assert_eq!(
            Probe::from_response(401, body, true),
            Probe::SignIn(Challenge { cluster: None, rejection, needs_link: false })
        );
    }
}
