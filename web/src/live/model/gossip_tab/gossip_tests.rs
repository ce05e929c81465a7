//! Tests the scenes of the stage, against the simulated nodes of the demo where five nodes suffice.

use super::failure::describe_failure;
use super::gossip_focus::{focus, shows_routes};
use super::race::Race;
use super::scenes::{Subject, gossip_scene};
use crate::draw::shapes::Color;
use crate::draw::stage::{Look, Moment, Scene};
use crate::live::fixtures::{change, id, member, own, snapshot, status};
use crate::live::model::demo_tests::Dashboard;
use crate::live::model::link::{Link, Tab};
use crate::live::model::nodes_tab::members;
use crate::live::model::sources::gossip::{Focus, QUERIED_MAX};
use crate::live::model::sources::queries::{Demand, Outgoing};
use crate::live::model::state::View;
use rumormill_api::ArrivalView;
use rumormill_api::demo::gossip::Topic;
use rumormill_api::exact::{Command, Reply, Request, ServerMessage};
use rumormill_core::store::ChangeCause;
use rumormill_core::{LimiterConfig, Status, Strategy, Tuning};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// A dashboard whose Gossip tab is open.
pub(super) struct Visitor {
    pub dashboard: Dashboard,
    subject: Subject<'static>,
}

impl Visitor {
    pub(super) fn new(subject: Subject<'static>) -> Self {
        let mut visitor = Self { dashboard: Dashboard::start(0), subject };
        visitor.open(subject);
        visitor
    }

    fn open(&mut self, subject: Subject<'static>) {
        let (key, shows_routes) = match subject {
            Subject::Topic(topic) => (topic.key(), shows_routes(Some(topic))),
            Subject::Key(key) => (Some(key), true),
            Subject::LatestWrite => (None, true),
            Subject::OwnState => (None, false),
        };
        self.subject = subject;
        self.dashboard.demand.gossip = Some(Focus { key, member: None, shows_routes, takes_samples: true });
        self.dashboard.wait(2);
    }

    pub(super) fn scene(&self) -> Scene {
        scene_of(&self.dashboard.view, self.subject, self.dashboard.now_ms, false)
    }

    /// Requests an action, and returns five scenes for each of the following seconds.
    fn watch(&mut self, action: &str, seconds: u64) -> Vec<Scene> {
        self.dashboard.perform(action);
        let next_scene = |_| {
            self.dashboard.tick();
            self.scene()
        };
        (0..seconds * 5).map(next_scene).collect()
    }

    pub(super) fn configure(&mut self, name: &str, changes: Value) {
        let dashboard = &mut self.dashboard;
        for request in
            dashboard.view.queries.configure(vec![id(name)], changes.as_object().unwrap(), dashboard.now_ms)
        {
            dashboard.send(&request);
        }
        dashboard.wait(1);
    }

    fn set(&mut self, key: &str, value: Value) {
        let command = Command::Set { key: key.into(), value: value.into() };
        self.dashboard.send(&Outgoing::Command(Request::new(1, command)));
    }

    /// Returns the failure that one of the topics shows.
    fn failure(&self) -> Option<String> {
        Topic::ALL.into_iter().find_map(|topic| self.failure_under(topic))
    }

    fn failure_under(&self, topic: Topic) -> Option<String> {
        describe_failure(self.dashboard.view.queries.gossip.demo.as_ref()?, topic)
    }

    fn settings(&self) -> Vec<(Strategy, LimiterConfig)> {
        let readings = self.dashboard.view.queries.gossip.readings.values().flatten();
        readings.map(|reading| (reading.sample.strategy, reading.sample.limiter)).collect()
    }
}

pub(super) fn scene_of(view: &View, subject: Subject<'_>, now_ms: u64, is_still: bool) -> Scene {
    let rows = members::rows(view, now_ms);
    gossip_scene(view, &rows, subject, Moment { now_ms: now_ms as f64, is_still })
}

fn labels(scene: &Scene) -> Vec<&str> {
    scene.nodes.iter().map(|node| node.label.as_str()).collect()
}

fn looks(scene: &Scene) -> Vec<Look> {
    scene.nodes.iter().map(|node| node.look).collect()
}

