//! Resolves the redirects of an HTTP check. Only the path can change, so a redirect reaches no new address.

use hyper::{Request, Uri, header};
use rumormill_agent::services::network_checks::escape_url;

/// Returns the path and query to request next, or `None` if `location` has another scheme, host or port. `url` is that of the
/// check, and `request` is the one that was redirected.
pub(super) fn next_path(url: &Uri, request: &Request<String>, location: &str) -> Option<Uri> {
    let scheme = url.scheme_str()?;
    // Servers build a location from this header, which can differ from the check's address.
    let host = request.headers().get(header::HOST)?.to_str().ok()?;
    let base = format!("{scheme}://{host}");
    let path = request.uri().path();
    let has_scheme = location.split(['/', '?', '#']).next()?.contains(':');
    let absolute = match location.as_bytes() {
        _ if has_scheme => location.to_owned(),
        [b'/', b'/', ..] => format!("{scheme}:{location}"),
        [b'/', ..] => format!("{base}{location}"),
        [] | [b'?' | b'#', ..] => format!("{base}{path}{location}"),
        _ => format!("{base}{}/{location}", path.rsplit_once('/')?.0),
    };
    let next: Uri = escape_url(&absolute).parse().ok()?;
    if origin(&next) != origin(url) && origin(&next) != origin(&base.parse().ok()?) {
        return None;
    }
    let query = next.query().map(|query| format!("?{query}")).unwrap_or_default();
    (remove_dot_segments(next.path()) + &query).parse().ok()
}

fn origin(url: &Uri) -> String {
    let scheme = url.scheme_str().unwrap_or_default();
    let port = url.port_u16().unwrap_or(if scheme == "https" { 443 } else { 80 });
    format!("{scheme}://{}:{port}", url.host().unwrap_or_default().to_ascii_lowercase())
}

/// See RFC 3986, section 5.2.4.
fn remove_dot_segments(path: &str) -> String {
    let mut segments = Vec::new();
    for segment in path.split('/').skip(1) {
        match segment {
            "." => {}
            ".." => drop(segments.pop()),
            _ => segments.push(segment),
        }
    }
    if path.ends_with("/.") || path.ends_with("/..") {
        segments.push("");
    }
    format!("/{}", segments.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_locations_on_the_same_origin_are_followed() {
        let url = Uri::from_static("http://127.0.0.1/a/b");
        let request = Request::get("/a/b").header(header::HOST, "shop.test").body(String::new()).unwrap();
        for (location, expected) in [
            ("/c d?e", Some("/c%20d?e")),
            ("b/", Some("/a/b/")),
            ("../c#part", Some("/c")),
            ("?next=http://x", Some("/a/b?next=http://x")),
            ("http://127.0.0.1:80/c", Some("/c")),
            ("//SHOP.test", Some("/")),
            ("https://shop.test/c", None),
            ("http://shop.test:81/c", None),
            ("//shop.test@other.test/c", None),
        ] {
            let next = next_path(&url, &request, location).map(|next| next.to_string());
            assert_eq!(next.as_deref(), expected, "{location}");
        }
    }
}
