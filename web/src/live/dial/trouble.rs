//! Classifies connection failures, and describes each one with advice for the user. This module performs
//! no I/O.

use rumormill_api::OBSERVE_SUBPROTOCOL;
use rumormill_core::CloseCode;

/// The result of probing an address over HTTP after its WebSocket failed to open.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Finding {
    /// The request received no response.
    Nothing,
    /// A server responded but was not recognised as a node. Contains a summary of the response, if the
    /// browser allows reading it.
    Stranger(Option<String>),
    /// A node responded, but its cluster has a key and the request carried no token.
    Locked,
    /// A server responded and denied access.
    Closed {
        /// The HTTP status: 401 or 403.
        status: u16,
        /// The server's explanation, if it gave one.
        words: Option<String>,
    },
    /// A node with this name and version responded.
    Node { name: String, version: String },
}

/// Maximum number of characters quoted from an unrecognised response.
const QUOTE_CHARS_MAX: usize = 60;

impl Finding {
    /// Identifies the server from its response to a request for the node status.
    pub fn from_answer(status: u16, body: &str) -> Self {
        // Read only two fields, so that nodes of other versions are recognised too.
        let fields = serde_json::from_str::<serde_json::Value>(body).unwrap_or_default();
        let field = |name: &str| fields.get(name).and_then(serde_json::Value::as_str).map(str::to_owned);
        if let (Some(name), Some(version)) = (field("node"), field("version")) {
            return Self::Node { name, version };
        }
        if field("type").is_some_and(|kind| kind == "/problems/no-token") {
            return Self::Locked;
        }
        if matches!(status, 401 | 403) {
            // An RFC 9457 problem document explains the error in `detail`.
            let words = field("detail").or_else(|| quoted(body));
            return Self::Closed { status, words };
        }
        let quote = quoted(body).map_or_else(|| "with nothing".to_owned(), |quote| format!("“{quote}”"));
        Self::Stranger(Some(format!("it answers {quote} (HTTP {status})")))
    }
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
    let is_word = |char: &char| {
        let was_tag = is_tag;
        is_tag = *char == '<' || (is_tag && *char != '>');
        !was_tag && !is_tag
    };
    body.replace('<', " <").chars().filter(is_word).collect()
}

/// The reason why the dashboard is not connected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trouble {
    /// Nothing responds at the address.
    Refused,
    /// A server responds at the address, but is not recognised as a Rumormill node.
    NotRumormill {
        /// A summary of the server's response, if the browser allows reading it.
        answer: Option<String>,
    },
    /// The cluster has a key, and the dashboard was not opened with a login code.
    Locked,
    /// The server denied access to the dashboard.
    NotAuthorised {
        /// The HTTP status: 401 or 403.
        status: u16,
        /// The server's explanation, if it gave one.
        words: Option<String>,
    },
    /// A node responds over HTTP, but does not accept this dashboard's observer protocol.
    NoObservers { node: String, version: String },
    /// The node sent a message that the dashboard cannot decode.
    OtherVersion {
        /// A description of the decoding error.
        detail: String,
    },
    /// The browser blocked the connection.
    Forbidden {
        /// The browser's error message.
        detail: String,
    },
    /// The node announced that it is shutting down.
    Goodbye { reason: String },
    /// The connection broke, or the node closed it.
    Gone {
        /// The WebSocket close code.
        code: u16,
        reason: String,
    },
    /// The connection attempt timed out before the node's first message.
    NoAnswer {
        /// Duration of the attempt, in milliseconds.
        for_ms: u64,
    },
    /// The connection is open, but the node has stopped sending messages.
    Silent {
        /// Time since the node's latest message, in milliseconds.
        for_ms: u64,
    },
}

impl Trouble {
    /// Converts the result of an HTTP probe into the reason why the socket failed to open.
    pub fn from_finding(finding: Finding) -> Self {
        match finding {
            Finding::Nothing => Self::Refused,
            Finding::Stranger(answer) => Self::NotRumormill { answer },
            Finding::Locked => Self::Locked,
            Finding::Closed { status, words } => Self::NotAuthorised { status, words },
            Finding::Node { name, version } => Self::NoObservers { node: name, version },
        }
    }