/// Asserts that the headlines contain these texts in this order, and that the last headline contains the last text.
fn assert_story(scenes: &[Scene], expected: &[&str]) {
    let mut texts: Vec<String> =
        scenes.iter().map(|scene| format!("{}. {}", scene.headline, scene.detail)).collect();
    texts.dedup();
    let mut remaining = texts.iter();
    for part in expected {
        assert!(remaining.any(|text| text.contains(part)), "{part} is missing from {texts:#?}");
    }
    assert!(texts.last().unwrap().contains(expected.last().unwrap()), "{texts:#?}");
}

const BLUE: Look = Look::Filled(Color::Fresh);

#[test]
fn fast_write_is_replayed_hop_by_hop_in_labelled_slow_motion() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Spread));
    let scenes = visitor.watch("write?strategy=tree&node=n2", 8);
    assert_story(&scenes, &["1 of 5", "All 5 nodes in"]);
    assert!(scenes.iter().any(|scene| scene.note.starts_with("Slow motion")));
    for scene in &scenes {
        for trail in &scene.trails {
            assert_eq!(scene.nodes[trail.from].look, BLUE, "a node sends only after it has received");
            assert_eq!(scene.nodes[trail.to].look == BLUE, trail.progress == 1.0);
        }
    }
    let last = scenes.last().unwrap();
    assert_eq!(last.trails.len(), 4);
    for trail in &last.trails {
        let mut dots = scenes.iter().flat_map(|scene| &scene.dots);
        assert!(
            dots.any(|dot| dot.color.is_some() && (dot.from, dot.to) == (trail.from, trail.to)),
            "{trail:?}"
        );
    }
    assert!(last.detail.starts_with("Binary tree"), "{}", last.detail);
    assert!(last.detail.ends_with("from n2"), "{}", last.detail);
}

#[test]
fn routine_gossip_of_all_nodes_moves_unless_motion_is_reduced() {
    let mut visitor = Visitor::new(Subject::LatestWrite);
    let scenes = visitor.watch("heal", 6);
    let routine = scenes.iter().flat_map(|scene| &scene.dots).filter(|dot| dot.color.is_none());
    assert_eq!(routine.map(|dot| dot.from).collect::<BTreeSet<_>>().len(), 5);

    visitor.watch("write?strategy=hybrid", 2);
    let still = scene_of(&visitor.dashboard.view, visitor.subject, visitor.dashboard.now_ms, true);
    assert!(visitor.scene().is_playing);
    assert_eq!(still.dots, []);
    assert_eq!(looks(&still), [BLUE; 5]);
}

#[test]
fn race_has_a_fixed_lane_for_each_strategy_and_no_child_before_its_parent() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Spread));
    visitor.watch("race", 12);
    let race = Race::new(&visitor.dashboard.view.queries.gossip);
    assert!(race.headline.starts_with("Random gossip took"), "{race:#?}");
    let ends = race.lanes.iter().map(|lane| lane.marks.iter().map(|mark| mark.x).fold(0.0, f64::max));
    let [random, tree, _] = ends.collect::<Vec<_>>()[..] else { panic!("{race:#?}") };
    assert!(tree < random);
    for lane in &race.lanes {
        assert_eq!(lane.marks.len(), 5);
        for mark in &lane.marks[1..] {
            assert!(lane.marks[mark.parent.unwrap()].x <= mark.x);
        }
    }
}

#[test]
fn race_is_not_ranked_within_the_error_of_the_clocks() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Spread));
    visitor.watch("race", 12);
    let state = &mut visitor.dashboard.view.queries.gossip;
    for arrival in state.race[0].propagation.responses.values_mut().flatten().flatten() {
        arrival.error_us = 10_000_000;
    }
    assert!(
        Race::new(state).headline.starts_with("Random gossip took"),
        "the default is not in the headline"
    );
    for arrival in state.race[1].propagation.responses.values_mut().flatten().flatten() {
        arrival.error_us = 10_000_000;
    }
    assert_eq!(Race::new(state).headline, "Too close to rank");
}

#[test]
fn burst_waits_for_tokens_and_arrives() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Bucket));
    // The second run starts from the result of the first.
    for _ in 0..2 {
        let scenes = visitor.watch("burst", 14);
        assert_story(
            &scenes,
            &["n1 is out of tokens", "Write 9 reached all 5 nodes. Waiting writes were combined"],
        );
        assert!(scenes.iter().any(|scene| scene.nodes[0].waiting_count > 1));
    }
    visitor.open(Subject::Topic(Topic::Counter));
    assert!(visitor.scene().nodes.iter().all(|node| node.tokens.is_none()));
}

