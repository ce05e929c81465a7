//! Counts a response that was built whole towards the node's budget for unsent responses.

use crate::handle::NodeHandle;
use crate::runtime::budget::{OverBudget, UNCOUNTED_BYTES_MAX};
use axum::body::{Body, HttpBody, to_bytes};
use axum::response::Response;
use rumormill_replica::trust::Credential;

/// Fails if a response is large and the budget is exhausted. Only the response to a read may be refused in this way.
pub(crate) async fn admit_response(
    response: Response,
    credential: Option<&Credential>,
    node: &NodeHandle,
) -> Result<Response, OverBudget> {
    // A streamed body has no known size.
    let size = response.body().size_hint().exact().unwrap_or_default();
    if size <= UNCOUNTED_BYTES_MAX as u64 {
        return Ok(response);
    }
    let (head, body) = response.into_parts();
    let bytes = to_bytes(body, usize::MAX).await.expect("a body of a known size is in memory");
    let counted = node.0.unsent_responses.admit(bytes, credential.and_then(Credential::token_id))?;
    Ok(Response::from_parts(head, Body::from(counted)))
}
