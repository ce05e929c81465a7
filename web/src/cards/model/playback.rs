//! Starts the clusters of the cards, and plays them in slow motion while a message of interest is in flight.

use rumormill_core::config::FirstRound;
use rumormill_core::{Duration, Engine, Instant, Store, Tuning};
use rumormill_sim::{Act, InFlight, Latency, Network, Scenario, Sim};

pub(super) const LATENCY: Duration = Duration::from_millis(40);

/// The real time for which a message is shown, in milliseconds.
pub(super) const MESSAGE_MS: f32 = 700.0;

/// The default gossip interval.
pub(super) const ROUND: Duration = Duration::from_secs(1);

/// Returns a scenario in which all messages take the same time, all nodes start their rounds together, and links stay open.
pub(super) fn scenario(nodes: u32, tuning: Tuning) -> Scenario {
    Scenario {
        nodes,
        tuning: Tuning { jitter_percent: 0, link_idle_us: Duration::from_secs(3_600), ..tuning },
        first_round: FirstRound::After(ROUND),
        network: Network { latency: Latency::Fixed(LATENCY), ..Network::default() },
        ..Scenario::default()
    }
}

/// Starts a cluster, and runs it until just before a round. It first runs enough rounds for nearly all pairs of nodes to open a
/// link, so that no handshake delays the messages of a card.
pub(super) fn start(scenario: Scenario) -> Sim {
    let warm_up =
        Duration::from_micros(3 * u64::from(scenario.nodes) * ROUND.as_micros() - LATENCY.as_micros());
    let mut sim = Sim::new(scenario).expect("the scenarios of the cards are valid");
    sim.keep_trace(0);
    sim.run_until(Instant::ZERO + warm_up, u32::MAX);
    sim
}

pub(super) fn apply(sim: &mut Sim, act: Act) {
    sim.apply(act).expect("a card applies only actions that are possible");
}

pub(super) fn engine(sim: &Sim, node: u32) -> &Engine<Store> {
    sim.node(node).engine.expect("the card does not crash the node")
}

/// Plays `elapsed_ms` of real time: slowly while a message satisfies `is_shown`, and otherwise in real time up to the next such message.
pub(super) fn advance(sim: &mut Sim, is_shown: fn(&InFlight) -> bool, elapsed_ms: f32) {
    if sim.in_flight().any(|flight| is_shown(&flight)) {
        let span_us = LATENCY.as_micros() as f32 * elapsed_ms / MESSAGE_MS;
        sim.run_until(sim.now() + Duration::from_micros(span_us as u64), u32::MAX);
        return;
    }
    let end = sim.now() + Duration::from_micros((elapsed_ms * 1_000.0) as u64);
    while sim.next_at().is_some_and(|next| next <= end) {
        sim.step();
        if sim.in_flight().any(|flight| is_shown(&flight)) {
            return;
        }
    }
    sim.run_until(end, u32::MAX);
}

pub(super) fn carries_writes(flight: &InFlight) -> bool {
    flight.writes > 0
}
