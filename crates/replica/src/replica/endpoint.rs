//! The routes on a replica's port.

#[cfg(feature = "dashboard")]
use super::dashboard::Dashboard;
use super::handle::Replica;
use super::logic::SendState;
use crate::driver::Acceptor;
use crate::http::auth::access::AccessRules;
use crate::http::auth::admission::Admission;
use crate::http::auth::authentication::{AdmittedClient, Authenticator};
use crate::http::auth::authorization::{AffectedKeys, AllowedClients, Permissions};
use crate::http::gossip;
use crate::http::headers::{add_common_headers, allow_origin, is_preflight, preflight_response};
use crate::http::problem::{connection_limit_response, problem, problem_response, with_cluster};
use crate::http::server::App;
use crate::http::server::request_body::RequestBody;
use crate::net::address::GOSSIP_PATH;
use bytes::Bytes;
use http_body_util::Full;
use hyper::http::request::Parts;
use hyper::{Request, Response, StatusCode, header};
use rumormill_api::{Problem, Protection};
use rumormill_core::{Address, Codec, NodeId};
use std::sync::Arc;

/// Serves the gossip socket of a node without a store, and its dashboard if it has one.
#[derive(Clone)]
pub struct Endpoint(Arc<Routes>);

struct Routes {
    node: NodeId,
    acceptor: Acceptor,
    access: AccessRules,
    authenticator: Authenticator,
    codecs: &'static [Codec],
    #[cfg(feature = "dashboard")]
    dashboard: Option<Dashboard>,
}

impl Endpoint {
    /// Returns the endpoint of a node on a loopback address that has neither a key nor a dashboard.
    pub fn gossip_only(node: NodeId, acceptor: Acceptor) -> Self {
        Self(Arc::new(Routes {
            node,
            acceptor,
            access: AccessRules::default(),
            authenticator: Authenticator::new(None, None, Protection::Loopback),
            codecs: &Codec::ALL,
            #[cfg(feature = "dashboard")]
            dashboard: None,
        }))
    }

    pub(super) fn of_replica<S: SendState>(
        replica: &Replica<S>,
        acceptor: Acceptor,
        access: AccessRules,
    ) -> Self {
        Self(Arc::new(Routes {
            node: replica.id().clone(),
            acceptor,
            access,
            authenticator: replica.shared.authenticator.clone(),
            // The comparison of clusters needs the binary codec.
            codecs: &[Codec::Postcard],
            #[cfg(feature = "dashboard")]
            dashboard: Some(Dashboard::new(replica)),
        }))
    }
}

impl App for Endpoint {
    type Body = Full<Bytes>;

    fn respond(
        &self,
        head: Parts,
        _body: Option<RequestBody>,
    ) -> impl Future<Output = Response<Full<Bytes>>> + Send + 'static {
        let routes = self.0.clone();
        async move {
            let mut response = routes.admit(head).await;
            add_common_headers(&mut response);
            response
        }
    }
}

impl Routes {
    async fn admit(&self, request: Parts) -> Response<Full<Bytes>> {
        let client = match self
            .authenticator
            .admit(&self.access, &request, async || self.member_addresses().await)
            .await
        {
            Ok(client) => client,
            Err(refusal) => {
                self.access.log_refusal(&refusal, &request.extensions, &self.node);
                let origin = request.headers.get(header::ORIGIN).filter(|_| refusal.is_credential_error());
                let mut response = self.reject(refusal.into());
                if let Some(origin) = origin {
                    allow_origin(&mut response, origin.clone());
                }
                return response;
            }
        };
        let AdmittedClient { client_kind, permissions, server_key_proof } = client;
        let mut response = if is_preflight(&request.method, &request.headers) {
            preflight_response(&request.headers)
        } else if permissions.credential.is_some() && !Admission::of(&request.extensions).admit(&permissions)
        {
            connection_limit_response()
        } else {
            self.route(request, permissions).await.unwrap_or_else(|problem| self.reject(problem))
        };
        AdmittedClient::add_headers(client_kind, server_key_proof, &mut response);
        response
    }

    async fn route(
        &self,
        mut request: Parts,
        permissions: Permissions,
    ) -> Result<Response<Full<Bytes>>, Box<Problem>> {
        request.extensions.insert(permissions.clone());
        if request.uri.path() == GOSSIP_PATH {
            permissions.check(AllowedClients::KeyHolders, AffectedKeys::Unlimited)?;
            let request = Request::from_parts(request, ());
            return gossip::accept(self.acceptor.clone(), &self.authenticator, self.codecs, request);
        }
        #[cfg(feature = "dashboard")]
        if let Some(dashboard) = &self.dashboard {
            return dashboard.route(request, &permissions).await;
        }
        let detail = "this node serves only gossip; it has no API or dashboard";
        Err(problem(StatusCode::NOT_FOUND, "no-such-route", "No such route", detail))
    }

    /// Returns the addresses of the members whose dashboards may connect to this node.
    async fn member_addresses(&self) -> Vec<Address> {
        #[cfg(feature = "dashboard")]
        if let Some(dashboard) = &self.dashboard {
            return dashboard.source.member_addresses().await.unwrap_or_default();
        }
        Vec::new()
    }

    fn reject(&self, mut problem: Box<Problem>) -> Response<Full<Bytes>> {
        // The commands that the usual text names cannot sign in here.
        if problem.kind == "/problems/no-token" {
            problem.detail =
                "open a new link from the application's call of `Replica::dashboard_url`".to_owned();
            problem.needs_link = true;
        }
        problem_response(&with_cluster(problem, self.authenticator.cluster()))
    }
}
