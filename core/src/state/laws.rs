//! Checks an implementation of [`State`] in a test.

use super::{Comparison, Merged, Part, State, WriteId};
use crate::base::record;
use crate::id::{Generation, NodeId, Writer};
use crate::time::{Duration, Instant};
use alloc::vec::Vec;
use core::fmt::Debug;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Maximum size of a message, in bytes. This layer cannot import the wire format, which asserts that its limit is the same.
pub(crate) const MESSAGE_BYTES_MAX: usize = 8 << 20;

/// Number of times that the replicas write in turn and then concurrently. Each time has nine writes.
const CYCLES: usize = 4;

/// Maximum number of requests in one repair. It allows a state to send each write in its own batch.
const REQUESTS_MAX: usize = 1_000;

/// Checks that replicas of `S` converge by broadcast and by anti-entropy.
///
/// A mistake in a [`State`] rarely causes an error in a cluster, because each of those two mechanisms hides the failures of the
/// other. This function tests them separately, with three replicas that write in turn and concurrently.
///
/// - `create` returns an empty state that writes under the given ID.
/// - `write` makes one local write, which must change the state. It receives a number, which counts from 1, and the time. Use
///   the number to vary the operation. If the state has keys, alternate between two of them, so that concurrent writes conflict.
/// - `read` returns the contents that must be equal on all replicas.
///
/// | Method | Law |
/// |---|---|
/// | [`version`](State::version) | The hashes of two replicas are equal exactly if they have the same writes. |
/// | [`compare`](State::compare) | It returns `Equal` exactly for such replicas, finds the one that is ahead, and gives opposite results on the two sides. |
/// | [`delta`](State::delta) | Repeated requests deliver all missing writes. |
/// | [`merge`](State::merge) | It accepts every delta. Order and repetition do not affect the result, once anti-entropy has filled any gaps. A write that follows a lost one does not hide that loss. |
/// | [`Merged::news`] | It contains each new write, and is `None` for a repeated delta. |
/// | [`WriteId`] | Each write has an ID that no earlier write had. |
/// | [`Writer`] | A node that restarts empty with a larger generation can write before it has synchronised. |
/// | [`join`](State::join) | A joined delta has the effect of its parts. |
/// | Encoding | Digests and deltas can be encoded and decoded, and fit in a message. |
///
/// The check makes 43 writes, so it cannot show that the deltas of a large state fit in a message. It does not call `marshal`,
/// `unmarshal` or the optional methods. [The module's example](super#example) uses it.
///
/// # Panics
/// Panics with the method and the law that it violates.
#[track_caller]
pub fn assert_state_laws<S: State, V: PartialEq + Debug>(
    create: impl Fn(Writer) -> S,
    mut write: impl FnMut(&mut S, u64, Instant) -> Merged<S::Delta>,
    read: impl Fn(&S) -> V,
) {
    let mut check = Check {
        create: &create,
        write: &mut write,
        read: &read,
        deltas: Vec::new(),
        write_ids: Vec::new(),
        now: Instant::ZERO + Duration::from_secs(1),
    };
    let mut replicas = ["a", "b", "c"].map(|name| check.create(name));
    // The basic laws come first, because their messages are the most specific.
    check.run_cycle(&mut replicas);
    for _ in 0..replicas.len() {
        check.lose_a_write(&mut replicas);
        replicas.rotate_left(1);
    }
    // Concurrent writes come last, because later writes to their keys would hide a wrong order from the replays.
    for _ in 1..CYCLES {
        check.run_cycle(&mut replicas);
    }
    let [expected, ..] = &mut replicas;
    check.replay_in_order(expected);
    check.replay_in_reverse(expected);
    check.replay_joined(expected);
    check.repair_empty_replica(expected);
    check.write_after_restart(&mut replicas[1]);
}

type WriteFunction<'a, S> = dyn FnMut(&mut S, u64, Instant) -> Merged<<S as State>::Delta> + 'a;

