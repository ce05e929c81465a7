//! Reads from the store on behalf of a client.
//!
//! Listings, watches, `/observe` and the Consul API all use a [`ScopedReader`]. It applies the client's scope, fails
//! once the client's credential is invalid, and returns large results in pages of a bounded size. A page is read only
//! when the caller requests it, so a slow client costs little memory. `KeyScan` lists entries, and `WatchFeed` watches them.
//! Anything larger than a page counts towards a budget that all clients share. `redact` applies the scope to the status and the trace.

mod reader;
mod scan;
mod feed;
mod page;
mod redact;
mod response;
pub(crate) mod json;

pub(crate) use feed::{Preamble, WatchFeed};
pub(crate) use page::KeySelection;
#[cfg(feature = "consul")]
pub(crate) use page::PageItem;
pub(crate) use reader::{ReadInterrupted, ScopedReader};
pub(crate) use response::admit_response;
pub(crate) use scan::KeyScan;

#[cfg(test)]
mod tests;
