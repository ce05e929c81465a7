use super::*;
use rumormill_api::IncidentView;

fn address() -> Option<rumormill_core::Address> {
    rumormill_core::Address::new("ws://c/gossip").ok()
}

#[test]
fn browser_client_has_no_incidents() {
    let mut incidents = Incidents::default();
    let id = NodeId::new("tab").expect("valid");
    let member = Member::new(id.clone(), Generation(1), Status::Down, None);
    let event = Event::Member {
        id,
        incarnation: member.incarnation,
        status: Status::Down,
        was: Some(Status::Suspect),
    };
    incidents.on_event(&event, &[member].into_iter().collect(), Instant::ZERO);
    assert_eq!(views(&incidents), []);
}

fn views(incidents: &Incidents) -> Vec<IncidentView> {
    incidents.retained.iter().map(|incident| incident.view()).collect()
}

/// Replays a member's generations and statuses, one per microsecond, with a link failure before each.
fn play(incidents: &mut Incidents, name: &str, course: &[(u64, Status)]) {
    let id = NodeId::new(name).expect("valid");
    let mut was = None;
    for (at, (run, status)) in (0..).zip(course) {
        let member = Member::new(id.clone(), Generation(*run), *status, address());
        let event = Event::Member {
            id: id.clone(),
            incarnation: member.incarnation,
            status: *status,
            was: was.replace(*status),
        };
        let failed = Event::LinkDown {
            peer: Some(id.clone()),
            code: None,
            reason: "refused; is a node there?".into(),
        };
        let members = [member].into_iter().collect();
        [failed, event]
            .iter()
            .for_each(|event| incidents.on_event(event, &members, Instant::from_micros(at)));
    }
}

#[track_caller]
fn check(course: &[(u64, Status)], expected: &[&str]) {
    let mut incidents = Incidents::default();
    play(&mut incidents, "c", course);
    let words = |incident: IncidentView| {
        let end =
            incident.until_us.zip(incident.then).map(|(at, then)| format!("{at} {then}")).unwrap_or_default();
        format!(
            "{} ({}) {}{}..{end}",
            incident.state,
            incident.reason,
            if incident.began_earlier { "<" } else { "" },
            incident.since_us
        )
    };
    assert_eq!(views(&incidents).into_iter().map(words).collect::<Vec<_>>(), expected);
}

#[test]
fn each_outage_is_one_incident() {
    use Status::{Alive, Down, Leaving, Left, Suspect};
    check(&[(1, Alive), (1, Suspect), (1, Down)], &["down (refused) 1.."]);
    check(&[(1, Alive), (1, Suspect), (1, Down), (2, Alive)], &["down (refused) 1..3 restarted"]);
    check(
        &[(1, Alive), (1, Suspect), (1, Alive), (1, Leaving), (1, Left)],
        &["suspect (refused) 1..2 alive", "left () 3.."],
    );
    check(&[(1, Alive), (1, Alive), (2, Alive)], &["down () 2..2 restarted"]);
    check(&[(1, Alive), (1, Suspect), (1, Left)], &["suspect (refused) 1..2 left", "left () <2.."]);
    check(&[(1, Down), (1, Left)], &["down (refused) <0..1 left"]);
}

#[test]
fn forgetting_a_member_that_has_left_closes_its_incident() {
    check(&[(1, Status::Alive), (1, Status::Left), (1, Status::Left)], &["left () 1..2 left"]);
}

#[test]
fn purge_closes_the_incident_and_a_later_forget_opens_none() {
    let mut incidents = Incidents::default();
    play(&mut incidents, "c", &[(1, Status::Down)]);
    incidents.on_event(&Event::Round { number: 1 }, &Members::default(), Instant::from_micros(5));
    play(&mut incidents, "c", &[(1, Status::Left)]);
    let ends: Vec<_> =
        views(&incidents).into_iter().map(|incident| (incident.until_us, incident.then)).collect();
    assert_eq!(ends, [(Some(5), Some("removed".to_owned()))]);
}

