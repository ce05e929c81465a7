//! Operating system facilities: file replacement and resource limits.

pub mod atomic_file;
pub(crate) mod cgroup;
pub mod rlimit;