/// The caller's functions, and the writes so far.
struct Check<'a, S: State, V> {
    create: &'a dyn Fn(Writer) -> S,
    write: &'a mut WriteFunction<'a, S>,
    read: &'a dyn Fn(&S) -> V,
    /// The delta of each write, oldest first.
    deltas: Vec<S::Delta>,
    write_ids: Vec<WriteId>,
    now: Instant,
}

impl<S: State, V: PartialEq + Debug> Check<'_, S, V> {
    #[track_caller]
    fn run_cycle(&mut self, replicas: &mut [S; 3]) {
        for _ in 0..replicas.len() {
            self.broadcast(replicas);
            replicas.rotate_left(1);
        }
        self.write_concurrently(replicas);
        self.repair_all(replicas);
    }

    /// Sends one write from the first replica through the second to the third.
    #[track_caller]
    fn broadcast(&mut self, [writer, relay, last]: &mut [S; 3]) {
        self.now = self.now + Duration::from_millis(1);
        let earlier_ids = self.write_ids.clone();
        let Part { delta, writes } = self.write(writer);
        assert!(
            writes.iter().any(|id| !earlier_ids.contains(id)),
            "each write needs a new `WriteId`, or Plumtree ignores it, but {delta:?} has {writes:?}"
        );
        self.assert_ahead(writer, relay);
        let Some(news) = self.merge(relay, &delta).news else {
            panic!(
                "`merge` must return `news` for the new write {delta:?}, or broadcasts stop after one hop"
            );
        };
        self.assert_equal(writer, relay, "`merge` must apply the delta of a write");
        self.merge(last, &news.delta);
        self.assert_equal(writer, last, "the `news` that `merge` returns must contain the new write");
    }

    /// Lets each replica write twice. The replicas write at the same instants, so their timestamps tie.
    #[track_caller]
    fn write_concurrently(&mut self, replicas: &mut [S; 3]) {
        for _ in 0..2 {
            self.now = self.now + Duration::from_millis(1);
            for replica in replicas.iter_mut() {
                self.write(replica);
            }
        }
        for _ in 0..replicas.len() {
            let [first, second, _] = replicas;
            self.assert_difference_is_detected(first, second);
            replicas.rotate_left(1);
        }
    }

    /// Repairs the replicas around a ring, so that each receives the concurrent writes in a different order.
    #[track_caller]
    fn repair_all(&self, replicas: &mut [S; 3]) {
        for _ in 0..2 * replicas.len() {
            let [source, receiver, _] = replicas;
            self.repair(receiver, source);
            replicas.rotate_left(1);
        }
        let law =
            "`delta` must return the missing writes, and `merge` must give the same result in any order";
        let [first, second, third] = replicas;
        self.assert_equal(first, second, law);
        self.assert_equal(first, third, law);
    }

    /// Broadcasts all writes through a relay without anti-entropy, and then repeats them.
    #[track_caller]
    fn replay_in_order(&self, expected: &mut S) {
        let mut relay = self.create("relay");
        let mut last = self.create("last");
        for delta in &self.deltas {
            if let Some(news) = self.merge(&mut relay, delta).news {
                self.merge(&mut last, &news.delta);
            }
        }
        self.assert_equal(expected, &mut relay, "`merge` must apply the deltas of concurrent writes");
        self.assert_equal(
            expected,
            &mut last,
            "the `news` that `merge` returns must contain each concurrent write",
        );
        for delta in &self.deltas {
            let news = self.merge(&mut relay, delta).news;
            assert!(
                news.is_none(),
                "`merge` must return no `news` for the repeated {delta:?}, or it circulates forever"
            );
            self.assert_equal(expected, &mut relay, "`merge` must ignore a repeated delta");
        }
    }

    /// Delivers the latest write first. A state may drop a write that arrives early, so a repair follows.
    #[track_caller]
    fn replay_in_reverse(&self, expected: &mut S) {
        let mut receiver = self.create("reverse");
        for delta in self.deltas.iter().rev() {
            self.merge(&mut receiver, delta);
        }
        self.repair(&mut receiver, expected);
        self.assert_equal(expected, &mut receiver, "`merge` must give the same result in any order");
    }

    /// Delivers all writes in one delta, as the outbox of a throttled node does.
    #[track_caller]
    fn replay_joined(&self, expected: &mut S) {
        let mut joined = self.deltas[0].clone();
        for delta in &self.deltas[1..] {
            S::join(&mut joined, Duration::ZERO, Some(delta.clone()));
        }
        S::join(&mut joined, Duration::ZERO, None);
        let mut receiver = self.create("joined");
        self.merge(&mut receiver, &joined);
        self.assert_equal(expected, &mut receiver, "`join` must keep the writes of both deltas");
    }

    #[track_caller]
    fn repair_empty_replica(&self, expected: &mut S) {
        let mut receiver = self.create("empty");
        self.assert_ahead(expected, &mut receiver);
        self.repair(&mut receiver, expected);
        self.assert_equal(
            expected,
            &mut receiver,
            "`delta` must return the missing writes to an empty state",
        );
    }

    /// Delivers only the second of two writes of the first replica, and then repairs the others.
    #[track_caller]
    fn lose_a_write(&mut self, [writer, receiver, other]: &mut [S; 3]) {
        self.now = self.now + Duration::from_millis(1);
        self.write(writer);
        self.now = self.now + Duration::from_millis(1);
        let second = self.write(writer);
        self.merge(receiver, &second.delta);
        self.repair(receiver, writer);
        self.assert_equal(
            writer,
            receiver,
            "after a lost delta, `merge` must not record the lost write as seen, for example by raising a version vector past it",
        );
        self.repair(other, writer);
    }

    /// Restarts the replica `a` without its data, lets it write, and synchronises it with `peer`.
    #[track_caller]
    fn write_after_restart(&mut self, peer: &mut S) {
        self.now = self.now + Duration::from_millis(1);
        let mut restarted = self.create_generation("a", Generation(2));
        self.write(&mut restarted);
        self.repair(peer, &mut restarted);
        self.repair(&mut restarted, peer);
        self.assert_equal(
            peer,
            &mut restarted,
            "a state must identify its writes by the whole `Writer`, because a restarted node differs only in its generation",
        );
    }

    fn create(&self, name: &str) -> S {
        self.create_generation(name, Generation(1))
    }

    fn create_generation(&self, name: &str, generation: Generation) -> S {
        let node = NodeId::new(name).expect("a literal that is a valid name");
        (self.create)(Writer { node, generation })
    }

    #[track_caller]
    fn write(&mut self, replica: &mut S) -> Part<S::Delta> {
        let number = self.deltas.len() as u64 + 1;
        let Some(news) = (self.write)(replica, number, self.now).news else {
            panic!("a local write must change the state and return `news`, but write {number} returned none");
        };
        self.deltas.push(news.delta.clone());
        self.write_ids.extend(&news.writes);
        news
    }

    #[track_caller]
    fn merge(&self, receiver: &mut S, delta: &S::Delta) -> Merged<S::Delta> {
        match receiver.merge(transmit(delta, "delta"), None, self.now) {
            Ok(merged) => merged,
            Err(error) => panic!("`merge` must accept the delta {delta:?} of another replica: {error}"),
        }
    }

    /// Sends requests to `source` until it has no more writes for `receiver`.
    #[track_caller]
    fn repair(&self, receiver: &mut S, source: &mut S) {
        let mut source_digest = None;
        for _ in 0..REQUESTS_MAX {
            let request = transmit(&receiver.digest(source_digest.as_ref()), "digest");
            if matches!(source.compare(&request), Comparison::Equal | Comparison::Older) {
                return;
            }
            match source.delta(&request, self.now) {
                Some(part) => {
                    self.merge(receiver, &part.delta);
                }
                None => source_digest = Some(transmit(&source.digest(Some(&request)), "digest")),
            }
        }
    }

    /// Checks two replicas that have received the same writes. `law` explains a difference in their contents.
    #[track_caller]
    fn assert_equal(&self, first: &mut S, second: &mut S, law: &str) {
        let contents = (self.read)(first);
        assert_eq!(contents, (self.read)(second), "{law}");
        for order in [compare(first, second), compare(second, first)] {
            assert_eq!(
                order,
                Comparison::Equal,
                "two replicas contain {contents:?}, but their digests differ: {law}, and `compare` must then return `Equal`"
            );
        }
        assert_eq!(
            first.version().hash,
            second.version().hash,
            "`version` must return the same hash on all replicas that have the writes of {contents:?}"
        );
    }

    /// Checks two replicas of which `ahead` has all writes of `behind`, and more.
    #[track_caller]
    fn assert_ahead(&self, ahead: &mut S, behind: &mut S) {
        self.assert_hashes_differ(ahead, behind);
        // `Conflict` is safe for a digest with little detail, because both sides then send a delta.
        let order = compare(ahead, behind);
        assert!(
            matches!(order, Comparison::Newer | Comparison::Conflict),
            "`compare` must return `Newer` if the digest is missing a write of this state, but returned `{order:?}`"
        );
        let order = compare(behind, ahead);
        assert!(
            matches!(order, Comparison::Older | Comparison::Conflict),
            "`compare` must return `Older` if this state is missing a write of the digest, but returned `{order:?}`"
        );
    }

    /// Checks two replicas that have written concurrently. One may be newer, because its writes can supersede the other's.
    #[track_caller]
    fn assert_difference_is_detected(&self, first: &mut S, second: &mut S) {
        let order = compare(first, second);
        let opposite = match order {
            Comparison::Newer => Comparison::Older,
            Comparison::Older => Comparison::Newer,
            Comparison::Equal | Comparison::Conflict => order,
        };
        assert_eq!(compare(second, first), opposite, "`compare` must give opposite results on the two sides");
        if order == Comparison::Equal {
            let contents = (self.read)(first);
            assert_eq!(
                contents,
                (self.read)(second),
                "`compare` must not return `Equal` for different states"
            );
        } else {
            self.assert_hashes_differ(first, second);
        }
    }

    #[track_caller]
    fn assert_hashes_differ(&self, first: &S, second: &S) {
        assert!(
            first.version().hash != second.version().hash,
            "`version` must return different hashes after different writes, or nothing is repaired; the replicas contain {:?} and {:?}",
            (self.read)(first),
            (self.read)(second)
        );
    }
}

