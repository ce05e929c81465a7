//! Tests of range broadcast, in which each message assigns its receiver a range of members to forward to.

use crate::net::{Net, NodeEvent};
use rumormill_core::store::Key;
use rumormill_core::{Duration, Event, MessageKind, NodeId, Status, Tags, Tuning, Value};

const COUNT: u32 = 30;

fn name(at: u32) -> String {
    format!("n{at:02}")
}

fn number(value: u32) -> Value {
    Value::text(&value.to_string()).expect("short")
}

fn joined() -> Net {
    let mut net = Net::empty();
    for at in 0..COUNT {
        let join = if at == 0 { vec![] } else { vec![name(0)] };
        let join: Vec<&str> = join.iter().map(String::as_str).collect();
        let mut config = crate::net::config(&name(at), &join, Tuning::default());
        config.zone_tag = "zone".into();
        net.start(config, 1);
    }
    // Wait until the links that were used for joining have closed.
    net.run(Duration::from_secs(60));
    net
}

fn write(net: &mut Net, at: u32, value: u32) {
    net.command(&name(at), |engine, now| {
        let key = Key::new("color").expect("valid");
        engine.write(now, |store| store.set(&key, number(value), None, now).map(|merged| ((), merged)))
    })
    .expect("the write is valid");
}

/// Returns the number of nodes that have `value`, and the total number of rumors sent so far.
fn has(net: &Net, value: u32) -> (usize, u64) {
    let key = Key::new("color").expect("valid");
    let has =
        net.engines.values().filter(|engine| engine.state().register(&key) == Some(&number(value))).count();
    (has, net.engines.values().map(|engine| engine.stats().sent(MessageKind::Rumor).messages).sum())
}

#[test]
fn write_is_sent_once_to_each_member() {
    let mut net = joined();
    for at in [0, 13, COUNT - 1] {
        let before = has(&net, at).1;
        write(&mut net, at, at);
        assert_eq!(has(&net, at), (COUNT as usize, before + u64::from(COUNT) - 1), "by {}", name(at));
    }
}

#[test]
fn range_of_failed_forwarder_is_reassigned() {
    let mut net = joined();
    let all: Vec<String> = (0..COUNT).map(name).collect();
    let forwarder = (1..COUNT).find(|at| {
        let others: Vec<&str> = all.iter().map(String::as_str).filter(|other| *other != name(*at)).collect();
        net.cuts.clear();
        // The node receives nothing, but its links appear to be open.
        net.cut(&[&name(*at)], &others);
        write(&mut net, 0, *at);
        has(&net, *at).0 < COUNT as usize - 1
    });
    let at = forwarder.expect("the writer uses at least one forwarder");
    net.kill(&name(at));
    assert_eq!(has(&net, at).0, COUNT as usize - 1, "without delay");
}

#[test]
#[ignore = "second tier"]
fn write_crosses_once_to_each_other_zone() {
    let mut net = joined();
    let zone = |at: u32| {
        if at < 5 {
            "a"
        } else if at.is_multiple_of(3) {
            "b"
        } else {
            ""
        }
    };
    for at in (0..COUNT).filter(|at| !zone(*at).is_empty()) {
        let tags = Tags::from([("zone".to_owned(), zone(at).to_owned())]);
        net.command(&name(at), |engine, now| engine.set_tags(tags, now)).expect("valid");
    }
    net.run(Duration::from_secs(60));
    for at in [0, 6, COUNT - 1] {
        let before = has(&net, at).1;
        net.events.clear();
        net.engines.values_mut().for_each(|engine| engine.set_tracing(true));
        write(&mut net, at, at);
        assert_eq!(has(&net, at), (COUNT as usize, before + u64::from(COUNT) - 1), "by {}", name(at));
        let zone_of = |id: &NodeId| zone(id.as_str()[1..].parse().expect("a number"));
        let crossed = net.events.iter().filter(|NodeEvent { node, event }| match event {
            Event::Sent { to: Some(to), kind: MessageKind::Rumor, .. } => zone_of(node) != zone_of(to),
            _ => false,
        });
        assert_eq!(crossed.count(), 2, "by {}", name(at));
    }
}

#[test]
fn suspected_gateway_is_bypassed() {
    let names = [0, 1, 2, 3, 4, 5].map(name);
    let names = names.each_ref().map(String::as_str);
    let mut net = Net::empty().start_all(&names, |config| config.zone_tag = "zone".into());
    for (name, zone) in names.into_iter().zip(["a", "a", "a", "b", "b", "b"]) {
        net.command(name, |engine, now| {
            engine.set_tags(Tags::from([("zone".to_owned(), zone.to_owned())]), now)
        })
        .expect("valid");
    }
    net.run(Duration::from_secs(30));
    let targets = net.engine("n00").pushes_to();
    let gateway = targets.iter().find(|id| id.as_str() > "n02").expect("a gateway");
    net.cut(&[gateway.as_str()], &names);
    net.run_until("all other nodes suspect the gateway", |net| {
        let mut others = net.engines.values().filter(|engine| engine.id() != gateway);
        others.all(|engine| engine.members().status(gateway) == Some(Status::Suspect))
    });
    // No time passes, so anti-entropy cannot deliver the write.
    write(&mut net, 0, 1);
    assert_eq!(has(&net, 1).0, 5);
}

/// Nodes with different limits, or of different versions, have different fingers.
#[test]
#[ignore = "second tier"]
fn write_is_sent_once_to_each_member_if_link_limits_differ() {
    let mut net = joined();
    for at in 0..COUNT {
        let tuning = Tuning { links_max: [8, 12, 64][at as usize % 3], ..Tuning::default() };
        net.command(&name(at), |engine, now| engine.tune(tuning, now)).expect("valid");
    }
    net.run(Duration::from_secs(60));
    for at in [0, 13, COUNT - 1] {
        let before = has(&net, at).1;
        write(&mut net, at, at);
        assert_eq!(has(&net, at), (COUNT as usize, before + u64::from(COUNT) - 1), "by {}", name(at));
    }
}
