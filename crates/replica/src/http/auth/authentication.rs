//! Connection setup and authentication.
//!
//! A node serves TLS and plain HTTP on one port, and distinguishes them by the first byte. TLS is for clients
//! that have the cluster key, and plain HTTP is for local clients and health probes. This module
//! authenticates requests by key, token or login code. `authorization` handles authorisation, and `access` defines
//! the access rules for a cluster without a key.

use super::access::{AccessRules, ClientKind};
use super::admission::Admission;
use super::authorization::Permissions;
use super::codes::{CODE_PREFIX, LoginCodes};
use super::refusal::Refusal;
use crate::clock;
use crate::http::headers::allow_origin;
use crate::http::remote::Tunnelled;
use crate::net::address::{GOSSIP_PATH, OBSERVE_PATH};
use crate::trust::tls::{ChannelBinding, FIRST_BYTE};
use crate::trust::turns::HandshakeTurns;
use crate::trust::{Claims, KEY, KeyProofs, ROLE, Stream, TOKEN_PREFIX, badge, file};
use hyper::Response;
use hyper::http::request::Parts;
use hyper::http::{Extensions, HeaderValue, header};
use rumormill_api::Protection;
use rumormill_core::{Address, NodeId};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::time::timeout;

/// Time limit for the TLS handshake. It allows several round trips on any network.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Lifetime of the token that a login code is exchanged for. It covers a working day.
const PAGE_LIFETIME: Duration = Duration::from_secs(12 * 3_600);

/// The source of the keys that a listener accepts.
#[derive(Debug, Clone)]
pub enum KeySource {
    /// The node's cluster keys.
    Cluster(Arc<KeyProofs>),
    /// The path of the local client key file, and the cluster name.
    ///
    /// The node is insecure, but its user may have a key file. The CLI then uses that
    /// file and refuses to talk to a node that cannot prove the same key.
    Commands(PathBuf, String),
}

/// The keys from the local client key file that a keyless node uses for one connection.
#[derive(Debug, Clone)]
struct LocalKeys(Arc<KeyProofs>);

