use crate::nat::hubs_and_spokes;
use crate::support::*;
use rumormill_core::store::Key;
use rumormill_core::{Duration, MessageKind};
use rumormill_sim::{Act, Latency, Network, Sim};
use std::ops::Range;

const HUBS: u32 = 2;
const SITES: u32 = 60;

/// A fleet in which the sites take turns at writing a report, 40 times per second.
struct BusyFleet {
    sim: Sim,
    report_count: u32,
    writing_site_count: u32,
}

impl BusyFleet {
    /// Returns a fleet in which every site has written recently.
    fn start() -> Self {
        let mut sim = hubs_and_spokes(HUBS, SITES);
        sim.keep_trace(0);
        let latency = Latency::Uniform { min_us: ms(5), max_us: ms(60) };
        apply(&mut sim, Act::Network(Network { latency, ..Network::default() }));
        let mut fleet = Self { sim, report_count: 0, writing_site_count: SITES };
        fleet.run_for(3_000);
        fleet
    }

    fn run_for(&mut self, millis: u64) {
        for _ in 0..millis / 25 {
            let site = HUBS + self.report_count % self.writing_site_count;
            self.report_count += 1;
            set(&mut self.sim, site, &format!("report/{site}"), self.report_count);
            run_for(&mut self.sim, 25);
        }
    }

    fn site_digest_count(&self) -> u64 {
        (HUBS..HUBS + SITES)
            .map(|site| engine(&self.sim, site).stats().sent(MessageKind::Digest).messages)
            .sum()
    }

    /// Loses four writes, and returns the mean size of the digests that these nodes send meanwhile.
    fn measure_digest_bytes(&mut self, nodes: Range<u32>) -> u64 {
        let totals = |sim: &Sim| -> Vec<_> {
            nodes.clone().map(|node| engine(sim, node).stats().sent(MessageKind::Digest)).collect()
        };
        let before = totals(&self.sim);
        for number in 0..4 {
            self.write_with_lost_rumors(&format!("lost/{number}"));
            self.run_for(10_000);
        }
        let mut bytes = 0;
        let mut messages = 0;
        for (before, after) in before.into_iter().zip(totals(&self.sim)) {
            bytes += after.bytes - before.bytes;
            messages += after.messages - before.messages;
        }
        bytes / messages
    }

    fn set_loss(&mut self, loss_ppm: u32) {
        let network = Network { latency: Latency::Fixed(ms(20)), loss_ppm, ..Network::default() };
        apply(&mut self.sim, Act::Network(network));
    }

    /// Writes a key at the first hub while the network drops all frames.
    fn write_with_lost_rumors(&mut self, key: &str) {
        self.set_loss(1_000_000);
        set(&mut self.sim, 0, key, true);
        self.set_loss(0);
    }

    fn all_have(&self, key: &str) -> bool {
        let key = Key::new(key).expect("a valid key");
        engines(&self.sim).all(|engine| engine.state().get(&key).next().is_some())
    }
}

#[test]
#[ignore = "second tier"]
fn busy_site_sends_at_most_one_digest_in_six_seconds() {
    let mut fleet = BusyFleet::start();
    let before = fleet.site_digest_count();
    fleet.run_for(24_000);
    let count = fleet.site_digest_count() - before;
    assert!(count <= u64::from(SITES) * 4, "{count}");
}

#[test]
#[ignore = "second tier"]
fn busy_site_repairs_a_lost_write_within_ten_seconds() {
    for heartbeat in [Duration::ZERO, ms(30_000)] {
        let mut fleet = BusyFleet::start();
        for node in HUBS..HUBS + SITES {
            apply(&mut fleet.sim, Act::Heartbeat { node, interval_us: heartbeat });
        }
        for key in ["commit", "abort"] {
            fleet.write_with_lost_rumors(key);
            fleet.run_for(10_000);
            assert!(fleet.all_have(key), "{key} with a heartbeat of {heartbeat}");
        }
        // A metered site must not take the end of the writes for the start of an idle period.
        fleet.write_with_lost_rumors("last");
        run_for(&mut fleet.sim, 10_000);
        assert!(fleet.all_have("last"), "a heartbeat of {heartbeat}");
    }
}

#[test]
#[ignore = "second tier"]
fn digests_of_a_site_do_not_repeat_unchanged_writers() {
    let mut fleet = BusyFleet::start();
    let hub_bytes = fleet.measure_digest_bytes(0..HUBS);
    fleet.writing_site_count = 5;
    let site_bytes = fleet.measure_digest_bytes(HUBS..HUBS + SITES);
    assert!(site_bytes < hub_bytes / 2, "{site_bytes} and {hub_bytes} bytes");
}

#[test]
#[ignore = "second tier"]
fn busy_site_repairs_lost_writes_after_its_digests_were_lost() {
    let mut fleet = BusyFleet::start();
    fleet.set_loss(100_000);
    fleet.run_for(40_000);
    fleet.set_loss(0);
    fleet.run_for(10_000);
    for key in ["commit", "abort"] {
        fleet.write_with_lost_rumors(key);
        fleet.run_for(10_000);
        assert!(fleet.all_have(key), "{key}");
    }
}
