use crate::support::{apply, engine, engines, run_for, set, start, within};
use rumormill_core::State;
use rumormill_core::store::Key;
use rumormill_sim::{Act, Scenario, Sim};

fn increment(sim: &mut Sim, node: u32, by: i64) {
    apply(sim, Act::Increment { node, key: "n".into(), by });
}

fn restart(sim: &mut Sim, node: u32, data: bool, moved: bool) {
    apply(sim, Act::Restart { node, data, moved });
}

fn everywhere(sim: &Sim, sum: i64) -> bool {
    let key = Key::new("n").expect("a literal that is a valid key");
    engines(sim).all(|engine| engine.state().counter(&key) == Some(sum))
}

#[test]
fn restart_with_data_keeps_all_writes_and_uses_a_new_writer() {
    let mut sim = start(Scenario::new(5));
    run_for(&mut sim, 500);
    apply(&mut sim, Act::Partition { groups: vec![vec![2]] });
    (0..3).for_each(|_| increment(&mut sim, 2, 1));
    let writer = engine(&sim, 2).state().writer().clone();
    apply(&mut sim, Act::Crash { node: 2 });
    apply(&mut sim, Act::Heal);
    run_for(&mut sim, 3_000);
    assert!(
        engines(&sim).all(|engine| engine.state().version().writes == 0),
        "only the crashed node has the increments"
    );
    restart(&mut sim, 2, true, false);
    increment(&mut sim, 2, 10);
    assert_ne!(engine(&sim, 2).state().writer(), &writer);
    assert_eq!(engine(&sim, 2).state().version().writes, 4);
    assert_eq!(sim.node(2).generation.0, 2, "the generation must increase");
    within(&mut sim, 5_000, "counted", |sim| everywhere(sim, 13));
    within(&mut sim, 5_000, "converged", Sim::is_converged);
}

#[test]
fn restart_without_data_uses_a_new_writer_and_keeps_replicated_increments() {
    let mut sim = start(Scenario::new(5));
    run_for(&mut sim, 500);
    increment(&mut sim, 2, 3);
    within(&mut sim, 3_000, "informed", |sim| sim.informed() == 5);
    let writer = engine(&sim, 2).state().writer().clone();
    apply(&mut sim, Act::Crash { node: 2 });
    restart(&mut sim, 2, false, false);
    increment(&mut sim, 2, 10);
    assert_ne!(engine(&sim, 2).state().writer(), &writer);
    within(&mut sim, 5_000, "counted", |sim| everywhere(sim, 13));
    apply(&mut sim, Act::Crash { node: 2 });
    restart(&mut sim, 2, false, false);
    assert_eq!(engine(&sim, 2).state().version().writes, 0, "the node must start without data");
    within(&mut sim, 5_000, "counted", |sim| everywhere(sim, 13));
}

#[test]
fn moved_node_is_reached_at_its_new_address() {
    let mut sim = start(Scenario::new(8));
    run_for(&mut sim, 1_000);
    apply(&mut sim, Act::Crash { node: 7 });
    restart(&mut sim, 7, true, true);
    within(&mut sim, 5_000, "known at its new address", |sim| {
        let id = sim.node(7).id;
        engines(sim).all(|engine| {
            let address = engine.members().member(id).and_then(|member| member.address.as_ref());
            address.is_some_and(|address| address.as_str() == "ws://n7-2.sim/gossip")
        })
    });
    // No node listens at the old address, so dials to it are refused.
    let refused = engines(&sim).map(|engine| engine.stats().broken_links).sum::<u64>();
    assert!(refused > 0, "the crash broke links");
    set(&mut sim, 0, "color", "red");
    within(&mut sim, 5_000, "informed", |sim| sim.informed() == 8);
    apply(&mut sim, Act::Crash { node: 7 });
    restart(&mut sim, 7, true, true);
    let address = engine(&sim, 7).config().address.clone();
    assert_eq!(address.expect("the node has an address").as_str(), "ws://n7-3.sim/gossip");
}