#[test]
fn result_of_an_earlier_burst_does_not_count_beyond_a_split() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Bucket));
    visitor.watch("burst", 14);
    visitor.watch("split", 2);
    let scenes = visitor.watch("burst", 14);
    assert_story(&scenes, &["3 of 5. nodes have write 9, which cannot cross the split"]);
    for scene in &scenes[5..] {
        assert!(!scene.headline.contains("reached"), "{}", scene.headline);
        assert_eq!(looks(scene)[3..], [Look::Hollow; 2], "{}", scene.headline);
    }
}

#[test]
fn counter_reports_the_increments_that_a_crash_has_lost() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Counter));
    for (action, seconds) in [("split", 2), ("count", 12), ("stop?node=n4", 0), ("stop?node=n5", 1)] {
        visitor.watch(action, seconds);
    }
    assert_story(&visitor.watch("reset", 12), &["The sum is 3 on all 5 nodes. 2 increments are missing"]);
    assert_eq!(visitor.scene().legend[0].text, "has the remaining increments");
}

#[test]
fn counter_shows_partial_sums_and_both_sides_of_a_split() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Counter));
    let scenes = visitor.watch("count", 12);
    assert_story(
        &scenes,
        &["Each node counts for itself", "Sums from", "The sum is 5 on all 5 nodes. After 5 increments"],
    );
    assert!(scenes.iter().any(|scene| labels(scene).iter().any(|label| ["2", "3", "4"].contains(label))));

    visitor.watch("split", 40);
    let scenes = visitor.watch("count", 15);
    assert_story(&scenes, &["The sums differ. 3 nodes have 8 and 2 have 7"]);
    assert_eq!(visitor.scene().split_before, Some(3));
    assert_story(&visitor.watch("heal", 8), &["The sum is 10 on all 5 nodes"]);
}

#[test]
fn first_value_is_visible_before_the_last_one_wins() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Config));
    for _ in 0..2 {
        let scenes = visitor.watch("compete", 14);
        assert_story(
            &scenes,
            &["A spreads", "Two values. 3 nodes have A and 2 have B", "B wins on all 5 nodes"],
        );
        for scene in scenes.iter().filter(|scene| scene.split_before.is_some()) {
            assert!(
                scene.dots.iter().all(|dot| (dot.from < 3) == (dot.to < 3)),
                "no message crosses the split"
            );
        }
    }
}

#[test]
fn peers_suspect_a_crashed_node_before_they_mark_it_as_down() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Health));
    let scenes = visitor.watch("crash-one", 15);
    assert_story(&scenes, &["suspect n2", "All 4 peers know that n2 is down"]);
    assert_eq!(visitor.scene().nodes[1].look, Look::Down);
    assert_story(&visitor.watch("restart?node=n2", 4), &["All 5 nodes are running"]);
}

#[test]
fn demo_restores_the_settings_without_a_dashboard_and_after_an_interruption() {
    let mut visitor = Visitor::new(Subject::LatestWrite);
    visitor.configure("n3", json!({ "strategy": "plumtree" }));
    let before = visitor.settings();
    assert_eq!(before[2].0, Strategy::Plumtree);
    for actions in [&["race"][..], &["burst"], &["count"], &["compete"], &["burst", "compete", "write"]] {
        visitor.dashboard.demand.gossip = None;
        for action in actions {
            visitor.dashboard.perform(action);
            visitor.dashboard.wait(2);
        }
        visitor.dashboard.wait(20);
        visitor.open(Subject::LatestWrite);
        assert_eq!(visitor.settings(), before, "{actions:?}");
        assert_eq!(visitor.scene().split_before, None, "{actions:?}");
    }
}

#[test]
fn settings_that_a_user_changes_during_an_experiment_stay() {
    for action in ["compete", "count", "race", "burst"] {
        let mut visitor = Visitor::new(Subject::LatestWrite);
        let tuning =
            |visitor: &Visitor| visitor.dashboard.server.read_engine(1, |engine| engine.config().tuning);
        let before = tuning(&visitor).unwrap();
        visitor.dashboard.perform(action);
        visitor.configure("n2", json!({ "fanout": 3, "arity": 4 }));
        visitor.dashboard.wait(20);
        assert_eq!(tuning(&visitor), Some(Tuning { fanout: 3, arity: 4, ..before }), "{action}");
    }
}