#[test]
fn member_incident_names_the_services_of_the_generation_that_failed() {
    let mut incidents = Incidents::default();
    let id = NodeId::new("c").expect("valid");
    let mut update = |generation, status, service: &str, is_member_event| {
        let mut member = Member::new(id.clone(), Generation(generation), status, address());
        member.metadata.services = [Service::new(service)].into();
        let event = match is_member_event {
            true => Event::Member {
                id: id.clone(),
                incarnation: member.incarnation,
                status,
                was: Some(Status::Alive),
            },
            false => Event::Service {
                node: id.clone(),
                name: service.into(),
                health: Some(Health::Up),
                reason: "".into(),
            },
        };
        incidents.on_event(&event, &[member].into_iter().collect(), Instant::ZERO);
    };
    update(1, Status::Alive, "web", true);
    update(1, Status::Alive, "shop", false);
    // The member restarts before it is suspected, and then fails and restarts again.
    update(2, Status::Alive, "mail", true);
    update(2, Status::Down, "mail", true);
    update(3, Status::Alive, "search", true);
    let affected: Vec<_> = incidents.retained.iter().map(|incident| incident.affected.clone()).collect();
    assert_eq!(affected, [["shop"], ["mail"]]);
}

#[test]
fn merge_incident_is_open_for_an_hour() {
    let mut incidents = Incidents::default();
    let members = Members::default();
    let [via, peer] = ["c", "b"].map(|name| NodeId::new(name).expect("valid"));
    incidents.on_merge(&via, &peer, &members, Instant::ZERO);
    for (after_s, then) in [(3_599, None), (3_600, Some("expired"))] {
        let now = Instant::ZERO + Duration::from_secs(after_s);
        incidents.on_event(&Event::Round { number: 1 }, &members, now);
        let merge = &views(&incidents)[0];
        assert_eq!((merge.state.as_str(), merge.then.as_deref()), ("merged", then));
        assert!(merge.reason.starts_with("c connected to b"), "{}", merge.reason);
    }
}

#[test]
fn removing_a_purged_member_closes_its_incident() {
    let mut incidents = Incidents::default();
    play(&mut incidents, "c", &[(1, Status::Down)]);
    play(&mut incidents, "c", &[(1, Status::Left)]);
    let ends: Vec<_> = views(&incidents).into_iter().map(|incident| incident.then).collect();
    assert_eq!(ends, [Some("left".to_owned())]);
}

#[test]
fn restart_is_attributed_to_the_generation_that_ended() {
    let mut incidents = Incidents::default();
    let course = [(1, Status::Alive), (2, Status::Alive), (2, Status::Suspect), (3, Status::Alive)];
    play(&mut incidents, "c", &course);
    let runs: Vec<_> = views(&incidents).iter().map(|incident| incident.generation.0).collect();
    assert_eq!(runs, [1, 2]);
}

#[test]
fn incident_of_an_unknown_service_may_have_begun_earlier() {
    use {Health::*, Status::Alive};
    let mut incidents = Incidents::default();
    let node = NodeId::new("c").expect("valid");
    for (status, health) in [(Alive, Down), (Alive, Up), (Alive, Down), (Status::Down, Down), (Alive, Down)] {
        let members = [Member::new(node.clone(), Generation(1), status, address())].into_iter().collect();
        let event = Event::Service {
            node: node.clone(),
            name: "web".into(),
            health: Some(health),
            reason: "".into(),
        };
        incidents.on_event(&event, &members, Instant::from_micros(2));
    }
    let earlier: Vec<_> = views(&incidents).iter().map(|incident| incident.began_earlier).collect();
    assert_eq!(earlier, [true, false, true]);
}

#[test]
fn failure_before_a_successful_link_is_not_the_reason() {
    let mut incidents = Incidents::default();
    let id = NodeId::new("c").expect("valid");
    let member = Member::new(id.clone(), Generation(1), Status::Suspect, address());
    let incarnation = member.incarnation;
    let status = member.status;
    let members = [member].into_iter().collect();
    for event in [
        Event::LinkDown { peer: Some(id.clone()), code: None, reason: "refused".into() },
        Event::LinkUp { peer: id.clone(), dialed: true },
        Event::Member { id, incarnation, status, was: Some(Status::Alive) },
    ] {
        incidents.on_event(&event, &members, Instant::from_micros(2));
    }
    assert_eq!(views(&incidents)[0].reason, "");
}

