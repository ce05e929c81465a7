//! The page for a browser that may not open the dashboard, and the tunnel through which it may.

use axum::extract::Request;
use axum::http::uri::Authority;
use axum::http::{Method, StatusCode, header};
use axum::response::{Html, IntoResponse, Response};
use rumormill_replica::http::auth::refusal::Refusal;
use rumormill_replica::http::headers::escape_html;

/// The local end of the tunnel. Its port leaves the default one to a local node. This constant is internal.
pub const TUNNEL_URL: &str = "http://127.0.0.1:17700";

/// Returns the command that forwards [`TUNNEL_URL`] to the node at `authority`. If that lacks a port or is not safe in a shell,
/// the command has placeholders. This function is internal, and can change in any version.
pub fn tunnel_command(authority: Option<&str>) -> String {
    let local = TUNNEL_URL.trim_start_matches("http://");
    let is_safe = |text: &&str| {
        !text.starts_with('-')
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte))
    };
    match authority.filter(is_safe).and_then(|text| text.parse::<Authority>().ok()) {
        // The node may not listen on its loopback address, so the tunnel ends at the address that is known to work.
        Some(node) if node.port().is_some() => {
            format!("ssh -N -L '{local}:{node}' {}", node.host().trim_matches(['[', ']']))
        }
        _ => format!("ssh -N -L '{local}:127.0.0.1:NODE_PORT' NODE_MACHINE"),
    }
}

/// Returns the page if a browser has navigated to the dashboard at a refused address. Other requests get the usual JSON.
pub(super) fn refusal_page(refusal: &Refusal, request: &Request) -> Option<Response> {
    let header_text = |name| request.headers().get(name)?.to_str().ok();
    let is_dashboard = request.method() == Method::GET && matches!(request.uri().path(), "/" | "/index.html");
    let is_about_address = matches!(refusal, Refusal::Plain | Refusal::Name(_) | Refusal::Forwarded);
    if !is_dashboard || !is_about_address || !header_text(header::ACCEPT)?.contains("text/html") {
        return None;
    }
    let reason = escape_html(&refusal.to_string());
    let command = escape_html(&tunnel_command(header_text(header::HOST)));
    let page = format!(
        r#"<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Address not allowed · Rumormill</title>
<style>
body {{ max-width: 42rem; margin: 3rem auto; padding: 0 1rem; font: 1rem/1.5 system-ui, sans-serif }}
pre {{ padding: 0.75rem; background: #8882; white-space: pre-wrap; overflow-wrap: anywhere }}
</style>
<main>
<h1>The dashboard is not available at this address</h1>
<p>Open a tunnel to the node:</p>
<pre>{command}</pre>
<p>Then sign in from a second terminal:</p>
<pre>rumormill dashboard --url {TUNNEL_URL}</pre>
<p>Add the <code>--cluster</code> and <code>--key-file</code> options that your other commands use.</p>
<p>Reason: {reason}.</p>
</main>
</html>
"#
    );
    Some((StatusCode::FORBIDDEN, Html(page)).into_response())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tunnel_command_contains_only_a_safe_host() {
        assert_eq!(
            tunnel_command(Some("10.0.0.2:7701")),
            "ssh -N -L '127.0.0.1:17700:10.0.0.2:7701' 10.0.0.2"
        );
        assert_eq!(tunnel_command(Some("[fd00::2]:1")), "ssh -N -L '127.0.0.1:17700:[fd00::2]:1' fd00::2");
        for unusable in ["proxy.example", "a;b:1", "$(a):1", "-oa:1", "a'b:1", ""] {
            assert_eq!(tunnel_command(Some(unusable)), tunnel_command(None), "{unusable}");
        }
    }
}
