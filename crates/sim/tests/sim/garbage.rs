//! Each node purges tombstones independently, and deleted data does not reappear afterwards.

use crate::support::readings_agree;
use crate::support::{apply, engine, engines, run_for, set, start, within};
use rumormill_core::Duration;
use rumormill_core::store::Limits;
use rumormill_sim::{Act, Scenario, Sim};

fn delete(sim: &mut Sim, node: u32, key: &str) {
    apply(sim, Act::Delete { node, key: key.into() });
}

fn deletes(sim: &Sim) -> usize {
    engines(sim).map(|engine| engine.state().tombstone_count()).sum()
}

/// Keys are deleted on both sides of a partition. Crashed and partitioned members then return with values
/// whose tombstones the other nodes have already purged.
#[test]
#[ignore = "second tier"]
fn deleted_keys_do_not_reappear_after_tombstones_are_purged() {
    let limits = Limits { deletes_us: Duration::from_secs(10), ..Limits::default() };
    for seed in 1..=6 {
        let mut sim = start(Scenario::new(20).with_seed(seed).with_limits(limits));
        run_for(&mut sim, 2_000);
        (0..20).for_each(|n| set(&mut sim, n, &format!("key-{n:02}"), n));
        within(&mut sim, 5_000, "equal", Sim::is_converged);
        apply(&mut sim, Act::Crash { node: 0 });
        apply(&mut sim, Act::Crash { node: 19 });
        apply(&mut sim, Act::Partition { groups: vec![vec![3, 5, 7, 11]] });
        run_for(&mut sim, 1_000);
        (0..6).for_each(|n| delete(&mut sim, 1, &format!("key-{n:02}")));
        (4..10).for_each(|n| delete(&mut sim, 5, &format!("key-{n:02}")));
        set(&mut sim, 7, "key-07", "written again");
        set(&mut sim, 2, "key-05", "written again");
        let took = within(&mut sim, 60_000, "purged on both sides", |sim| deletes(sim) == 0);
        println!("seed {seed}: purged on both sides after {took}");
        apply(&mut sim, Act::Heal);
        apply(&mut sim, Act::Restart { node: 0, data: true, moved: false });
        apply(&mut sim, Act::Restart { node: 19, data: true, moved: false });
        within(&mut sim, 20_000, "converged after all nodes returned", |sim| {
            sim.is_converged() && engines(sim).all(|engine| engine.members().active_count() == 20)
        });
        let stands = |n: u32| n >= 10 || n == 5 || n == 7;
        let expected: Vec<String> = (0..20).filter(|n| stands(*n)).map(|n| format!("key-{n:02}")).collect();
        let readings: Vec<String> = readings_agree(&sim).into_iter().map(|(key, _)| key).collect();
        assert_eq!(readings, expected, "seed {seed}");
        within(&mut sim, 30_000, "forgotten", |sim| deletes(sim) == 0);
        assert_eq!(engine(&sim, 0).state().len(), expected.len());
    }
}
