//! What went wrong with members and services, as a node remembers it.

use rumormill_core::{Generation, NodeId};
use serde::{Deserialize, Serialize};

/// `GET incidents`: the latest ones since the node started, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct IncidentList {
    /// The incidents.
    pub incidents: Vec<IncidentView>,
}

/// A time in which a member was not alive, or a service was not up, as the asked node saw it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct IncidentView {
    /// The member.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub node: NodeId,
    /// The run of the member in which it began.
    #[cfg_attr(feature = "openapi", schema(value_type = u64))]
    pub generation: Generation,
    /// Its service; none where the member itself is meant.
    pub service: Option<String>,
    /// `suspect`, `down` or `left` for a member, `degraded` or `down` for a service.
    pub state: String,
    /// Why a link to the member failed last, or what the service said last; empty if nothing is known.
    pub reason: String,
    /// When the asked node noticed it, in microseconds since 1970.
    pub since_us: u64,
    /// May it have begun earlier? The asked node had not known the member or the service until then, or had lost touch.
    pub began_earlier: bool,
    /// When it ended; none while it lasts.
    pub until_us: Option<u64>,
    /// What followed: a member's status, a service's health, `restarted`, `withdrawn` or `gone with its node`;
    /// none while it lasts.
    pub then: Option<String>,
}
