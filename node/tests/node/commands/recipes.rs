use super::fixture::{Fixture, recipe};
use super::until;

#[test]
fn feature_flags_recipe_renders_changes() {
    let [everywhere, anywhere] = recipe("Feature flags");
    let here = Fixture::new("flags-1", "");
    let there = here.peer("flags-2", "");
    let _render = here.spawn(everywhere);
    here.holds("flags.json", "{}\n");
    there.run(anywhere);
    here.holds("flags.json", "{\"checkout\":true}\n");
}

#[test]
fn leader_recipe_fails_over() {
    let [job, watch] = recipe("A leader");
    let first = Fixture::new("leader-1", "");
    let mut nodes = [(first.peer("leader-2", ""), "leader-2\n"), (first, "leader-1\n")];
    until("one leader", || {
        nodes.sort_by_cached_key(|(fixture, _)| fixture.run(job));
        (nodes.each_ref().map(|(fixture, _)| fixture.run(job)) == ["", "writing the report\n"]).then_some(())
    });
    let [(follower, next), (leader, name)] = nodes;
    let _watch = follower.spawn(watch);
    follower.wait_for_text("out", name);
    drop(leader);
    follower.wait_for_text("out", &format!("{name}{next}"));
    assert_eq!(follower.run(job), "writing the report\n");
}

#[test]
fn presence_recipe_reports_arrival_and_departure() {
    let [client, watch] = recipe("Presence");
    let here = Fixture::new("presence_recipe_reports_arrival_and_departure-1", "");
    let there = here.peer("presence_recipe_reports_arrival_and_departure-2", "");
    let _both = (here.spawn(watch), there.spawn(client));
    here.wait_for_text("out", "online/ann is here\n");
    drop(there);
    here.wait_for_text("out", "online/ann is here\nonline/ann is gone\n");
}
