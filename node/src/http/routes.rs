//! The declaration of routes. A route cannot be added without a [`RoutePolicy`].
//!
//! The router, the OpenAPI document, access control, the removal of trailing slashes and the list of routes in a 404
//! response are all derived from these declarations.

use super::policy::{RoutePolicy, ScopeRule};
use crate::handle::NodeHandle;
use crate::runtime::gate::SyncRequirement;
use axum::Router;
use axum::extract::MatchedPath;
use axum::handler::Handler;
use axum::http::Method;
use axum::http::request::Parts;
use axum::routing::{MethodFilter, MethodRouter, on};
use rumormill_api::Role;
use rumormill_replica::http::auth::authorization::AllowedClients;
use utoipa::openapi::{HttpMethod, OpenApi};

/// The base path of the API.
pub(super) const API_BASE: &str = "/api/v1";

/// Returns the [`Endpoint`] of a handler that has a `#[utoipa::path]` annotation.
macro_rules! endpoint {
    ($handler:ident) => {{
        #[derive(utoipa::OpenApi)]
        #[openapi(paths($handler))]
        struct Description;
        // utoipa generates a type with this name for each annotation.
        pastey::paste! { type Annotation = [<__path_ $handler>]; }
        let describe = <Description as utoipa::OpenApi>::openapi;
        $crate::http::routes::Endpoint::new::<Annotation, _>($handler, describe)
    }};
}
pub(super) use endpoint;

/// A handler of the API, with the method and the path from its annotation.
pub(super) struct Endpoint<S> {
    method: Method,
    pattern: String,
    handler: MethodRouter<S>,
    /// Builds the handler's part of the OpenAPI document. Building it at startup would add to the memory of every node.
    describe: fn() -> OpenApi,
}

impl<S: Clone + Send + Sync + 'static> Endpoint<S> {
    pub(super) fn new<Annotation: utoipa::Path, T: 'static>(
        handler: impl Handler<T, S>,
        describe: fn() -> OpenApi,
    ) -> Self {
        let method = method_of(&Annotation::methods());
        let filter = MethodFilter::try_from(method.clone()).expect("axum supports the API's methods");
        let pattern = format!("{API_BASE}{}", Annotation::path());
        Self { method, pattern, handler: on(filter, handler), describe }
    }
}

/// A set of routes with their handlers and policies.
pub(super) struct Routes<S = NodeHandle> {
    router: Router<S>,
    declared: Vec<Route>,
    descriptions: Vec<fn() -> OpenApi>,
}

#[derive(Debug)]
struct Route {
    method: Method,
    /// The full path in axum's syntax, such as `/api/v1/keys/{*key}`.
    pattern: String,
    policy: RoutePolicy,
}

impl<S: Clone + Send + Sync + 'static> Routes<S> {
    pub(super) fn new() -> Self {
        Self { router: Router::new(), declared: Vec::new(), descriptions: Vec::new() }
    }

    /// Adds a route under [`API_BASE`].
    pub(super) fn api_route(mut self, endpoint: Endpoint<S>, policy: RoutePolicy) -> Self {
        let Endpoint { method, pattern, handler, describe } = endpoint;
        self.router = self.router.route(&pattern, handler);
        self.declared.push(Route { method, pattern, policy });
        self.descriptions.push(describe);
        self
    }

    /// Adds a `GET` route that the OpenAPI document omits.
    pub(super) fn get<T: 'static>(
        self,
        path: &str,
        handler: impl Handler<T, S>,
        policy: RoutePolicy,
    ) -> Self {
        self.route(Method::GET, path, handler, policy)
    }

    /// Adds a route that the OpenAPI document omits.
    pub(super) fn route<T: 'static>(
        mut self,
        method: Method,
        path: &str,
        handler: impl Handler<T, S>,
        policy: RoutePolicy,
    ) -> Self {
        let filter = MethodFilter::try_from(method.clone()).expect("axum supports the API's methods");
        self.declared.push(Route { method, pattern: path.to_owned(), policy });
        self.router = self.router.route(path, on(filter, handler));
        self
    }

    pub(super) fn merge(mut self, other: Self) -> Self {
        self.declared.extend(other.declared);
        self.descriptions.extend(other.descriptions);
        self.router = self.router.merge(other.router);
        self
    }

    pub(super) fn into_openapi(self) -> OpenApi {
        let mut relative = OpenApi::default();
        for describe in self.descriptions {
            relative.merge(describe());
        }
        OpenApi::default().nest(API_BASE, relative)
    }

    /// Returns the handlers, and the policies for the middleware to enforce.
    pub(super) fn into_parts(self) -> (Router<S>, RouteTable) {
        (self.router, RouteTable(self.declared))
    }
}

