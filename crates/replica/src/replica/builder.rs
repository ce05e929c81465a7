//! The settings of a replica.

use super::handle::Replica;
use super::logic::SendState;
#[cfg(feature = "dashboard")]
use super::recorder::Recorder;
use crate::start::{DEFAULT_CLUSTER, DEFAULT_LISTEN};
use crate::trust::{CertificateFiles, Keys};
use rumormill_core::config::SeedPolicy;
use rumormill_core::{Tags, Tuning, Writer};
use std::fmt;

/// The settings of a [`Replica`] that has not started yet.
///
/// # Examples
///
/// `Bloom` is the state of the example `bloom`.
///
/// ```no_run
/// # #[path = "../../examples/bloom/filter.rs"] mod filter;
/// # use filter::Bloom;
/// use rumormill_replica::{Replica, trust};
///
/// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
/// let mut builder = Replica::builder("bloom-v1", Bloom::new)
///     .listen("0.0.0.0:7700")
///     .advertise("10.0.0.2:7700")
///     .join("10.0.0.1:7700")
///     .join("10.0.0.2:7700")
///     .keys(trust::file::read_or_create("cluster.key".as_ref())?);
/// if std::fs::exists("bloom.bin")? {
///     builder = builder.restore(std::fs::read("bloom.bin")?);
/// }
/// let replica = builder.start().await?;
///
/// replica.write(|filter, _now| filter.insert("ada")).await?;
/// replica.wait_for(|filter| filter.may_contain("grace")).await?;
/// let has_alan = replica.read(|filter| filter.may_contain("alan")).await?;
///
/// std::fs::write("bloom.tmp", replica.save().await?)?;
/// std::fs::rename("bloom.tmp", "bloom.bin")?;
/// replica.shutdown().await;
/// # Ok(())
/// # }
/// ```
#[must_use]
pub struct ReplicaBuilder<S> {
    pub(super) create: Box<dyn FnOnce(Writer) -> S + Send>,
    pub(super) settings: Settings,
    #[cfg(feature = "dashboard")]
    pub(super) recorder: Recorder<S>,
}

#[derive(Debug, Default)]
pub(super) struct Settings {
    pub(super) kind: String,
    pub(super) name: Option<String>,
    pub(super) cluster: String,
    pub(super) listen: String,
    pub(super) advertise: Option<String>,
    pub(super) seeds: Vec<String>,
    pub(super) seeds_to_merge: Vec<String>,
    pub(super) seed_policy: SeedPolicy,
    pub(super) tags: Tags,
    pub(super) tuning: Tuning,
    pub(super) random_seed: Option<u64>,
    pub(super) keys: Option<Keys>,
    pub(super) certificate: Option<CertificateFiles>,
    pub(super) is_insecure: bool,
    pub(super) snapshot: Option<Vec<u8>>,
}

impl<S: SendState> Replica<S> {
    /// Returns a builder with the default settings.
    ///
    /// `kind` names the type of the state, such as `bloom-v1`, in 1 to 32 ASCII characters without spaces. Replicas of different kinds
    /// reject each other, so change the name when the encoding of the digest or of the delta changes.
    ///
    /// `create` returns an empty state that writes as the given [`Writer`]. Each start has a new one.
    pub fn builder(
        kind: impl Into<String>,
        create: impl FnOnce(Writer) -> S + Send + 'static,
    ) -> ReplicaBuilder<S> {
        ReplicaBuilder {
            create: Box::new(create),
            settings: Settings {
                kind: kind.into(),
                cluster: DEFAULT_CLUSTER.to_owned(),
                listen: DEFAULT_LISTEN.to_owned(),
                seed_policy: SeedPolicy::OtherSeeds,
                ..Settings::default()
            },
            #[cfg(feature = "dashboard")]
            recorder: Recorder::default(),
        }
    }
}

