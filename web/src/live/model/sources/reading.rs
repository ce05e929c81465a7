//! The recent samples of one member.

use rumormill_api::sample::{Cursor, Sample};
use rumormill_core::{LimiterConfig, Status};
use std::collections::VecDeque;

/// Time for which a member counts as throttled after it has deferred a send, in milliseconds.
const THROTTLED_FOR_MS: u64 = 6_000;

/// The number of samples whose buckets are kept. They cover the delay of the stage.
const BUCKETS_MAX: usize = 16;

#[derive(Debug, Clone, PartialEq)]
pub struct Reading {
    /// The latest sample, without its activity.
    pub sample: Sample,
    /// The position after the latest activity, or `None` if the sample had none.
    pub cursor: Option<Cursor>,
    /// The buckets of the latest samples, oldest first, with the times at which the stage shows them in milliseconds.
    buckets: VecDeque<(u64, Option<Bucket>)>,
    /// The time at which the number of deferred sends last grew, in milliseconds on the browser's clock.
    deferred_ms: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bucket {
    pub tokens: u32,
    pub capacity: u32,
}

impl Reading {
    /// Returns the reading that follows `previous`. The stage shows its bucket at `shown_ms`.
    pub fn new(previous: Option<&Self>, sample: Sample, cursor: Option<Cursor>, shown_ms: u64) -> Self {
        let mut buckets = previous.map(|previous| previous.buckets.clone()).unwrap_or_default();
        buckets.drain(..buckets.len().saturating_sub(BUCKETS_MAX - 1));
        buckets.push_back((shown_ms, bucket(&sample)));
        let deferred_ms = match previous {
            Some(previous) if previous.sample.limiter != sample.limiter => None,
            Some(previous) if sample.deferred > previous.sample.deferred => Some(shown_ms),
            Some(previous) => previous.deferred_ms,
            None => None,
        };
        Self { sample, cursor, buckets, deferred_ms }
    }

    pub fn is_throttled(&self, now_ms: u64) -> bool {
        self.deferred_ms.is_some_and(|at_ms| now_ms < at_ms + THROTTLED_FOR_MS)
    }

    /// Returns the bucket that the stage shows at a time, or `None` if the member has no rate limit.
    pub fn bucket_at(&self, shown_ms: u64) -> Option<Bucket> {
        let shown = self.buckets.iter().rfind(|(from_ms, _)| *from_ms <= shown_ms);
        shown.or(self.buckets.front())?.1
    }

    /// Returns the status of the subject in this member's list.
    pub fn opinion(&self) -> Option<Status> {
        self.sample.subject_status
    }
}

fn bucket(sample: &Sample) -> Option<Bucket> {
    let (LimiterConfig::Bucket { capacity, .. } | LimiterConfig::Window { tokens: capacity, .. }) =
        sample.limiter
    else {
        return None;
    };
    Some(Bucket { tokens: sample.tokens?, capacity })
}
