//! What the page and its worker say to each other: commands, frames, and what they are made of. Only types, and what is true of
//! them alone.

pub mod operation;
pub mod frame;
pub mod insight;
pub mod paths;
pub mod protocol;
pub mod series;
pub mod setup;
