//! The cluster's part of leaves. [`leaf_uplink`](crate::fleet::leaf_uplink) has the part of a leaf itself.
//!
//! A *leaf* is a node outside the cluster. It has one connection to a *hub*, a member with the fleet key. The hub sends it the
//! registers that its *grant* allows, and writes its reports into the cluster. The driver authenticates each connection, and
//! everything that a leaf sends is untrusted.
//!
//! - **S1.** A leaf cannot read outside its grant, write an ordinary key, or report for another machine.
//! - **S2.** A removal, or a rotation of the cluster key, affects no other leaf. No change undoes a removal.
//! - **S3.** A leaf never replaces a value with its predecessor, unless the newer write is lost or its holders are forgotten.
//!   This assumes that the members' clocks differ by less than a minute.
//! - **S4.** After faults end, values, reports and presence converge, and an idle fleet writes nothing.

pub(crate) mod protocol;
pub(crate) mod registers;
mod responses;
mod subscriptions;
mod throttle;
mod adviser;
mod hub;
pub(crate) mod views;

pub(crate) use hub::{HubContext, LeafHub};
pub use hub::{HubOutput, LeafRefusal, SessionId};

#[cfg(test)]
mod tests;
