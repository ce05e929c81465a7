//! API routes for the history of registers, and for rollback.

use crate::handle::NodeHandle;
use utoipa_axum::router::OpenApiRouter;

pub(super) fn router() -> OpenApiRouter<NodeHandle> {
    OpenApiRouter::new()
}
