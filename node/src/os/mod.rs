//! Operating system facilities, including all code of the library that differs between systems.

pub mod atomic_file;
pub(crate) mod cgroup;
pub(crate) mod clock;
pub(crate) mod data_directory;
pub(crate) mod files;
pub(crate) mod metrics;
pub mod mountinfo;
pub mod rlimit;
pub(crate) mod small_file;
pub(crate) mod sockets;
