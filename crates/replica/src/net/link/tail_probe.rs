//! Decides when a link sends an empty pong after an urgent frame.
//!
//! TCP learns of a lost segment from the acknowledgement of a later one. Without that, it waits for a timeout of at least 200 ms. The
//! pong is such a later segment, and every WebSocket peer ignores it (RFC 6455, §5.5.3).
//!
//! | Urgent frames | Pongs |
//! |---|---|
//! | One after a pause | One immediately, and one after [`PAUSE_MIN`], in case the first or its acknowledgement is lost too |
//! | A stream | One after the stream, because each frame reveals the loss of the previous one |

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::{Instant, Sleep, sleep_until};

/// Frames that follow each other sooner form a stream.
const STREAM_GAP_MAX: Duration = Duration::from_millis(50);

/// The shortest pause that ends a stream. It is many round trips in a data centre.
const PAUSE_MIN: Duration = Duration::from_millis(20);

/// The state of one link's pongs.
#[derive(Debug, Default)]
pub(super) struct TailProbe {
    last_urgent_at: Option<Instant>,
    is_due_immediately: bool,
    due_at: Option<Instant>,
    /// It may expire before `due_at`, so that a stream does not reset it for each frame.
    timer: Option<Pin<Box<Sleep>>>,
}

impl TailProbe {
    /// Records that an urgent frame has been written to the socket.
    pub(super) fn on_urgent_frame(&mut self) {
        let now = Instant::now();
        let gap = self.last_urgent_at.replace(now).map(|previous| now - previous);
        let stream_gap = gap.filter(|gap| *gap < STREAM_GAP_MAX);
        self.is_due_immediately = stream_gap.is_none();
        let due_at = now + PAUSE_MIN.max(stream_gap.unwrap_or_default() * 2);
        self.due_at = Some(due_at);
        self.timer.take_if(|timer| timer.deadline() > due_at);
    }

    /// Resolves once for each pong that is due.
    pub(super) fn poll_due(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if std::mem::take(&mut self.is_due_immediately) {
            return Poll::Ready(());
        }
        while let Some(due_at) = self.due_at {
            let timer = self.timer.get_or_insert_with(|| Box::pin(sleep_until(due_at)));
            ready!(timer.as_mut().poll(cx));
            let is_due = timer.deadline() == due_at;
            self.timer = None;
            if is_due {
                self.due_at = None;
                return Poll::Ready(());
            }
        }
        Poll::Pending
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::poll_fn;
    use tokio::time::timeout_at;

    /// Writes urgent frames at the given times, and returns the times of the pongs, in milliseconds.
    async fn pong_times(frame_times: impl IntoIterator<Item = u64>) -> Vec<u128> {
        let start = Instant::now();
        let mut probe = TailProbe::default();
        let mut pongs = Vec::new();
        for frame_at in frame_times.into_iter().map(Some).chain([None]) {
            let until = start + Duration::from_millis(frame_at.unwrap_or(60_000));
            while timeout_at(until, poll_fn(|cx| probe.poll_due(cx))).await.is_ok() {
                pongs.push(start.elapsed().as_millis());
            }
            probe.on_urgent_frame();
        }
        pongs
    }

    #[tokio::test(start_paused = true)]
    async fn single_frame_gets_two_pongs_and_a_stream_one_at_its_end() {
        assert!(pong_times([]).await.is_empty());
        assert_eq!(pong_times([0, 1_000]).await, [0, 20, 1_000, 1_020]);
        assert_eq!(pong_times(0..=500).await, [0, 520]);
        assert_eq!(pong_times((0..=900).step_by(30)).await, [0, 20, 960]);
    }
}
