//! Injects faults.

use super::state::{FAULTS, Fault, Operator};
use crate::latency::Latency;
use crate::product::cluster::Stop;
use crate::product::support::{key, text};
use rumormill_core::Duration;

/// The offsets of wrong clocks, in milliseconds. Zero corrects a clock.
const CLOCK_OFFSETS_MS: [i64; 8] = [0, 0, 300, -300, 4_000, -4_000, -60_000, 3_600_000];

impl Operator {
    pub(super) fn start_node(&mut self, node: usize) {
        if self.picker.between(0, 3) == 0 && self.has(Fault::WrongClock) {
            self.inject(Fault::WrongClock, node);
        } else {
            self.cluster.start(node);
        }
    }

    /// Returns `true` if the next action was a fault.
    pub(super) fn try_fault(&mut self, node: usize) -> bool {
        let fault = self.picker.pick(&FAULTS);
        let is_due = self.has(fault) && self.picker.chance(38);
        if is_due {
            self.inject(fault, node);
        }
        is_due
    }

    fn inject(&mut self, fault: Fault, node: usize) {
        let Self { cluster, picker, .. } = self;
        match fault {
            Fault::Partition => {
                let isolated: Vec<u32> =
                    (0..cluster.hosts.len() as u32).filter(|_| picker.chance(33)).collect();
                cluster.log(node, format_args!("isolates {isolated:?}"));
                cluster.isolate(&isolated);
            }
            Fault::Stall => {
                let delay = Duration::from_millis(picker.between(100, 8_000));
                cluster.log(node, format_args!("stalls for {delay}"));
                cluster.connections.set_read_delay(node as u32, Some(Latency::Fixed(delay)));
                cluster.run(Duration::from_millis(500));
                cluster.connections.set_read_delay(node as u32, None);
            }
            Fault::Loss => cluster.connections.network.loss_ppm = picker.pick(&[0, 20_000, 200_000]),
            Fault::Kill => cluster.stop(node, picker.pick(&[Stop::Kill, Stop::KillDuringCommit])),
            Fault::PowerFailure => {
                cluster.stop(node, Stop::PowerFailure { kept_percent: picker.pick(&[0, 50, 90, 98, 100]) })
            }
            Fault::Join => cluster.stop(node, picker.pick(&[Stop::Wipe, Stop::Shutdown, Stop::Shutdown])),
            Fault::Restart => cluster.stop(node, Stop::Shutdown),
            Fault::WrongClock => cluster.set_clock(node, picker.pick(&CLOCK_OFFSETS_MS) * 1_000),
            Fault::TombstoneCollection | Fault::Eviction | Fault::Retention => {
                for number in 0..8 {
                    let key = key(&format!("churn/{}/{number}", self.value_count));
                    cluster.write(node, &key, Some(text("brief")));
                    cluster.write(node, &key, None);
                }
            }
            Fault::StoppedConsumer => {
                cluster.set_consumer_running(node, false);
                cluster.set_consumer_running(node, picker.chance(75));
            }
            Fault::Site => self.disturb_site(node),
            Fault::Hubs | Fault::Purge => self.send_request(node),
        }
    }
}