/// Returns the order of `own` relative to `other`.
#[track_caller]
fn compare<S: State>(own: &S, other: &mut S) -> Comparison {
    own.compare(&transmit(&other.digest(None), "digest"))
}

/// Returns `value` as a peer would decode it.
#[track_caller]
fn transmit<T: Debug + Serialize + DeserializeOwned>(value: &T, name: &str) -> T {
    const LAW: &str = "a digest or delta must not skip, flatten or leave untagged any field";
    // Other fields follow the value in a message. Without this marker, a missing last field would be decoded as zero.
    const MARKER: u64 = u64::MAX;
    let bytes = match record::try_encode(&(value, MARKER)) {
        Ok(bytes) => bytes,
        Err(error) => panic!("failed to encode the {name} {value:?}: {error}; {LAW}"),
    };
    let size = bytes.len();
    assert!(
        size < MESSAGE_BYTES_MAX,
        "a {name} must fit in one message, but has {size} bytes; return deltas in batches"
    );
    match record::decode::<(T, u64)>(&bytes) {
        Ok((decoded, MARKER)) => decoded,
        Ok(_) => panic!("the {name} {value:?} is decoded differently; {LAW}"),
        Err(error) => panic!("failed to decode the {name} {value:?}: {error}; {LAW}"),
    }
}
