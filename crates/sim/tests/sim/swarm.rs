use crate::support::{cases, ms, start, swarm_seeds};
use rumormill_core::Duration;
use rumormill_sim::checkers::check_and_trace;
use rumormill_sim::{Act, Scenario, Sim, Timed, check, check_until_settled, swarm};

/// Scenarios that used to violate a property. Each comment describes the bug in the engine, simulator or
/// checker that the scenarios below it exposed.
const REGRESSIONS: [&str; 49] = [
    // Two replicas that had both purged tombstones each requested a full resynchronisation of the other, and
    // both lost writes.
    include_str!("regressions/both-outdated.json"),
    include_str!("regressions/both-outdated-with-an-end.json"),
    include_str!("regressions/increment-lost-to-starting-over.json"),
    include_str!("regressions/increment-lost-after-leave.json"),
    // One side of a partition purged a tombstone before the other side had seen the delete.
    include_str!("regressions/same-hash-after-a-forgotten-remove.json"),
    include_str!("regressions/same-hash-across-a-partition.json"),
    // After a restart, a persisted store returned values that had expired during the downtime.
    include_str!("regressions/expired-at-restart.json"),
    // A leaving node did not expire values.
    include_str!("regressions/expired-while-leaving.json"),
    include_str!("regressions/expired-while-leaving-alone.json"),
    // A node that left and restarted at a new address mistook its own old record for a name conflict.
    include_str!("regressions/left-then-restarted-elsewhere.json"),
    // A node restarted after all its seeds had left, and the remaining member did not try to reconnect to it.
    include_str!("regressions/joined-through-those-who-left.json"),
    // A node wrote to a key whose tombstone it had purged. Another node, which still had the tombstone,
    // assumed that the new write also covered the delete.
    include_str!("regressions/kept-after-a-delete-was-forgotten.json"),
    // A node wrote to a key whose tombstone it had purged. Its tombstone garbage collection had also covered
    // writes that the node had not seen yet.
    include_str!("regressions/floor-beyond-what-was-seen.json"),
    // All nodes on both sides of a partition restarted, and knew each other only through their seed lists.
    include_str!("regressions/both-sides-restarted.json"),
    include_str!("regressions/both-sides-restarted-empty.json"),
    // A node's service list had the same version number after a restart as before it, so member lists with
    // different services had the same hash.
    include_str!("regressions/services-of-a-second-life.json"),
    // A member record from before the member's restart had a newer service list than the current record.
    // Merging the two marked the running member as down, and it was then removed.
    include_str!("regressions/forgotten-while-alive.json"),
    // A leaving node notified some peers, which then crashed. The node rejected connections from the
    // remaining members, so they marked it as down instead of left.
    include_str!("regressions/down-while-leaving.json"),
    // A settings change overtook an earlier one that was still queued for a slow process.
    include_str!("regressions/tuned-while-slow.json"),
    // The rate-limit checker applied a new limit to a slow process that had not received the new settings
    // yet.
    include_str!("regressions/limited-while-slow.json"),
    // After a settings change, the rate-limit checker applied the limit to a leaving node, which is exempt.
    include_str!("regressions/tuned-while-leaving.json"),
    // A restarted node knew only the addresses of stopped nodes, and the running nodes had removed it. It
    // cannot rejoin without an operator.
    include_str!("regressions/came-back-to-strangers.json"),
    // The scenario ended while nodes were still refuting suspicions after a partition. The check for excess
    // idle traffic wrongly counted those messages.
    include_str!("regressions/stopped-soon-after-a-partition.json"),
    // A node at its link limit repeatedly discarded its failed probes of a crashed member.
    include_str!("regressions/dead-while-links-are-full.json"),
    // A seed node was slow and left before it read the handshakes of two joining nodes, so those two nodes
    // could not discover each other.
    include_str!("regressions/left-before-it-met-anyone.json"),
    // A seed node read the handshakes of two joining nodes only after they had marked it as down and closed
    // their links.
    include_str!("regressions/read-greetings-after-it-was-given-up.json"),
    // A node whose clock jumped did not detect that its own timers were late, and waited a day for the next
    // response.
    include_str!("regressions/accused-after-the-clock-was-set.json"),
    // A node lost its data in a generation that started and ended between two checks, and the checker still
    // expected that data.
    include_str!("regressions/emptied-between-two-looks.json"),
    // Node A purged a tombstone and wrote to the same key. Node B saw that write but not the tombstone, and
    // also wrote to the key. The checker wrongly assumed that B's write superseded the deleted value.
    include_str!("regressions/known-through-one-who-forgot.json"),
    // A node that was restored from a backup had not seen the delete of a counter. It had seen only a later
    // write, whose writer had already purged the tombstone.
    include_str!("regressions/deleted-by-one-who-forgot.json"),
    // A node mistook an incoming sync request for the response to its own, and reported that it was ready
    // with an empty store.
    include_str!("regressions/ready-before-the-answer.json"),
    // A superseded value became readable again when a later value expired, on a node that had missed the
    // write that replaced it. This can happen with the `tree` strategy, which has no anti-entropy repair.
    include_str!("regressions/replaced-by-what-had-ended.json"),
    // The simulated disk did not store peer addresses, unlike a real one.
    include_str!("regressions/came-back-with-contacts-only.json"),
    // A restarted node that had not met any peer yet overwrote the peer addresses on its disk with an empty
    // list.
    include_str!("regressions/restarted-twice-before-it-met-anyone.json"),
    // With random gossip, a node was notified twice that it was suspected, and did not reply with its
    // refutation.
    include_str!("regressions/denied-without-telling-the-accuser.json"),
    // A query about a purged member bypassed the rate limiter.
    include_str!("regressions/redial-query-exceeded-rate-limit.json"),
    // A restarted node omitted an unconfirmed write from a repair batch, but marked the value that the write had
    // superseded as seen. The requester was left without either value.
    include_str!("regressions/unconfirmed-write-omitted-from-repair.json"),
    // A restarted hub never learned of a member that only its outbound-only peer listed as down.
    include_str!("regressions/down-only-on-an-outbound-only-node.json"),
    // An outbound-only node purged a member, and then accepted a record of that member without a later incarnation.
    include_str!("regressions/purged-member-restarted-lower.json"),
    include_str!("regressions/purged-while-isolated.json"),
    // A member restarted with a lower incarnation than in an unconfirmed `Down` record, which never reached it.
    include_str!("regressions/restarted-lower-before-the-purge.json"),
    include_str!("regressions/restarted-lower-behind-a-partition.json"),
    include_str!("regressions/restarted-lower-with-its-hub.json"),
    // Restarting nodes lost the address of a stopped member, which then returned without data or seeds.
    include_str!("regressions/contact-lost-in-a-second-restart.json"),
    include_str!("regressions/contact-lost-after-a-leave.json"),
    // Two repairs, of which the first was rejected, followed a failed rollout and delayed its restore.
    include_str!("regressions/repair-interrupted-a-restore.json"),
    // Two nodes without seeds had lost their data, and the only member that knew both had crashed.
    include_str!("regressions/never-met-after-both-lost-their-data.json"),
    // A node's clock jumped by more than `forget_us`, so it purged a member before its peer did.
    include_str!("regressions/purged-early-after-a-clock-jump.json"),
    // A hub kept its dead link to an outbound-only node that had left.
    include_str!("regressions/dead-link-to-a-site-that-left.json"),
];

