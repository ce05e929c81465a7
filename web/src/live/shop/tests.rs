//! Feeds samples to the playback, and checks its scenes, the tour and the routine gossip.

use super::playback::{HOP_MS, Machine, Playback, STALE_MS, Scene};
use super::tour::Step;
use super::traffic::{Dots, Lane};
use crate::live::fixtures::id;
use crate::live::model::sources::flash::{Flash, TRAVEL_MS};
use rumormill_api::demo::stage::{Arrival, Fault, MachineView, ShopView, StageView, ValueView};

const NOW_US: u64 = 100_000_000;

/// The sender of each machine: a client writes to n2, and n5 receives the write through n4.
const SENDERS: [Option<usize>; 5] = [Some(1), None, Some(1), Some(1), Some(3)];

fn stage(pool_size: u32, stamp_us: u64) -> StageView {
    let machine = |from| {
        let config = ValueView {
            json: pool_size.to_string(),
            label: pool_size.to_string(),
            stamp_us,
            arrival: Some(Arrival { at_us: NOW_US, from }),
        };
        let shop = ShopView { is_up: pool_size > 0, ..ShopView::default() };
        Some(MachineView {
            sampled_us: NOW_US,
            values: [Some(config), None, None],
            shop: Some(shop),
            links: Vec::new(),
        })
    };
    StageView { now_us: NOW_US, machines: SENDERS.map(machine), ..StageView::default() }
}

fn playback_of(stage: StageView) -> Playback {
    let mut playback = Playback::default();
    playback.receive(stage, 0);
    playback
}

fn play(playback: &mut Playback, stage: &StageView, now_ms: u64) -> Scene {
    playback.receive(stage.clone(), now_ms);
    playback.advance(now_ms)
}

/// Returns one character for each machine: `+` for an open shop, `-` for another one, `x` if stopped and `?` if unknown.
fn shops(scene: &Scene) -> String {
    let symbol = |machine: &Machine| match machine {
        Machine::Unknown => '?',
        Machine::Stopped => 'x',
        Machine::Running(view) if view.shop.as_ref().is_some_and(|shop| shop.is_up) => '+',
        Machine::Running(_) => '-',
    };
    scene.machines.iter().map(symbol).collect()
}

#[test]
fn write_travels_along_its_real_path_and_each_shop_fails_on_its_arrival() {
    let mut playback = playback_of(stage(20, 1));
    let broken = stage(0, 2);
    let expected: [(&str, &[usize]); 4] =
        [("+++++", &[1]), ("+-+++", &[0, 2, 3]), ("----+", &[4]), ("-----", &[])];
    for (hop_count, (symbols, receivers)) in (0..).zip(expected) {
        let scene = play(&mut playback, &broken, hop_count * HOP_MS);
        assert_eq!(shops(&scene), symbols);
        assert_eq!(scene.hops.iter().map(|hop| hop.to).collect::<Vec<_>>(), receivers);
        assert!(scene.hops.iter().all(|hop| hop.from == SENDERS[hop.to]));
        assert_eq!(scene.is_busy, !receivers.is_empty());
        assert_eq!(scene.step, if receivers.is_empty() { Step::Broken } else { Step::Start });
    }
}

#[test]
fn write_that_is_overtaken_ends_with_the_newer_value() {
    let mut playback = playback_of(stage(20, 1));
    play(&mut playback, &stage(0, 2), 0);
    assert_eq!(shops(&play(&mut playback, &stage(20, 3), HOP_MS)), "+-+++");
    let scene = play(&mut playback, &stage(20, 3), 2 * HOP_MS);
    assert_eq!(shops(&scene), "+++++");
    assert!(!scene.is_busy);
}

#[test]
fn repeated_old_and_untraced_writes_do_not_travel() {
    let old = StageView { now_us: NOW_US * 2, ..stage(5, 2) };
    let mut untraced = stage(5, 2);
    for machine in untraced.machines.iter_mut().flatten() {
        machine.values[0].as_mut().unwrap().arrival = None;
    }
    for next in [stage(20, 2), old, untraced] {
        assert_eq!(play(&mut playback_of(stage(20, 1)), &next, 0).hops, []);
    }
}

