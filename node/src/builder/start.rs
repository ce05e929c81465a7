//! Starts a node: validates the settings, binds the port, loads the data directory, and spawns the driver, the
//! HTTP server and the background tasks.

use super::error::{StartError, checked_name};
use super::network::BoundEndpoint;
use super::settings::NodeBuilder;
#[cfg(feature = "consul")]
use crate::consul::ConsulServer;
use crate::handle::NodeHandle;
use crate::http;
use crate::http::frontend::HttpFrontend;
use prometheus::Registry;
use rumormill_api::Protection;
use rumormill_core::engine::seed_names::report_unresolved;
use rumormill_core::{Address, Writer};
use rumormill_replica::clock::{Clock, initial_writer_number};
use rumormill_replica::driver::Environment;
use rumormill_replica::http::auth::authentication::{Authenticator, KeySource};
use rumormill_replica::http::server;
use rumormill_replica::net::address::{check_reachable_from_seeds, is_tunnel};
use rumormill_replica::start::name::default_name;
use rumormill_replica::start::{discovery, process_key};
use rumormill_replica::trust::{Certificate, CertificateError, KeyProofs};
use std::net::SocketAddr;
use std::sync::Arc;

impl NodeBuilder {
    /// Binds the port and starts the node on the current tokio runtime. The node runs until
    /// [`NodeHandle::shutdown`] is called or the runtime shuts down.
    ///
    /// This does not wait for the cluster's data, but [reads do](NodeHandle#a-starting-node).
    ///
    /// # Cancel safety
    /// If the future is dropped, a background task can keep the data directory locked for a moment. An immediate retry then fails.
    ///
    /// # Errors
    /// Fails if a setting is invalid, the address cannot be bound, or the data directory cannot be opened. A node without
    /// [cluster keys](Self::keys) also fails if a seed rejects it, and waits up to 2 s to find that out.
    pub async fn start(self) -> Result<NodeHandle, StartError> {
        Ok(self.launch(None).await?.0)
    }

    /// Like [`NodeBuilder::start`], but also serves the [Consul-compatible API](crate::consul) until the node stops.
    ///
    /// # Errors
    /// Fails like [`NodeBuilder::start`]. If other machines can reach the address of `server`, the node needs
    /// [cluster keys](Self::keys).
    #[cfg(feature = "consul")]
    pub async fn start_with_consul(self, server: ConsulServer) -> Result<NodeHandle, StartError> {
        let cluster = self.cluster_name().to_owned();
        let (node, frontend) = self.launch(Some(server.local_addr())).await?;
        server.spawn(node.clone(), cluster, frontend);
        Ok(node)
    }

