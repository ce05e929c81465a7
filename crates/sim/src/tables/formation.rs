//! The time and traffic needed to form a cluster when all nodes join through one seed simultaneously.

use super::{Row, Table, format_or_never, run_until_true};
use crate::scenario::{Scenario, Start};
use crate::sim::Sim;
use rumormill_core::{Duration, Instant, MessageKind};

/// Results of one run.
#[derive(Debug, Clone, Copy)]
pub struct Formation {
    /// Time until every node listed all nodes as active. `None` if it exceeded two minutes.
    pub took: Option<Duration>,
    /// Mean number of links that a node dialled.
    pub dials: f64,
    /// Highest number of links observed at any node.
    pub links_max: u32,
    /// Mean over all nodes of the highest number of links observed at that node.
    pub links: f64,
    /// Mean number of membership messages that a node sent.
    pub lists: f64,
    /// Mean number of bytes that a node sent.
    pub bytes: f64,
}

/// Interval at which links are counted and progress is reported.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);

/// Starts `nodes` nodes simultaneously, with the first as the only seed. Calls `progress` periodically with
/// the simulated time and the mean number of active members that a node knows.
pub fn run(nodes: u32, seed: u64, mut progress: impl FnMut(Instant, u64)) -> Formation {
    let scenario =
        Scenario { name: "formation".into(), seed, nodes, start: Start::Join, ..Scenario::default() };
    let mut sim = Sim::new(scenario).expect("a valid scenario");
    sim.keep_trace(0);
    sim.set_hashing(false);
    let mut links = vec![0; nodes as usize];
    let mut check_at = Instant::ZERO;
    let mut look = |sim: &Sim| {
        let mut known = 0;
        for (most, engine) in links.iter_mut().zip(sim.iter().filter_map(|node| node.engine)) {
            *most = engine.link_count().max(*most);
            known += u64::from(engine.members().active_count());
        }
        progress(sim.now(), known / u64::from(nodes));
    };
    let took = run_until_true(&mut sim, Duration::from_secs(120), |sim| {
        if sim.now() >= check_at {
            check_at = sim.now() + SAMPLE_INTERVAL;
            look(sim);
        }
        let knows_all = |engine: &rumormill_core::Engine<_>| engine.members().active_count() == nodes;
        sim.iter().filter_map(|node| node.engine).all(knows_all)
    });
    let dials: u64 = sim.iter().filter_map(|node| node.engine).map(|engine| engine.stats().dials).sum();
    let per_node = |count: u64| count as f64 / f64::from(nodes);
    Formation {
        took,
        dials: per_node(dials),
        links_max: links.iter().copied().max().unwrap_or(0),
        links: per_node(links.iter().copied().map(u64::from).sum()),
        lists: per_node(sim.sent_of_kind(MessageKind::Members).messages),
        bytes: per_node(sim.totals().bytes),
    }
}

pub(super) fn cluster_formation_table() -> Table {
    Table {
        name: "formation",
        title: "Cluster formation",
        about: "All nodes join through one seed node simultaneously, with default settings (seed 1). \
                The run ends when every node lists all members. The last four columns are means per \
                node. Links are sampled every 100 ms, so a run that ends sooner shows only the initial \
                number of links.",
        columns: &[
            "nodes",
            "time to full membership (ms)",
            "max links of any node",
            "peak links",
            "dials",
            "membership messages",
            "sent (kB)",
        ],
        rows: [10, 100, 1_000].map(cluster_formation_row).into(),
    }
}

fn cluster_formation_row(nodes: u32) -> Row {
    Box::new(move || {
        let Formation { took, dials, links_max, links, lists, bytes } = run(nodes, 1, |_, _| {});
        vec![
            nodes.to_string(),
            format_or_never(took.map(|took| took.as_micros() / 1_000)),
            links_max.to_string(),
            format!("{links:.1}"),
            format!("{dials:.1}"),
            format!("{lists:.1}"),
            format!("{:.1}", bytes / 1_000.0),
        ]
    })
}