#[test]
fn machines_without_a_recent_sample_are_unknown() {
    assert_eq!(shops(&Playback::default().advance(0)), "?????");

    let mut playback = playback_of(stage(20, 1));
    assert_eq!(shops(&playback.advance(STALE_MS)), "+++++");
    let scene = playback.advance(STALE_MS + 1);
    assert_eq!(shops(&scene), "?????");
    assert!(scene.is_busy);

    let mut stalled = stage(20, 1);
    stalled.machines[2].as_mut().unwrap().sampled_us = 0;
    stalled.record_stop(4);
    assert_eq!(shops(&play(&mut playback, &stalled, 2 * STALE_MS)), "++?+x");
}

#[test]
fn split_is_not_described_before_its_writes_have_been_sampled() {
    let mut playback = playback_of(stage(20, 1));
    let split = StageView { is_split: true, ..stage(20, 1) };
    let scene = play(&mut playback, &split, 0);
    assert!(scene.is_split);
    assert!(scene.is_busy);
    assert_eq!(play(&mut playback, &split, HOP_MS).step, Step::Split);
}

#[test]
fn healed_split_is_not_merged_before_all_machines_agree() {
    let mut diverged = stage(20, 1);
    diverged.set_split(true);
    let value = ValueView { json: "B1".into(), ..ValueView::default() };
    diverged.machines[3].as_mut().unwrap().values[2] = Some(value.clone());
    let mut playback = playback_of(diverged.clone());
    diverged.set_split(false);
    assert_eq!(play(&mut playback, &diverged, 0).step, Step::Split);
    for machine in diverged.machines.iter_mut().flatten() {
        machine.values[2] = Some(value.clone());
    }
    assert_eq!(play(&mut playback, &diverged, 0).step, Step::Merged);
}

#[test]
fn primary_button_waits_for_its_effect_but_not_forever() {
    let broken = stage(0, 1);
    let mut playback = playback_of(broken.clone());
    playback.await_effect(Step::Broken, 0);
    assert!(play(&mut playback, &broken, 500).is_busy);
    assert!(!play(&mut playback, &broken, 10_000).is_busy);
}

#[test]
fn comparison_needs_both_outages() {
    let mut stage =
        StageView { latest_fault: Some(Fault::Rollout), rollout: Some([7, 0, 0, 3, 0]), ..stage(20, 1) };
    assert_eq!(Step::of(&stage), Step::Start);
    stage.direct_write = Some([9; 5]);
    assert_eq!(Step::of(&stage), Step::Compared);
    assert_eq!(Step::Compared.caption(&stage).title, "The rollout kept 3 of 5 shops open");
}

#[test]
fn bad_value_during_a_split_or_a_crash_has_its_own_step() {
    let split = StageView { is_split: true, ..stage(0, 2) };
    let mut crashed = stage(0, 2);
    crashed.machines[1] = None;
    assert_eq!(Step::of(&split), Step::Combined);
    assert_eq!(Step::of(&crashed), Step::Combined);
}

#[test]
fn further_faults_are_offered_from_the_last_chapter() {
    let check = |step: Step, has_rolled_out: bool, expected: &[&str]| {
        let offered: Vec<_> = step.other_offers(has_rolled_out).iter().map(|offer| offer.testid).collect();
        assert_eq!(offered, expected, "{step:?}");
    };
    check(Step::Start, false, &[]);
    check(Step::Broken, false, &["demo-reset"]);
    check(Step::Canary, true, &["demo-reset"]);
    check(Step::Compared, true, &["demo-split", "demo-crash", "demo-push", "demo-roll-out", "demo-reset"]);
    check(Step::Start, true, &["demo-split", "demo-crash", "demo-roll-out"]);
    check(Step::Restarted, false, &["demo-split", "demo-crash"]);
    check(Step::Split, false, &["demo-split", "demo-crash", "demo-reset"]);
}

#[test]
fn only_routine_messages_on_an_open_link_are_dots() {
    let lanes = [Lane { from: "n1".to_owned(), to: "n2".to_owned(), start: (10, 20), end: (30, 60) }];
    let routine = Flash { from: id("n1"), to: id("n2"), is_payload: false, departs_ms: 0.0, recorded_us: 0 };
    let write = Flash { is_payload: true, ..routine.clone() };
    let unlinked = Flash { to: id("n4"), ..routine.clone() };
    let messages = [routine, write, unlinked];
    assert_eq!(Dots::at(messages.iter(), &lanes, TRAVEL_MS / 2.0).heads, "M20.00 40.00h.01");
    for now_ms in [-1.0, TRAVEL_MS] {
        assert_eq!(Dots::at(messages.iter(), &lanes, now_ms), Dots::default());
    }
}