/// Sets up an accepted connection, with TLS if the client starts a handshake. The returned extensions are
/// added to each of its requests.
pub(crate) async fn set_up_connection(
    stream: Stream,
    key_source: Option<&KeySource>,
    tunnelled: Option<Tunnelled>,
    handshake_turns: &HandshakeTurns,
) -> io::Result<(Stream, Extensions)> {
    let opening = async {
        // The buffer only serves to look at the next byte. All other reads bypass it.
        let mut stream = BufReader::with_capacity(1, stream);
        let mut extensions = Extensions::new();
        let is_tls = key_source.is_some() && stream.fill_buf().await? == [FIRST_BYTE];
        if let Some(tunnelled) = tunnelled {
            if !is_tls {
                return Err(io::Error::new(io::ErrorKind::InvalidData, "the tunnel accepts only TLS"));
            }
            extensions.insert(tunnelled);
        }
        if !is_tls {
            return Ok((Box::new(stream) as Stream, extensions));
        }
        let proofs = match key_source {
            Some(KeySource::Cluster(proofs)) => proofs.clone(),
            Some(KeySource::Commands(file, cluster)) if let Ok(keys) = file::read_again(file) => {
                let found = Arc::new(KeyProofs::new(&keys, cluster));
                extensions.insert(LocalKeys(found.clone()));
                found
            }
            _ => return Ok((Box::new(stream) as Stream, extensions)),
        };
        let (stream, binding) = proofs.tls().accept(stream, handshake_turns).await?;
        extensions.insert(binding);
        Ok((Box::new(stream) as Stream, extensions))
    };
    timeout(HANDSHAKE_TIMEOUT, opening).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

/// An admitted client.
#[derive(Debug)]
pub struct AdmittedClient {
    pub client_kind: ClientKind,
    pub permissions: Permissions,
    /// The server's key proof, to be sent in the response.
    pub server_key_proof: Option<HeaderValue>,
}

impl AdmittedClient {
    /// Adds the key proof and the CORS headers to the client's response.
    pub fn add_headers<B>(
        client_kind: ClientKind,
        server_key_proof: Option<HeaderValue>,
        response: &mut Response<B>,
    ) {
        if let Some(proof) = server_key_proof {
            response.headers_mut().insert(KEY, proof);
        }
        if let ClientKind::Page(origin) = client_kind {
            allow_origin(response, origin);
        }
    }
}

/// Headers that indicate that a proxy forwarded the request.
const FORWARDED: [&str; 4] = ["forwarded", "x-forwarded-for", "x-real-ip", "via"];

/// Authenticates requests.
#[derive(Debug, Clone)]
pub struct Authenticator {
    /// This node's name, or `None` if the listener accepts no tokens.
    node: Option<NodeId>,
    /// `None` if the cluster has no key.
    proofs: Option<Arc<KeyProofs>>,
    /// The keys that sign tokens, if they differ from `proofs`.
    token_proofs: Option<Arc<KeyProofs>>,
    protection: Protection,
    login_codes: Arc<LoginCodes>,
}

impl Authenticator {
    pub fn new(node: Option<NodeId>, proofs: Option<Arc<KeyProofs>>, protection: Protection) -> Self {
        Self { node, proofs, token_proofs: None, protection, login_codes: Arc::default() }
    }

    /// Signs and verifies tokens with keys of their own, so that no token of another issuer is valid.
    pub(crate) fn with_token_proofs(self, token_proofs: Option<Arc<KeyProofs>>) -> Self {
        Self { token_proofs, ..self }
    }

    pub fn protection(&self) -> Protection {
        self.protection
    }

    /// Returns the name of the cluster, if it has a key.
    pub fn cluster(&self) -> Option<&str> {
        self.proofs.as_deref().map(KeyProofs::cluster)
    }

    /// Admits or rejects a request. `nodes` returns the members' addresses and is called only if they are
    /// needed.
    pub async fn admit(
        &self,
        access: &AccessRules,
        request: &Parts,
        nodes: impl AsyncFnOnce() -> Vec<Address>,
    ) -> Result<AdmittedClient, Refusal> {
        if let Some(proofs) = &self.proofs {
            return self.authenticate_in_keyed_cluster(proofs, access, request);
        }
        if presented_token(request).is_some_and(|token| token.starts_with(TOKEN_PREFIX)) {
            return Err(Refusal::UnenforceableToken);
        }
        if let Some(LocalKeys(proofs)) = request.extensions.get() {
            let guest = authenticate_by_key_proof(proofs, request).ok_or(Refusal::Key)??;
            // A keyless member would give anyone access to a cluster that has a key.
            return if request.uri.path() == GOSSIP_PATH { Err(Refusal::Keyless) } else { Ok(guest) };
        }
        // A proxy in front of a keyless node probably exposes it by accident.
        let is_forwarded = FORWARDED.iter().any(|name| request.headers.contains_key(*name));
        if self.protection == Protection::Loopback && is_forwarded {
            return Err(Refusal::Forwarded);
        }
        Ok(AdmittedClient {
            client_kind: access.admit(request, nodes).await?,
            permissions: Permissions::ALL,
            server_key_proof: None,
        })
    }

    /// Issues a one-time login code for the dashboard. Returns `None` if the cluster has no key, because no
    /// login is needed.
    pub fn issue_login_code(&self, claims: Claims, lifetime: Duration) -> Option<String> {
        if self.proofs.is_some() {
            Some(self.login_codes.issue(claims, lifetime, clock::since_boot()))
        } else {
            None
        }
    }

    /// Derives from `token` a token that is valid only at `node` and has the same lifetime.
    #[cfg(feature = "observers")]
    pub(crate) fn issue_failover_token(&self, token: &str, node: &NodeId) -> Option<String> {
        self.token_proofs.as_ref().or(self.proofs.as_ref())?.derive_token_for_node(token, node)
    }

    /// Issues a badge for a browser client.
    pub fn issue_browser_credential(&self) -> String {
        badge::issue_browser_credential(self.proofs.as_deref())
    }

    /// Returns the name in the badge that a browser client presents, if the badge is valid.
    pub fn browser_client_name<'a>(&self, mut protocols: impl Iterator<Item = &'a str>) -> Option<NodeId> {
        protocols.find_map(|word| badge::verify_browser_credential(word, self.proofs.as_deref()))
    }

    fn authenticate_in_keyed_cluster(
        &self,
        proofs: &Arc<KeyProofs>,
        access: &AccessRules,
        request: &Parts,
    ) -> Result<AdmittedClient, Refusal> {
        if let Some(guest) = authenticate_by_key_proof(proofs, request) {
            return guest;
        }
        // A proxy that forwards only the tunnel must not expose the API to tokens.
        if request.extensions.get::<Tunnelled>().is_some() {
            return Err(Refusal::Key);
        }
        if request.extensions.get::<ChannelBinding>().is_none()
            && !access.is_for_loopback_or_configured_host(request)
        {
            return Err(Refusal::Plain);
        }
        // Browsers never attach a token automatically, so the origin need not be checked.
        let origin = request.headers.get(header::ORIGIN);
        let client_kind = origin.map_or(ClientKind::Own, |origin| ClientKind::Page(origin.clone()));
        Ok(AdmittedClient {
            client_kind,
            permissions: self.permissions(self.token_proofs.as_ref().unwrap_or(proofs), request)?,
            server_key_proof: None,
        })
    }

    fn permissions(&self, proofs: &Arc<KeyProofs>, request: &Parts) -> Result<Permissions, Refusal> {
        let (Some(presented), Some(node)) = (presented_token(request), &self.node) else {
            return Ok(Permissions::NOTHING);
        };
        let fresh = if presented.starts_with(CODE_PREFIX) {
            if request.uri.path() != OBSERVE_PATH {
                let is_valid = self.login_codes.is_valid(presented, clock::since_boot());
                return Err(if is_valid { Refusal::UnredeemedCode } else { Refusal::Code });
            }
            let claims = self.login_codes.redeem(presented, clock::since_boot()).ok_or(Refusal::Code)?;
            Some(proofs.issue_token(&claims, PAGE_LIFETIME, SystemTime::now()))
        } else {
            None
        };
        let is_new = fresh.is_some();
        let token = fresh.unwrap_or_else(|| presented.to_owned());
        let latest = Admission::of(&request.extensions).latest_token();
        let (Claims { role, name, scope, staged_service, can_roll_back }, credential) =
            proofs.verify_token(&token, node, latest, SystemTime::now).map_err(Refusal::Token)?;
        Ok(Permissions {
            role: Some(role),
            token_name: name,
            scope,
            staged_service,
            can_roll_back,
            credential: Some(credential),
            has_cluster_key: false,
            token: Some(token),
            is_token_new: is_new,
        })
    }
}

