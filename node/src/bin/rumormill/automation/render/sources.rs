//! Tracks and watches the data that a template reads.
//!
//! Dependencies are discovered during rendering: each read is recorded, and a watch is started for data that
//! is not loaded yet. The output is used only if all data that the template read was loaded.

use super::guesses::{Guess, Guesses};
use super::hints::PARTIAL_DATA_COMMENT;
use super::pause::{PauseSwitch, Paused};
use super::pins::Pins;
use super::watch_plan::{self, Watched, exactly};
use crate::args::TargetNode;
use crate::automation::consumer::UsedKeys;
use crate::automation::subscription::{self, ClusterView, KeyMirror};
use anyhow::anyhow;
use rumormill_agent::keys::reserved::is_reserved;
use rumormill_api::Catalog;
use rumormill_api::exact::EntryView;
use rumormill_api::prefix::END_OF_KEY;
use rumormill_core::Kind;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;
use tokio::task::{AbortHandle, JoinSet};

/// State that the watch tasks write and the template reads. It cannot change during a render, which either
/// blocks the thread of the watches or [pauses](TemplateSources::pause_watches) them.
#[derive(Clone, Default)]
pub(crate) struct SharedTemplateData {
    data: Arc<Mutex<TemplateData>>,
    changed: Arc<Notify>,
}

#[derive(Default)]
pub(super) struct TemplateData {
    /// The loaded keys of each watch.
    mirrors: BTreeMap<Watched, KeyMirror>,
    /// The value of a rollout, which takes precedence over the mirrors.
    staged_entry: Option<EntryView>,
    /// The register values that take precedence over the mirrors.
    pins: Pins,
    cluster: Option<ClusterView>,
    reads: TemplateReads,
}

#[derive(Default)]
struct TemplateReads {
    used_keys: UsedKeys,
    has_read_cluster: bool,
    /// The prefixes of which the output needs all keys. A named key has a prefix that matches only that key.
    complete_prefixes: BTreeSet<String>,
    /// Whether the output needs the members and services of all nodes.
    needs_whole_cluster: bool,
    has_read_unloaded_data: bool,
    guesses: Guesses,
}

impl SharedTemplateData {
    pub(super) fn lock(&self) -> MutexGuard<'_, TemplateData> {
        self.data.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Calls `render`, and forgets its reads, so that they start no watch.
    pub(super) fn without_recording<T>(&self, render: impl FnOnce() -> T) -> T {
        let reads = std::mem::take(&mut self.lock().reads);
        let result = render();
        self.lock().reads = reads;
        result
    }

    fn modify_and_notify(&self, change: impl FnOnce(&mut TemplateData)) {
        change(&mut self.lock());
        self.changed.notify_one();
    }
}

impl TemplateData {
    /// Records a read of `key`, and returns its entry if it exists and is loaded.
    pub(super) fn entry(&mut self, key: &str) -> Option<&EntryView> {
        self.reads.used_keys.keys.insert(key.to_owned());
        let part = exactly(key);
        self.reads.has_read_unloaded_data |= !self.is_loaded(&part);
        match &self.staged_entry {
            Some(staged) if staged.key == key => Some(staged),
            _ => self.pins.entry(key, self.mirror_covering(&part)?.entry(key)),
        }
    }

    /// Records a read of `prefix`, and returns its loaded entries in key order.
    pub(super) fn entries(&mut self, prefix: &str) -> Vec<&EntryView> {
        self.reads.used_keys.prefixes.insert(prefix.to_owned());
        self.reads.has_read_unloaded_data |= !self.is_loaded(prefix);
        let Some(mirror) = self.mirror_covering(prefix) else { return Vec::new() };
        let mut entries = self.pins.entries(prefix, mirror.entries(prefix).collect());
        if let Some(staged) = &self.staged_entry
            && staged.key.starts_with(prefix)
        {
            match entries.binary_search_by_key(&&staged.key, |entry| &entry.key) {
                Ok(index) => entries[index] = staged,
                Err(index) => entries.insert(index, staged),
            }
        }
        entries
    }

    /// Returns `true` if the output of the current render will be discarded.
    pub(super) fn has_read_unloaded_data(&self) -> bool {
        self.reads.has_read_unloaded_data
    }

