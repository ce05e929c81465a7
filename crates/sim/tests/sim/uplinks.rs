use crate::nat::hubs_and_spokes;
use crate::support::*;
use rumormill_core::rng::Rng;
use rumormill_core::{Event, Status, TraceEvent};
use rumormill_sim::{Act, Sim};

const SITE: u32 = 2;

fn limit_uplink(sim: &mut Sim, node: u32, down_bytes_per_s: u32, up_bytes_per_s: u32) {
    apply(sim, Act::Uplink { node, down_bytes_per_s, up_bytes_per_s });
}

fn has_converged(sim: &Sim) -> bool {
    engines(sim).all(|other| other.report(sim.now()).store == engine(sim, SITE).report(sim.now()).store)
}

/// Returns the number of bytes that the site has sent and received.
fn site_bytes(sim: &Sim) -> u64 {
    let stats = engine(sim, SITE).stats();
    stats.sent_total().bytes + stats.received_total().bytes
}

/// A transfer of 1 MB to or from the site.
#[derive(Debug)]
struct Transfer {
    down_bytes_per_s: u32,
    up_bytes_per_s: u32,
    writer: u32,
    value_bytes: u64,
    /// The time over which the writes are spread, as a percentage of the link's minimum time.
    write_time_percent: u64,
    /// Whether the site is offline during the writes, so that only anti-entropy delivers them.
    starts_offline: bool,
}

impl Transfer {
    const BYTES: u64 = 1_000_000;

    fn random(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        Self {
            down_bytes_per_s: 8_000 << rng.below(6),
            up_bytes_per_s: 8_000 << rng.below(6),
            writer: [0, 1, SITE, SITE][rng.below(4) as usize],
            value_bytes: [1_000, 5_000, 20_000, 62_500][rng.below(4) as usize],
            write_time_percent: [0, 2, 30, 80][rng.below(4) as usize],
            starts_offline: rng.below(3) == 0,
        }
    }

    /// Checks that the transfer makes progress, wastes few bytes, and keeps its links.
    fn check(&self) -> Result<(), String> {
        let mut sim = hubs_and_spokes(2, 1);
        limit_uplink(&mut sim, SITE, self.down_bytes_per_s, self.up_bytes_per_s);
        let rate = if self.writer == SITE { self.up_bytes_per_s } else { self.down_bytes_per_s };
        let minimum = ms(Self::BYTES * 1_000 / u64::from(rate));
        if self.starts_offline {
            apply(&mut sim, Act::Partition { groups: vec![vec![SITE]] });
            run_for(&mut sim, 20_000);
        }
        let mut started_at = sim.now();
        let count = Self::BYTES / self.value_bytes;
        for number in 0..count {
            set(&mut sim, self.writer, &format!("key/{number}"), "x".repeat(self.value_bytes as usize));
            sim.run_until(sim.now() + minimum * self.write_time_percent / 100 / count, u32::MAX);
        }
        if self.starts_offline {
            apply(&mut sim, Act::Heal);
            started_at = sim.now();
            within(&mut sim, 30_000, "reconnected", all_alive);
            sim.take_trace();
        }
        within(&mut sim, 1_000_000, "converged", has_converged);
        let elapsed = sim.now().since(started_at);
        run_for(&mut sim, 20_000);
        for record in sim.take_trace() {
            if let TraceEvent::Node(
                Event::Member { status: Status::Down, .. }
                | Event::LinkDown { code: Some(rumormill_core::CloseCode::Silent), .. },
            ) = record.event
            {
                return Err(format!("{record:?}"));
            }
        }
        if elapsed > minimum * 2 + ms(10_000) || site_bytes(&sim) > Self::BYTES * 14 / 10 {
            return Err(format!("{} bytes in {elapsed}, and the minimum is {minimum}", site_bytes(&sim)));
        }
        Ok(())
    }
}

#[test]
#[ignore = "second tier"]
fn random_transfers_make_progress_and_waste_few_bytes() {
    let mut failures = Vec::new();
    for seed in swarm_seeds(60, 2_000) {
        let transfer = Transfer::random(seed);
        if let Err(error) = transfer.check() {
            failures.push(format!("seed {seed}, {transfer:?}: {error}"));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn site_that_freezes_during_a_slow_transfer_is_marked_down() {
    let mut sim = hubs_and_spokes(2, 1);
    limit_uplink(&mut sim, SITE, 8_000, 8_000);
    for number in 0..10 {
        set(&mut sim, 0, &format!("key/{number}"), "x".repeat(60_000));
    }
    run_for(&mut sim, 20_000);
    apply(&mut sim, Act::Pause { node: SITE });
    within(&mut sim, 20_000, "down", |sim| status_at(sim, 0, SITE) == Some(Status::Down));
}

#[test]
fn handoff_continues_while_a_frame_is_arriving_at_either_kind_of_peer() {
    for (hubs, sites) in [(1, 1), (2, 0)] {
        let mut sim = hubs_and_spokes(hubs, sites);
        limit_uplink(&mut sim, 1, 20_000, 20_000);
        set(&mut sim, 0, "large", "x".repeat(60_000));
        apply(&mut sim, Act::Leave { node: 0 });
        run_for(&mut sim, 2_900);
        assert_eq!(status_at(&sim, 0, 0), Some(Status::Leaving));
        within(&mut sim, 1_000, "left", |sim| status_at(sim, 0, 0) == Some(Status::Left));
        assert_eq!(engine(&sim, 0).unreplicated_keys(), 0);
    }
}

fn metered_cluster() -> Sim {
    let mut sim = hubs_and_spokes(2, 2);
    apply(&mut sim, Act::Heartbeat { node: SITE, interval_us: ms(30_000) });
    run_for(&mut sim, 5_000);
    sim
}

#[test]
fn heartbeat_reduces_idle_messages_without_delaying_writes() {
    let mut sim = metered_cluster();
    let sent = |sim: &Sim| [SITE, 3].map(|node| engine(sim, node).stats().sent_total().messages);
    let before = sent(&sim);
    run_for(&mut sim, 600_000);
    let after = sent(&sim);
    assert!(after[0] - before[0] <= 40, "{before:?} {after:?}");
    assert!(after[1] - before[1] <= 610, "{before:?} {after:?}");
    for (count, writer) in (1..).zip([0, SITE]) {
        increment(&mut sim, writer);
        within(&mut sim, 40, "replicated", |sim| counter_is(sim, count));
    }
    assert_eq!(marked_as(&mut sim, &[Status::Suspect, Status::Down]), []);
}

#[test]
fn heartbeat_delays_the_detection_of_only_its_site() {
    let mut sim = metered_cluster();
    apply(&mut sim, Act::Pause { node: SITE });
    apply(&mut sim, Act::Pause { node: 3 });
    within(&mut sim, 11_000, "down", |sim| status_at(sim, 0, 3) == Some(Status::Down));
    within(&mut sim, 31_000, "down", |sim| status_at(sim, 0, SITE) == Some(Status::Down));
}

#[test]
fn write_at_a_metered_site_reveals_a_lost_mapping_immediately() {
    let mut sim = metered_cluster();
    apply(&mut sim, Act::ForgetMappings { node: SITE });
    increment(&mut sim, SITE);
    within(&mut sim, 6_000, "replicated", |sim| counter_is(sim, 1));
}