#[test]
#[ignore = "second tier"]
fn regression_scenarios_violate_no_property() {
    for text in REGRESSIONS {
        let scenario: Scenario = serde_json::from_str(text).expect("a scenario");
        let checked = check(&scenario).expect("the scenario is valid");
        assert_eq!(checked.violation, None, "{}", scenario.name);
    }
}

fn check_swarm(seeds: std::ops::Range<u64>, generate: fn(u64) -> Scenario) {
    let count = seeds.end - seeds.start;
    let mut settled = 0;
    for seed in seeds {
        let checked = check_until_settled(&generate(seed)).expect("generated scenarios are valid");
        assert_eq!(checked.violation, None, "seed {seed}");
        settled += u64::from(checked.settled);
    }
    assert!(settled * 10 >= count * 9, "only {settled} of {count} runs settled");
}

#[test]
#[ignore = "second tier"]
fn every_property_holds_in_the_swarm() {
    check_swarm(swarm_seeds(60, 300), swarm::infrastructure_scenario);
}

#[test]
#[ignore = "second tier"]
fn every_guarantee_holds_in_the_rollout_swarm() {
    check_swarm(swarm_seeds(100, 2_000), swarm::rollout_scenario);
}

#[test]
#[ignore = "second tier"]
fn no_committed_write_is_lost_when_the_power_fails_everywhere() {
    for seed in swarm_seeds(30, 300) {
        let scenario = swarm::power_scenario(seed);
        let checked = check_until_settled(&scenario).expect("generated scenarios are valid");
        assert_eq!(checked.violation, None, "seed {seed}");
    }
}

