//! Types shared by a Rumormill node and its clients: the JSON bodies of the HTTP API under `/api/v1`.
//!
//! Server and clients use the same definitions, which keeps their formats consistent. This crate
//! contains no transport code.
//!
//! Items that this documentation omits exist for the other Rumormill packages, and can change in any version.

#![forbid(unsafe_code)]

pub mod http;
#[doc(hidden)]
pub mod access;
#[doc(hidden)]
pub mod causes;
pub mod cluster;
#[doc(hidden)]
pub mod demo;
pub mod chunks;
pub mod deployments;
#[doc(hidden)]
pub mod diff;
#[doc(hidden)]
pub mod duration;
mod facts;
pub mod held;
pub mod restores;
pub mod history;
pub mod incidents;
mod instances;
pub mod inventory;
pub mod leaves;
#[doc(hidden)]
pub mod next_step;
#[doc(hidden)]
pub mod observe;
#[doc(hidden)]
pub mod reports;
pub mod revisions;
pub mod role;
pub mod rollouts;
#[doc(hidden)]
pub mod room;
#[doc(hidden)]
pub mod sample;
#[doc(hidden)]
pub mod shell;
#[doc(hidden)]
pub mod prefix;
#[doc(hidden)]
pub mod stopped;
#[doc(hidden)]
pub mod views;
mod json;
mod status;
mod condition;
mod sync;
pub mod values;
pub mod exact;

pub use cluster::{DnsView, OwnerList};
pub use condition::{ConditionKind, NodeCondition};
#[doc(hidden)]
pub use facts::ArrivalRequest;
pub use facts::FactList;
pub use http::{
    CodeBody, CodeView, CounterBody, CounterView, DeleteView, DiskView, JoinBody, JoiningView, MemberEvent,
    MemberList, MemberView, MinuteList, MinuteView, Problem, Protection, RepairView, ReportView, RevokeBody,
    SeenView, SetChanged, SetKind, StatusView, StoreView, Totals,
};
pub use incidents::{IncidentList, IncidentView};
#[doc(hidden)]
pub use instances::NOT_CHECKED;
pub use instances::{
    Catalog, CheckBody, HeartbeatBody, InstanceBody, InstanceList, InstanceView, ReportedHealth,
};
#[doc(hidden)]
pub use observe::{
    ArrivalView, Command, Gone, OBSERVE_SUBPROTOCOL, PastView, PeerQuery, QUERY_RECORDS_MAX, Reply, Request,
    ServerMessage,
};
pub use role::{Role, UnknownRole};
pub use status::{CapacityLevel, CapacityView, DialErrorView, OutboundPeerView};
pub use sync::{PARTIAL_DATA_HEADER, StallView, SyncView};
pub use values::{EntryView, KeyList, SetBody, SetChange, SetView, WatchEvent};
