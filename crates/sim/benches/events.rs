//! Measures the simulator's throughput in events per second, for a cluster with default settings and ten
//! writes per simulated second. Run it with `cargo xtask bench` or `cargo bench -p rumormill-sim`.

use criterion::{BatchSize, Criterion, Throughput, criterion_group, criterion_main};
use rumormill_core::{Duration, Instant};
use rumormill_sim::{Act, Scenario, Sim};

/// Simulated duration of one iteration.
const SPAN: Duration = Duration::from_secs(5);

fn start(nodes: u32) -> Sim {
    let mut sim = Sim::new(Scenario::new(nodes)).expect("a valid scenario");
    sim.keep_trace(0);
    sim.set_hashing(false);
    // Exclude the start-up traffic from the measurement.
    sim.run_until(Instant::ZERO + Duration::from_secs(3), u32::MAX);
    sim
}

/// Runs one iteration and returns the number of events handled.
fn play(mut sim: Sim) -> u64 {
    let before = sim.totals().events;
    let begun = sim.now();
    let nodes = sim.nodes();
    for turn in 0..SPAN.as_millis() as u32 / 100 {
        sim.run_until(begun + Duration::from_millis(100) * u64::from(turn), u32::MAX);
        let write = Act::Set { node: turn * 7 % nodes, key: "key".into(), value: turn.into() };
        sim.apply(write).expect("no node crashes in this benchmark");
    }
    sim.run_until(begun + SPAN, u32::MAX);
    sim.totals().events - before
}

fn events(c: &mut Criterion) {
    let mut group = c.benchmark_group("sim");
    group.sample_size(10);
    for nodes in [10, 100, 1_000] {
        let ready = start(nodes);
        group.throughput(Throughput::Elements(play(ready.clone())));
        group.bench_function(format!("{nodes} nodes"), |b| {
            b.iter_batched(|| ready.clone(), play, BatchSize::PerIteration);
        });
    }
    group.finish();
}

criterion_group!(benches, events);
criterion_main!(benches);
