//! Tests the scene of a room, with two nodes and three phones.

use super::gossip_tests::scene_of;
use super::scenes::Subject;
use crate::draw::stage::{Device, Look, Scene};
use crate::live::fixtures::{change, changed, id, member, own, snapshot, status, writer};
use crate::live::model::sources::gossip::Focus;
use crate::live::model::sources::queries::Demand;
use crate::live::model::sources::write_route::HOP_MS;
use crate::live::model::state::View;
use rumormill_api::ArrivalView;
use rumormill_api::demo::gossip::Topic;
use rumormill_api::room::{Arrival, PhoneNumber, PhoneReport, RUMOR_KEY, Rumor};
use rumormill_api::sample::WriteId;
use rumormill_core::Status;
use rumormill_core::store::ChangeCause;

struct Room {
    view: View,
    now_ms: u64,
}

impl Room {
    fn new() -> Self {
        // Beyond a split, a phone is marked as down although it reports.
        let phone = |name| changed(member(name, Status::Down), |phone| phone.address = None);
        let members =
            vec![own("n1"), member("n2", Status::Alive), phone("tab-a"), phone("tab-b"), phone("tab-c")];
        let mut room = Self { view: View::default(), now_ms: 0 };
        room.view.apply(snapshot(1, status("n1", 1), members), 0);
        for (phone, host) in [("tab-a", "n2"), ("tab-b", "n1"), ("tab-c", "n2")] {
            room.report(phone, host, None);
        }
        room
    }

    fn report(&mut self, phone: &str, host: &str, arrival: Option<Arrival>) {
        let audience = self.view.queries.gossip.audience.get_or_insert_default();
        audience.record(id(phone), PhoneReport { host: id(host), arrival }, self.now_ms * 1_000);
    }

    /// The first phone starts a rumor, and both nodes receive it.
    fn spread_rumor(&mut self) {
        let entry = crate::live::fixtures::entry(RUMOR_KEY, 1);
        self.view.entries.insert((entry.key.clone(), entry.kind), entry);
        self.view.events.add_facts(&[change(1, RUMOR_KEY, ChangeCause::Write, "tab-a", 2)]);
        self.report("tab-a", "n2", arrival(2, None));
        self.scene();
        let route = self.view.queries.gossip.latest.as_mut().unwrap();
        for (node, sender) in [("n2", "tab-a"), ("n1", "n2")] {
            let arrival =
                ArrivalView { at_us: Some(5), from: Some(id(sender)), ahead_us: None, within_us: 0 };
            route.propagation.record(id(node), Ok(arrival));
        }
    }

    fn scene(&mut self) -> Scene {
        self.now_ms += 100;
        let focus = Focus { key: Some(RUMOR_KEY), shows_routes: true, ..Focus::default() };
        self.view.due_queries(Demand { gossip: Some(focus), ..Demand::default() }, self.now_ms);
        scene_of(&self.view, Subject::Topic(Topic::Room), self.now_ms, true)
    }
}

fn arrival(sequence: u32, from: Option<&str>) -> Option<Arrival> {
    let rumor = Some(Rumor { text: 0, phone: PhoneNumber(0), nonce: 0 });
    Some(Arrival { write: WriteId { writer: writer("tab-a"), sequence }, from: from.map(id), rumor })
}

#[test]
fn phones_are_named_and_grouped_by_their_hosts() {
    let scene = Room::new().scene();
    assert_eq!(scene.headline, "2 nodes and 3 phones");
    let phones: Vec<_> = scene.nodes[2..].iter().map(|node| (node.name.as_str(), node.device)).collect();
    let phone = |host| Device::Phone { host: Some(host) };
    assert_eq!(phones, [("Otter", phone(0)), ("Fig", phone(1)), ("Nova", phone(1))]);
}

#[test]
fn phone_has_the_rumor_only_once_it_has_reported_that_write() {
    let mut room = Room::new();
    room.report("tab-c", "n2", arrival(1, Some("n2")));
    room.spread_rumor();
    let scene = room.scene();
    assert_eq!(scene.headline, "1 of 3 phones has heard it");
    assert_eq!(scene.detail, "“The exam is cancelled”, from Fig");
    assert_eq!(scene.nodes.iter().filter(|node| node.look == Look::Hollow).count(), 2);

    room.now_ms += 90_000;
    assert_eq!(room.scene().headline, "No phone is connected");
    room.report("tab-a", "n2", arrival(2, None));
    room.report("tab-b", "n1", arrival(2, Some("n1")));
    room.report("tab-c", "n2", None);
    let scene = room.scene();
    assert_eq!(scene.headline, "2 of 3 phones have heard it");
    let trails: Vec<_> = scene
        .trails
        .iter()
        .map(|trail| [trail.from, trail.to].map(|index| &scene.nodes[index].name))
        .collect();
    assert_eq!(trails, [["Fig", "n2"], ["n2", "n1"], ["n1", "Otter"]]);
}

#[test]
fn room_is_not_called_empty_before_its_first_sample() {
    let mut room = Room::new();
    room.view.queries.gossip.audience = None;
    assert_eq!(room.scene().headline, "Reading the nodes…");
}

#[test]
fn invented_names_in_a_report_are_not_shown() {
    let mut room = Room::new();
    room.report("tab-b", "graffiti", None);
    assert!(!format!("{:?}", room.scene()).contains("graffiti"));
    room.report("tab-b", "graffiti", arrival(2, Some("graffiti")));
    room.spread_rumor();
    let scene = room.scene();
    assert_eq!(scene.headline, "2 of 3 phones have heard it");
    assert!(!format!("{scene:?}").contains("graffiti"), "{scene:?}");
}

#[test]
fn replay_does_not_repeat_the_wait_of_a_late_phone() {
    let mut room = Room::new();
    room.report("tab-a", "n2", arrival(2, None));
    room.now_ms += 20_000;
    room.report("tab-b", "n1", arrival(2, Some("n1")));
    room.spread_rumor();
    room.scene();
    let route = room.view.queries.gossip.latest.as_ref().unwrap();
    assert!(route.stops.iter().any(|stop| stop.delay_us > 10_000_000), "{route:?}");
    assert!(route.replay.as_ref().unwrap().end_ms() <= room.now_ms + 3 * HOP_MS, "{route:?}");
}
