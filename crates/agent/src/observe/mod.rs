//! The data and the commands of observers, such as the dashboard. A driver adds the transport and the permissions.

mod trace;
mod catalog;
mod minutes;
mod status;
mod facts;
mod settings;
mod commands;
mod source;
mod queries;
mod sample;
pub mod demo;

pub use catalog::{CatalogPart, CatalogSnapshot};
pub use commands::validate_write;
pub use facts::{FACTS_MAX, FactFilter, facts_after, seen_sequence};
pub use minutes::MinuteStats;
pub use queries::{evaluate, find_write_arrival, to_json, to_reply};
pub use sample::take_sample;
pub use settings::{patch_tuning, tuning_to_json};
pub use source::{ClockOffsetEstimate, QueryError, QuerySource, member_address};
pub use status::{add_status_details, status};
pub use trace::{RECENT_MAX, TraceBuffer};
