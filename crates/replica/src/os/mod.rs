//! Operating system facilities, including all code of this package that differs between systems.

pub mod clock;
pub mod draft;
pub mod files;
pub mod rlimit;
pub mod small_file;
pub mod sockets;
