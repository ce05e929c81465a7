//! Released functions that return the service types of version 0.1. Each converts the result of the current model.

use super::selection::select;
use super::updates::Updates;
use crate::handle::{NodeHandle, Stopped};
use crate::runtime::logic::StoreDriver;
use rumormill_agent::convert;
use rumormill_api::{Catalog, ClusterView, ServiceView};

impl NodeHandle {
    /// Waits until the node is [ready](Self::ready), then watches the members, their tags and their services.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn watch_cluster(&self) -> Result<Updates<ClusterView>, Stopped> {
        self.membership_updates(snapshot).await
    }

    /// Returns one service for each instance of each known member, ordered by node and service name.
    /// [`catalog`](Self::catalog) also returns their IDs and labels.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn services(&self) -> Result<Vec<ServiceView>, Stopped> {
        let catalog = self.catalog().await?;
        Ok(catalog.instances.iter().cloned().map(ServiceView::from).collect())
    }
}

/// Like [`select`], for a [`ClusterView`]. That view does not show maintenance, so an instance in maintenance
/// counts as an ordinary instance that is down.
pub fn instances(name: &str, cluster: &ClusterView) -> Vec<ServiceView> {
    let catalog = Catalog::from(cluster.clone());
    select(name, &catalog).into_iter().map(ServiceView::from).collect()
}

fn snapshot(driver: &StoreDriver) -> ClusterView {
    let members = convert::members(driver.engine(), driver.now());
    Catalog::new(members, convert::instances(driver.engine())).into()
}