    /// Returns a guess for a key or a prefix that is not loaded.
    pub(super) fn guess_unless_loaded(&mut self, name: &str, is_key: bool) -> Option<Guess> {
        let is_loaded = if is_key { self.is_loaded(&exactly(name)) } else { self.is_loaded(name) };
        if is_loaded {
            self.reads.guesses.on_loaded_read(name);
            return None;
        }
        self.reads.guesses.guess(name)
    }

    /// Returns the node's entry for `key`, without recording a read.
    pub(super) fn loaded_entry(&self, key: &str) -> Option<&EntryView> {
        self.mirror_covering(&exactly(key))?.entry(key)
    }

    /// Returns the node's entries under `prefix`, without recording a read.
    pub(super) fn loaded_entries(&self, prefix: &str) -> impl Iterator<Item = &EntryView> {
        self.mirror_covering(prefix).into_iter().flat_map(move |mirror| mirror.entries(prefix))
    }

    fn is_loaded(&self, prefix: &str) -> bool {
        self.mirror_covering(prefix).is_some()
    }

    fn mirror_covering(&self, prefix: &str) -> Option<&KeyMirror> {
        let (_, mirror) = self.mirrors.iter().find(|(watched, _)| watched.covers(prefix))?;
        Some(mirror)
    }

    /// Records a read of the members and services and returns them, or `None` if they are not loaded yet.
    pub(super) fn cluster(&mut self) -> Option<&Catalog> {
        self.reads.has_read_cluster = true;
        self.reads.has_read_unloaded_data |= self.cluster.is_none();
        Some(&self.cluster.as_ref()?.catalog)
    }

    /// Makes the render fail if the node sends only some of the keys with `prefix`.
    pub(super) fn require_all_keys(&mut self, prefix: &str) {
        self.reads.complete_prefixes.insert(prefix.to_owned());
    }

    /// Makes the render fail if the node knows only itself.
    pub(super) fn require_whole_cluster(&mut self) {
        self.reads.needs_whole_cluster = true;
    }

    /// Returns a used key or prefix of which the node sends nothing.
    fn find_forbidden<'a>(&self, used: &'a UsedKeys) -> Option<&'a String> {
        let includes_any =
            |prefix| self.mirror_covering(prefix).is_some_and(|mirror| mirror.includes_any(prefix));
        let key = used.keys.iter().find(|key| !self.includes_all(&exactly(key)));
        key.or_else(|| used.prefixes.iter().find(|prefix| !includes_any(prefix)))
    }

    /// Describes a listing of which the node sends only a part.
    fn describe_partial_listing(&self, reads: &TemplateReads) -> Option<String> {
        if reads.needs_whole_cluster && self.cluster.as_ref().is_some_and(|cluster| cluster.is_partial) {
            return Some(
                "a template lists services or members, but the node is a leaf, which knows only itself"
                    .to_owned(),
            );
        }
        if let Some(prefix) = reads.complete_prefixes.iter().find(|prefix| !self.includes_all(prefix)) {
            return Some(format!(
                "keys({prefix:?}) omits the keys outside the token's scope or the leaf's grant, so it needs a longer prefix"
            ));
        }
        let may_omit_any =
            |prefix: &&String| self.mirror_covering(prefix).is_some_and(|mirror| mirror.may_omit_any(prefix));
        let prefix = reads.complete_prefixes.iter().find(may_omit_any)?;
        let call = match prefix.strip_suffix(END_OF_KEY) {
            Some(key) => format!("key({key:?})"),
            None => format!("keys({prefix:?})"),
        };
        Some(format!(
            "{call} may read a set, a counter or a multi-value register, which a leaf does not receive"
        ))
    }

    fn includes_all(&self, prefix: &str) -> bool {
        self.mirror_covering(prefix).is_some_and(|mirror| mirror.includes_all(prefix))
    }
}

/// The result of a render for which all data was loaded.
pub(crate) struct Rendered<T = String> {
    /// The output, or an error in the template.
    pub(crate) output: anyhow::Result<T>,
    pub(super) used_keys: UsedKeys,
}

pub(crate) struct TemplateSources {
    target: TargetNode,
    data: SharedTemplateData,
    watch_tasks: JoinSet<anyhow::Error>,
    pause_switch: PauseSwitch,
    watches: BTreeMap<Watched, AbortHandle>,
    /// The keys and prefixes of the last complete render, and of all attempts since.
    wanted: BTreeSet<String>,
    watches_cluster: bool,
    /// The entry that the staged value replaces. It remains available if the key is deleted or overwritten.
    replaced_entry: Option<EntryView>,
}

