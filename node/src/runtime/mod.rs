//! Runs an engine on tokio: the driver task, its clocks, its store limits and its disk.

pub(crate) mod driver;
pub(crate) mod store_driver;
pub(crate) mod stopped;
pub(crate) mod clock;
pub(crate) mod gate;
pub(crate) mod acks;
pub(crate) mod capacity;
pub mod disk;
pub(crate) mod convert;
pub(crate) mod budget;
