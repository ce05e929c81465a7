//! Connects a router to the server.

use super::normalize::normalize;
use super::routes::RouteTable;
use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::response::Response;
use futures_util::FutureExt;
use rumormill_replica::http::server::App;
use rumormill_replica::http::server::request_body::RequestBody;
use std::sync::Arc;
use tower_service::Service;

#[derive(Clone)]
pub(crate) struct NodeApp {
    pub(super) router: Router,
    /// If set, requests are normalised for these routes. A layer cannot do that, because layers run after routing.
    pub(super) routes: Option<Arc<RouteTable>>,
}

impl From<Router> for NodeApp {
    fn from(router: Router) -> Self {
        Self { router, routes: None }
    }
}

impl App for NodeApp {
    type Body = Body;

    fn respond(
        &self,
        head: Parts,
        body: Option<RequestBody>,
    ) -> impl Future<Output = Response> + Send + 'static {
        let mut request = Request::from_parts(head, body.map_or_else(Body::empty, Body::new));
        if let Some(routes) = &self.routes {
            normalize(routes, &mut request);
        }
        self.router.clone().call(request).map(|Ok(response)| response)
    }
}