impl<S: SendState> ReplicaBuilder<S> {
    /// Sets the replica's name, which must be unique in its cluster and should stay the same across restarts. The default is the host
    /// name and the port.
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.settings.name = Some(name.into());
        self
    }

    /// Sets the cluster name. Replicas with another one are rejected. The default is `rumormill`.
    pub fn cluster(mut self, cluster: impl Into<String>) -> Self {
        self.settings.cluster = cluster.into();
        self
    }

    /// Sets the address and the port for gossip and the dashboard. Port 0 selects a free port, and the default is `127.0.0.1:7700`.
    ///
    /// An address that other machines can reach requires [cluster keys](Self::keys).
    pub fn listen(mut self, listen: impl Into<String>) -> Self {
        self.settings.listen = listen.into();
        self
    }

    /// Sets the address that other replicas dial, such as `10.0.0.5:7700`. A replica that listens on `0.0.0.0` needs it.
    pub fn advertise(mut self, url: impl Into<String>) -> Self {
        self.settings.advertise = Some(url.into());
        self
    }

    /// Adds a seed to join through, such as `10.0.0.5:7700`. Can be called several times, and the list may include this replica.
    ///
    /// The replica retries until it finds a member, so the seed may start later. A host name is resolved repeatedly, and all of its
    /// addresses are tried.
    ///
    /// Two clusters that both have data refuse each other.
    pub fn join(mut self, url: impl Into<String>) -> Self {
        self.settings.seeds.push(url.into());
        self
    }

    /// Like [`join`](Self::join), but also merges two clusters that both have data. That applies to all their replicas, and cannot be undone.
    pub fn merge_with(mut self, url: impl Into<String>) -> Self {
        self.settings.seeds_to_merge.push(url.into());
        self
    }

    /// Sets whether a replica that has never been [synced](Replica::synced) waits for its cluster.
    ///
    /// By default it does so if it has a seed besides itself. With `true`, it also waits for a peer if it has none. With `false`, a
    /// replica that finds no peer within 10 s assumes that it is the first of its cluster.
    pub fn require_seed(mut self, is_required: bool) -> Self {
        self.settings.seed_policy = if is_required { SeedPolicy::Required } else { SeedPolicy::Optional };
        self
    }

    /// Adds a tag that all members can see. The tag `zone` makes a write cross to each other zone only once.
    pub fn tag(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.settings.tags.insert(name.into(), value.into());
        self
    }

    /// Sets the gossip strategy, the intervals and the rate limit. The default is [`Tuning::default`].
    pub fn tuning(mut self, tuning: Tuning) -> Self {
        self.settings.tuning = tuning;
        self
    }

    /// Sets the seed of the replica's random choices. By default every start uses a different one.
    pub fn random_seed(mut self, seed: u64) -> Self {
        self.settings.random_seed = Some(seed);
        self
    }

    /// Sets the cluster keys, which [`trust::file`](crate::trust::file) creates and reads. The replica rejects peers that have none of them.
    ///
    /// By default the replica uses a random key that only the replicas of this process share. It then fails to start if other machines
    /// could reach it, or if a seed rejects that key.
    pub fn keys(mut self, keys: impl Into<Keys>) -> Self {
        self.settings.keys = Some(keys.into());
        self
    }

    /// Sets the certificate that the replica presents to browsers and peers, instead of a self-signed one. Requires
    /// [cluster keys](Self::keys).
    pub fn certificate(mut self, files: CertificateFiles) -> Self {
        self.settings.certificate = Some(files);
        self
    }

    /// Runs the replica without a cluster key and without TLS, unless it has [`keys`](Self::keys). Any program that can connect can then
    /// read and write.
    pub fn insecure(mut self) -> Self {
        self.settings.is_insecure = true;
        self
    }

    /// Starts from the result of [`Replica::save`] instead of an empty state. The peers supply the writes since then.
    pub fn restore(mut self, saved: impl Into<Vec<u8>>) -> Self {
        self.settings.snapshot = Some(saved.into());
        self
    }

    /// Sets the function that describes the state in the dashboard, in a few words. A text of up to five characters is drawn inside its
    /// node. The function runs several times per second while a dashboard is open.
    #[cfg(feature = "dashboard")]
    pub fn describe(mut self, describe: impl Fn(&S) -> String + Send + 'static) -> Self {
        self.recorder.describe = Some(Box::new(describe));
        self
    }
}

impl<S> fmt::Debug for ReplicaBuilder<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Settings { kind, name, listen, .. } = &self.settings;
        f.debug_struct("ReplicaBuilder")
            .field("kind", kind)
            .field("name", name)
            .field("listen", listen)
            .finish_non_exhaustive()
    }
}
