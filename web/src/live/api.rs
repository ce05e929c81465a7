//! The connected node's HTTP API, for the operations that the observer socket does not offer.

use super::simulated;
use crate::address::NodeAddress;
use crate::browser::http;
use crate::browser::time::now_ms;
use crate::route::encode;
use rumormill_api::demo::PageMessage;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::rc::Rc;
use yew::platform::spawn_local;
use yew::prelude::*;

/// Maximum average rate at which one route is polled, in bytes per millisecond.
const BYTES_PER_MS: f64 = 100.0;

/// Time after which a failed or unanswered request can be repeated, in milliseconds.
const TIMEOUT_MS: f64 = 15_000.0;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Api {
    pub address: NodeAddress,
    pub token: Option<String>,
}

impl Api {
    /// Sends a request, and calls `done` with the response body or an error message.
    pub(super) fn send(
        &self,
        method: &'static str,
        route: &str,
        body: Option<Value>,
        done: Callback<Result<String, String>>,
    ) {
        self.send_text(method, route, body.map(|body| body.to_string()), done);
    }

    /// Like [`Api::send`], but takes JSON text, in which numbers keep all their digits.
    pub(super) fn send_text(
        &self,
        method: &'static str,
        route: &str,
        body: Option<String>,
        done: Callback<Result<String, String>>,
    ) {
        if let Some(host) = self.address.simulated_host() {
            let body = body.unwrap_or_default();
            let request =
                PageMessage::Request { host: host.into(), method: method.into(), route: route.into(), body };
            return simulated::request(request, done);
        }
        let url = self.address.api_url(route);
        let token = self.token.clone();

        spawn_local(async move {
            done.emit(match http::request(method, &url, token.as_deref(), body.as_deref()).await {
                None => Err("the request failed or was blocked by the browser".to_owned()),
                Some(response) if (200..300).contains(&response.status) => Ok(response.body),
                Some(response) => {
                    let problem: Value = serde_json::from_str(&response.body).unwrap_or_default();
                    Err(problem["detail"]
                        .as_str()
                        .map_or_else(|| format!("HTTP status {}", response.status), str::to_owned))
                }
            });
        });
    }
}

/// Encodes a key or a node name as one segment of a URL path.
pub(super) fn segment(name: &str) -> String {
    encode(name).replace('/', "%2F")
}

/// Fetches `route`, and fetches it again whenever `revision` changes. A slow or large response delays the next request
/// for the same route. Returns `None` until the first response for this route has arrived, and
/// fetches nothing without an `api`.
#[hook]
pub(super) fn use_get<T: DeserializeOwned + 'static>(
    api: Option<Api>,
    route: String,
    revision: u64,
) -> Option<Rc<Result<T, String>>> {
    let response = use_state(|| None::<(String, Rc<Result<T, String>>)>);
    let latest = use_mut_ref(|| None::<Fetch>);
    let set_response = response.setter();
    let has_api = api.is_some();
    let wanted = route.clone();
    // Live renders at least once per second, which starts a request that had to wait.
    use_effect(move || {
        let Some(api) = api else { return drop(latest.take()) };
        let is_covered = |fetch: &Fetch| {
            fetch.api == api
                && fetch.route == wanted
                && (fetch.revision == Some(revision) || now_ms() < fetch.next_ms)
        };
        if latest.borrow().as_ref().is_some_and(is_covered) {
            return;
        }
        let fetch = Fetch {
            api: api.clone(),
            route: wanted.clone(),
            revision: Some(revision),
            next_ms: now_ms() + TIMEOUT_MS,
        };
        latest.replace(Some(fetch.clone()));
        let done = Callback::from(move |body: Result<String, String>| {
            if latest.borrow().as_ref() != Some(&fetch) {
                return;
            }
            latest.replace(Some(match &body {
                Ok(body) => Fetch { next_ms: now_ms() + body.len() as f64 / BYTES_PER_MS, ..fetch.clone() },
                Err(_) => Fetch { revision: None, ..fetch.clone() },
            }));
            set_response.set(Some((fetch.route.clone(), Rc::new(parse(body)))));
        });
        api.send("GET", &wanted, None, done);
    });
    response
        .as_ref()
        .filter(|(requested, _)| has_api && *requested == route)
        .map(|(_, response)| Rc::clone(response))
}

/// Deserialises a response body, or passes on the error.
pub(super) fn parse<T: DeserializeOwned>(body: Result<String, String>) -> Result<T, String> {
    serde_json::from_str(&body?).map_err(|error| error.to_string())
}

/// The latest request of [`use_get`].
#[derive(Clone, PartialEq)]
struct Fetch {
    api: Api,
    route: String,
    /// The revision that was requested, or `None` if the request failed.
    revision: Option<u64>,
    /// The earliest time of the next request, in milliseconds.
    next_ms: f64,
}
