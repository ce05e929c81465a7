//! Time to detect a killed process or an unresponsive machine, under the network conditions for which other
//! libraries have published figures.

use super::detection::measure_suspect_and_down_times;
use super::{Row, Table};
use crate::latency::Latency;
use crate::scenario::{Act, Network, Scenario};
use crate::sim::Sim;
use rumormill_core::Duration;

const NODES: u32 = 100;

const RUNS: u64 = 30;

/// Applies the failure `act` in `RUNS` simulations. Returns the time that each node took to mark the failed
/// member as down, in ascending order.
fn measure_failure_detection_times(act: Act) -> Vec<Duration> {
    let ms = Duration::from_millis;
    let latency = Latency::Uniform { min_us: ms(1), max_us: ms(3) };
    let network = Network { latency, loss_ppm: 10_000, ..Network::default() };
    let run = |seed| {
        let scenario = Scenario { name: "crash".into(), seed, nodes: NODES, network, ..Scenario::default() };
        let mut sim = Sim::new(scenario).expect("a valid scenario");
        sim.set_hashing(false);
        sim.keep_trace(u32::MAX);
        sim.run_until(sim.now() + Duration::from_secs(10), u32::MAX);
        measure_suspect_and_down_times(&mut sim, act.clone(), NODES / 2).1
    };
    let mut times: Vec<Duration> = (1..=RUNS).flat_map(run).collect();
    times.sort();
    times
}

pub(super) fn crash_detection_table() -> Table {
    let row = |what: &'static str, act: Act| -> Row {
        Box::new(move || {
            let times = measure_failure_detection_times(act.clone());
            let at = |percent: usize| times.get(times.len() * percent / 100);
            let cell = |percent| {
                at(percent).map_or("–".into(), |time| format!("{:.2}", time.as_millis() as f64 / 1e3))
            };
            vec![
                what.into(),
                cell(50),
                cell(99),
                format!("{} of {}", times.len(), RUNS * u64::from(NODES - 1)),
            ]
        })
    };
    let node = NODES / 2;
    Table {
        name: "crash",
        title: "Time to detect a killed process",
        about: "The cluster has 100 nodes, a latency of 1 to 3 ms and 1 % frame loss. The percentiles \
                cover the times at which each node marked the failed member as down, over 30 runs. The \
                machine of a killed process refuses connections, whereas an unresponsive machine sends \
                no reply at all.\n\n\
                **Comparison (published, measured on real sockets).** For a killed process, the p50 and \
                p99 are 9.5 and 12.5 s for kinship, and 9.9 and 12.0 s for memberlist \
                (`bytevader/kinship/docs/results/detection.md`). Both probe over UDP, where there is \
                no connection to refuse. The Rumormill figures below are simulated.",
        columns: &[
            "failure",
            "p50 detection time (s)",
            "p99 detection time (s)",
            "detections within two minutes",
        ],
        rows: vec![
            row("killed process", Act::Crash { node }),
            row("unresponsive machine", Act::Pause { node }),
        ],
    }
}
