//! Uses the server as the dashboard does.

use crate::Server;
use crate::text::host;
use rumormill_agent::observe::demo::DemoError;
use rumormill_api::demo::stage::{Fault, MachineView, StageView};
use rumormill_api::demo::{Action, PageMessage, ServerEvent};
use rumormill_core::{Duration, Instant};
use serde_json::{Value, json};

const SOCKET: u64 = 0;
const REQUEST: u64 = 1;

fn start(seed: u64) -> Server {
    Server::new(Instant::from_micros(1_800_000_000_000_000 + seed))
}

fn request(server: &mut Server, node: usize, line: &str, body: &Value) -> Result<Value, String> {
    let (method, route) = line.split_once(' ').unwrap();
    let message = PageMessage::Request {
        host: host(node),
        method: method.into(),
        route: route.into(),
        body: body.to_string(),
    };
    server.handle(REQUEST, message);
    for _ in 0..200 {
        match server.take_events().into_iter().find(|(id, _)| *id == REQUEST) {
            Some((_, ServerEvent::Text(text))) => return Ok(serde_json::from_str(&text).unwrap_or_default()),
            Some((_, ServerEvent::Failed(reason))) => return Err(reason),
            _ => server.advance(Duration::from_millis(100)),
        }
    }
    panic!("{line} does not end");
}

fn send(server: &mut Server, line: &str) -> Value {
    request(server, 0, line, &json!({})).unwrap_or_else(|error| panic!("{line}: {error}"))
}

#[test]
fn every_pair_of_actions_can_be_reset() {
    let lines = Action::ALL.map(|action| format!("POST demo/{}", action.id()));
    let mut seed = 0;
    for pause_s in [0, 3, 40] {
        for (first, second) in lines.iter().flat_map(|first| lines.iter().map(move |second| (first, second)))
        {
            println!("{first} and {second}, with pauses of {pause_s} s");
            seed += 1;
            let mut server = start(seed);
            for line in [first, second] {
                if let Err(error) = request(&mut server, 0, line, &json!({})) {
                    assert_eq!(first, "POST demo/crash", "{line}: {error}");
                    assert_eq!(error, DemoError::TooFewNodes.to_string());
                }
                server.advance(Duration::from_secs(pause_s));
            }
            send(&mut server, "POST demo/reset");
            server.advance(Duration::from_secs(5));
            let history = request(&mut server, 4, "GET history/keys/shop%2Fconfig", &Value::Null).unwrap();
            assert_eq!(history["versions"][0]["value"]["pool_size"], 20);
        }
    }
}

#[test]
fn faults_of_the_gossip_tab_do_not_advance_the_tour() {
    let mut server = start(0);
    for action in ["stop?node=n2", "restart?node=n2", "compete"] {
        send(&mut server, &format!("POST demo/{action}"));
        server.advance(Duration::from_secs(15));
    }
    assert_eq!(send(&mut server, "GET demo/stage")["latest_fault"], Value::Null);
}

#[test]
fn good_value_is_committed_by_a_rollout() {
    let mut server = start(0);
    let body = json!({ "service": "shop", "value": { "banner": "Sale", "pool_size": 5 }, "soak_ms": 2_000 });
    request(&mut server, 0, "POST rollouts/shop%2Fconfig", &body).unwrap();
    server.advance(Duration::from_secs(30));
    assert_eq!(send(&mut server, "GET rollouts/shop%2Fconfig")["state"], "committed");
}

#[test]
fn changes_are_counted_in_their_minute() {
    let mut server = start(0);
    for _ in 0..3 {
        send(&mut server, "POST demo/push");
    }
    server.advance(Duration::from_secs(60));
    let counts = send(&mut server, "GET history/minutes")["counts"].take();
    assert_eq!(counts.as_array().unwrap()[56..], [0, 1, 3, 0]);
}

#[test]
fn node_that_has_left_closes_its_sockets_and_rejects_requests() {
    let mut server = start(0);
    server.handle(SOCKET, PageMessage::Open { host: host(1) });
    send(&mut server, "POST members/n2/leave");
    server.advance(Duration::from_secs(2));
    server.handle(SOCKET, PageMessage::Text("{}".into()));
    assert_eq!(server.take_events(), [(SOCKET, ServerEvent::Failed("the socket is closed".into()))]);
    assert_eq!(request(&mut server, 1, "GET rollouts", &Value::Null), Err("the node has stopped".into()));
    send(&mut server, "POST demo/reset");
    assert!(request(&mut server, 1, "GET rollouts", &Value::Null).is_ok());
}

