//! The time limits of requests.

use hyper::{Method, Request};
use std::time::Duration;

/// Time limit for a response. Nodes normally respond within milliseconds. A request that deploys or compares bundles
/// may take two minutes.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Time limit for the response of a route that unpacks bundles. A node handles one such request at a time, and each can take
/// seconds on a busy machine.
const ARCHIVE_TIMEOUT: Duration = Duration::from_secs(120);

/// The paths at which a `POST` request unpacks bundles.
const ARCHIVE_ROUTES: [&str; 2] = ["/api/v1/deployments/", "/api/v1/diffs/"];

pub(super) fn response_timeout<B>(request: &Request<B>) -> Duration {
    let is_archive_route = ARCHIVE_ROUTES.iter().any(|route| request.uri().path().starts_with(route));
    if is_archive_route && request.method() == Method::POST { ARCHIVE_TIMEOUT } else { RESPONSE_TIMEOUT }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::Client;

    #[tokio::test]
    async fn only_requests_that_unpack_bundles_wait_longer() {
        for (method, path, limit) in [
            (Method::POST, "diffs/shop/conf", "120 s"),
            (Method::POST, "deployments/shop/conf", "120 s"),
            (Method::GET, "deployments/shop/conf", "10 s"),
            (Method::POST, "counters/diffs/a", "10 s"),
        ] {
            let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
            let client = Client::new(&listener.local_addr().unwrap().to_string()).unwrap();
            let stalled_node = async {
                let (socket, _) = listener.accept().await.unwrap();
                socket.peek(&mut [0]).await.unwrap();
                tokio::time::pause();
                socket
            };
            let (result, _socket) = tokio::join!(client.send::<()>(method, path, None::<&()>), stalled_node);
            tokio::time::resume();
            let error = result.unwrap_err().to_string();
            assert!(error.ends_with(&format!("no response within {limit}")), "{path}: {error}");
        }
    }
}