    /// Returns a short title for the failure.
    pub fn title(&self) -> &'static str {
        match self {
            Self::Refused => "Refused",
            Self::NotRumormill { answer: None } => "Closed to this page",
            Self::NotRumormill { .. } => "Not Rumormill",
            Self::Locked => "This cluster is locked",
            Self::NotAuthorised { .. } => "Not authorised",
            Self::NoObservers { .. } | Self::OtherVersion { .. } => "Other version",
            Self::Forbidden { .. } => "Blocked by the browser",
            Self::Goodbye { .. } => "Node stopped",
            Self::Gone { .. } => "Connection lost",
            Self::NoAnswer { .. } => "No answer",
            Self::Silent { .. } => "No sign of life",
        }
    }

    /// Explains the failure and what the user can do. `label` is the node's address, and `origin` is the
    /// dashboard's origin.
    pub fn explain(&self, label: &str, origin: &str) -> String {
        match self {
            Self::Refused => {
                let is_near =
                    ["://127.", "://localhost", "://[::1]"].iter().any(|host| origin.contains(host));
                let asked = if is_near {
                    ""
                } else {
                    " If the browser asks whether this page may reach devices on your network, allow it."
                };
                format!(
                    "Nothing answers at {label}. Is the node running, and are host and port right?{asked}"
                )
            }
            Self::NotRumormill { answer: Some(answer) } => {
                format!("Something answers at {label}, but it is not Rumormill: {answer}. Check the port.")
            }
            Self::NotRumormill { answer: None } => {
                format!(
                    "Something answers at {label}, but lets this page read nothing. If it is a node, start it with `--origins {origin}`, so that it knows the page; if not, check the port."
                )
            }
            Self::Locked => {
                let scheme = if label.contains("://") { "" } else { "http://" };
                format!(
                    "To open it, run this where the cluster’s key is: rumormill dashboard --url {scheme}{label}"
                )
            }
            Self::NotAuthorised { status, words } => {
                let words = words.as_deref().unwrap_or(
                    "if its cluster has a key, `rumormill dashboard` opens the page; if something else stands before the node, log in there",
                );
                format!("{label} does not let this page in (HTTP {status}): {words}.")
            }
            Self::NoObservers { node, version } => format!(
                "{node} at {label} is a Rumormill node of version {version}, but it does not accept this dashboard as an observer ({OBSERVE_SUBPROTOCOL}). Open the dashboard that the node itself serves."
            ),
            Self::OtherVersion { detail } => format!(
                "{label} speaks in a way that this dashboard does not understand ({detail}). It is probably of another version: open the dashboard that the node itself serves."
            ),
            Self::Forbidden { detail } => {
                format!("The browser does not let this page connect to {label}: {detail}")
            }
            Self::Goodbye { reason } => format!("The node at {label} said goodbye: {reason}."),
            Self::Gone { code, reason } => gone(label, *code, reason),
            Self::NoAnswer { for_ms } => format!(
                "{label} did not answer within {} s. It is paused, overloaded, or a firewall swallows the connection.",
                for_ms / 1_000
            ),
            Self::Silent { for_ms } => format!(
                "The connection to {label} stands, but the node has said nothing for {} s. It is paused, overloaded, or cut off.",
                for_ms / 1_000
            ),
        }
    }

    /// Returns `true` if an immediate retry would probably fail in the same way, so that the reconnect delay
    /// should be longer.
    pub fn is_stubborn(&self) -> bool {
        matches!(
            self,
            Self::NotRumormill { .. }
                | Self::Locked
                | Self::NotAuthorised { .. }
                | Self::OtherVersion { .. }
                | Self::Forbidden { .. }
        )
    }
}

