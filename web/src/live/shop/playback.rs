//! Plays the writes between the samples of the machines in slow motion.
//!
//! A write reaches all machines within milliseconds. The scene therefore keeps a machine's previous value until the write has
//! travelled to it, from the peer that really sent it. Everything else appears without a delay.

use super::tour::{Caption, Step};
use rumormill_api::demo::shop::MACHINE_COUNT;
use rumormill_api::demo::stage::{KEYS, MachineView, Outage, ShopView, StageView, ValueView};

/// The time that the scene takes for one hop. `shop.css` moves a write in slightly less.
pub(super) const HOP_MS: u64 = 1_000;

/// The age at which a sample counts as unknown.
pub(super) const STALE_MS: u64 = 3_000;

/// The age at which a write appears without travelling. It exceeds the time of the longest path.
const TRAVEL_AGE_MAX_US: u64 = 8_000_000;

/// How long the primary button waits for the effect of its request. A second undo would restore the bad value.
const EFFECT_TIMEOUT_MS: u64 = 3_000;

/// The time in which the machines move apart. The writes of both sides follow the split within it.
const SPLIT_MS: u64 = 700;

/// Everything that the shop draws.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Scene {
    pub machines: [Machine; MACHINE_COUNT],
    pub hops: Vec<Hop>,
    pub is_split: bool,
    pub step: Step,
    pub caption: Caption,
    /// Whether the primary button must wait.
    pub is_busy: bool,
    pub direct_write: Option<Outage>,
    pub rollout: Option<Outage>,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(super) enum Machine {
    #[default]
    Unknown,
    Stopped,
    Running(Box<MachineView>),
}

/// A write on its way to one machine.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Hop {
    /// The position of the key in [`KEYS`].
    pub slot: usize,
    /// `None` for a client.
    pub from: Option<usize>,
    pub to: usize,
    pub value: ValueView,
    /// The state of the receiver's shop with this value, if it is a configuration.
    pub shop: Option<ShopView>,
    ends_ms: u64,
}

#[derive(Debug, Default)]
pub(super) struct Playback {
    latest: StageView,
    /// The time at which `latest` was requested.
    requested_ms: Option<u64>,
    /// The machines as they are drawn.
    shown: [Option<MachineView>; MACHINE_COUNT],
    hops: Vec<Hop>,
    /// The latest state in which no write was under way.
    settled: StageView,
    split_ends_ms: u64,
    awaited: Option<AwaitedEffect>,
}

#[derive(Debug)]
struct AwaitedEffect {
    /// The step at which the button was pressed.
    step: Step,
    until_ms: u64,
}

impl Playback {
    pub(super) fn receive(&mut self, stage: StageView, requested_ms: u64) {
        if self.requested_ms.is_none() {
            self.shown = stage.machines.clone();
            self.settled = stage.clone();
        } else if stage.is_split && !self.latest.is_split {
            self.split_ends_ms = requested_ms + SPLIT_MS;
        }
        self.latest = stage;
        self.requested_ms = Some(requested_ms);
    }

    /// Keeps the scene busy until the tour has left `step`.
    pub(super) fn await_effect(&mut self, step: Step, now_ms: u64) {
        self.awaited = Some(AwaitedEffect { step, until_ms: now_ms + EFFECT_TIMEOUT_MS });
    }

