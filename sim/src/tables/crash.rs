//! Time to detect a killed process or an unresponsive machine, under the network conditions for which other
//! libraries have published figures.

use super::detection::notice;
use super::{Row, Table};
use crate::latency::Latency;
use crate::scenario::{Act, Network, Scenario};
use crate::sim::Sim;
use rumormill_core::Duration;

const NODES: u32 = 100;

const RUNS: u64 = 30;

/// Returns the detection times of all nodes in all runs, in ascending order.
fn times(act: Act) -> Vec<Duration> {
    let ms = Duration::from_millis;
    let latency = Latency::Uniform { min_us: ms(1), max_us: ms(3) };
    let network = Network { latency, loss_ppm: 10_000, ..Network::default() };
    let run = |seed| {
        let scenario = Scenario { name: "crash".into(), seed, nodes: NODES, network, ..Scenario::default() };
        let mut sim = Sim::new(scenario).expect("a valid scenario");
        sim.set_hashing(false);
        sim.keep_trace(u32::MAX);
        sim.run_until(sim.now() + Duration::from_secs(10), u32::MAX);
        notice(&mut sim, act.clone(), NODES / 2).1
    };
    let mut times: Vec<Duration> = (1..=RUNS).flat_map(run).collect();
    times.sort();
    times
}

pub(super) fn table() -> Table {
    let row = |what: &'static str, act: Act| -> Row {
        Box::new(move || {
            let times = times(act.clone());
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
        title: "How soon all know of a process that was killed",
        about: "100 nodes, frames take 1 to 3 ms, 1 % of them are lost, 30 runs; the times are those of all nodes in all \
                runs. The machine of a killed process refuses connections; one that fails answers nothing. Published for \
                a killed process, half of all and 99 %: kinship 9.5 and 12.5 s, memberlist 9.9 and 12.0 s (bytevader/kinship, \
                `docs/results/detection.md`); both speak UDP, where nothing refuses.",
        columns: &[
            "what happens",
            "s until half of all know",
            "s until 99 % know",
            "who knew it within two minutes",
        ],
        rows: vec![
            row("a process is killed", Act::Crash { node }),
            row("a machine falls silent", Act::Pause { node }),
        ],
    }
}
