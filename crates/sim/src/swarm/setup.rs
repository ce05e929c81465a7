//! Generates the cluster size, gossip settings, store limits and network conditions of a scenario.

use super::picker::Picker;
use crate::latency::Latency;
use crate::scenario::Network;
use rumormill_core::store::Limits;
use rumormill_core::{Duration, LimiterConfig, Mode, Strategy, Tuning};

/// Chooses a cluster size. Small sizes are preferred, because most bugs need few nodes and small runs are
/// cheap.
pub(super) fn random_node_count(picker: &mut Picker) -> u32 {
    let (least, most) = picker.pick_weighted(&[(20, (2, 3)), (72, (4, 8)), (7, (9, 16)), (1, (20, 40))]);
    picker.between_u32(least, most)
}

pub(super) fn random_tuning(picker: &mut Picker, nodes: u32, network: Network) -> Tuning {
    let interval_us = Duration::from_millis(picker.pick(&[100, 250, 500, 1_000, 1_000, 2_000]));
    // The probe timeout must exceed the round-trip time, or members would be suspected permanently.
    let probe_us = (interval_us * picker.pick(&[1, 1, 2])).max(network.latency.longest() * 5);
    let links_max = picker.pick(&[8, 16, 64]).max(nodes.min(16));
    Tuning {
        strategy: picker.pick_weighted(&[
            (20, Strategy::Random),
            (10, Strategy::Tree),
            (40, Strategy::Hybrid),
            (30, Strategy::Plumtree),
        ]),
        mode: picker.pick_weighted(&[(20, Mode::Push), (20, Mode::Pull), (60, Mode::PushPull)]),
        fanout: picker.pick_weighted(&[(70, 1), (20, 2), (10, 3)]),
        interval_us,
        jitter_percent: picker.pick(&[0, 10, 10, 40]),
        arity: picker.pick_weighted(&[(10, 1), (60, 2), (20, 3), (10, 5)]),
        cycles: picker.chance(85),
        limiter: random_rate_limiter(picker, interval_us),
        probe_us,
        indirect_probes: picker.pick(&[0, 1, 3, 3, 3]),
        suspicion_mult: picker.pick(&[1, 2, 2, 4]),
        suspicion_max_mult: picker.pick(&[1, 2, 2, 6]),
        local_health_max: picker.pick(&[0, 2, 8]),
        link_idle_us: interval_us * picker.pick(&[2, 10, 10, 30]),
        ..Tuning { links_max, ..Tuning::default() }
    }
}

/// Returns settings and a network without loss or late responses, so that any wrong member status is a bug.
/// The settings often have a short `forget_us`, so that stopped members are removed during the scenario.
pub(super) fn lossless_setup(picker: &mut Picker, tuning: Tuning) -> (Tuning, Network) {
    let longest = tuning.probe_us.as_micros().min(tuning.interval_us.as_micros()) / 12;
    let latency = Latency::Fixed(Duration::from_micros(picker.between(1, longest)));
    let forget_us =
        if picker.chance(70) { tuning.probe_us * picker.between(10, 20) } else { tuning.forget_us };
    let limiter = if picker.chance(50) { LimiterConfig::Unlimited } else { LimiterConfig::default() };
    (Tuning { forget_us, limiter, ..tuning }, Network { latency, ..Network::default() })
}

fn random_rate_limiter(picker: &mut Picker, interval_us: Duration) -> LimiterConfig {
    let per_interval = picker.between_u32(12, 40);
    let reserve = picker.between_u32(1, 6);
    let window = LimiterConfig::Window { tokens: per_interval * 2, period_us: interval_us * 2, reserve };
    let refill = u64::from(per_interval) * 1_000_000 / interval_us.as_micros();
    let bucket =
        LimiterConfig::Bucket { capacity: per_interval, refill_per_s: refill.max(4) as u32, reserve };
    picker.pick_weighted(&[
        (30, LimiterConfig::Unlimited),
        (40, LimiterConfig::default()),
        (20, bucket),
        (10, window),
    ])
}

/// Chooses store limits that are small enough for a few writes to reach them. Large scenarios get higher
/// limits, because repairing an empty store would otherwise take minutes.
pub(super) fn random_store_limits(picker: &mut Picker, is_large: bool) -> Limits {
    let usual = Limits::default();
    if picker.chance(40) {
        return usual;
    }
    let scale = if is_large { 100 } else { 1 };
    Limits {
        page_bytes: picker.pick(&[50 * scale, 300 * scale, 4_000 * scale, usual.page_bytes]),
        looked_at: picker.pick(&[2 * scale, 10 * scale, usual.looked_at]),
        heard: picker.pick(&[20, usual.heard]),
        told_again: picker.pick(&[0, 2, usual.told_again]),
        waiting: picker.pick(&[0, 2, usual.waiting]),
        questions: picker.pick(&[4, usual.questions]),
        named: picker.pick(&[0, usual.named]),
        groups: picker.pick(&[1, 4, usual.groups]),
        deletes: picker.pick(&[0, 20, usual.deletes]),
        deletes_us: Duration::from_secs(picker.pick(&[2, 20, 24 * 3_600])),
        ended_at_once: picker.pick(&[1, usual.ended_at_once]),
        ..usual
    }
}

pub(super) fn random_network(picker: &mut Picker) -> Network {
    let ms = Duration::from_millis;
    let even = Latency::Uniform { min_us: ms(1), max_us: ms(picker.between(5, 200)) };
    let tail =
        Latency::LongTail { median_us: ms(picker.between(1, 40)), p99_us: ms(picker.between(50, 300)) };
    let fixed = Latency::Fixed(ms(picker.between(1, 100)));
    let latency = picker.pick_weighted(&[(40, Latency::default()), (20, even), (20, tail), (20, fixed)]);
    let loss_ppm = picker.pick_weighted(&[(60, 0), (25, 20_000), (15, 100_000)]);
    let duplicate_ppm = picker.pick_weighted(&[(85, 0), (15, 50_000)]);
    let reorder_ppm = picker.pick_weighted(&[(85, 0), (15, 50_000)]);
    Network { latency, loss_ppm, duplicate_ppm, reorder_ppm, ..Network::default() }
}

/// Returns degraded network conditions for a temporary fault.
pub(super) fn random_degraded_network(picker: &mut Picker, usual: Network) -> Network {
    let slow = Latency::Fixed(Duration::from_millis(picker.between(100, 2_000)));
    Network {
        latency: if picker.chance(40) { slow } else { usual.latency },
        loss_ppm: picker.pick(&[0, 50_000, 300_000, 900_000]),
        duplicate_ppm: picker.pick(&[0, 200_000]),
        reorder_ppm: picker.pick(&[0, 200_000]),
        bandwidth_bytes_per_s: picker.pick(&[0, 0, 2_000, 50_000]),
    }
}
