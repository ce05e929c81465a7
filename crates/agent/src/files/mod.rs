//! The data directory, as the history, the saved instances and the start marks use it.
//!
//! The driver supplies the files. An [`Agent`](crate::Agent) never accesses them, because every method may block.

mod interface;
mod memory;

pub use interface::{Files, OpenFile};
pub use memory::MemoryFiles;