    /// Advances the writes, and returns the scene.
    pub(super) fn advance(&mut self, now_ms: u64) -> Scene {
        let Some(requested_ms) = self.requested_ms else {
            return Scene {
                caption: Caption::new("Waiting for the machines…", ""),
                is_busy: true,
                ..Scene::default()
            };
        };
        self.end_hops(now_ms);
        for index in 0..MACHINE_COUNT {
            self.follow_machine(index, now_ms);
        }
        let is_settled = self.split_ends_ms <= now_ms && self.is_settled();
        if is_settled {
            self.settled = self.latest.clone();
        }
        let step = Step::of(&self.settled);
        self.awaited.take_if(|awaited| awaited.step != step || awaited.until_ms <= now_ms);
        let mut scene = Scene {
            step,
            is_busy: true,
            direct_write: self.settled.direct_write,
            rollout: self.settled.rollout,
            ..Scene::default()
        };
        if now_ms.saturating_sub(requested_ms) > STALE_MS {
            scene.caption =
                Caption::new("No current data", "The demo is not responding, so its state is unknown.");
            return scene;
        }
        scene.machines = std::array::from_fn(|index| self.machine(index));
        scene.hops = self.hops.clone();
        scene.is_split = self.latest.is_split;
        scene.is_busy = !is_settled || step == Step::Canary || self.awaited.is_some();
        scene.caption = if is_settled {
            step.caption(&self.settled)
        } else {
            Caption::new(
                "The nodes gossip",
                "A node that has a new value sends it to the peers that it can reach. This takes milliseconds, so it is shown in slow motion.",
            )
        };
        scene
    }

    fn end_hops(&mut self, now_ms: u64) {
        for hop in self.hops.extract_if(.., |hop| hop.ends_ms <= now_ms) {
            let Some(machine) = &mut self.shown[hop.to] else { continue };
            machine.values[hop.slot] = Some(hop.value);
            if hop.shop.is_some() {
                machine.shop = hop.shop;
            }
        }
    }

    fn follow_machine(&mut self, index: usize, now_ms: u64) {
        let Some(latest) = self.latest.machines[index].clone() else {
            self.shown[index] = None;
            self.hops.retain(|hop| hop.to != index);
            return;
        };
        let mut shown = self.shown[index].take().unwrap_or_default();
        shown.links = latest.links;
        for (slot, value) in latest.values.into_iter().enumerate() {
            if self.hops.iter().any(|hop| hop.to == index && hop.slot == slot) {
                continue;
            }
            let is_config = slot == 0;
            if let Some(value) = &value
                && let Some(arrival) = value.arrival
                && json(&shown, slot) != Some(&value.json)
                && self.latest.now_us.saturating_sub(arrival.at_us) < TRAVEL_AGE_MAX_US
            {
                if arrival.from.is_none_or(|sender| self.can_send(sender, slot, value)) {
                    let shop = if is_config { latest.shop.clone() } else { None };
                    let value = value.clone();
                    self.hops.push(Hop {
                        slot,
                        from: arrival.from,
                        to: index,
                        value,
                        shop,
                        ends_ms: now_ms + HOP_MS,
                    });
                }
                continue;
            }
            shown.values[slot] = value;
            if is_config {
                shown.shop = latest.shop.clone();
            }
        }
        self.shown[index] = Some(shown);
    }

    /// Returns `false` while the write is still on its way to `sender`.
    fn can_send(&self, sender: usize, slot: usize, value: &ValueView) -> bool {
        let Some(sender) = &self.shown[sender] else { return true };
        sender.values[slot].as_ref().is_some_and(|own| own.stamp_us >= value.stamp_us)
    }

    /// Returns `true` if no write is under way, in the scene or between connected machines.
    fn is_settled(&self) -> bool {
        if !self.hops.is_empty() {
            return false;
        }
        let mut running = self.latest.machines.iter().flatten();
        let Some(first) = running.next() else { return true };
        let agrees = |other: &MachineView| (0..KEYS.len()).all(|slot| json(other, slot) == json(first, slot));
        self.latest.is_split || running.all(agrees)
    }

    fn machine(&self, index: usize) -> Machine {
        let (Some(latest), Some(shown)) = (&self.latest.machines[index], &self.shown[index]) else {
            return Machine::Stopped;
        };
        if self.latest.now_us.saturating_sub(latest.sampled_us) > STALE_MS * 1_000 {
            return Machine::Unknown;
        }
        Machine::Running(Box::new(shown.clone()))
    }
}

fn json(machine: &MachineView, slot: usize) -> Option<&String> {
    Some(&machine.values[slot].as_ref()?.json)
}
