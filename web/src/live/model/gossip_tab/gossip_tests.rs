//! Tests the model of the Gossip tab, against the simulated nodes of the demo where five nodes suffice.

use super::sampled_nodes::{Condition, SampledNode};
use crate::draw::nodes::WriteState;
use crate::live::fixtures::{change, id, member, own, snapshot, status};
use crate::live::model::demo_tests::Dashboard;
use crate::live::model::nodes_tab::members;
use crate::live::model::sources::gossip::{Focus, QUERIED_MAX};
use crate::live::model::sources::queries::{Demand, Outgoing};
use crate::live::model::state::View;
use rumormill_api::ArrivalView;
use rumormill_api::demo::gossip::{CONFIG_KEY, COUNTER_KEY};
use rumormill_api::exact::{Command, Reply, Request, ServerMessage};
use rumormill_core::store::ChangeCause;
use rumormill_core::{LimiterConfig, Status, Strategy};
use serde_json::{Value, json};
use std::collections::BTreeSet;

const ALL: [&str; 5] = ["n1", "n2", "n3", "n4", "n5"];

impl Dashboard {
    fn showing(key: &'static str) -> Self {
        let mut dashboard = Self::start(0);
        dashboard.show(key);
        dashboard
    }

    fn show(&mut self, key: &'static str) {
        self.demand.gossip = Some(Focus { key: Some(key), member: None, shows_routes: true });
        self.wait(2);
    }

    fn configure(&mut self, names: &[&str], changes: Value) {
        let members = names.iter().map(|name| id(name)).collect();
        for request in self.view.queries.configure(members, changes.as_object().unwrap(), self.now_ms) {
            self.send(&request);
        }
        self.wait(1);
    }

    fn set(&mut self, key: &str, value: Value) {
        self.send(&Outgoing::Command(Request {
            id: 1,
            command: Command::Set { key: key.into(), value: value.into() },
        }));
    }

    fn drawn<T>(&self, field: impl Fn(SampledNode) -> T) -> Vec<T> {
        let rows = members::rows(&self.view, self.now_ms);
        rows.iter().map(|row| field(SampledNode::new(row, &self.view.queries.gossip, self.now_ms))).collect()
    }
}

#[test]
fn each_write_keeps_the_strategy_with_which_it_spread() {
    let mut dashboard = Dashboard::showing("k");
    for strategy in ["tree", "random"] {
        dashboard.configure(&ALL, json!({ "strategy": strategy }));
        dashboard.set("k", json!(strategy));
        dashboard.wait(10);
    }
    dashboard.perform("reset");
    dashboard.wait(2);
    let state = &dashboard.view.queries.gossip;
    assert_eq!(state.common_strategy(), Some(Strategy::Hybrid));
    let [tree, random] = [&state.previous, &state.latest].map(|measurement| measurement.as_ref().unwrap());
    assert_eq!([tree.strategy_title(), random.strategy_title()], ["Tree", "Random gossip"]);
    assert_eq!([tree.stops().len(), random.stops().len()], [5, 5]);
    assert!(tree.duration_us() < random.duration_us());
}

#[test]
fn strategy_is_not_guessed() {
    let mut dashboard = Dashboard::start(0);
    let title =
        |dashboard: &Dashboard| dashboard.view.queries.gossip.latest.as_ref().unwrap().strategy_title();
    dashboard.set("k", json!(1));
    dashboard.wait(5);
    dashboard.show("k");
    assert_eq!(title(&dashboard), "Strategy unknown");
    dashboard.configure(&["n2"], json!({ "strategy": "random" }));
    dashboard.set("k", json!(2));
    dashboard.wait(3);
    assert_eq!(title(&dashboard), "Mixed strategies");
}

#[test]
fn sides_of_a_split_show_their_own_values_until_the_reset() {
    let mut dashboard = Dashboard::showing(COUNTER_KEY);
    for action in ["split", "count", "compete"] {
        dashboard.perform(action);
    }
    dashboard.wait(40);
    assert_eq!(dashboard.drawn(|node| node.label), ["3", "3", "3", "2", "2"]);
    assert_eq!(dashboard.drawn(|node| node.write), [WriteState::Lacks; 5]);
    assert_eq!(dashboard.drawn(|node| node.condition)[3..], [Condition::CutOff; 2]);
    dashboard.show(CONFIG_KEY);
    assert_eq!(dashboard.drawn(|node| node.label), ["A1", "A1", "A1", "B1", "B1"]);
    assert_eq!(dashboard.drawn(|node| node.write == WriteState::Has), [false, false, false, true, true]);
    dashboard.perform("reset");
    dashboard.wait(5);
    assert_eq!(dashboard.drawn(|node| node.label), ["B1"; 5]);
    dashboard.show(COUNTER_KEY);
    assert_eq!(dashboard.drawn(|node| node.label), ["5"; 5]);
    assert_eq!(dashboard.drawn(|node| node.write), [WriteState::Has; 5]);
}

