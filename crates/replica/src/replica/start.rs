//! Starts a replica: checks its settings, binds its port, and spawns its driver and its server.

use super::builder::{ReplicaBuilder, Settings};
use super::endpoint::Endpoint;
use super::error::StartError;
use super::handle::{Replica, Shared};
use super::logic::{ReplicaLogic, SendState};
use super::snapshot::{InvalidSnapshot, Snapshot};
use crate::clock::{Clock, initial_writer_number};
use crate::driver::{Acceptor, Driver, Environment};
use crate::http::auth::access::AccessRules;
use crate::http::auth::authentication::{Authenticator, KeySource};
use crate::http::server;
use crate::log;
use crate::net::address::{check_reachable_from_seeds, join_address};
use crate::net::connector::Connector;
use crate::start::discovery::{refresh_seeds_periodically, resolve_seeds, resolve_with_system};
use crate::start::name::default_name;
use crate::start::{DEFAULT_ZONE_TAG, location, process_key};
use crate::trust::{Certificate, CertificateError, KeyProofs};
use rumormill_api::Protection;
use rumormill_core::engine::seed_names::report_unresolved;
use rumormill_core::identity::GuardedEngine;
use rumormill_core::{Address, Engine, EngineConfig, Generation, NodeId, Writer};
use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::watch;

/// The place of a replica in its network.
struct Place {
    local_addr: SocketAddr,
    address: Address,
    protection: Protection,
    /// The resolved seeds, including those to merge with.
    seeds: Vec<Address>,
}

/// A replica whose driver is not running yet.
struct Assembled<S: SendState> {
    driver: Driver<ReplicaLogic<S>>,
    replica: Replica<S>,
    acceptor: Acceptor,
}

impl<S: SendState> ReplicaBuilder<S> {
    /// Binds the port, and starts the replica on the current tokio runtime. This does not wait for the cluster's state, but
    /// [reads do](Replica::read).
    ///
    /// # Errors
    /// Fails if a setting is invalid, the address cannot be bound, or the state cannot be [restored](Self::restore). A replica without
    /// [cluster keys](Self::keys) also fails if a seed rejects it, and waits up to 2 s to find that out.
    pub async fn start(self) -> Result<Replica<S>, StartError> {
        let settings = &self.settings;
        let parse = |urls: &[String]| urls.iter().map(|url| join_address(url)).collect::<Result<Vec<_>, _>>();
        let to_merge = parse(&settings.seeds_to_merge)?;
        let seeds = [parse(&settings.seeds)?, to_merge.clone()].concat();
        let advertise = settings.advertise.as_deref().map(join_address).transpose()?;
        if settings.certificate.is_some() && settings.keys.is_none() {
            return Err(CertificateError::Keyless.into());
        }
        let (certificate, tls) = settings.certificate.clone().map(Certificate::read).transpose()?.unzip();
        let uses_process_key = settings.keys.is_none() && !settings.is_insecure && !seeds.is_empty();
        // This precedes the binding, so that replicas which list themselves or each other do not wait for an unserved port.
        if uses_process_key
            && let Some(seed) =
                process_key::find_rejecting_seed(&seeds, &settings.cluster, &Connector::default()).await
        {
            return Err(StartError::KeyRejected { seed });
        }

        let listen_error = |source| StartError::Listen { listen: settings.listen.clone(), source };
        let listener = location::bind(&settings.listen).await.map_err(listen_error)?;
        let local_addr = listener.local_addr().map_err(listen_error)?;
        let address =
            location::advertised_address(local_addr, advertise).ok_or(StartError::Advertise(local_addr))?;
        let exposure = location::setting_that_exposes_node(local_addr, &[], &[]);
        let protection = location::protection(settings.keys.is_some(), settings.is_insecure, exposure)
            .map_err(StartError::NoKey)?;
        let access = AccessRules::new(Vec::new(), Vec::new(), seeds.iter().chain([&address]).cloned());
        let (seeds, seed_names) = resolve_seeds(seeds, resolve_with_system).await;
        let (to_merge, _) = resolve_seeds(to_merge, resolve_with_system).await;
        check_reachable_from_seeds(&address, &seeds)?;

        let place = Place { local_addr, address, protection, seeds };
        let Assembled { mut driver, replica, acceptor } =
            self.assemble(place, Environment::real(Clock::start()))?;
        location::warn_if_unprotected(replica.id(), protection);
        driver.logic.guarded.seeds_to_merge = to_merge;
        report_unresolved(seed_names.iter().map(|seed| &seed.name), &mut driver.logic.guarded.engine);
        let proofs = driver.proofs.clone();
        if let (Some(proofs), Some(tls), Some(certificate)) = (&proofs, tls, certificate) {
            proofs.replace_tls(tls);
            let handle = replica.driver.clone();
            tokio::spawn(certificate.watch_files_and_expiry(
                replica.id().clone(),
                proofs.clone(),
                async move { handle.exited().await },
            ));
        }
        tokio::spawn(driver.run());
        if !seed_names.is_empty() {
            tokio::spawn(refresh_seeds_periodically(seed_names, resolve_with_system, replica.driver.clone()));
        }
        if uses_process_key {
            tokio::spawn(stop_if_rejected(replica.clone()));
        }

        let endpoint = Endpoint::of_replica(&replica, acceptor, access);
        let handle = replica.driver.clone();
        let guard = replica.shared.server_guard.subscribe();
        tokio::spawn(async move {
            server::serve(listener, endpoint, proofs.map(KeySource::Cluster), handle.exited()).await;
            drop(guard);
        });
        Ok(replica)
    }

