use crate::nat::hubs_and_spokes;
use crate::support::*;
use rumormill_core::store::Key;
use rumormill_core::{Duration, MessageKind};
use rumormill_sim::{Act, Condition, Latency, Network, Sim};

const HUBS: u32 = 2;
const SITES: u32 = 60;

/// A fleet in which the sites take turns at writing a report, 40 times per second.
struct BusyFleet {
    sim: Sim,
    report_count: u32,
}

impl BusyFleet {
    /// Returns a fleet in which every site has written recently.
    fn start() -> Self {
        let mut sim = hubs_and_spokes(HUBS, SITES);
        sim.keep_trace(0);
        let latency = Latency::Uniform { min_us: ms(5), max_us: ms(60) };
        apply(&mut sim, Act::Network(Network { latency, ..Network::default() }));
        let mut fleet = Self { sim, report_count: 0 };
        fleet.run_for(3_000);
        fleet
    }

    fn run_for(&mut self, millis: u64) {
        for _ in 0..millis / 25 {
            let site = HUBS + self.report_count % SITES;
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

    /// Writes a key at the first hub while the network drops all frames.
    fn write_with_lost_rumors(&mut self, key: &str) {
        let network = Network { latency: Latency::Fixed(ms(20)), ..Network::default() };
        apply(&mut self.sim, Act::Network(Network { loss_ppm: 1_000_000, ..network }));
        set(&mut self.sim, 0, key, true);
        apply(&mut self.sim, Act::Network(network));
    }

    fn all_have(&self, key: &str) -> bool {
        let key = Key::new(key).expect("a valid key");
        engines(&self.sim).all(|engine| engine.state().get(&key).next().is_some())
    }
}

#[test]
fn busy_site_sends_at_most_one_digest_in_six_seconds() {
    let mut fleet = BusyFleet::start();
    let before = fleet.site_digest_count();
    fleet.run_for(24_000);
    let count = fleet.site_digest_count() - before;
    assert!(count <= u64::from(SITES) * 4, "{count}");
}

#[test]
fn busy_site_repairs_a_lost_write_within_ten_seconds() {
    for heartbeat in [Duration::ZERO, ms(30_000)] {
        let mut fleet = BusyFleet::start();
        for node in HUBS..HUBS + SITES {
            impose(&mut fleet.sim, Condition::Heartbeat { node, interval_us: heartbeat });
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
