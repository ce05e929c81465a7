//! The state of all machines, which the dashboard draws as the demo's stage.
//!
//! A node cannot see across a split, so the program that runs the demo samples each machine directly. Both drivers use the
//! same sampling code, which also measures the outages.

use super::shop::{CONFIG_KEY, MACHINE_COUNT, SPLIT_KEYS, machine_index, parse_config};
use crate::json::Json;
use rumormill_core::store::{Fact, Key, Reading};
use rumormill_core::{Engine, Instant, Store};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The interval at which a driver samples each machine, in milliseconds. It is the precision of an [`Outage`].
pub const SAMPLE_INTERVAL_MS: u64 = 100;

/// The keys that the stage shows. The shop's configuration comes first.
pub const KEYS: [&str; 3] = [CONFIG_KEY, SPLIT_KEYS[0], SPLIT_KEYS[1]];

/// Maximum length of a text in a sample, in bytes. Clients can write much longer values.
const TEXT_BYTES_MAX: usize = 200;

/// Response to `GET demo/stage`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StageView {
    /// The time of the latest sample. All times are in microseconds since the Unix epoch.
    pub now_us: u64,
    /// The latest sample of each machine, or `None` if it has stopped.
    pub machines: [Option<MachineView>; MACHINE_COUNT],
    pub is_split: bool,
    /// The fault that began last.
    pub latest_fault: Option<Fault>,
    /// Whether the latest action came from the Gossip tab. Its faults must not advance the shop's tour.
    #[serde(skip)]
    pub is_off_tour: bool,
    /// The latest outage that a write to the key caused.
    pub direct_write: Option<Outage>,
    /// The latest outage that a staged value caused.
    pub rollout: Option<Outage>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fault {
    DirectWrite,
    Rollout,
    Split,
    Crash,
}

/// How long the shop of each machine has failed, in microseconds.
pub type Outage = [u64; MACHINE_COUNT];

/// One sample of a running machine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MachineView {
    pub sampled_us: u64,
    /// The value of each of the [`KEYS`] in the node's store.
    pub values: [Option<ValueView>; KEYS.len()],
    /// `None` until the shop has received its first configuration.
    pub shop: Option<ShopView>,
    /// The indexes of the machines to which the node has a link.
    pub links: Vec<usize>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValueView {
    /// The start of the value's JSON text.
    pub json: String,
    /// The pool size of a configuration, or the content of a string.
    pub label: String,
    /// The timestamp of the write, which is equal on all nodes.
    pub stamp_us: u64,
    /// `None` if the node has no record of the write's arrival.
    pub arrival: Option<Arrival>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Arrival {
    pub at_us: u64,
    /// The index of the machine that sent the write, or `None` if a client did.
    pub from: Option<usize>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShopView {
    pub is_up: bool,
    /// The banner of the home page, or the text of the error page.
    pub text: String,
    /// The label of a rollout's value, while the shop uses it instead of the key.
    pub staged: Option<String>,
}

impl StageView {
    /// Records the state of a running machine. `staged` is the value that its shop has received from a rollout.
    pub fn sample(&mut self, index: usize, engine: &Engine<Store>, staged: Option<&Json>, now: Instant) {
        let store = engine.state();
        let previous = self.machines[index].clone().unwrap_or_default();
        let mut machine = MachineView { sampled_us: store.unix(now).as_micros(), ..MachineView::default() };
        let mut stable = None;
        for (slot, known) in previous.values.into_iter().enumerate() {
            let key = Key::new(KEYS[slot]).expect("the key is valid");
            let Some(Reading::Register { value, stamp, .. }) = store.get(&key).next() else { continue };
            let json = Json(value.to_raw());
            machine.values[slot] = match known {
                Some(known) if known.stamp_us == stamp.0 => Some(known),
                _ => Some(ValueView {
                    json: shorten(json.0.get()),
                    label: label(&json),
                    stamp_us: stamp.0,
                    arrival: latest_arrival(store, &key),
                }),
            };
            if KEYS[slot] == CONFIG_KEY {
                stable = Some(json);
            }
        }
        if stable.is_some() || previous.shop.is_some() {
            let page = parse_config(staged.or(stable.as_ref())).map(|config| config.banner);
            let (Ok(text) | Err(text)) = &page;
            machine.shop =
                Some(ShopView { is_up: page.is_ok(), text: shorten(text), staged: staged.map(label) });
        }
        machine.links = engine.linked_peers().iter().filter_map(machine_index).collect();
        self.record(index, machine);
    }

    pub fn record_stop(&mut self, index: usize) {
        self.machines[index] = None;
        if !self.is_off_tour {
            self.latest_fault = Some(Fault::Crash);
        }
    }

    pub fn set_split(&mut self, is_split: bool) {
        self.is_split = is_split;
        if is_split && !self.is_off_tour {
            self.latest_fault = Some(Fault::Split);
        }
    }

    /// Returns the number of shops that fail because of `fault`.
    pub fn failing_count(&self, fault: Fault) -> usize {
        self.machines.iter().flatten().filter(|machine| machine.shop_fault() == Some(fault)).count()
    }

    fn record(&mut self, index: usize, machine: MachineView) {
        if let Some(previous) = &self.machines[index]
            && let Some(fault) = previous.shop_fault()
        {
            let elapsed_us = machine.sampled_us.saturating_sub(previous.sampled_us);
            self.outage_mut(fault)[index] += elapsed_us;
        }
        if let Some(fault) = machine.shop_fault()
            && self.failing_count(fault) == 0
        {
            *self.outage_mut(fault) = Outage::default();
            self.latest_fault = Some(fault);
        }
        self.now_us = machine.sampled_us;
        self.machines[index] = Some(machine);
    }

    fn outage_mut(&mut self, fault: Fault) -> &mut Outage {
        let outage = if fault == Fault::Rollout { &mut self.rollout } else { &mut self.direct_write };
        outage.get_or_insert_default()
    }
}

impl MachineView {
    /// Returns the cause of the shop's failure, if it fails.
    fn shop_fault(&self) -> Option<Fault> {
        match &self.shop {
            Some(ShopView { is_up: false, staged: Some(_), .. }) => Some(Fault::Rollout),
            Some(ShopView { is_up: false, staged: None, .. }) => Some(Fault::DirectWrite),
            _ => None,
        }
    }
}

fn latest_arrival(store: &Store, wanted: &Key) -> Option<Arrival> {
    let mut arrival = None;
    for record in store.facts_after(0) {
        if let Fact::Changed { key, from, .. } = &record.fact
            && key == wanted
        {
            arrival =
                Some(Arrival { at_us: record.at.as_micros(), from: from.as_ref().and_then(machine_index) });
        }
    }
    arrival
}

fn label(json: &Json) -> String {
    let value: Value = serde_json::from_str(json.0.get()).unwrap_or_default();
    if let Some(text) = value.as_str() {
        return shorten(text);
    }
    match value["pool_size"].as_u64() {
        Some(pool_size) => pool_size.to_string(),
        None => "?".to_owned(),
    }
}

fn shorten(text: &str) -> String {
    text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned()
}
