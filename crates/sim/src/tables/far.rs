//! Delivery latency and cross-zone traffic in wide-area topologies.

use super::{Row, Table};
use crate::latency::Latency;
use crate::scenario::{Act, Scenario};
use crate::sim::Sim;
use rumormill_core::event::{Event, TraceEvent, TraceRecord};
use rumormill_core::rng::Rng;
use rumormill_core::{Duration, Strategy, Tuning, hash};

/// Delivery latency and message cost of all writes in one wide-area simulation.
#[derive(Debug, Clone)]
pub struct Far {
    /// Latency of each write to each other node, in ascending order.
    pub took: Vec<Duration>,
    /// Mean number of rumors and deltas sent for each delivery of a write to a node.
    pub payloads: f64,
    /// Maximum number of rumors and deltas that one write caused between the first `part` nodes (an argument
    /// of `run`) and the other nodes.
    pub crossed_most: usize,
}

/// Applies `stand`, an action that sets up zones or pairwise latencies, and then makes one write per second,
/// rotating among five nodes. Also counts the messages between the first `part` nodes and the rest.
pub fn run(nodes: u32, stand: Act, part: u32, tuning: Tuning, writes: u32) -> Far {
    let mut sim = Sim::new(Scenario { name: "far".into(), nodes, tuning, ..Scenario::default() })
        .expect("a valid scenario");
    sim.set_hashing(false);
    sim.apply(stand).expect("the topology is valid for this cluster");
    sim.keep_trace(0);
    sim.run_until(sim.now() + Duration::from_secs(60), u32::MAX);
    sim.keep_trace(u32::MAX);
    let writers = Rng::new(hash::part("far", &[1])).sample(nodes, 5);
    let mut far = Far { took: Vec::new(), payloads: 0.0, crossed_most: 0 };
    let mut payloads = 0;
    for turn in 0..writes {
        sim.take_trace();
        let node = writers[turn as usize % writers.len()];
        let write = Act::Set { node, key: "rumor".into(), value: turn.into() };
        sim.apply(write).expect("the node is running and the value is valid");
        sim.run_until(sim.now() + Duration::from_secs(1), u32::MAX);
        let watch = sim.latest().expect("there was a write");
        let delivery = watch.iter().flatten().filter(|delivery| delivery.hops > 0);
        far.took.extend(delivery.map(|delivery| delivery.at.since(watch.at)));
        let trace = sim.take_trace();
        let sent = trace.iter().filter_map(payload_sender_and_receiver).map(|(from, to)| {
            let is_in_part = |id| sim.index_of(id).is_some_and(|index| index < part);
            is_in_part(from) != is_in_part(to)
        });
        let crossed: Vec<bool> = sent.collect();
        payloads += crossed.len();
        far.crossed_most = far.crossed_most.max(crossed.iter().filter(|crossed| **crossed).count());
    }
    far.took.sort_unstable();
    far.payloads = payloads as f64 / far.took.len().max(1) as f64;
    far
}

/// Returns the sender and receiver if the record describes the sending of a payload message.
fn payload_sender_and_receiver(
    record: &TraceRecord,
) -> Option<(&rumormill_core::NodeId, &rumormill_core::NodeId)> {
    match (&record.node, &record.event) {
        (Some(from), TraceEvent::Node(Event::Sent { to: Some(to), kind, .. })) if kind.is_payload() => {
            Some((from, to))
        }
        _ => None,
    }
}

pub(super) fn wide_area_table() -> Table {
    let ms = Duration::from_millis;
    let apart = Act::Distances { min_us: ms(10), max_us: ms(150) };
    let zones = Act::Zones { sizes: vec![40], latency: Latency::Fixed(ms(80)) };
    let rows = [
        ("10 to 150 ms per pair", &apart, Strategy::Hybrid, 64),
        ("10 to 150 ms per pair", &apart, Strategy::Hybrid, 256),
        ("10 to 150 ms per pair", &apart, Strategy::Plumtree, 64),
        ("zones of 40 and 960, 80 ms apart", &zones, Strategy::Hybrid, 64),
        ("zones of 40 and 960, 80 ms apart", &zones, Strategy::Plumtree, 64),
    ];
    Table {
        name: "far",
        title: "Wide-area latency and zones",
        about: "The cluster has 1,000 nodes. After an idle minute, five of them make a total of 60 \
                writes, one per second (seed 1). In the first topology, each pair of nodes has a \
                constant latency drawn from a uniform distribution. In the second, tags divide the \
                nodes into two zones with an internal latency of 5 to 15 ms. The last column is the \
                highest number of payload messages that one write caused between the zone of 40 nodes \
                and the other zone.\n\n\
                **Comparison (published).** With latencies of 10 to 150 ms, GossipSub 1.0 sends 6.3 \
                payloads per delivery, and completes 37 % of the deliveries within 200 ms and 98 % \
                within 300 ms (vyzo/gerbil-simsub, 2022). In theory, gossip with uniformly random peers \
                makes 2·n₁·n₂/(n₁+n₂) exchanges between two zones per round (Demers et al. 1987, §3.1), \
                which is 77 for these zones.",
        columns: &[
            "topology",
            "strategy",
            "`links_max`",
            "payloads per delivery",
            "p50 latency (ms)",
            "p98 latency (ms)",
            "max latency (ms)",
            "max cross-zone messages",
        ],
        rows: rows
            .map(|(place, stand, strategy, links)| wide_area_row(place, stand.clone(), strategy, links))
            .into(),
    }
}

fn wide_area_row(place: &'static str, stand: Act, strategy: Strategy, links_max: u32) -> Row {
    Box::new(move || {
        let tuning = Tuning { strategy, links_max, ..Tuning::default() };
        let zones = matches!(stand, Act::Zones { .. });
        let far = run(1_000, stand.clone(), 40, tuning, 60);
        let ms = |percent: usize| match far.took.get((60 * 999 * percent).div_ceil(100) - 1) {
            Some(took) => took.as_millis().to_string(),
            None => "never".into(),
        };
        vec![
            place.into(),
            strategy.to_string(),
            links_max.to_string(),
            format!("{:.2}", far.payloads),
            ms(50),
            ms(98),
            ms(100),
            if zones { far.crossed_most.to_string() } else { "–".into() },
        ]
    })
}