#[test]
fn experiment_reports_a_timeout_a_crashed_writer_and_an_interruption() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Config));
    visitor.watch("compete", 1);
    visitor.watch("stop?node=n4", 3);
    let restored = "The nodes have their own settings again.";
    assert_eq!(
        visitor.failure(),
        Some(format!("“Write A, then B” ended early: n4 is not running. {restored}"))
    );

    visitor.watch("reset", 5);
    assert_eq!(visitor.failure(), None);
    visitor.watch("burst", 1);
    visitor.watch("count", 1);
    assert_eq!(visitor.failure().as_deref(), Some("“Write nine times at once” was interrupted."));
    assert_eq!(visitor.failure_under(Topic::Counter), None);
    visitor.watch("burst", 1);
    assert_eq!(visitor.failure_under(Topic::Bucket), None);

    visitor.dashboard.wait(10);
    for node in ["n1", "n2", "n3", "n4", "n5"] {
        visitor.configure(node, json!({ "fanout": 0, "interval_us": 3_600_000_000_u64 }));
    }
    visitor.dashboard.wait(2);
    visitor.open(Subject::Topic(Topic::Spread));
    assert_story(&visitor.watch("write?strategy=random", 45), &["1 of 5 nodes", "s. Mixed strategies"]);
    assert_eq!(
        visitor.failure(),
        Some(format!("“Write” gave up waiting for some nodes after 30 s. {restored}"))
    );
}

#[test]
fn route_that_another_strategy_has_finished_is_mixed() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Spread));
    visitor.watch("split", 1);
    assert_story(&visitor.watch("write?strategy=tree", 6), &["Binary tree"]);
    visitor.dashboard.wait(30);
    assert_story(&visitor.watch("heal", 12), &["s. Mixed strategies"]);
}

#[test]
fn double_clicks_count_twice_and_crash_one_node() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Counter));
    visitor.dashboard.perform("count");
    assert_story(&visitor.watch("count", 15), &["The sum is 10 on all 5 nodes. After 5 more increments"]);

    visitor.dashboard.perform("crash-one");
    visitor.watch("crash-one", 2);
    assert_eq!(visitor.dashboard.view.queries.gossip.demo.as_ref().unwrap().stopped, [id("n2")]);
}

#[test]
fn node_that_has_left_can_be_restarted() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Spread));
    visitor.dashboard.try_request("POST", "members/n3/leave").unwrap();
    visitor.dashboard.wait(2);
    assert!(visitor.dashboard.view.queries.gossip.is_stopped(&id("n3")));
}

#[test]
fn node_beyond_a_split_is_not_called_down() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Health));
    assert_story(&visitor.watch("split", 40), &["as down, although it is running beyond the split"]);
}

#[test]
fn small_bucket_does_not_slow_down_a_later_experiment() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Spread));
    visitor.configure(
        "n1",
        json!({ "limiter": LimiterConfig::Bucket { capacity: 1, refill_per_s: 1, reserve: 0 } }),
    );
    visitor.watch("write?strategy=tree", 4);
    let route = visitor.dashboard.view.queries.gossip.latest.as_ref().unwrap();
    assert_eq!(route.stops.len(), 5);
    assert!(route.duration_us().unwrap() < 50_000);
}

#[test]
fn write_beyond_a_split_is_shown_and_crosses_when_it_heals() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Spread));
    visitor.watch("split", 1);
    assert_story(&visitor.watch("write?node=n4&strategy=hybrid", 8), &["2 of 5 nodes in"]);
    assert_story(&visitor.watch("heal", 10), &["All 5 nodes in"]);
}

#[test]
fn split_is_not_blamed_on_tokens_or_on_a_strategy() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Bucket));
    visitor.watch("split", 1);
    assert_story(&visitor.watch("burst", 14), &["3 of 5. nodes have write 9, which cannot cross the split"]);
    visitor.open(Subject::Topic(Topic::Spread));
    for action in ["race", "heal"] {
        visitor.watch(action, 30);
        let race = Race::new(&visitor.dashboard.view.queries.gossip);
        assert_eq!(race.headline, "No result: a write missed some nodes", "after {action}");
    }
}

#[test]
fn deleted_key_is_not_labelled_as_a_write() {
    let mut visitor = Visitor::new(Subject::LatestWrite);
    visitor.set("k", json!(1));
    visitor.dashboard.wait(6);
    assert_eq!(visitor.scene().legend[0].text, "write to k");
    visitor.dashboard.send(&Outgoing::Command(Request::new(2, Command::Delete { key: "k".into() })));
    visitor.dashboard.wait(6);
    assert_eq!(visitor.scene().legend[0].text, "deleted or expired: k");
}

