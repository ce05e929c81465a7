use crate::support::{all_alive, apply, cases, counter_is, engines, increment, ms, run_for, start, within};
use rumormill_core::store::Key;
use rumormill_core::{Duration, Health, LimiterConfig, Status, Strategy, Tuning};
use rumormill_sim::{Act, Latency, Network, Scenario, Sim};

const MANUAL: &str = include_str!("../../../../docs/reference/limits.md");

const SMALL_BUCKET: LimiterConfig = LimiterConfig::Bucket { capacity: 3, refill_per_s: 2, reserve: 0 };

/// Time after which an experiment gives up, in milliseconds. It exceeds every limit in the table.
const PATIENCE_MS: u64 = 300_000;

/// Causes an event at a node, and returns the time until all nodes have noticed it.
type Experiment = fn(&mut Sim, u32) -> Duration;

#[test]
#[ignore = "second tier"]
fn killed_process_is_detected() {
    check("A process is killed", |sim, node| {
        apply(sim, Act::Crash { node });
        wait_for_status(sim, node, Status::Down)
    });
}

#[test]
#[ignore = "second tier"]
fn silent_machine_is_detected() {
    check("A machine falls silent", |sim, node| {
        apply(sim, Act::Pause { node });
        wait_for_status(sim, node, Status::Down)
    });
}

#[test]
#[ignore = "second tier"]
fn leaving_node_hands_off_its_write() {
    check("A node leaves", |sim, node| {
        increment(sim, node);
        apply(sim, Act::Leave { node });
        let took = wait_for_status(sim, node, Status::Left);
        took + within(sim, PATIENCE_MS, "handed off", |sim| counter_is(sim, 1))
    });
}

#[test]
#[ignore = "second tier"]
fn joining_node_is_listed_and_receives_the_data() {
    check("A node joins", |sim, node| {
        apply(sim, Act::Leave { node });
        run_for(sim, 30_000);
        increment(sim, (node + 1) % sim.nodes());
        within(sim, PATIENCE_MS, "spread", |sim| counter_is(sim, 1));
        apply(sim, Act::Restart { node, data: false, moved: true });
        within(sim, PATIENCE_MS, "joined", |sim| all_alive(sim) && counter_is(sim, 1))
    });
}

#[test]
#[ignore = "second tier"]
fn value_expires_on_time() {
    check("A value expires", |sim, node| {
        let key = Key::new("lease").expect("a valid key");
        let holders =
            |sim: &Sim| engines(sim).filter(|engine| engine.state().register(&key).is_some()).count();
        apply(sim, Act::SetFor { node, key: "lease".into(), value: "a".into(), ttl_us: ms(60_000) });
        run_for(sim, 59_900);
        assert_eq!(holders(sim) as u32, sim.nodes());
        run_for(sim, 100);
        within(sim, PATIENCE_MS, "expired", |sim| holders(sim) == 0)
    });
}

#[test]
#[ignore = "second tier"]
fn changed_service_is_listed() {
    check("A service changes", |sim, node| {
        let mut publish = |health| {
            apply(
                sim,
                Act::Publish { node, service: "web".into(), health, reason: String::new(), ttl_ms: None },
            );
            within(sim, PATIENCE_MS, "listed", |sim| {
                engines(sim).all(|engine| {
                    engine.instances().any(|(member, instance)| {
                        instance.service_with_effective_health(member.status).health == health
                    })
                })
            })
        };
        publish(Health::Up).max(publish(Health::Down))
    });
}

#[test]
#[ignore = "second tier"]
fn healed_partition_converges() {
    check("A partition heals", |sim, _| {
        let half = sim.nodes() / 2;
        apply(sim, Act::Partition { groups: vec![(0..half).collect()] });
        run_for(sim, 60_000);
        increment(sim, 0);
        increment(sim, half);
        run_for(sim, 5_000);
        apply(sim, Act::Heal);
        within(sim, PATIENCE_MS, "healed", |sim| all_alive(sim) && counter_is(sim, 2))
    });
}

fn wait_for_status(sim: &mut Sim, node: u32, status: Status) -> Duration {
    let id = sim.node(node).id.clone();
    within(sim, PATIENCE_MS, "noticed", |sim| {
        engines(sim).all(|engine| *engine.id() == id || engine.members().status(&id) == Some(status))
    })
}

/// Runs an experiment under every strategy and both buckets, and compares its times with the manual's row for `event`.
fn check(event: &str, experiment: Experiment) {
    let limits_s = documented_limits_s(event);
    let mut violations = Vec::new();
    for (limiter, limits_s) in [(LimiterConfig::default(), &limits_s[..2]), (SMALL_BUCKET, &limits_s[2..])] {
        for strategy in [Strategy::Hybrid, Strategy::Tree, Strategy::Plumtree, Strategy::Random] {
            let limit_s = limits_s[usize::from(strategy == Strategy::Random)];
            let longest = longest_time(Tuning { strategy, limiter, ..Tuning::default() }, experiment);
            let result = format!("{event}: {longest} under {strategy} with {limiter:?}");
            println!("{result}");
            if longest.as_millis() as f64 > limit_s * 1e3 {
                violations.push(result);
            }
        }
    }
    assert!(violations.is_empty(), "{violations:#?}");
}

fn longest_time(tuning: Tuning, experiment: Experiment) -> Duration {
    let latency = Latency::Uniform { min_us: ms(1), max_us: ms(3) };
    let network = Network { latency, ..Network::default() };
    let mut longest = Duration::ZERO;
    for nodes in [5, 7, 30] {
        for seed in cases(3, 0..50) {
            let mut sim =
                start(Scenario::new(nodes).with_seed(seed).with_tuning(tuning).with_network(network));
            sim.set_hashing(false);
            // Young and old clusters have different connections.
            run_for(&mut sim, [20_000, 3_000][seed as usize % 2]);
            // The first node has no seeds, so it could not join again.
            let node = 1 + seed as u32 % (nodes - 1);
            longest = longest.max(experiment(&mut sim, node));
        }
    }
    longest
}

fn documented_limits_s(event: &str) -> [f64; 4] {
    let row = MANUAL
        .lines()
        .find_map(|line| line.strip_prefix(&format!("| {event} |")))
        .expect("the table has the row");
    let limits: Vec<f64> =
        row.split_terminator('|').map(|cell| cell.trim().parse().expect("a number")).collect();
    limits.try_into().expect("the row has four limits")
}