#[test]
fn only_the_node_with_an_empty_bucket_is_throttled() {
    let mut dashboard = Dashboard::showing("k");
    dashboard.configure(
        &["n1"],
        json!({ "limiter": LimiterConfig::Bucket { capacity: 1, refill_per_s: 1, reserve: 0 } }),
    );
    dashboard.set("k", json!(1));
    dashboard.wait(2);
    assert_eq!(
        dashboard.drawn(|node| node.condition == Condition::Throttled),
        [true, false, false, false, false]
    );
    dashboard.perform("reset");
    dashboard.wait(10);
    assert_eq!(dashboard.drawn(|node| node.condition), [Condition::Running; 5]);
}

#[test]
fn crashed_node_is_down_in_the_view_of_each_peer() {
    let mut dashboard = Dashboard::showing("k");
    dashboard.perform("crash-one");
    dashboard.wait(30);
    let mut nodes = dashboard.drawn(|node| node);
    let crashed = nodes.remove(1);
    assert_eq!(crashed.condition, Condition::Down);
    assert_eq!(crashed.write, WriteState::Unknown);
    assert!(nodes.iter().all(|node| node.opinion == Some((id("n2"), Status::Down))), "{nodes:?}");
}

#[test]
fn secret_is_not_drawn_and_a_lost_connection_leaves_nodes_unknown() {
    let mut dashboard = Dashboard::showing("db/password");
    dashboard.set("db/password", json!("abc"));
    dashboard.wait(2);
    assert_eq!(dashboard.drawn(|node| node.write), [WriteState::Has; 5]);
    assert_eq!(dashboard.drawn(|node| node.label), [""; 5]);
    dashboard.view.interrupt();
    assert_eq!(dashboard.drawn(|node| node.condition), [Condition::Unknown; 5]);
}

/// Returns the view of `n50` in a cluster of 100 nodes, in which `n70` has written a key.
fn hundred_nodes() -> View {
    let others =
        (0..100).filter(|index| *index != 50).map(|index| member(&format!("n{index:02}"), Status::Alive));
    let mut view = View::default();
    view.apply(snapshot(1, status("n50", 1), others.chain([own("n50")]).collect()), 0);
    view.events.add_facts(&[change(1, "k", ChangeCause::Write, "n70", 1)]);
    view
}

fn refuse(view: &mut View, id: u64) {
    view.apply(ServerMessage::Answer { id, reply: Reply::Refused("busy".into()) }, 0);
}

#[test]
fn large_cluster_is_queried_in_part_and_never_changed() {
    let mut view = hundred_nodes();
    let selected = id("n99");
    let demand = Demand {
        gossip: Some(Focus { key: None, member: Some(&selected), shows_routes: true }),
        ..Demand::default()
    };
    let mut queried = BTreeSet::new();
    for now_ms in (0..20_000).step_by(100) {
        for request in view.due_queries(demand, now_ms) {
            let (id, member) = match request {
                Outgoing::Sample(request) => (request.id, request.member),
                Outgoing::Arrival(request) => (request.id, request.at),
                Outgoing::Command(Request { id, command: Command::Query { at, .. } }) => (id, at),
                Outgoing::Command(request) => panic!("{request:?}"),
            };
            queried.insert(member);
            refuse(&mut view, id);
        }
    }
    assert_eq!(queried.len(), QUERIED_MAX + 1);
    assert!(["n50", "n70", "n99"].iter().all(|name| queried.contains(&id(name))));
}

#[test]
fn route_through_unknown_or_contradictory_members_has_only_a_lower_bound() {
    let mut view = hundred_nodes();
    view.due_queries(
        Demand { gossip: Some(Focus { shows_routes: true, ..Focus::default() }), ..Demand::default() },
        0,
    );
    let mut measurement = view.queries.gossip.latest.unwrap();
    for (node, sender) in [("n00", "n01"), ("n01", "n88"), ("n02", "n03"), ("n03", "n02")] {
        let arrival = ArrivalView { at_us: Some(5), from: Some(id(sender)), ahead_us: Some(0), within_us: 1 };
        measurement.propagation.record(id(node), Ok(arrival));
    }
    measurement.advance(60_000);
    assert_eq!(measurement.reach_text(), "Reached 5 of 5 checked nodes in at least 3 hops; 95 unknown");
    assert_eq!(measurement.time_text(), "time unknown");
}

#[test]
fn settings_reach_more_members_than_the_node_serves_concurrently() {
    let mut view = hundred_nodes();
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