/// Describes a closed connection. Codes 1005 and 1006 are never sent; they mean that no close code was
/// received (RFC 6455, §7.4.1).
fn gone(label: &str, code: u16, reason: &str) -> String {
    let known = CloseCode::ALL.into_iter().find(|known| known.number() == code);
    let why = match (code, reason, known) {
        (1005 | 1006, _, _) => return format!("The connection to {label} broke off without a word."),
        (_, "", Some(known)) => format!("{known:?}"),
        (_, "", None) => format!("close code {code}"),
        (_, reason, _) => format!("{reason} ({code})"),
    };
    format!("The node at {label} closed the connection: {why}.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_failure_has_a_distinct_explanation_that_names_the_address() {
        let troubles = [
            Trouble::Refused,
            Trouble::NotRumormill { answer: None },
            Trouble::NotRumormill { answer: Some("“It works!”".to_owned()) },
            Trouble::Locked,
            Trouble::NotAuthorised { status: 401, words: None },
            Trouble::NotAuthorised { status: 403, words: Some("log in".to_owned()) },
            Trouble::NoObservers { node: "n1".to_owned(), version: "9.9.9".to_owned() },
            Trouble::OtherVersion { detail: "unknown variant".to_owned() },
            Trouble::Forbidden { detail: "insecure".to_owned() },
            Trouble::Goodbye { reason: "stopped by its operator".to_owned() },
            Trouble::Gone { code: 1006, reason: String::new() },
            Trouble::Gone { code: 1001, reason: String::new() },
            Trouble::Gone { code: 4408, reason: "too slow".to_owned() },
            Trouble::NoAnswer { for_ms: 8_000 },
            Trouble::Silent { for_ms: 12_000 },
        ];
        let mut said: Vec<String> =
            troubles.iter().map(|trouble| trouble.explain("n1.lan:7700", "http://page.lan")).collect();
        assert!(said.iter().all(|words| words.contains("n1.lan:7700")), "{said:#?}");
        said.sort();
        said.dedup();
        assert_eq!(said.len(), troubles.len());
    }

    #[test]
    fn probe_result_determines_the_failure_and_the_retry_delay() {
        assert_eq!(Trouble::from_finding(Finding::Nothing), Trouble::Refused);
        assert!(Trouble::from_finding(Finding::Stranger(None)).is_stubborn());
        assert!(!Trouble::Refused.is_stubborn());
    }

    #[test]
    fn status_response_distinguishes_nodes_from_other_servers() {
        let check =
            |body: &str, expected: Finding| assert_eq!(Finding::from_answer(200, body), expected, "{body}");
        let node = Finding::Node { name: "n1".to_owned(), version: "9.0".to_owned() };
        check(r#"{"node": "n1", "version": "9.0", "more": [1]}"#, node);
        let stranger = |words: &str| Finding::Stranger(Some(words.to_owned()));
        check(r#"{"version": "9.0"}"#, stranger("it answers “{\"version\": \"9.0\"}” (HTTP 200)"));
        check("<h1>It\n works!</h1>", stranger("it answers “It works!” (HTTP 200)"));
        check("", stranger("it answers with nothing (HTTP 200)"));
        let long = Finding::from_answer(404, &"ä".repeat(1_000));
        assert_eq!(long, Finding::Stranger(Some(format!("it answers “{}…” (HTTP 404)", "ä".repeat(60)))));
    }
    #[test]
    fn access_denial_includes_the_servers_explanation() {
        let check = |status, body: &str, expected: Option<&str>| {
            let finding = Finding::from_answer(status, body);
            assert_eq!(finding, Finding::Closed { status, words: expected.map(str::to_owned) }, "{body}");
            let trouble = Trouble::from_finding(finding);
            assert!(trouble.is_stubborn() && trouble.title() == "Not authorised");
        };
        let locked = Finding::from_answer(401, r#"{"type": "/problems/no-token", "detail": "…"}"#);
        assert_eq!(Trouble::from_finding(locked), Trouble::Locked);
        check(401, "", None);
        check(403, "<h1>No</h1> entry", Some("No entry"));
        check(403, r#"{"title": "Forbidden", "detail": "only for operators"}"#, Some("only for operators"));
    }
}
