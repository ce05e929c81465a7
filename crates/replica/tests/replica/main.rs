//! Tests replicas through their public interface.

mod counter;
mod dashboard;
mod in_memory;
mod large_state;
mod sockets;