#[test]
fn restart_is_not_reported_as_a_withdrawal() {
    let mut incidents = Incidents::default();
    let node = NodeId::new("c").expect("valid");
    for (run, health) in [(1, Some(Health::Down)), (2, None), (2, Some(Health::Down)), (2, None)] {
        let members =
            [Member::new(node.clone(), Generation(run), Status::Alive, address())].into_iter().collect();
        let event = Event::Service { node: node.clone(), name: "web".into(), health, reason: "".into() };
        incidents.on_event(&event, &members, Instant::from_micros(2));
    }
    let ends: Vec<_> = views(&incidents).into_iter().filter_map(|incident| incident.then).collect();
    assert_eq!(ends, ["restarted", "withdrawn"]);
}

#[test]
fn brief_member_outage_opens_no_service_incident() {
    let mut incidents = Incidents::default();
    let id = NodeId::new("c").expect("valid");
    let back = Member::new(id.clone(), Generation(2), Status::Alive, address());
    let incarnation = back.incarnation;
    let members = [back].into_iter().collect();
    for event in [
        Event::Member { id: id.clone(), incarnation, status: Status::Down, was: Some(Status::Suspect) },
        Event::Service { node: id, name: "web".into(), health: Some(Health::Down), reason: "".into() },
    ] {
        incidents.on_event(&event, &members, Instant::from_micros(2));
    }
    assert!(views(&incidents).iter().all(|incident| incident.service.is_none()));
}

#[test]
fn closed_incidents_are_evicted_first() {
    let mut incidents = Incidents::default();
    play(&mut incidents, "a", &[(1, Status::Down)]);
    play(&mut incidents, "b", &[(1, Status::Suspect), (1, Status::Alive)].repeat(KEPT_MAX));
    let list = views(&incidents);
    assert_eq!((list.len(), list[0].node.as_str()), (KEPT_MAX, "a"));
}

#[test]
fn maintenance_of_a_failing_instance_is_a_separate_incident() {
    let mut incidents = Incidents::default();
    let member = Member::new(NodeId::new("c").expect("valid"), Generation(1), Status::Alive, address());
    let members = [member.clone()].into_iter().collect();
    for (output, maintenance) in
        [("HTTP 500", None), ("HTTP 503", None), ("HTTP 503", Some("upgrade")), ("refused", None)]
    {
        let service = Service { health: Health::Down, reason: output.to_owned(), ..Service::new("web") };
        let mut instance = Instance::new(service);
        instance.maintenance = maintenance.map(str::to_owned);
        let reason = maintenance.unwrap_or(output).into();
        let event = Event::Service {
            node: member.id.clone(),
            name: "web".into(),
            health: Some(Health::Down),
            reason,
        };
        incidents.on_event(&event, &members, Instant::ZERO);
        incidents.classify_service_incidents([(&member, Arc::new(instance))].into_iter());
    }
    let kept = incidents.retained.iter().map(|incident| (incident.reason.as_str(), incident.is_maintenance));
    assert_eq!(kept.collect::<Vec<_>>(), [("HTTP 503", false), ("upgrade", true), ("refused", false)]);
}

#[test]
fn instance_with_the_name_of_an_internal_incident_keeps_its_own() {
    let node = NodeId::new("c").expect("valid");
    let members = [Member::new(node.clone(), Generation(1), Status::Alive, address())].into_iter().collect();
    let later = Instant::ZERO + MERGE_OPEN_FOR;
    for id in
        ["old data", "cluster data", "data directory", "hub connection", "other cluster", "missing writes"]
    {
        let mut incidents = Incidents::default();
        let health = Some(Health::Down);
        let event = Event::Service { node: node.clone(), name: id.into(), health, reason: "".into() };
        incidents.on_event(&event, &members, Instant::ZERO);

        incidents.on_event(&Event::Round { number: 1 }, &members, later);
        incidents.on_holds(&node, &HeldView::default(), &members, later);
        for fault in [Fault::Disk, Fault::Uplink, Fault::Refusal, Fault::Stall] {
            incidents.on_fault(&node, fault, None, &members, later);
        }

        let ends: Vec<_> = views(&incidents).into_iter().map(|incident| incident.then).collect();
        assert_eq!(ends, [None], "{id}");
    }
}
