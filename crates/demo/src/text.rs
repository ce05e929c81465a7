//! The names of the nodes, and the encoding of responses.

use rumormill_api::demo::DOMAIN;
use rumormill_core::NodeId;
use serde::Serialize;

pub(crate) fn encode(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("API types always encode")
}

pub(crate) fn node_id(index: usize) -> NodeId {
    NodeId::new(&format!("n{}", index + 1)).expect("the name is valid")
}

pub(crate) fn host(index: usize) -> String {
    format!("{}{DOMAIN}", node_id(index))
}