#[test]
fn restarted_node_is_marked_and_does_not_change_the_time() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Spread));
    visitor.watch("stop?node=n3", 5);
    let before = visitor.watch("write?strategy=hybrid", 6).pop().unwrap();
    assert!(before.detail.ends_with("1 down"), "{}", before.detail);
    let after = visitor.watch("restart?node=n3", 6).pop().unwrap();
    assert_eq!(after.nodes[2].remark, "joined later");
    assert!(before.headline.starts_with("4 nodes in"), "{}", before.headline);
    assert_eq!(after.headline, before.headline);
}

#[test]
fn node_that_joins_a_lone_writer_counts_as_having_the_write() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Spread));
    for node in 2..=5 {
        visitor.watch(&format!("stop?node=n{node}"), 1);
    }
    visitor.watch("write?strategy=hybrid", 6);
    assert_story(&visitor.watch("restart?node=n3", 8), &["2 of 2 nodes have the write"]);
}

#[test]
fn strategy_is_not_guessed() {
    let mut visitor = Visitor::new(Subject::Topic(Topic::Health));
    let title =
        |visitor: &Visitor| visitor.dashboard.view.queries.gossip.latest.as_ref().unwrap().strategy_title();
    visitor.set("k", json!(1));
    visitor.dashboard.wait(5);
    visitor.open(Subject::Key("k"));
    assert_eq!(title(&visitor), None);
    visitor.configure("n2", json!({ "strategy": "random" }));
    visitor.dashboard.wait(4);
    visitor.set("k", json!(2));
    visitor.dashboard.wait(3);
    assert_eq!(title(&visitor), Some("Mixed strategies"));
}

#[test]
fn only_a_throttled_node_shows_tokens_outside_their_topic() {
    let mut visitor = Visitor::new(Subject::Key("k"));
    visitor.configure(
        "n1",
        json!({ "limiter": LimiterConfig::Bucket { capacity: 1, refill_per_s: 1, reserve: 0 } }),
    );
    visitor.set("k", json!(1));
    visitor.dashboard.wait(2);
    let has_tokens = |scene: &Scene| scene.nodes.iter().map(|node| node.tokens.is_some()).collect::<Vec<_>>();
    assert_eq!(has_tokens(&visitor.scene()), [true, false, false, false, false]);
    assert_eq!(has_tokens(visitor.watch("reset", 2).last().unwrap()), [false; 5]);
}

#[test]
fn flood_is_sampled_less_often_and_labelled() {
    let mut visitor = Visitor::new(Subject::LatestWrite);
    for number in 0..200 {
        visitor.set(&format!("k{number}"), json!(number));
    }
    visitor.dashboard.wait(1);
    assert!(visitor.scene().note.contains("sample"), "{}", visitor.scene().note);
    assert_eq!(visitor.dashboard.view.queries.gossip.interval_ms(visitor.dashboard.now_ms), 2_000);
    visitor.dashboard.wait(12);
    assert_eq!(visitor.scene().note, "");
}

#[test]
fn secret_is_not_drawn_and_a_lost_connection_leaves_nodes_unknown() {
    let mut visitor = Visitor::new(Subject::Key("db/password"));
    visitor.set("db/password", json!("abc"));
    visitor.dashboard.wait(6);
    assert_eq!(looks(&visitor.scene()), [BLUE; 5]);
    assert!(!format!("{:?}", visitor.scene()).contains("abc"));
    visitor.dashboard.view.interrupt();
    assert_eq!(looks(&visitor.scene()), [Look::Unknown; 5]);
}

/// Returns the view of `n00` in a cluster in which the last node has written a key.
fn cluster(node_count: usize) -> View {
    let others = (1..node_count).map(|index| member(&format!("n{index:02}"), Status::Alive));
    let mut view = View::default();
    view.apply(snapshot(1, status("n00", 1), others.chain([own("n00")]).collect()), 0);
    view.events.add_facts(&[change(1, "k", ChangeCause::Write, &format!("n{:02}", node_count - 1), 1)]);
    view
}

fn refuse(view: &mut View, id: u64) {
    view.apply(ServerMessage::Answer { id, reply: Reply::Refused("busy".into()) }, 0);
}

