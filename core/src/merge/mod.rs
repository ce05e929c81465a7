//! Replicates an application's own type, given a function that merges two of its values.
//!
//! The type implements [`Merge`], and is stored as JSON in a multi-value register. A read merges the register's concurrent
//! values, and an update replaces them with the result, as Riak does with siblings. The engine treats the values as opaque, so
//! nodes that do not know the type still store and forward them.
//!
//! [`MergeRegister`] reads and updates such a value on an [`Engine`](crate::Engine). On a native node, use
//! `NodeHandle::shared`. Both have the same format, so they can share a key.

mod function;
mod error;
mod fields;
mod unchanged;
mod siblings;
mod register;
mod laws;

pub use error::MergeError;
pub use function::Merge;
pub use laws::assert_merge_laws;
pub use register::MergeRegister;
#[doc(hidden)]
pub use siblings::{UnknownFields, apply_update, encode, merge_all, merge_for_update};