    /// Starts the node. `adapter` is the address of an additional listener that gives access to the node.
    async fn launch(self, adapter: Option<SocketAddr>) -> Result<(NodeHandle, HttpFrontend), StartError> {
        let network = self.parse_network_settings()?;
        let name = self.name.as_deref().map(checked_name).transpose()?;
        let name = name.or_else(|| Some(self.leaf.as_ref()?.name().clone()));
        self.tuning.check()?;
        if self.certificate.is_some() && self.cluster_keys.is_none() {
            return Err(CertificateError::Keyless.into());
        }
        let certificate = self.certificate.clone().map(Certificate::read).transpose()?;

        // This precedes the binding, so that nodes which list themselves or each other do not wait for an unserved port.
        if self.uses_process_key()
            && !network.seeds.is_empty()
            && let Some(seed) =
                process_key::find_rejecting_seed(&network.seeds, self.cluster_name(), &self.connector).await
        {
            return Err(StartError::KeyRejected { seed });
        }
        let endpoint = self.bind_endpoint(network, adapter).await?;
        let clock = Clock::start();
        let look_up = self.resolver_override.unwrap_or(discovery::resolve_with_system);
        // These seeds keep their names, because the node may have no DNS and leave the lookup to a proxy.
        let is_proxied = |seed: &Address| is_tunnel(seed) || self.connector.proxy.is_some();
        let (proxied_seeds, direct_seeds): (Vec<_>, Vec<_>) =
            endpoint.seeds.iter().cloned().partition(is_proxied);
        let (mut seeds, seed_names) = discovery::resolve_seeds(direct_seeds, look_up).await;
        seeds.extend(proxied_seeds);
        if !self.outbound_only {
            check_reachable_from_seeds(&endpoint.location.advertised_address, &seeds)?;
        }

        let node = match name {
            Some(name) => name,
            None => checked_name(&default_name(endpoint.location.local_addr.port()))?,
        };
        let writer = Writer { node, generation: initial_writer_number(&clock) };
        let storage = self.open_storage(self.cluster_name(), writer, clock).await?;
        let has_seeds = !seeds.is_empty() || !seed_names.is_empty();
        let has_contacts =
            storage.rejoin_addresses.iter().any(|contact| *contact != endpoint.location.advertised_address);
        let expects_peers = has_seeds || has_contacts;
        if self.outbound_only && !expects_peers {
            return Err(StartError::NoHub);
        }
        let mut prepared = self.prepare_agent(storage, seeds, expects_peers, &endpoint.location, clock)?;
        report_unresolved(seed_names.iter().map(|seed| &seed.name), prepared.agent.engine_mut(clock.now()));

        let keys = process_key::effective_keys(self.cluster_keys.as_ref(), self.insecure);
        let proofs = keys.map(|keys| Arc::new(KeyProofs::new(keys, self.cluster_name())));
        let (certificate, tls) = certificate.unzip();
        if let Some(proofs) = &proofs {
            if let Some(tls) = tls {
                proofs.replace_tls(tls);
            }
            for token in prepared.agent.revoked_tokens() {
                proofs.revoke(token.clone());
            }
        }

        let handle =
            self.spawn_driver(prepared, &endpoint.location, proofs.clone(), Environment::real(clock));
        if self.uses_process_key() && has_seeds {
            tokio::spawn(stop_if_rejected(handle.clone()));
        }
        if !seed_names.is_empty() {
            tokio::spawn(discovery::refresh_seeds_periodically(seed_names, look_up, handle.0.caller.clone()));
        }
        if let Some(certificate) = certificate
            && let Some(proofs) = proofs.clone()
        {
            tokio::spawn(certificate.watch_files_and_expiry(
                handle.id().clone(),
                proofs,
                shutdown_requested(handle.clone()),
            ));
        }
        let frontend = self.spawn_server(endpoint, &handle, proofs);
        Ok((handle, frontend))
    }

    fn uses_process_key(&self) -> bool {
        self.cluster_keys.is_none() && !self.insecure
    }

    /// Spawns the HTTP server.
    fn spawn_server(
        &self,
        endpoint: BoundEndpoint,
        handle: &NodeHandle,
        proofs: Option<Arc<KeyProofs>>,
    ) -> HttpFrontend {
        let BoundEndpoint { listener, location, access, dashboard, .. } = endpoint;
        let protection = location.protection;
        let authenticator = Authenticator::new(Some(handle.id().clone()), proofs.clone(), protection);
        let key_source = match (proofs, &self.local_client_key_file) {
            (Some(proofs), _) => Some(KeySource::Cluster(proofs)),
            (None, Some(file)) if protection == Protection::Loopback => {
                Some(KeySource::Commands(file.clone(), self.cluster_name().to_owned()))
            }
            (None, _) => None,
        };
        let frontend = HttpFrontend {
            access: access.clone(),
            authenticator: authenticator.clone(),
            keys: key_source.clone(),
            metrics: Registry::new(),
            _shutdown_guard: handle.shutdown_guard(),
        };
        let router = http::router(
            handle.clone(),
            self.has_tunnel,
            access,
            authenticator,
            dashboard,
            frontend.metrics.clone(),
            self.demo_controls.clone(),
        );
        let stopped = shutdown_requested(handle.clone());
        let shutdown_guard = handle.shutdown_guard();
        tokio::spawn(async move {
            server::serve(listener, router, key_source, stopped).await;
            drop(shutdown_guard);
        });
        frontend
    }
}

async fn shutdown_requested(node: NodeHandle) {
    node.shutdown_requested().await;
}

async fn stop_if_rejected(node: NodeHandle) {
    if process_key::is_rejected_later(&node.0.caller, |seed| StartError::KeyRejected { seed }.to_string())
        .await
    {
        node.shutdown().await;
    }
}
