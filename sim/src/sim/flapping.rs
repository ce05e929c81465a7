//! Schedules for flapping links and churning nodes.
//!
//! Each schedule has its own random number generator, seeded from the scenario's seed, the time of the action
//! and the nodes concerned. Its timing is therefore independent of all other events.

use super::Sim;
use crate::queue::Scheduled;
use crate::scenario::Act;
use rumormill_core::event::TraceEvent;
use rumormill_core::ordered::Map;
use rumormill_core::rng::Rng;
use rumormill_core::{Duration, Instant, hash};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum FlapTarget {
    /// A link, with the lower node index first.
    Link(u32, u32),
    Node(u32),
}

#[derive(Debug, Clone)]
struct FlapSchedule {
    target: FlapTarget,
    rng: Rng,
    up: Duration,
    down: Duration,
    data: bool,
    until: Instant,
    is_down: bool,
}

/// The active schedules for flapping links and for nodes under churn. There is at most one per link and one
/// per node.
#[derive(Debug, Clone, Default)]
pub(super) struct FlapSchedules {
    flap_schedules: Map<u32, FlapSchedule>,
    by_target: Map<FlapTarget, u32>,
    created_count: u32,
}

impl FlapSchedules {
    /// Adds a schedule, replacing an earlier one for the same node or link.
    fn add(&mut self, plan: FlapSchedule) -> u32 {
        self.created_count += 1;
        if let Some(old) = self.by_target.insert(plan.target, self.created_count) {
            self.flap_schedules.remove(&old);
        }
        self.flap_schedules.insert(self.created_count, plan);
        self.created_count
    }

    fn remove(&mut self, number: u32) {
        if let Some(plan) = self.flap_schedules.remove(&number) {
            self.by_target.remove(&plan.target);
        }
    }

    /// Removes the schedules of all links.
    pub(super) fn stop_flapping(&mut self) {
        self.flap_schedules.retain(|_, plan| matches!(plan.target, FlapTarget::Node(_)));
        self.by_target.retain(|target, _| matches!(target, FlapTarget::Node(_)));
    }
}

impl FlapSchedule {
    /// Samples how long the link or node stays in its current state (up or down), uniformly between zero and
    /// twice the configured mean.
    fn draw_phase_length(&mut self) -> Duration {
        let mean = if self.is_down { self.down } else { self.up };
        Duration::from_micros(1 + self.rng.below(mean.as_micros().saturating_mul(2)))
    }
}

impl Sim {
    /// Starts the schedules of a `Flap` or `Churn` action.
    pub(super) fn start_flapping(&mut self, act: &Act) {
        match act {
            Act::Flap { a, b, up_us, down_us, until_us } => {
                let (a, b) = if a < b { (*a, *b) } else { (*b, *a) };
                self.add_schedule(FlapTarget::Link(a, b), (*up_us, *down_us), false, *until_us);
            }
            Act::Churn { nodes, up_us, down_us, data, until_us } => {
                let all: Vec<u32> =
                    if nodes.is_empty() { (0..self.nodes()).collect() } else { nodes.clone() };
                for node in all {
                    self.add_schedule(FlapTarget::Node(node), (*up_us, *down_us), *data, *until_us);
                }
            }
            _ => {}
        }
    }

    fn add_schedule(
        &mut self,
        target: FlapTarget,
        (up, down): (Duration, Duration),
        data: bool,
        until: Duration,
    ) {
        let numbers = match target {
            FlapTarget::Link(a, b) => [a, b],
            FlapTarget::Node(node) => [node, node],
        };
        let now = self.now.as_micros();
        let seed = [self.scenario.seed, now, numbers[0].into(), numbers[1].into()];
        let rng = Rng::new(hash::part("turns", &seed));
        let until = Instant::ZERO + until;
        let number =
            self.flap_schedules.add(FlapSchedule { target, rng, up, down, data, until, is_down: false });
        self.schedule_toggle(number);
    }

    /// Queues the next change between up and down for a flapping link or a node under churn. Removes the
    /// schedule instead if it has reached its end time.
    fn schedule_toggle(&mut self, number: u32) {
        let Some(plan) = self.flap_schedules.flap_schedules.get_mut(&number) else { return };
        let next = self.now + plan.draw_phase_length();
        if plan.is_down {
            self.queue.push(next.min(plan.until).max(self.now), Scheduled::Toggle { plan: number });
        } else if next < plan.until {
            self.queue.push(next, Scheduled::Toggle { plan: number });
        } else {
            self.flap_schedules.remove(number);
        }
    }

    pub(super) fn toggle(&mut self, number: u32) {
        let Some(plan) = self.flap_schedules.flap_schedules.get(&number) else { return };
        let target = plan.target;
        let data = plan.data;
        let is_down = plan.is_down;
        let is_down = match (target, is_down) {
            (FlapTarget::Link(a, b), false) => {
                self.cut(&Act::CutLink { a, b });
                true
            }
            (FlapTarget::Link(a, b), true) => {
                self.restore(a, b);
                false
            }
            // A node that another action has crashed or restarted in the meantime is left unchanged.
            (FlapTarget::Node(node), false) => self.crash(node).is_ok(),
            (FlapTarget::Node(node), true) => {
                let _ = self.restart(node, data, false);
                false
            }
        };
        if let Some(plan) = self.flap_schedules.flap_schedules.get_mut(&number) {
            plan.is_down = is_down;
        }
        self.schedule_toggle(number);
    }

    fn restore(&mut self, a: u32, b: u32) {
        self.connections.restore(a, b, self.now, &mut self.queue);
        let other = self.hosts[b].id.clone();
        self.record(a, TraceEvent::Mended(other));
    }
}