/// Returns the requests of the stage in twenty seconds, all of which are refused.
fn requests_for(view: &mut View, link: &Link) -> Vec<Outgoing> {
    let mut requests = Vec::new();
    for now_ms in (0..20_000).step_by(100) {
        let demand = Demand { gossip: focus(link, view), ..Demand::default() };
        for request in view.due_queries(demand, now_ms) {
            let id = match &request {
                Outgoing::Sample(request) => request.id,
                Outgoing::Arrival(request) => request.id,
                Outgoing::Command(request) => request.id,
            };
            refuse(view, id);
            requests.push(request);
        }
    }
    requests
}

#[test]
fn large_cluster_is_queried_in_part_and_never_changed_or_guessed() {
    let mut view = cluster(100);
    let link = Link { tab: Tab::Gossip, member: Some(id("n70")), ..Link::default() };
    let mut queried = BTreeSet::new();
    for request in requests_for(&mut view, &link) {
        queried.insert(match request {
            Outgoing::Sample(request) => request.member,
            Outgoing::Arrival(request) => request.at,
            Outgoing::Command(Request { command: Command::Query { at, .. }, .. }) => at,
            Outgoing::Command(request) => panic!("{request:?}"),
        });
    }
    assert_eq!(queried.len(), QUERIED_MAX + 1);
    assert!(["n00", "n70", "n99"].iter().all(|name| queried.contains(&id(name))));
    let scene = scene_of(&view, Subject::LatestWrite, 20_000, false);
    assert_eq!(scene.nodes[50].description, "not queried");
    assert_eq!(looks(&scene).iter().filter(|look| **look == Look::Unknown).count(), 99);
}

#[test]
fn only_the_gossip_tab_makes_members_trace() {
    let cursors = |tab| {
        let requests = requests_for(&mut cluster(3), &Link { tab, ..Link::default() });
        assert!(requests.iter().any(|request| matches!(request, Outgoing::Arrival(_))));
        let to_cursor = |request| {
            if let Outgoing::Sample(sample) = request { Some(sample.after.is_some()) } else { None }
        };
        requests.into_iter().filter_map(to_cursor).collect::<BTreeSet<bool>>()
    };
    assert_eq!(cursors(Tab::Gossip), [true].into());
    assert_eq!(cursors(Tab::Overview), [].into());
}

#[test]
fn refused_key_is_left_out_of_later_samples() {
    let mut view = cluster(3);
    let requests =
        requests_for(&mut view, &Link { tab: Tab::Gossip, key: Some("other".into()), ..Link::default() });
    let to_key = |request| if let Outgoing::Sample(sample) = request { Some(sample.key) } else { None };
    let mut keys: Vec<Option<String>> = requests.into_iter().filter_map(to_key).collect();
    keys.dedup();
    assert_eq!(keys, [Some("other".to_owned()), None]);
    assert_eq!(scene_of(&view, Subject::Key("other"), 20_000, false).headline, "The key cannot be read");
}

#[test]
fn route_through_unknown_or_contradictory_members_has_only_a_lower_bound() {
    let mut view = cluster(100);
    let demand =
        Demand { gossip: Some(Focus { shows_routes: true, ..Focus::default() }), ..Demand::default() };
    view.due_queries(demand, 0);
    let route = view.queries.gossip.latest.as_mut().unwrap();
    for (node, sender) in [("n00", "n01"), ("n01", "n88"), ("n02", "n03"), ("n03", "n02")] {
        let arrival = ArrivalView { at_us: Some(5), from: Some(id(sender)), ahead_us: Some(0), within_us: 1 };
        route.propagation.record(id(node), Ok(arrival));
    }
    view.due_queries(demand, 60_000);
    let scene = scene_of(&view, Subject::LatestWrite, 90_000, false);
    assert_eq!(scene.headline, "5 of 5 checked nodes have the write");
    assert_eq!(scene.detail, "At least 3 hops from n99, 95 unknown");
}

#[test]
fn settings_reach_more_members_than_the_node_serves_concurrently() {
    let mut view = cluster(100);
    let members = view.members.keys().cloned().collect();
    let mut requests = view.queries.configure(members, json!({ "fanout": 2 }).as_object().unwrap(), 0);
    while !requests.is_empty() {
        assert!(requests.len() <= 64, "the node rejects further queries");
        for request in requests {
            let Outgoing::Command(request) = request else { panic!("{request:?}") };
            refuse(&mut view, request.id);
        }
        requests = view.due_queries(Demand::default(), 0);
    }
    assert_eq!(view.queries.config_results.values().flatten().count(), 100);
}