#[test]
#[ignore = "second tier"]
fn healing_partition_marks_no_reachable_member_down() {
    for seed in swarm_seeds(2, 8) {
        let checked = check_until_settled(&swarm::cut_scenario(seed)).expect("generated scenarios are valid");
        assert_eq!(checked.violation, None, "seed {seed}");
    }
}

#[test]
#[ignore = "second tier"]
fn every_property_holds_with_thousands_of_keys() {
    // These are the lowest seeds whose scenarios each take well under a second in an optimised build.
    for seed in cases(2, [3, 6, 7, 16, 18, 19]) {
        let checked =
            check_until_settled(&swarm::large_scenario(seed)).expect("generated scenarios are valid");
        assert_eq!(checked.violation, None, "seed {seed}");
        assert!(checked.settled, "seed {seed}: {checked:?}");
        assert!(checked.writes > 500, "seed {seed}: {checked:?}");
    }
}

#[test]
#[ignore = "second tier"]
fn every_property_holds_with_growing_batches() {
    for seed in cases(1, [7, 3, 6, 16, 18, 19]) {
        let mut scenario = swarm::large_scenario(seed);
        // Only a batch of at least 4 KiB gets the receipt that lets the next one grow.
        scenario.limits.page_bytes = 5_000;
        scenario.acts.insert(0, Timed { at_us: Duration::ZERO, act: Act::GrowingBatches });
        let checked = check_until_settled(&scenario).expect("generated scenarios are valid");
        assert_eq!(checked.violation, None, "seed {seed}");
        assert!(checked.settled, "seed {seed}: {checked:?}");
    }
}

#[test]
#[ignore = "second tier"]
fn generated_scenarios_are_valid_deterministic_and_serializable() {
    for seed in 0..300 {
        let scenario = swarm::scenario(seed);
        scenario.check().expect("generated scenarios are valid");
        assert_eq!(swarm::scenario(seed), scenario);
        let text = serde_json::to_string(&scenario).expect("scenarios are serializable");
        let again: Scenario = serde_json::from_str(&text).expect("scenarios are deserializable");
        assert_eq!(again, scenario, "seed {seed}");
    }
}

#[test]
#[ignore = "second tier"]
fn checkers_do_not_affect_the_run() {
    for seed in cases(1, [3, 7, 8, 20, 33]) {
        let scenario = swarm::scenario(seed);
        let mut sim: Sim = start(scenario.clone());
        sim.run_to_end();
        let checked = check(&scenario).expect("the scenario is valid");
        assert_eq!(checked.violation, None, "seed {seed}");
        assert!(checked.settled, "seed {seed}: {checked:?}");
        assert!(checked.writes > 0, "seed {seed}: {checked:?}");
        // `check` does not count a rejected action as an event, whereas a plain simulation does. Add the
        // rejected actions before comparing the counts.
        let refused = sim.acts_refused().len() as u64;
        assert_eq!(checked.events + refused, sim.totals().events, "seed {seed}");
        assert_eq!(checked.messages, sim.totals().messages, "seed {seed}");
    }
}

#[test]
#[ignore = "second tier"]
fn checked_run_has_the_trace_of_a_plain_run() {
    for seed in swarm_seeds(8, 200) {
        let mut scenario =
            if seed % 4 == 0 { swarm::rollout_scenario(seed) } else { swarm::infrastructure_scenario(seed) };
        scenario.until_us = scenario.until_us.min(ms(20_000));
        let mut plain = Sim::new(scenario.clone()).expect("the scenario is valid");
        plain.keep_trace(u32::MAX);
        plain.run_to_end();
        let mut records = Vec::new();
        let run = check_and_trace(&scenario, &mut |record| records.push(record.clone()))
            .expect("the scenario is valid");
        assert_eq!(run.sim.trace_hash(), plain.trace_hash(), "seed {seed}");
        assert!(records == plain.take_trace(), "seed {seed}");
    }
}
