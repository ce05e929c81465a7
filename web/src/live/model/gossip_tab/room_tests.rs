//! Tests the scene of a room.

use super::gossip_tests::scene_of;
use super::scenes::Subject;
use crate::draw::stage::{Device, Look, Scene};
use crate::live::fixtures::{change, changed, id, member, own, snapshot, status, writer};
use crate::live::model::sources::gossip::Focus;
use crate::live::model::sources::queries::Demand;
use crate::live::model::sources::write_route::HOP_MS;
use crate::live::model::state::View;
use rumormill_api::demo::gossip::{DemoStatus, Topic};
use rumormill_api::room::{Arrival, PhoneNumber, PhoneReport, RUMOR_KEY, Rumor};
use rumormill_api::sample::WriteId;
use rumormill_api::{ArrivalView, MemberView};
use rumormill_core::rng::Rng;
use rumormill_core::store::ChangeCause;
use rumormill_core::{NodeId, Status};

struct Room {
    view: View,
    now_ms: u64,
}

impl Room {
    /// Creates a room with two nodes and three phones.
    fn new() -> Self {
        // Beyond a split, a phone is marked as down or is not listed, although it reports.
        let phone = |name, status| changed(member(name, status), |phone| phone.address = None);
        let mut room = Self::of(vec![
            own("n1"),
            member("n2", Status::Alive),
            phone("tab-a", Status::Alive),
            phone("tab-b", Status::Down),
        ]);
        for (phone, host) in [("tab-a", "n2"), ("tab-b", "n1"), ("tab-c", "n2")] {
            room.report(phone, host, None);
        }
        room
    }

    fn of(members: Vec<MemberView>) -> Self {
        let mut view = View::default();
        view.apply(snapshot(1, status("n1", 1), members), 0);
        view.queries.gossip.has_room = true;
        Self { view, now_ms: 0 }
    }

    fn report(&mut self, phone: &str, host: &str, arrival: Option<Arrival>) {
        self.record(id(phone), PhoneReport { host: id(host), start: 0, arrival });
    }