/// The paths and policies of a listener's routes.
#[derive(Debug)]
pub(super) struct RouteTable(Vec<Route>);

impl RouteTable {
    /// Returns the policy for a request that has been routed.
    pub(super) fn policy(&self, request: &Parts) -> RoutePolicy {
        let method = if request.method == Method::HEAD { &Method::GET } else { &request.method };
        let pattern = request.extensions.get::<MatchedPath>().map(MatchedPath::as_str);
        let is_match = |route: &&Route| route.method == method && Some(route.pattern.as_str()) == pattern;
        match self.0.iter().find(is_match) {
            Some(route) => route.policy,
            None => self.fallback_policy(method, request.uri.path()),
        }
    }

    /// Returns the policy for a request without a handler, which receives a file of the dashboard, 404 or 405.
    ///
    /// A client that may use similar routes receives the explanation. Other clients are refused.
    fn fallback_policy(&self, method: &Method, path: &str) -> RoutePolicy {
        let Some(resource) = api_resource(path) else {
            let same_path = self.0.iter().find(|route| route.pattern == path);
            return same_path.map_or(RoutePolicy::PUBLIC, |route| route.policy);
        };
        let is_read = method == Method::GET;
        let role = if is_read { Role::Read } else { Role::Admin };
        let mut policy = RoutePolicy::new(role, ScopeRule::Refused, SyncRequirement::Ready);
        let mut same_resource = self.0.iter().filter(|route| api_resource(&route.pattern) == Some(resource));
        // A resource for key holders refuses tokens with any method.
        let is_similar = |route: &&Route| {
            route.method.is_safe() == is_read || route.policy.clients == AllowedClients::KeyHolders
        };
        if let Some(similar) = same_resource.find(is_similar) {
            policy.clients = similar.policy.clients;
        }
        policy
    }

    /// Returns `true` if `path` matches a route that does not end in a key.
    pub(super) fn has_route_without_key(&self, path: &str) -> bool {
        let mut without_key = self.0.iter().filter(|route| !route.pattern.contains("{*"));
        without_key.any(|route| matches_segments(&route.pattern, path))
    }

    /// Returns the sorted paths of all routes, as the documentation writes them.
    pub(super) fn paths(&self) -> Vec<String> {
        let mut paths: Vec<String> = self.0.iter().map(|route| route.pattern.replace("{*", "{")).collect();
        paths.sort();
        paths.dedup();
        paths
    }
}

/// Returns the first segment after [`API_BASE`], or `None` for a path outside the API.
fn api_resource(path: &str) -> Option<&str> {
    let relative = path.strip_prefix(API_BASE)?.strip_prefix('/')?;
    relative.split('/').next()
}

/// Returns `true` if `path` matches a pattern in which each parameter is one segment.
fn matches_segments(pattern: &str, path: &str) -> bool {
    let mut segments = path.split('/');
    for expected in pattern.split('/') {
        let Some(segment) = segments.next() else { return false };
        let is_match = if expected.starts_with('{') { !segment.is_empty() } else { segment == expected };
        if !is_match {
            return false;
        }
    }
    segments.next().is_none()
}

/// Returns the method of an annotated handler.
fn method_of(declared: &[HttpMethod]) -> Method {
    match declared {
        [HttpMethod::Get] => Method::GET,
        [HttpMethod::Put] => Method::PUT,
        [HttpMethod::Post] => Method::POST,
        [HttpMethod::Patch] => Method::PATCH,
        [HttpMethod::Delete] => Method::DELETE,
        _ => unreachable!("each handler has exactly one of the API's methods"),
    }
}