impl TemplateSources {
    pub(crate) fn new(target: &TargetNode) -> Self {
        Self {
            target: target.clone(),
            data: SharedTemplateData::default(),
            watch_tasks: JoinSet::new(),
            pause_switch: PauseSwitch::default(),
            watches: BTreeMap::new(),
            wanted: BTreeSet::new(),
            watches_cluster: false,
            replaced_entry: None,
        }
    }

    pub(crate) fn data(&self) -> &SharedTemplateData {
        &self.data
    }

    /// Calls `render` repeatedly, loading missing data in between, until it reads only loaded data.
    pub(crate) async fn load_and_render<T>(
        &mut self,
        render: impl Fn() -> anyhow::Result<T>,
    ) -> anyhow::Result<Rendered<T>> {
        loop {
            if let Some(rendered) = self.render_if_loaded(&render) {
                self.stop_unused_watches(&rendered);
                return Ok(rendered);
            }
            self.loaded().await?;
        }
    }

    /// Waits for the data to change, and for all watches to have their keys.
    async fn loaded(&mut self) -> anyhow::Result<()> {
        loop {
            self.changed().await?;
            if self.data.lock().mirrors.len() == self.watches.len() {
                return Ok(());
            }
        }
    }

    /// Calls `render` once. If it reads data that is not loaded, starts to load that and returns `None`.
    pub(crate) fn render_if_loaded<T>(
        &mut self,
        render: impl Fn() -> anyhow::Result<T>,
    ) -> Option<Rendered<T>> {
        self.finish_render(render())
    }

