//! Explains why a node has rejected a cluster key or a token. Both are valid only with the name of their cluster.
//!
//! A node names its cluster in every response with status 401. That name is unauthenticated, so it only affects messages.

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper::{Request, Response, header};
use rumormill_api::Problem;
use rumormill_replica::net::connector::Server;
use rumormill_replica::trust::KEY;

/// Maximum size of a rejection in bytes.
const REJECTION_BYTES_MAX: usize = 16 * 1024;

pub(super) type Sender = http1::SendRequest<Full<Bytes>>;

/// Returns the cluster of a node that has rejected the cluster key. The request has no credentials and none of the caller's data.
pub(super) async fn request_cluster_name(
    rejection: Response<Incoming>,
    mut sender: Sender,
    server: &Server,
) -> Option<Box<str>> {
    // A node omits its proof in a rejection. A server with a false proof is an impostor, and receives no further request.
    if rejection.headers().contains_key(KEY) {
        return None;
    }
    // The connection is free only after its response has been read.
    read_body(rejection).await?;
    sender.ready().await.ok()?;
    let request = Request::get("/api/v1/status").header(header::HOST, server.host_header());
    let request = request.body(Full::default()).ok()?;
    let response = sender.send_request(request).await.ok()?;
    let body = read_body(response).await?;
    serde_json::from_slice::<Problem>(&body).ok()?.cluster
}

/// Returns the cause of a rejected cluster key, as the rest of a sentence that starts with the node's URL.
pub(super) fn describe_mismatch(own_cluster: Option<&str>, node_cluster: Option<&str>) -> &'static str {
    if node_cluster.is_none() {
        "has another cluster name or another cluster key; check --cluster and --key-file, or use --insecure if the node has \
         no cluster key"
    } else if node_cluster == own_cluster {
        "has another cluster key; pass the node's with --key-file"
    } else {
        "has another cluster name; pass the node's with --cluster"
    }
}

/// Adds the node's cluster to the rejection of an unknown token.
pub(super) fn with_cluster_name(mut problem: Problem) -> Problem {
    if problem.reason.as_deref() == Some("token-unknown")
        && let Some(cluster) = &problem.cluster
    {
        problem.detail =
            format!("the node is in the cluster '{}'; {}", cluster.escape_debug(), problem.detail);
    }
    problem
}

async fn read_body(response: Response<Incoming>) -> Option<Bytes> {
    let body = Limited::new(response.into_body(), REJECTION_BYTES_MAX).collect().await.ok()?;
    Some(body.to_bytes())
}
