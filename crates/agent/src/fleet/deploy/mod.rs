//! A node's part in deployments: the inventory, and the admission of machines. [`installer`](crate::fleet::installer) has the consumer's part.

pub(crate) mod registers;
pub(crate) mod leases;
pub(crate) mod dial_test;
pub(crate) mod dial_back;
pub(crate) mod health;
pub(crate) mod grants;
pub(crate) mod leaf_table;
pub(crate) mod progress;
pub(crate) mod inventory;
mod canaries;
pub(crate) mod marks;
pub(crate) mod roles;
pub(crate) mod halt;
pub(crate) mod places;
pub(crate) mod admission;
pub(crate) mod resume;
pub(crate) mod slots;

pub use registers::{KEYS_MAX, PATH_BYTES_MAX};

#[cfg(test)]
mod inventory_tests;