    /// Keeps the data unchanged, for a render on another thread.
    pub(crate) fn pause_watches(&self) -> Paused<'_> {
        self.pause_switch.pause()
    }

    /// Forgets the reads of a render that was abandoned.
    pub(crate) fn discard_reads(&self) {
        self.data.lock().reads = TemplateReads::default();
    }

    /// Like [`render_if_loaded`](Self::render_if_loaded), for a render that has already run.
    pub(crate) fn finish_render<T>(&mut self, output: anyhow::Result<T>) -> Option<Rendered<T>> {
        let reads = std::mem::take(&mut self.data.lock().reads);
        if !reads.has_read_unloaded_data {
            return Some(self.check_access(output, reads));
        }
        let TemplateReads { used_keys, has_read_cluster, .. } = reads;
        self.wanted.extend(watched_parts(&used_keys));
        self.set_watches(watch_plan::plan(self.watches.keys().cloned().collect(), &self.wanted));
        if has_read_cluster && !std::mem::replace(&mut self.watches_cluster, true) {
            let target = self.target.clone();
            let data = self.data.clone();
            let store = move |cluster| data.modify_and_notify(|data| data.cluster = Some(cluster));
            let watch = async move { subscription::watch_cluster(&target, store).await };
            self.watch_tasks.spawn(self.pause_switch.control(watch));
        }
        None
    }

    /// Makes the templates read these register values instead of the latest ones.
    pub(crate) fn set_pins(&mut self, pins: Pins) {
        self.data.lock().pins = pins;
    }

    /// Returns the register values that the latest render has read.
    pub(crate) fn pin<T>(&self, rendered: &Rendered<T>) -> Pins {
        let used_keys = rendered.used_keys.clone();
        let entries = self.data.without_recording(|| {
            let mut data = self.data.lock();
            let mut entries = Vec::new();
            for key in &used_keys.keys {
                entries.extend(data.entry(key).cloned());
            }
            for prefix in &used_keys.prefixes {
                entries.extend(data.entries(prefix).into_iter().cloned());
            }
            entries
        });
        Pins::new(used_keys, entries)
    }

    /// Makes the template read `entry` instead of the stable value of its key, or ends that.
    pub(super) fn set_staged_entry(&mut self, entry: Option<EntryView>) {
        self.data.lock().staged_entry = entry;
        self.replaced_entry = None;
    }

    /// Returns the outputs that could replace the staged one, best first: with the key's current state, and with the value
    /// that it had before the rollout. Both use the latest values of all other data, and neither waits for the node.
    pub(super) fn render_stable_outputs(
        &mut self,
        render: impl Fn() -> anyhow::Result<String>,
    ) -> Vec<String> {
        let Some(staged) = self.data.lock().staged_entry.take() else { return Vec::new() };
        if self.replaced_entry.is_none() {
            self.replaced_entry = self.data.lock().loaded_entry(&staged.key).cloned();
        }
        let mut outputs = Vec::new();
        for entry in [None, self.replaced_entry.clone()] {
            self.data.lock().staged_entry = entry;
            if let Some(Rendered { output: Ok(text), .. }) = self.render_if_loaded(&render) {
                outputs.push(text);
            }
        }
        self.data.lock().staged_entry = Some(staged);
        outputs.dedup();
        outputs
    }

    /// Returns the first of the used keys that could be rolled out, each with the timestamp of its stable value.
    pub(super) fn stable_stamps(&self, used_keys: &UsedKeys, count_max: usize) -> BTreeMap<String, u64> {
        let data = self.data.lock();
        let named = used_keys.keys.iter().filter_map(|key| data.loaded_entry(key));
        let listed = used_keys.prefixes.iter().flat_map(|prefix| data.loaded_entries(prefix));
        let registers = named.chain(listed).filter(|entry| {
            entry.kind == Kind::Register && entry.expires_us.is_none() && !is_reserved(&entry.key)
        });
        registers.filter_map(|entry| Some((entry.key.clone(), entry.stamp_us?))).take(count_max).collect()
    }

    /// Discards the loaded keys, so that the next render sees every write that the node has applied by now.
    pub(super) fn discard_keys(&mut self) {
        self.set_watches(Vec::new());
    }

    /// Waits for the data to change. Returns an error if a watch has failed permanently.
    pub(crate) async fn changed(&mut self) -> anyhow::Result<()> {
        loop {
            tokio::select! {
                () = self.data.changed.notified() => return Ok(()),
                Some(ended) = self.watch_tasks.join_next() => match ended {
                    Err(error) if error.is_cancelled() => {}
                    ended => return Err(ended?),
                },
            }
        }
    }

    /// Stops the watches of the keys that a render has not read.
    pub(crate) fn stop_unused_watches<T>(&mut self, rendered: &Rendered<T>) {
        // With the stable value, the template may read other keys.
        if self.data.lock().staged_entry.is_some() {
            return;
        }
        self.wanted = watched_parts(&rendered.used_keys).collect();
        let is_used = |watched: &&Watched| self.wanted.iter().any(|prefix| watched.covers(prefix));
        self.set_watches(self.watches.keys().filter(is_used).cloned().collect());
    }

    /// Fails a render that has read a forbidden key, or a partial listing that its template does not allow.
    fn check_access<T>(&self, mut output: anyhow::Result<T>, reads: TemplateReads) -> Rendered<T> {
        let data = self.data.lock();
        if let Some(name) = data.find_forbidden(&reads.used_keys) {
            let refusal = data.mirror_covering(&exactly(name)).and_then(|mirror| mirror.refusal.as_deref());
            output = Err(anyhow!(
                "a template reads '{}', which is outside the token's scope or the leaf's grant; {}",
                name.escape_debug(),
                refusal.unwrap_or("add a prefix for it")
            ));
        } else if let Some(description) = data.describe_partial_listing(&reads) {
            output = Err(anyhow!(
                "{description}; to render that part anyway, add {{# {PARTIAL_DATA_COMMENT} -#}} to the template"
            ));
        }
        Rendered { output, used_keys: reads.used_keys }
    }

    /// Starts and stops watches so that exactly these run.
    fn set_watches(&mut self, watches: Vec<Watched>) {
        for (watched, task) in self.watches.extract_if(.., |watched, _| !watches.contains(watched)) {
            task.abort();
            self.data.lock().mirrors.remove(&watched);
        }
        for watched in watches {
            let target = self.target.clone();
            let data = self.data.clone();
            self.watches.entry(watched.clone()).or_insert_with(|| {
                let watch = async move {
                    let store = |update| {
                        data.modify_and_notify(|data| {
                            data.mirrors.entry(watched.clone()).or_default().apply(update)
                        })
                    };
                    subscription::watch_permitted_keys(
                        watched.common_prefix(),
                        watched.parts(),
                        &target,
                        store,
                    )
                    .await
                };
                self.watch_tasks.spawn(self.pause_switch.control(watch))
            });
        }
    }
}

fn watched_parts(used: &UsedKeys) -> impl Iterator<Item = String> {
    used.keys.iter().map(|key| exactly(key)).chain(used.prefixes.iter().cloned())
}