#[test]
fn invalid_requests_fail() {
    let mut server = start(0);
    for line in [
        "GET unknown",
        "POST demo/unknown",
        "POST rollouts/key",
        "GET history/changes?limit=x",
        "POST members/n5/leave",
    ] {
        assert!(request(&mut server, 0, line, &Value::Null).is_err(), "{line}");
    }
    assert!(request(&mut server, 9, "GET rollouts", &Value::Null).is_err());
}

#[test]
fn repeated_write_after_a_failed_rollout_is_the_only_cause() {
    let mut server = start(0);
    for line in ["POST demo/roll-out", "POST demo/push", "POST demo/push"] {
        send(&mut server, line);
        server.advance(Duration::from_secs(8));
    }
    let diagnosis = send(&mut server, "GET history/diagnosis?service=shop");
    assert_eq!(diagnosis["rollouts"], json!([]));
    assert!(diagnosis["candidates"][0]["detail"].as_str().unwrap().contains("5 instances"), "{diagnosis}");
}

/// Sends a request, waits, and returns the stage.
fn stage_after(server: &mut Server, line: &str, seconds: u64) -> StageView {
    send(server, line);
    server.advance(Duration::from_secs(seconds));
    serde_json::from_value(send(server, "GET demo/stage")).unwrap()
}

fn labels(stage: &StageView, slot: usize) -> [&str; 5] {
    stage.machines.each_ref().map(|machine| match machine {
        Some(MachineView { values, .. }) => values[slot].as_ref().map_or("", |value| &value.label),
        None => "stopped",
    })
}

#[test]
fn stage_measures_the_outages_of_a_direct_write_and_of_a_rollout() {
    let mut server = start(0);
    let broken = stage_after(&mut server, "POST demo/push", 7);
    assert_eq!(labels(&broken, 0), ["0"; 5]);
    assert_eq!(broken.failing_count(Fault::DirectWrite), 5);

    let repaired = stage_after(&mut server, "POST rollback/keys/shop%2Fconfig", 3);
    assert_eq!(labels(&repaired, 0), ["20"; 5]);
    for down_us in repaired.direct_write.unwrap() {
        assert!(down_us.abs_diff(7_000_000) <= 200_000, "{down_us}");
    }

    let trial = stage_after(&mut server, "POST demo/roll-out", 3);
    assert_eq!(labels(&trial, 0), ["20"; 5]);
    assert_eq!(trial.failing_count(Fault::Rollout), 1);

    let end = stage_after(&mut server, "GET rollouts", 10);
    let [canary_us, others @ ..] = end.rollout.unwrap();
    assert!((3_500_000..6_000_000).contains(&canary_us), "{canary_us}");
    assert_eq!(others, [0; 4]);
    assert_eq!(end.direct_write, repaired.direct_write);
    assert_eq!(end.latest_fault, Some(Fault::Rollout));
}

#[test]
fn second_outage_replaces_the_first() {
    let mut server = start(0);
    stage_after(&mut server, "POST demo/push", 20);
    stage_after(&mut server, "POST demo/reset", 1);
    let stage = stage_after(&mut server, "POST demo/push", 2);
    assert!(stage.direct_write.unwrap().iter().all(|down_us| *down_us <= 2_000_000), "{stage:?}");
}

#[test]
fn stage_names_the_sender_from_which_each_node_received_a_write() {
    let mut server = start(0);
    request(&mut server, 2, "POST demo/push", &Value::Null).unwrap();
    let stage = stage_after(&mut server, "GET rollouts", 1);
    let arrivals = stage.machines.map(|machine| machine.unwrap().values[0].take().unwrap().arrival.unwrap());
    for (index, arrival) in arrivals.iter().enumerate() {
        match arrival.from {
            Some(sender) => assert!(arrivals[sender].at_us < arrival.at_us),
            None => assert_eq!(index, 2),
        }
    }
}

#[test]
fn stage_shows_both_sides_of_a_split_and_stopped_machines() {
    let mut server = start(0);
    let split = stage_after(&mut server, "POST demo/split", 5);
    assert_eq!(labels(&split, 1), ["A1", "A1", "A1", "", ""]);
    assert_eq!(labels(&split, 2), ["", "", "", "B1", "B1"]);
    assert_eq!(split.machines[3].as_ref().unwrap().links, [4]);

    let merged = stage_after(&mut server, "POST demo/reset", 5);
    assert_eq!(labels(&merged, 1), ["A1"; 5]);
    assert_eq!(labels(&merged, 2), ["B1"; 5]);

    let crashed = stage_after(&mut server, "POST demo/crash", 1);
    assert_eq!(labels(&crashed, 0), ["20", "stopped", "stopped", "stopped", "stopped"]);
}