    fn record(&mut self, phone: NodeId, report: PhoneReport) {
        self.view.queries.gossip.audience.get_or_insert_default().record(phone, report, self.now_ms * 1_000);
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
    let phone = |host| Device::Phone { host };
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
    room.report("tab-b", "n1", arrival(2, Some("graffiti")));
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

#[test]
fn other_topics_leave_the_phones_out() {
    let room = Room::new();
    let scene = scene_of(&room.view, Subject::Topic(Topic::Spread), 0, true);
    assert_eq!(scene.headline, "2 nodes are gossiping");
}

/// The true state of a room with five nodes, of which n4 and n5 are beyond the split.
#[derive(Default)]
struct Truth {
    phones: Vec<PhoneReport>,
    /// The latest rumor on each side.
    rumors: [Option<WriteId>; 2],
    is_split: bool,
    latest: Option<WriteId>,
}

fn side(host: &NodeId) -> usize {
    usize::from(host.as_str() >= "n4")
}

fn phone_id(index: usize) -> NodeId {
    id(&format!("tab-{index}"))
}

impl Truth {
    fn act(&mut self, room: &mut Room, rng: &mut Rng, step: u32) {
        let chosen = rng.below(self.phones.len().max(1) as u64) as usize;
        match rng.below(6) {
            _ if self.phones.is_empty() || rng.chance(250_000) => {
                let seeds = PhoneNumber(self.phones.len() as u16).seeds(&[true; 5], 3);
                let host = id(&format!("n{}", seeds[rng.below(2) as usize] + 1));
                self.phones.push(PhoneReport { host, start: step, arrival: None });
            }
            0 | 1 => {
                self.phones[chosen] =
                    PhoneReport { host: self.phones[chosen].host.clone(), start: step, arrival: None }
            }
            2 | 3 => self.is_split = !self.is_split,
            _ => {
                let name = phone_id(chosen);
                let write = WriteId { writer: writer(name.as_str()), sequence: step };
                room.view.events.add_facts(&[change(
                    room.now_ms * 1_000,
                    RUMOR_KEY,
                    ChangeCause::Write,
                    name.as_str(),
                    step,
                )]);
                self.rumors[side(&self.phones[chosen].host)] = Some(write.clone());
                self.phones[chosen].arrival = Some(Arrival { write: write.clone(), from: None, rumor: None });
                self.latest = Some(write);
            }
        }
        if !self.is_split {
            self.rumors = [self.latest.clone(), self.latest.clone()];
        }
        // Some phones are slow to receive their side's rumor.
        for phone in &mut self.phones {
            if let Some(write) = &self.rumors[side(&phone.host)]
                && phone.arrival.as_ref().is_none_or(|arrival| arrival.write != *write)
                && rng.chance(700_000)
            {
                phone.arrival =
                    Some(Arrival { write: write.clone(), from: Some(phone.host.clone()), rumor: None });
            }
        }
    }

    /// Passes the phones' reports and the nodes' responses to the page, until its replay has ended.
    fn show(&self, room: &mut Room) -> Scene {
        let far_side = if self.is_split { vec![id("n4"), id("n5")] } else { Vec::new() };
        room.view.queries.gossip.demo =
            Some(DemoStatus { far_side, has_room: true, ..DemoStatus::default() });
        for _ in 0..8 {
            room.now_ms += 3_000;
            for (index, report) in self.phones.iter().enumerate() {
                room.record(phone_id(index), report.clone());
            }
            room.scene();
            let Some(route) = &mut room.view.queries.gossip.latest else { continue };
            for node in ["n1", "n2", "n3", "n4", "n5"].map(id) {
                let has_rumor = self.rumors[side(&node)].as_ref() == Some(&route.propagation.write);
                let from = Some(route.writer().clone());
                let at_us = has_rumor.then_some(room.now_ms * 1_000);
                route.propagation.record(node, Ok(ArrivalView { at_us, from, ahead_us: None, within_us: 0 }));
            }
        }
        room.scene()
    }
}

#[test]
fn count_and_colours_follow_the_phones_through_joins_reloads_splits_and_heals() {
    for seed in 0..20 {
        let mut rng = Rng::new(seed);
        let others = ["n2", "n3", "n4", "n5"].map(|name| member(name, Status::Alive));
        let mut room = Room::of([own("n1")].into_iter().chain(others).collect());
        let entry = crate::live::fixtures::entry(RUMOR_KEY, 1);
        room.view.entries.insert((entry.key.clone(), entry.kind), entry);
        let mut truth = Truth::default();
        for step in 1..=30 {
            truth.act(&mut room, &mut rng, step);
            let scene = truth.show(&mut room);
            let context = format!("seed {seed}, step {step}: {}", scene.headline);
            let mut heard_count = 0;
            for (number, phone) in (0..).zip(&truth.phones) {
                let has_rumor = phone
                    .arrival
                    .as_ref()
                    .is_some_and(|arrival| Some(&arrival.write) == truth.latest.as_ref());
                let drawn =
                    scene.nodes.iter().find(|node| node.name == PhoneNumber(number).name()).expect(&context);
                assert_eq!(drawn.look != Look::Hollow, has_rumor, "{context}: {drawn:?}");
                heard_count += usize::from(has_rumor);
            }
            let start =
                if truth.latest.is_some() { format!("{heard_count} of") } else { "5 nodes and".to_owned() };
            assert!(
                scene.headline.starts_with(&format!("{start} {} phone", truth.phones.len())),
                "{context}"
            );
            let is_far = |index: usize| match scene.nodes[index].device {
                Device::Phone { host } => host >= 3,
                Device::Server => index >= 3,
            };
            assert!(
                !truth.is_split || scene.trails.iter().all(|trail| is_far(trail.from) == is_far(trail.to)),
                "{context}"
            );
        }
    }
}
