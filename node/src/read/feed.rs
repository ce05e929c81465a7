//! The events of a key watch: an optional snapshot, followed by changes.

use super::page::KeySelection;
use super::reader::{ReadInterrupted, ScopedReader};
use super::scan::KeyScan;
use crate::observability::subscription::Subscription;
use crate::runtime::budget::Reservation;
use crate::runtime::events::{WatchFrom, WatchStart};
use futures_util::{Stream, StreamExt, stream};
use rumormill_agent::keys::convert::Entry;
use rumormill_api::exact::WatchEvent;
use rumormill_api::stopped::Stopped;
use rumormill_core::NodeId;
use std::sync::Arc;

/// A source of watch events.
#[derive(Debug)]
pub(crate) struct WatchFeed {
    reader: ScopedReader,
    selection: KeySelection,
    preamble: Preamble,
    /// The unread part of the snapshot.
    snapshot: Option<InitialScan>,
    subscription: Arc<Subscription>,
    /// The memory of the latest page of changes, if it is large.
    memory_reservation: Option<Reservation>,
}

/// The message that a watcher receives before the first event.
#[derive(Debug, Clone)]
pub(crate) enum Preamble {
    /// No message, because the watcher resumes where it stopped.
    Nothing,
    /// The watcher's position, from which it can resume later.
    Place(String),
    /// The full state follows and replaces the watcher's previous state. `latest_event_id` is valid only once the
    /// watcher has read all of it, or immediately if the state is empty.
    Everything { latest_event_id: String, is_empty: bool },
}

#[derive(Debug)]
struct InitialScan {
    scan: KeyScan,
    /// The ID of the last event. Earlier events have none, so that a client cannot resume from a partial snapshot.
    resume_event_id: String,
}

impl WatchFeed {
    pub(crate) async fn start(
        reader: ScopedReader,
        selection: KeySelection,
        start: WatchFrom,
    ) -> Result<Self, ReadInterrupted> {
        let WatchStart { subscription, latest_event_id, is_resumed } =
            reader.subscribe(&selection, start.clone()).await?;
        let mut snapshot = None;
        let preamble = match start {
            WatchFrom::Now => Preamble::Place(latest_event_id),
            WatchFrom::After(_) if is_resumed => Preamble::Nothing,
            WatchFrom::After(_) | WatchFrom::Current => {
                let scan = KeyScan::new(&reader, selection.clone().watched());
                let is_empty = !scan.has_entry_after("").await?;
                snapshot = Some(InitialScan { scan, resume_event_id: latest_event_id.clone() });
                Preamble::Everything { latest_event_id, is_empty }
            }
        };
        reader.check_mirrored(&selection)?;
        Ok(Self { reader, selection, preamble, snapshot, subscription, memory_reservation: None })
    }

    /// Returns the message to send before the first event.
    pub(crate) fn preamble(&self) -> &Preamble {
        &self.preamble
    }

    /// Waits for the next page of events.
    pub(crate) async fn next_page(&mut self) -> Result<Vec<WatchEvent>, ReadInterrupted> {
        self.memory_reservation = None;
        self.snapshot.take_if(|snapshot| snapshot.scan.is_done());
        if let Some(snapshot) = &mut self.snapshot {
            return snapshot.next_page(self.reader.node().id()).await;
        }
        while self.subscription.is_up_to_date() {
            tokio::select! {
                () = self.subscription.changed() => {}
                () = self.reader.node().0.caller.exited() => return Err(Stopped.into()),
            }
        }
        let page = self.reader.page_of_changes(&self.subscription).await?;
        self.reader.check_mirrored(&self.selection)?;
        self.memory_reservation = page.memory_reservation;
        Ok(page.items)
    }

    /// Resolves when the node has discarded the pending changes, because the client is too far behind.
    pub(crate) async fn wait_for_overrun(&self) {
        while !self.subscription.changes().is_overrun {
            self.subscription.changed().await;
        }
    }

    /// Returns the events as a stream, which ends when a read fails.
    pub(crate) fn into_stream(self) -> impl Stream<Item = WatchEvent> {
        let pages = stream::unfold(self, async |mut feed: Self| {
            let page = feed.next_page().await.ok()?;
            Some((page, feed))
        });
        pages.flat_map(stream::iter)
    }
}

impl InitialScan {
    async fn next_page(&mut self, own_id: &NodeId) -> Result<Vec<WatchEvent>, ReadInterrupted> {
        let to_event = |entry: Entry| {
            let at_us = entry.stamp_us.unwrap_or_default();
            let from = entry.author.clone().filter(|author| author != own_id);
            let mut event = WatchEvent::new(at_us, entry.key.clone(), entry.kind, Some(entry));
            event.from = from;
            event
        };
        let entries = self.scan.next_page().await?;
        let mut events: Vec<WatchEvent> = entries.into_iter().map(to_event).collect();
        if self.scan.is_done()
            && let Some(last) = events.last_mut()
        {
            last.id = Some(self.resume_event_id.clone());
        }
        Ok(events)
    }
}