    /// Starts a replica of a test cluster, and ignores the settings for ports, seeds and authentication.
    #[cfg(feature = "testing")]
    pub(crate) fn start_simulated(
        mut self,
        local_addr: SocketAddr,
        seeds: &[SocketAddr],
        environment: Environment,
    ) -> Result<Replica<S>, StartError> {
        use crate::net::address::gossip_address;

        self.settings.keys = None;
        self.settings.is_insecure = true;
        let seeds = seeds.iter().copied().map(gossip_address).collect();
        let place = Place {
            local_addr,
            address: gossip_address(local_addr),
            protection: Protection::Loopback,
            seeds,
        };
        let Assembled { driver, replica, .. } = self.assemble(place, environment)?;
        tokio::spawn(driver.run());
        Ok(replica)
    }

    fn assemble(self, place: Place, environment: Environment) -> Result<Assembled<S>, StartError> {
        let settings = self.settings;
        let clock = environment.clock;
        let config = settings.engine_config(&place, clock)?;
        let id = config.id.clone();
        let writer = Writer { node: id.clone(), generation: initial_writer_number(&clock) };
        let (state, provenance) = match &settings.snapshot {
            Some(bytes) => {
                let snapshot = Snapshot::decode(bytes, &settings.kind)?;
                let state = S::unmarshal(&snapshot.marshalled_state, writer.clone())
                    .map_err(InvalidSnapshot::from)?;
                (state, Some(snapshot.provenance))
            }
            None => ((self.create)(writer.clone()), None),
        };

        let keys = process_key::effective_keys(settings.keys.as_ref(), settings.is_insecure);
        let proofs = keys.map(|keys| Arc::new(KeyProofs::new(keys, &config.cluster)));
        // A replica cannot learn of revocations, so it must not accept the long-lived tokens of a store with the same key.
        let token_proofs = keys.map(|keys| Arc::new(KeyProofs::new(keys, &config.handshake_name())));
        let authenticator = Authenticator::new(Some(id.clone()), proofs.clone(), place.protection)
            .with_token_proofs(token_proofs);

        // The seed must be unpredictable: an attacker who could predict the replica's choices could starve a peer.
        let random_seed = settings.random_seed.unwrap_or_else(|| RandomState::new().hash_one(&id));
        let mut engine = Engine::new(config, state, random_seed, clock.now())?;
        engine.set_tags(settings.tags, clock.now())?;
        let logic = ReplicaLogic {
            guarded: GuardedEngine::new(engine, &writer, provenance),
            state_changes: watch::Sender::default(),
            member_changes: watch::Sender::default(),
            is_synced: watch::Sender::default(),
            #[cfg(feature = "dashboard")]
            recorder: self.recorder,
        };
        let shared = Shared {
            id,
            address: place.address,
            local_addr: place.local_addr,
            started_at: tokio::time::Instant::now(),
            is_synced: logic.is_synced.subscribe(),
            state_changes: logic.state_changes.subscribe(),
            authenticator,
            server_guard: watch::Sender::default(),
        };
        let (mut driver, handle, acceptor) = Driver::new(logic, environment, None);
        driver.proofs = proofs;
        Ok(Assembled { driver, replica: Replica { driver: handle, shared: Arc::new(shared) }, acceptor })
    }
}

impl Settings {
    fn engine_config(&self, place: &Place, clock: Clock) -> Result<EngineConfig, StartError> {
        let name = self.name.clone().unwrap_or_else(|| default_name(place.local_addr.port()));
        let mut config = EngineConfig::new(&self.cluster, NodeId::new(&name)?);
        config.state_kind = Some(self.kind.clone());
        config.address = Some(place.address.clone());
        config.generation = Generation(clock.start_unix_ms());
        config.join.clone_from(&place.seeds);
        config.tuning = self.tuning;
        config.seed_policy = self.seed_policy;
        config.zone_tag = DEFAULT_ZONE_TAG.to_owned();
        config.tracing = log::shows_messages();
        config.check()?;
        Ok(config)
    }
}

async fn stop_if_rejected<S: SendState>(replica: Replica<S>) {
    if process_key::is_rejected_later(&replica.driver, |seed| StartError::KeyRejected { seed }.to_string())
        .await
    {
        replica.shutdown().await;
    }
}
