//! The results of requests that change instances.

use super::host::address_warning;
use rumormill_api::stopped::Stopped;
use rumormill_core::{Instance, InvalidMetadata, service_name};

/// An error from publishing a service or tags. Nothing was changed.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PublishError {
    /// The metadata is invalid or exceeds a limit.
    #[error(transparent)]
    Invalid(#[from] InvalidMetadata),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// An error from changing one of this node's instances.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InstanceError {
    /// The instance is invalid or exceeds a limit. Nothing was changed.
    #[error(transparent)]
    Invalid(#[from] InvalidMetadata),
    /// This node has no instance with this ID.
    #[error("this node has no instance '{0}'; send the request to the node on which it is registered")]
    Unknown(String),
    /// This node has no TTL check with this ID.
    #[error("unknown TTL check '{0}' on this node; register the service")]
    UnknownCheck(String),
    /// The ID is reserved with `NodeHandle::reserve_services`.
    #[error("'{0}' is declared in the node's configuration; change it there")]
    Declared(String),
    /// The change was applied, but writing it to disk failed for this reason. The node keeps retrying.
    #[error(
        "the change was applied and will be replicated, but is not on disk yet ({0}); the node keeps retrying"
    )]
    Disk(String),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// The result of a registration.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Registered {
    /// The instance that had the same ID.
    pub replaced: Option<Instance>,
    /// Descriptions of likely mistakes, each with its remedy. Repeating a registration does not repeat them.
    pub warnings: Vec<String>,
}

impl Registered {
    pub(crate) fn new(Instance { id, service, persist, .. }: &Instance, replaced: Option<Instance>) -> Self {
        let mut warnings = Vec::new();
        if let Some(old) = &replaced {
            if !service_name::is_same(&old.service.name, &service.name) {
                let name = &old.service.name;
                warnings.push(format!(
                    "replaced the instance '{id}' of the service '{name}'; to keep both, pass another ID in the field `id`"
                ));
            } else if let Some(port) = old.service.port
                && service.port != Some(port)
            {
                warnings.push(format!(
                    "replaced the instance '{id}', which had port {port}; to run several instances on one \
                     node, give each its own ID with the field `id`"
                ));
            }
            if old.persist && !persist {
                warnings.push(format!(
                    "the instance '{id}' no longer survives a restart; add it again with the field `persist` to keep it"
                ));
            }
        }
        let is_new_address = replaced.as_ref().is_none_or(|old| old.service.address != service.address);
        if is_new_address && let Some(address) = &service.address {
            warnings.extend(address_warning(address));
        }
        Self { warnings, replaced }
    }
}
