//! Binds a starting node's port, and determines its advertised address and its access rules.

use super::error::StartError;
use super::settings::NodeBuilder;
use crate::http::{HostName, Origin};
use rumormill_agent::fleet::leaf_protocol::HEARTBEAT_INTERVAL_MAX;
use rumormill_agent::keys::write::to_engine_duration;
use rumormill_api::Protection;
use rumormill_core::Address;
use rumormill_replica::http::auth::access::AccessRules;
use rumormill_replica::http::page::DashboardFiles;
use rumormill_replica::net::address::{gossip_address, is_tunnel, join_address, parse_address};
use rumormill_replica::os::sockets::ExclusiveListener;
use rumormill_replica::start::DEFAULT_LISTEN;
use rumormill_replica::start::location;
use rumormill_replica::start::location::{bind, setting_that_exposes_node};
use rumormill_replica::trust::Keys;
use std::net::SocketAddr;

/// The parsed settings for a node's port.
pub(super) struct NetworkSettings {
    pub(super) seeds: Vec<Address>,
    advertise: Option<Address>,
    allowed_origins: Vec<Origin>,
    allowed_hosts: Vec<HostName>,
    dashboard: DashboardFiles,
}

/// The addresses of a node, and their protection.
pub(super) struct Location {
    pub(super) local_addr: SocketAddr,
    pub(super) advertised_address: Address,
    pub(super) protection: Protection,
}

/// A port that is bound but not served yet.
pub(super) struct BoundEndpoint {
    pub(super) listener: ExclusiveListener,
    pub(super) location: Location,
    /// The join addresses, whose host names have not been resolved.
    pub(super) seeds: Vec<Address>,
    pub(super) access: AccessRules,
    pub(super) dashboard: DashboardFiles,
}

impl NodeBuilder {
    pub(super) fn parse_network_settings(&self) -> Result<NetworkSettings, StartError> {
        self.check_leaf_settings()?;
        let join = self
            .join
            .iter()
            .map(|url| parse_address(url, self.outbound_only))
            .collect::<Result<Vec<_>, _>>()?;
        if self.cluster_keys.is_none() && (self.has_tunnel || join.iter().any(is_tunnel)) {
            return Err(StartError::TunnelWithoutKey);
        }
        if self.accepts_peers() && self.connector.proxy.is_some() {
            return Err(StartError::NotOutboundOnly("a proxy"));
        }
        if self.accepts_peers() && !self.heartbeat.is_zero() {
            return Err(StartError::NotOutboundOnly("a heartbeat"));
        }
        let advertise = self.advertise.as_deref().map(join_address).transpose()?;
        let origins =
            self.allowed_origins.iter().map(|origin| origin.parse()).collect::<Result<Vec<Origin>, _>>()?;
        let hosts =
            self.allowed_hosts.iter().map(|name| name.parse()).collect::<Result<Vec<HostName>, _>>()?;
        let page = match self.dashboard_dir.clone() {
            Some(folder) => DashboardFiles::from_directory(&folder).ok_or(StartError::Page(folder))?,
            None => DashboardFiles::default(),
        };
        Ok(NetworkSettings {
            seeds: join,
            advertise,
            allowed_origins: origins,
            allowed_hosts: hosts,
            dashboard: page,
        })
    }

    /// Returns `false` for a site or a leaf, which only dial.
    pub(super) fn accepts_peers(&self) -> bool {
        !self.outbound_only && self.leaf.is_none()
    }

    fn check_leaf_settings(&self) -> Result<(), StartError> {
        if let Some(leaf) = &self.leaf {
            let has_other_name = self.name.as_ref().is_some_and(|name| name != leaf.name().as_str());
            let settings = [
                (has_other_name, "another name than its file"),
                (!self.join.is_empty() || self.require_all_seeds || self.require_seed == Some(true), "seeds"),
                (self.outbound_only, "the setting outbound_only"),
                (to_engine_duration(self.heartbeat) > HEARTBEAT_INTERVAL_MAX, "a heartbeat above 60 s"),
                (self.has_tunnel, "a tunnel"),
                (self.fleet_keys.is_some(), "a fleet key"),
                (self.adopts_data, "the setting adopt_data"),
            ];
            if let Some((_, setting)) = settings.into_iter().find(|(is_set, _)| *is_set) {
                return Err(StartError::NotForLeaf(setting));
            }
        }
        let Some(fleet_keys) = &self.fleet_keys else { return Ok(()) };
        // Every member could otherwise derive the keys of all leaves.
        let is_separate =
            |cluster_keys: &Keys| fleet_keys.iter().all(|key| cluster_keys.iter().all(|other| other != key));
        if self.outbound_only || !self.cluster_keys.as_ref().is_some_and(is_separate) {
            return Err(StartError::UnfitHub);
        }
        Ok(())
    }

    /// Binds the port. `adapter` is the address of an additional listener that gives access to the node.
    pub(super) async fn bind_endpoint(
        &self,
        settings: NetworkSettings,
        adapter: Option<SocketAddr>,
    ) -> Result<BoundEndpoint, StartError> {
        let NetworkSettings {
            seeds: join,
            advertise,
            allowed_origins: origins,
            allowed_hosts: hosts,
            dashboard: page,
        } = settings;
        let listen = self.listen.as_deref().unwrap_or(DEFAULT_LISTEN);
        let listen_error = |source| StartError::Listen { listen: listen.to_owned(), source };
        let listener = bind(listen).await.map_err(listen_error)?;
        let local = listener.local_addr().map_err(listen_error)?;
        let address = match advertise {
            Some(_) if self.outbound_only => return Err(StartError::OutboundOnlyAdvertises),
            None if !self.accepts_peers() => gossip_address(local),
            advertise => {
                location::advertised_address(local, advertise).ok_or(StartError::Advertise(local))?
            }
        };
        let mut listeners = [local].into_iter().chain(adapter);
        let exposure = listeners
            .find_map(|local| setting_that_exposes_node(local, &self.allowed_origins, &self.allowed_hosts));
        let protection = location::protection(self.cluster_keys.is_some(), self.insecure, exposure)
            .map_err(StartError::NoKey)?;

        let own = join.iter().cloned().chain([address.clone()]).chain(join_address(listen));
        let access = AccessRules::new(origins, hosts, own);
        let location = Location { local_addr: local, advertised_address: address, protection };
        Ok(BoundEndpoint { listener, location, seeds: join, access, dashboard: page })
    }
}
