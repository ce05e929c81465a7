//! HTTP requests. The browser logs every failed request to its console.

use super::page::window;
use wasm_bindgen::JsCast;
use wasm_bindgen_futures::JsFuture;
use web_sys::{Headers, RequestCache, RequestInit, RequestMode, RequestRedirect};

/// The response to a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    pub status: u16,
    pub body: String,
}

/// Sends a request with an optional bearer token and JSON body. Returns `None` if no server responds, or if
/// the browser's cross-origin rules prevent the page from reading the response.
pub async fn request(method: &str, url: &str, token: Option<&str>, body: Option<&str>) -> Option<Response> {
    let options = RequestInit::new();
    let headers = Headers::new().ok()?;
    options.set_method(method);
    if let Some(token) = token {
        headers.set("authorization", &format!("Bearer {token}")).ok()?;
        // The token is meant only for this address.
        options.set_redirect(RequestRedirect::Error);
    }
    if let Some(body) = body {
        headers.set("content-type", "application/json").ok()?;
        options.set_body(&body.into());
    }
    options.set_headers(&headers);
    let response = fetch(url, &options).await?;
    let body = JsFuture::from(response.text().ok()?).await.ok()?.as_string()?;
    Some(Response { status: response.status(), body })
}

/// Returns `true` if any server responds at `url`, even if the page may not read the response.
pub async fn is_reachable(url: &str) -> bool {
    let options = RequestInit::new();
    options.set_mode(RequestMode::NoCors);
    fetch(url, &options).await.is_some()
}

async fn fetch(url: &str, options: &RequestInit) -> Option<web_sys::Response> {
    options.set_cache(RequestCache::NoStore);
    JsFuture::from(window().fetch_with_str_and_init(url, options)).await.ok()?.dyn_into().ok()
}
