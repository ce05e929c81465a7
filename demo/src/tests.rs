//! Uses the server as the dashboard does.

use crate::Server;
use crate::text::host;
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
    let lines = Action::ALL.map(|action| format!("POST demo/{}", action.view(None).id));
    let mut seed = 0;
    for pause_s in [0, 3, 40] {
        for (first, second) in lines.iter().flat_map(|first| lines.iter().map(move |second| (first, second)))
        {
            println!("{first} and {second}, with pauses of {pause_s} s");
            seed += 1;
            let mut server = start(seed);
            for line in [first, second] {
                send(&mut server, line);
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
