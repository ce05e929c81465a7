//! The latest good value of something that changes.

use super::error::ValueError;
use rumormill_api::stopped::Stopped;
use std::sync::Arc;
use tokio::sync::watch;

/// A value that a background task keeps up to date.
///
/// Reading it never waits, so a request handler can call [`get`](Self::get). If the stored value becomes invalid, the last good
/// one remains. Cloning is cheap, and the task ends when all clones have been dropped.
#[derive(Debug)]
pub struct Watched<T>(watch::Receiver<Latest<T>>);

#[derive(Debug)]
struct Latest<T> {
    good_value: Arc<T>,
    /// Set if a later value was invalid.
    error: Option<ValueError>,
}

impl<T> Watched<T> {
    /// Returns a copy of the last good value.
    pub fn get(&self) -> T
    where
        T: Clone,
    {
        self.with(T::clone)
    }

    /// Calls `read` with the last good value, without copying it.
    pub fn with<R>(&self, read: impl FnOnce(&T) -> R) -> R {
        let value = self.0.borrow().good_value.clone();
        read(&value)
    }

    /// Returns the reason that the stored value is invalid, or `None` if [`get`](Self::get) returns that value.
    pub fn error(&self) -> Option<ValueError> {
        self.0.borrow().error.clone()
    }

    /// Waits for a change since the previous call, or since the watch began, and returns its outcome. Several changes in quick
    /// succession can count as one. Returns `None` when the node has stopped.
    ///
    /// An error means that the new value is invalid. The watch continues.
    pub async fn next(&mut self) -> Option<Result<T, ValueError>>
    where
        T: Clone,
    {
        self.0.changed().await.ok()?;
        let latest = self.0.borrow_and_update();
        let outcome = latest.error.clone().map_or_else(|| Ok(latest.good_value.clone()), Err);
        drop(latest);
        Some(outcome.map(|value| T::clone(&value)))
    }

    /// Waits until the last good value satisfies `condition`, and returns it. The current value counts.
    ///
    /// # Errors
    /// Fails if the node stops first.
    pub async fn wait_for(&mut self, mut condition: impl FnMut(&T) -> bool) -> Result<T, Stopped>
    where
        T: Clone,
    {
        loop {
            let value = self.0.borrow_and_update().good_value.clone();
            if condition(&value) {
                return Ok(T::clone(&value));
            }
            self.0.changed().await.map_err(|_| Stopped)?;
        }
    }
}

impl<T> Clone for Watched<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

/// The background task's end of a [`Watched`].
pub(crate) struct Publisher<T>(watch::Sender<Latest<T>>);

impl<T> Publisher<T> {
    pub(crate) fn new(initial: T) -> (Self, Watched<T>) {
        let (sender, receiver) = watch::channel(Latest { good_value: Arc::new(initial), error: None });
        (Self(sender), Watched(receiver))
    }

    pub(crate) fn set_value(&self, value: T) {
        self.0.send_replace(Latest { good_value: Arc::new(value), error: None });
    }

    pub(crate) fn set_error(&self, error: ValueError) {
        self.0.send_modify(|latest| latest.error = Some(error));
    }

    /// Waits for the next item of a source. Returns `None` if it has ended, or if no reader remains.
    pub(crate) async fn next_while_read<I>(&self, next: impl Future<Output = Option<I>>) -> Option<I> {
        tokio::select! {
            biased;
            () = self.0.closed() => None,
            item = next => item,
        }
    }
}
