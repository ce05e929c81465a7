//! What a node and those who look at it say to each other: the JSON bodies of
//! the HTTP API under `/api/v1`, and the messages on the `/observe` socket.
//! Both ends use these types, so they cannot disagree. Beside them stands how both read
//! the texts that people bring (`text`). There is no transport here.

#![forbid(unsafe_code)]

pub mod http;
pub mod cluster;
pub mod incidents;
pub mod observe;
pub mod role;
pub mod room;
pub mod text;
pub mod values;

pub use cluster::{ClusterView, DnsView, OwnerList};
pub use http::{
    CodeBody, CodeView, CounterBody, CounterView, DeleteView, DiskView, JoinBody, JoiningView, MemberEvent,
    MemberList, MemberView, MinuteList, MinuteView, Problem, Protection, RepairView, ReportView, RevokeBody,
    SeenView, ServiceBody, ServiceList, ServiceView, SetChanged, SetKind, StatusView, StoreView, Totals,
};
pub use incidents::{IncidentList, IncidentView};
pub use observe::{
    ArrivalView, Command, Gone, OBSERVE_SUBPROTOCOL, PastView, PeerQuery, QUERY_RECORDS_MAX, Reply, Request,
    ServerMessage, TimedRequest,
};
pub use role::{Role, UnknownRole};
pub use text::{NoText, decode_text, read_text};
pub use values::{EntryView, KeyList, SetBody, SetChange, SetView, WatchEvent, exact};
