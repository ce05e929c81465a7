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
    mean_uptime: Duration,
    mean_downtime: Duration,
    restarts_with_data: bool,
    ends_at: Instant,
    is_down: bool,
}

/// The active schedules for flapping links and for nodes under churn. There is at most one per link and one
/// per node.
#[derive(Debug, Clone, Default)]
pub(super) struct FlapSchedules {
    by_number: Map<u32, FlapSchedule>,
    number_by_target: Map<FlapTarget, u32>,
    created_count: u32,
}

impl FlapSchedules {
    /// Adds a schedule, replacing an earlier one for the same node or link.
    fn add(&mut self, schedule: FlapSchedule) -> u32 {
        self.created_count += 1;
        if let Some(old) = self.number_by_target.insert(schedule.target, self.created_count) {
            self.by_number.remove(&old);
        }
        self.by_number.insert(self.created_count, schedule);
        self.created_count
    }

    fn remove(&mut self, number: u32) {
        if let Some(schedule) = self.by_number.remove(&number) {
            self.number_by_target.remove(&schedule.target);
        }
    }

    /// Removes the schedules of all links.
    pub(super) fn remove_link_schedules(&mut self) {
        self.by_number.retain(|_, schedule| matches!(schedule.target, FlapTarget::Node(_)));
        self.number_by_target.retain(|target, _| matches!(target, FlapTarget::Node(_)));
    }
}

impl FlapSchedule {
    /// Samples how long the link or node stays in its current state (up or down), uniformly between zero and
    /// twice the configured mean.
    fn draw_phase_length(&mut self) -> Duration {
        let mean = if self.is_down { self.mean_downtime } else { self.mean_uptime };
        Duration::from_micros(1 + self.rng.below(mean.as_micros().saturating_mul(2)))
    }
}

impl Sim {
    /// Starts the schedules of a `Flap` or `Churn` action.
    pub(super) fn start_flapping(&mut self, act: &Act) {
        match act {
            Act::Flap { a, b, up_us, down_us, until_us } => {
                let (a, b) = if a < b { (*a, *b) } else { (*b, *a) };
                self.add_flap_schedule(FlapTarget::Link(a, b), (*up_us, *down_us), false, *until_us);
            }
            Act::Churn { nodes, up_us, down_us, data, until_us } => {
                let all: Vec<u32> =
                    if nodes.is_empty() { (0..self.nodes()).collect() } else { nodes.clone() };
                for node in all {
                    self.add_flap_schedule(FlapTarget::Node(node), (*up_us, *down_us), *data, *until_us);
                }
            }
            _ => {}
        }
    }

    fn add_flap_schedule(
        &mut self,
        target: FlapTarget,
        (mean_uptime, mean_downtime): (Duration, Duration),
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
        let number = self.flap_schedules.add(FlapSchedule {
            target,
            rng,
            mean_uptime,
            mean_downtime,
            restarts_with_data: data,
            ends_at: until,
            is_down: false,
        });
        self.schedule_next_flap(number);
    }

    /// Queues the next change between up and down for a flapping link or a node under churn. Removes the
    /// schedule instead if it has reached its end time.
    fn schedule_next_flap(&mut self, number: u32) {
        let Some(schedule) = self.flap_schedules.by_number.get_mut(&number) else { return };
        let next = self.now + schedule.draw_phase_length();
        if schedule.is_down {
            self.queue.push(next.min(schedule.ends_at).max(self.now), Scheduled::Toggle { schedule: number });
        } else if next < schedule.ends_at {
            self.queue.push(next, Scheduled::Toggle { schedule: number });
        } else {
            self.flap_schedules.remove(number);
        }
    }

    pub(super) fn toggle_flap_target(&mut self, number: u32) {
        let Some(schedule) = self.flap_schedules.by_number.get(&number) else { return };
        let target = schedule.target;
        let data = schedule.restarts_with_data;
        let is_down = schedule.is_down;
        let is_down = match (target, is_down) {
            (FlapTarget::Link(a, b), false) => {
                self.cut_paths(&Act::CutLink { a, b });
                true
            }
            (FlapTarget::Link(a, b), true) => {
                self.restore_path(a, b);
                false
            }
            // A node that another action has crashed or restarted in the meantime is left unchanged.
            (FlapTarget::Node(node), false) => self.crash(node).is_ok(),
            (FlapTarget::Node(node), true) => {
                let _ = self.restart(node, data, false);
                false
            }
        };
        if let Some(schedule) = self.flap_schedules.by_number.get_mut(&number) {
            schedule.is_down = is_down;
        }
        self.schedule_next_flap(number);
    }

    fn restore_path(&mut self, a: u32, b: u32) {
        self.connections.restore_path(a, b, self.now, &mut self.queue);
        let other = self.hosts[b].id.clone();
        self.record_trace_event(a, TraceEvent::Mended(other));
    }
}
