//! The content of the Keys tab and its editor.

pub mod changes;
pub mod draft;
pub mod key_tree;
mod replica_comparison;
pub mod rollout_form;
pub mod text_format;