/// Authenticates a request by its key proof. Returns `None` if it carries no proof.
fn authenticate_by_key_proof(
    proofs: &Arc<KeyProofs>,
    request: &Parts,
) -> Option<Result<AdmittedClient, Refusal>> {
    let binding = request.extensions.get::<ChannelBinding>()?;
    let offer = request.headers.get(KEY)?;
    let Some((proof, credential)) = proofs.respond_to_client_proof(offer, binding) else {
        return Some(Err(Refusal::Key));
    };
    // A node that proxies a request sends the original client's role and is limited to that role.
    let role = request.headers.get(ROLE).and_then(|role| role.to_str().ok()?.parse().ok());
    let permissions =
        Permissions { role, credential: Some(credential), has_cluster_key: true, ..Permissions::NOTHING };
    Some(Ok(AdmittedClient { client_kind: ClientKind::Own, permissions, server_key_proof: Some(proof) }))
}

/// Returns the token in the header `Authorization`, if that has the scheme `Bearer`.
pub fn bearer_token(headers: &header::HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some(token.trim())
}

/// Returns the token or login code of a request. Browsers cannot set headers on a WebSocket, so they send it
/// in the list of subprotocols.
fn presented_token(request: &Parts) -> Option<&str> {
    let bearer = bearer_token(&request.headers);
    let offered = request.headers.get_all(header::SEC_WEBSOCKET_PROTOCOL).iter();
    let mut offered =
        offered.filter_map(|value| value.to_str().ok()).flat_map(|value| value.split(',')).map(str::trim);
    let is_ours = |word: &&str| word.starts_with(TOKEN_PREFIX) || word.starts_with(CODE_PREFIX);
    // An authenticating proxy may have added a bearer token of its own.
    bearer.filter(is_ours).or_else(|| offered.find(is_ours)).or(bearer)
}
