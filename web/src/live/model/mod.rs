//! The dashboard's model of a live cluster, and the data derived from it. These modules perform no I/O:
//! callers pass in the node's messages and the current time.

pub mod around;
pub mod at_risk;
pub mod feed;
pub mod flash;
pub mod history;
pub mod holders;
pub mod incidents;
pub mod knowledge;
pub mod lanes;
pub mod link;
pub mod measure;
pub mod message;
pub mod rates;
pub mod remembered;
pub mod replay;
pub mod requests;
pub mod shortcuts;
pub mod state;
pub mod time;
pub mod traces;
pub mod troubles;
pub mod values;
pub mod way;
pub mod what_if;
pub mod words;
pub mod zones;
