//! Operating system facilities, including all code of the library that differs between systems.

pub mod atomic_file;
pub(crate) mod cgroup;
pub(crate) mod data_directory;
#[cfg(feature = "dns")]
pub(crate) mod datagrams;
pub(crate) mod metrics;
pub mod mountinfo;
