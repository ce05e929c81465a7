//! The connected node's HTTP API, for the operations that the observer socket does not offer.

use crate::address::NodeAddress;
use crate::browser::http;
use crate::route::encode;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::rc::Rc;
use yew::platform::spawn_local;
use yew::prelude::*;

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
        let (url, token, body) =
            (self.address.api_url(route), self.token.clone(), body.map(|body| body.to_string()));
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

/// Fetches `route`, and fetches it again whenever `revision` changes. Returns `None` until the first response
/// for this route has arrived, and fetches nothing without an `api`.
#[hook]
pub(super) fn use_get<T: DeserializeOwned + 'static>(
    api: Option<Api>,
    route: String,
    revision: u64,
) -> Option<Rc<Result<T, String>>> {
    let response = use_state(|| None::<(String, Rc<Result<T, String>>)>);
    // The numbers of the latest request and of the latest displayed response, which can arrive out of order.
    let numbers = use_mut_ref(|| (0_u64, 0_u64));
    let (set_response, has_api) = (response.setter(), api.is_some());
    use_effect_with((api, route.clone(), revision), move |(api, route, _)| {
        let Some(api) = api else { return };
        numbers.borrow_mut().0 += 1;
        let (number, requested) = (numbers.borrow().0, route.clone());
        let done = Callback::from(move |body: Result<String, String>| {
            if number > numbers.borrow().1 {
                numbers.borrow_mut().1 = number;
                let parsed =
                    body.and_then(|body| serde_json::from_str(&body).map_err(|error| error.to_string()));
                set_response.set(Some((requested.clone(), Rc::new(parsed))));
            }
        });
        api.send("GET", route, None, done);
    });
    response
        .as_ref()
        .filter(|(requested, _)| has_api && *requested == route)
        .map(|(_, response)| Rc::clone(response))
}
