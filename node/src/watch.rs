//! Streams of key changes ([`Watch`]) and membership changes ([`MemberEvents`]).
//!
//! A slow subscriber never blocks the node. It may miss intermediate states, but always receives the latest
//! one. The subscriptions themselves are implemented in `events`.

use crate::handle::NodeHandle;
use crate::observability::subscription::Subscription;
use crate::read::{ScopedReader, WatchFeed};
use crate::runtime::events::WatchFrom;
use futures_util::Stream;
use rumormill_agent::keys::convert::to_entry_view;
use rumormill_api::stopped::Stopped;
use rumormill_api::{MemberEvent, WatchEvent, exact};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::sync::mpsc;

/// Number of events queued for one subscriber. Further events are coalesced by key or member.
pub const WATCH_QUEUE_MAX: usize = 64;

impl NodeHandle {
    /// Watches the keys that start with `prefix`. An empty prefix matches all keys.
    ///
    /// The watch covers changes made after this method returns. The event for a deleted or expired key has no
    /// entry.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn watch(&self, prefix: &str) -> Result<Watch, Stopped> {
        Watch::start(self, prefix, WatchFrom::Now).await
    }

    /// Like [`NodeHandle::watch`], but first yields an event for each existing entry. This avoids the race
    /// between reading the keys and starting a watch.
    ///
    /// ```
    /// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
    /// # let node = rumormill_node::Node::builder().listen("127.0.0.1:0").start().await?;
    /// node.set("app/colour", "blue").await?;
    /// let mut settings = node.watch_all("app/").await?;
    /// let first = settings.next().await.expect("the node is running");
    /// assert_eq!(first.entry.map(|entry| entry.value), Some("blue".into()));
    /// node.delete("app/colour").await?;
    /// let second = settings.next().await.expect("the node is running");
    /// assert_eq!((second.key.as_str(), second.entry), ("app/colour", None));
    /// # Ok(())
    /// # }
    /// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn watch_all(&self, prefix: &str) -> Result<Watch, Stopped> {
        Watch::start(self, prefix, WatchFrom::Current).await
    }

    /// Subscribes to future status changes of all members, including this node.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn member_events(&self) -> Result<MemberEvents, Stopped> {
        let subscription = self.call_driver(|driver| driver.logic.events.watch_members()).await?;
        Ok(MemberEvents::start(subscription, self.clone()))
    }
}

/// A stream of changes to the keys with a given prefix. Use [`Watch::next`] or the [`Stream`] implementation.
///
/// If a key changes faster than the stream is read, intermediate states are skipped, but the latest state is
/// always delivered. The stream ends when the node stops.
#[derive(Debug)]
pub struct Watch {
    events: mpsc::Receiver<exact::WatchEvent>,
}

impl Watch {
    async fn start(node: &NodeHandle, prefix: &str, start: WatchFrom) -> Result<Self, Stopped> {
        let reader = ScopedReader::unrestricted(node);
        let selection = reader.select(prefix);
        let mut feed = WatchFeed::start(reader, selection, start).await.map_err(|_| Stopped)?;
        let (sender, events) = mpsc::channel(WATCH_QUEUE_MAX);
        tokio::spawn(async move {
            loop {
                let page = tokio::select! {
                    page = feed.next_page() => page,
                    () = sender.closed() => return,
                };
                let Ok(page) = page else { return };
                if forward(page, &sender).await.is_none() {
                    return;
                }
            }
        });
        Ok(Self { events })
    }

    /// Waits for the next change. Returns `None` when the node has stopped.
    pub async fn next(&mut self) -> Option<WatchEvent> {
        self.events.recv().await.map(to_public)
    }
}

impl Stream for Watch {
    type Item = WatchEvent;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<WatchEvent>> {
        self.events.poll_recv(cx).map(|event| event.map(to_public))
    }
}

fn to_public(event: exact::WatchEvent) -> WatchEvent {
    let mut public = WatchEvent::new(event.at_us, event.key, event.kind, event.entry.map(to_entry_view));
    public.id = event.id;
    public.from = event.from;
    public
}

/// A stream of member status changes. Use [`MemberEvents::next`] or the [`Stream`] implementation.
///
/// If a member changes faster than the stream is read, its changes are coalesced into one event with the last
/// reported status and the latest status. The stream ends when the node stops.
#[derive(Debug)]
pub struct MemberEvents {
    events: mpsc::Receiver<MemberEvent>,
}

impl MemberEvents {
    pub(crate) fn start(subscription: Arc<Subscription>, node: NodeHandle) -> Self {
        let (sender, events) = mpsc::channel(WATCH_QUEUE_MAX);
        tokio::spawn(async move {
            while wait_for_change(&subscription, &node, &sender).await {
                let mut events: Vec<MemberEvent> =
                    subscription.take_changes().members.into_values().collect();
                events.sort_by_key(|event| event.at_us);
                if forward(events, &sender).await.is_none() {
                    return;
                }
            }
        });
        Self { events }
    }

    /// Waits for the next event. Returns `None` when the node has stopped.
    pub async fn next(&mut self) -> Option<MemberEvent> {
        self.events.recv().await
    }
}

impl Stream for MemberEvents {
    type Item = MemberEvent;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<MemberEvent>> {
        self.events.poll_recv(cx)
    }
}

/// Waits for a change. Returns `false` if the subscriber was dropped or the node has stopped.
async fn wait_for_change<T>(
    subscription: &Subscription,
    node: &NodeHandle,
    subscriber: &mpsc::Sender<T>,
) -> bool {
    tokio::select! {
        () = subscription.changed() => true,
        () = node.0.caller.exited() => false,
        () = subscriber.closed() => false,
    }
}

/// Sends events to the subscriber, with backpressure. Returns `None` if the subscriber was dropped.
async fn forward<T>(events: Vec<T>, subscriber: &mpsc::Sender<T>) -> Option<()> {
    for event in events {
        subscriber.send(event).await.ok()?;
    }
    Some(())
}
