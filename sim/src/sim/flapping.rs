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
enum Subject {
    /// A link, with the lower node index first.
    Link(u32, u32),
    Node(u32),
}

#[derive(Debug, Clone)]
struct Plan {
    subject: Subject,
    dice: Rng,
    up: Duration,
    down: Duration,
    data: bool,
    until: Instant,
    is_down: bool,
}

/// The active schedules for flapping links and for nodes under churn. There is at most one per link and one
/// per node.
#[derive(Debug, Clone, Default)]
pub(super) struct Plans {
    plans: Map<u32, Plan>,
    by_subject: Map<Subject, u32>,
    made: u32,
}

impl Plans {
    /// Adds a schedule, replacing an earlier one for the same node or link.
    fn add(&mut self, plan: Plan) -> u32 {
        self.made += 1;
        if let Some(old) = self.by_subject.insert(plan.subject, self.made) {
            self.plans.remove(&old);
        }
        self.plans.insert(self.made, plan);
        self.made
    }

    fn remove(&mut self, number: u32) {
        if let Some(plan) = self.plans.remove(&number) {
            self.by_subject.remove(&plan.subject);
        }
    }

    /// Removes the schedules of all links.
    pub(super) fn stop_flapping(&mut self) {
        self.plans.retain(|_, plan| matches!(plan.subject, Subject::Node(_)));
        self.by_subject.retain(|subject, _| matches!(subject, Subject::Node(_)));
    }
}

impl Plan {
    /// Samples how long the link or node stays in its current state (up or down), uniformly between zero and
    /// twice the configured mean.
    fn draw(&mut self) -> Duration {
        let mean = if self.is_down { self.down } else { self.up };
        Duration::from_micros(1 + self.dice.below(mean.as_micros().saturating_mul(2)))
    }
}

impl Sim {
    /// Starts the schedules of a `Flap` or `Churn` action.
    pub(super) fn plan(&mut self, act: &Act) {
        match act {
            Act::Flap { a, b, up_us, down_us, until_us } => {
                let (a, b) = (*a.min(b), *a.max(b));
                self.add_plan(Subject::Link(a, b), (*up_us, *down_us), false, *until_us);
            }
            Act::Churn { nodes, up_us, down_us, data, until_us } => {
                let all: Vec<u32> =
                    if nodes.is_empty() { (0..self.nodes()).collect() } else { nodes.clone() };
                for node in all {
                    self.add_plan(Subject::Node(node), (*up_us, *down_us), *data, *until_us);
                }
            }
            _ => {}
        }
    }

    fn add_plan(&mut self, subject: Subject, (up, down): (Duration, Duration), data: bool, until: Duration) {
        let numbers = match subject {
            Subject::Link(a, b) => [a, b],
            Subject::Node(node) => [node, node],
        };
        let now = self.now.as_micros();
        let seed = [self.scenario.seed, now, numbers[0].into(), numbers[1].into()];
        let dice = Rng::new(hash::part("turns", &seed));
        let until = Instant::ZERO + until;
        let number = self.plans.add(Plan { subject, dice, up, down, data, until, is_down: false });
        self.next_turn(number);
    }

    /// Queues the next change between up and down for a flapping link or a node under churn. Removes the
    /// schedule instead if it has reached its end time.
    fn next_turn(&mut self, number: u32) {
        let Some(plan) = self.plans.plans.get_mut(&number) else { return };
        let next = self.now + plan.draw();
        if plan.is_down {
            self.queue.push(next.min(plan.until).max(self.now), Scheduled::Turn { plan: number });
        } else if next < plan.until {
            self.queue.push(next, Scheduled::Turn { plan: number });
        } else {
            self.plans.remove(number);
        }
    }

    pub(super) fn turn(&mut self, number: u32) {
        let Some(plan) = self.plans.plans.get(&number) else { return };
        let (subject, data, is_down) = (plan.subject, plan.data, plan.is_down);
        let is_down = match (subject, is_down) {
            (Subject::Link(a, b), false) => {
                self.cut(&Act::CutLink { a, b });
                true
            }
            (Subject::Link(a, b), true) => {
                self.restore(a, b);
                false
            }
            // A node that another action has crashed or restarted in the meantime is left unchanged.
            (Subject::Node(node), false) => self.crash(node).is_ok(),
            (Subject::Node(node), true) => {
                let _ = self.restart(node, data, false);
                false
            }
        };
        if let Some(plan) = self.plans.plans.get_mut(&number) {
            plan.is_down = is_down;
        }
        self.next_turn(number);
    }

    fn restore(&mut self, a: u32, b: u32) {
        self.connections.restore(a, b, self.now, &mut self.queue);
        let other = self.hosts[b].id.clone();
        self.record(a, TraceEvent::Mended(other));
    }
}
