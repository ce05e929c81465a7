//! Helpers that drive a simulation and wait for conditions.

use rumormill_core::store::Key;
use rumormill_core::{Duration, Engine, Event, Instant, NodeId, Status, Store, TraceEvent};
use rumormill_sim::checkers::agreement::{first_difference, readings};
use rumormill_sim::nightly::is_nightly;
use rumormill_sim::{Act, Scenario, Sim};

/// Returns the first `per_commit` cases, or all of them if `RUMORMILL_NIGHTLY` is 1.
pub(crate) fn cases<T>(per_commit: usize, all: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    all.into_iter().take(if is_nightly() { usize::MAX } else { per_commit })
}

/// Returns the first `per_commit` seeds, or `nightly` fresh ones if `RUMORMILL_NIGHTLY` is 1.
pub(crate) fn swarm_seeds(per_commit: u64, nightly: u64) -> std::ops::Range<u64> {
    if !is_nightly() {
        return 0..per_commit;
    }
    let since_epoch = std::time::UNIX_EPOCH.elapsed().expect("the clock is after 1970");
    let first = since_epoch.as_millis() as u64;
    first..first + nightly
}

pub(crate) fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

pub(crate) fn start(scenario: Scenario) -> Sim {
    Sim::new(scenario).expect("a valid scenario")
}

pub(crate) fn run_for(sim: &mut Sim, millis: u64) {
    sim.run_until(sim.now() + ms(millis), u32::MAX);
}

/// Runs until the condition holds and returns the elapsed simulated time. Panics with the seed if that takes
/// more than `millis`.
pub(crate) fn within(sim: &mut Sim, millis: u64, what: &str, holds: impl Fn(&Sim) -> bool) -> Duration {
    let start = sim.now();
    while !holds(sim) {
        let took = sim.now().since(start);
        let Scenario { seed, nodes, .. } = sim.scenario();
        assert!(took < ms(millis), "seed {seed}, {nodes} nodes: still not {what} after {took}");
        run_for(sim, 5);
    }
    sim.now().since(start)
}

pub(crate) fn apply(sim: &mut Sim, act: Act) {
    sim.apply(act).expect("the action is applicable");
}

pub(crate) fn set(sim: &mut Sim, node: u32, key: &str, value: impl Into<serde_json::Value>) {
    apply(sim, Act::Set { node, key: key.into(), value: value.into() });
}

pub(crate) fn engines(sim: &Sim) -> impl Iterator<Item = &Engine<Store>> {
    sim.iter().filter_map(|node| node.engine)
}

pub(crate) fn engine(sim: &Sim, node: u32) -> &Engine<Store> {
    sim.node(node).engine.expect("the node is running")
}

/// Returns the status of node `of` in the member list of node `at`.
pub(crate) fn status_at(sim: &Sim, at: u32, of: u32) -> Option<Status> {
    engine(sim, at).members().status(sim.node(of).id)
}

pub(crate) fn at(millis: u64) -> Instant {
    Instant::ZERO + ms(millis)
}

/// Increments the counter that [`counter_is`] reads.
pub(crate) fn increment(sim: &mut Sim, node: u32) {
    apply(sim, Act::Increment { node, key: "n".into(), by: 1 });
}

pub(crate) fn counter_is(sim: &Sim, sum: i64) -> bool {
    let key = Key::new("n").expect("a literal that is a valid key");
    engines(sim).all(|engine| engine.state().counter(&key) == Some(sum))
}

/// Returns `true` if every running node lists as many alive members as there are running nodes.
pub(crate) fn all_alive(sim: &Sim) -> bool {
    let up = sim.up();
    engines(sim).all(|engine| {
        engine.members().iter().filter(|member| member.status == Status::Alive).count() as u32 == up
    })
}

/// Asserts that all running nodes have the same contents, and returns them.
pub(crate) fn readings_agree(sim: &Sim) -> Vec<(String, String)> {
    assert_eq!(first_difference(sim, |_| true), None);
    let first = sim.iter().find(|node| node.up).expect("a node is up");
    readings(sim, first.index).expect("the node is running")
}

/// Takes the trace, and returns a member each time that a node gave it one of these statuses.
pub(crate) fn marked_as(sim: &mut Sim, statuses: &[Status]) -> Vec<NodeId> {
    let mut members = Vec::new();
    for record in sim.take_trace() {
        match record.event {
            TraceEvent::Node(Event::Member { id, status, .. }) if statuses.contains(&status) => {
                members.push(id)
            }
            TraceEvent::Skipped(count) => panic!("the trace lacks {count} records"),
            _ => {}
        }
    }
    members
}
