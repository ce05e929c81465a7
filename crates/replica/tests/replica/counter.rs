//! A counter that only grows, and the helpers that the tests share.

use rumormill_replica::trust::Key;
use rumormill_replica::{
    Comparison, DecodeError, Duration, Instant, InvalidDelta, Merged, Part, Replica, ReplicaBuilder, State,
    Version, VersionVector, WriteId, Writer, hash,
};
use std::sync::LazyLock;

pub(crate) struct Counter {
    pub(crate) writer: Writer,
    counts: VersionVector,
    reports_write_count: bool,
}

impl Counter {
    pub(crate) fn new(writer: Writer) -> Self {
        Self { writer, counts: VersionVector::default(), reports_write_count: true }
    }

    pub(crate) fn without_write_count(writer: Writer) -> Self {
        Self { reports_write_count: false, ..Self::new(writer) }
    }

    pub(crate) fn increment(&mut self, _now: Instant) -> Merged<VersionVector> {
        self.counts.increment(&self.writer);
        Merged { news: Some(to_part(self.counts.clone())), ..Merged::default() }
    }

    pub(crate) fn sum(&self) -> u64 {
        self.counts.total()
    }
}

fn to_part(delta: VersionVector) -> Part<VersionVector> {
    let writes =
        delta.iter().map(|(writer, count)| WriteId(hash::part(&writer.to_string(), &[count]))).collect();
    Part { delta, writes }
}

impl State for Counter {
    type Digest = VersionVector;
    type Delta = VersionVector;

    fn version(&self) -> Version {
        Version { hash: self.counts.hash(), writes: if self.reports_write_count { self.sum() } else { 0 } }
    }

    fn digest(&mut self, _theirs: Option<&VersionVector>) -> VersionVector {
        self.counts.clone()
    }

    fn compare(&self, theirs: &VersionVector) -> Comparison {
        self.counts.compare(theirs)
    }

    fn delta(&self, _theirs: &VersionVector, _now: Instant) -> Option<Part<VersionVector>> {
        Some(to_part(self.counts.clone()))
    }

    fn merge(
        &mut self,
        delta: VersionVector,
        _only: Option<&Writer>,
        _now: Instant,
    ) -> Result<Merged<VersionVector>, InvalidDelta> {
        if self.counts.covers(&delta) {
            return Ok(Merged::default());
        }
        self.counts.merge(&delta);
        Ok(Merged { news: Some(to_part(delta)), ..Merged::default() })
    }

    fn join(waiting: &mut VersionVector, _waited: Duration, more: Option<VersionVector>) {
        waiting.merge(&more.unwrap_or_default());
    }

    fn marshal(&self) -> Vec<u8> {
        postcard::to_vec(&self.counts).expect("encoding to memory does not fail")
    }

    fn unmarshal(bytes: &[u8], writer: Writer) -> Result<Self, DecodeError> {
        Ok(Self { counts: postcard::from_bytes(bytes).map_err(|_| DecodeError)?, ..Self::new(writer) })
    }

    fn writers(&self) -> Vec<&Writer> {
        self.counts.iter().map(|(writer, _)| writer).collect()
    }
}

/// Returns the name of the current test's cluster, so that tests which reuse a port do not meet.
pub(crate) fn cluster_name() -> String {
    let test = std::thread::current().name().unwrap_or_default().to_owned();
    format!("{:016x}", hash::part(&test, &[std::process::id().into()]))
}

/// Returns a builder with a free port, and without a key.
pub(crate) fn keyless(name: &str) -> ReplicaBuilder<Counter> {
    Replica::builder("counter", Counter::new).name(name).cluster(cluster_name()).listen("127.0.0.1:0")
}

pub(crate) static KEY: LazyLock<Key> = LazyLock::new(Key::random);

pub(crate) fn builder(name: &str) -> ReplicaBuilder<Counter> {
    keyless(name).keys(KEY.clone())
}

/// Starts a replica, and increments its counter once.
pub(crate) async fn start_with_data(builder: ReplicaBuilder<Counter>) -> Replica<Counter> {
    let replica = builder.start().await.expect("the replica starts");
    replica.write(Counter::increment).await.expect("the replica is running");
    replica
}

pub(crate) async fn within_limit<T>(work: impl Future<Output = T>) -> T {
    tokio::time::timeout(std::time::Duration::from_secs(30), work).await.expect("the work ends within 30 s")
}

pub(crate) async fn wait_for_sum(replica: &Replica<Counter>, sum: u64) {
    within_limit(replica.wait_for(move |counter| counter.sum() == sum)).await.expect("the replica is synced");
}
