//! Tests of Plumtree's pruning and grafting. The fanout is 0, which disables periodic anti-entropy, so that
//! only Plumtree can deliver a write.

use crate::net::{Net, config, id};
use rumormill_core::state::State;
use rumormill_core::store::Key;
use rumormill_core::{
    Codec, Duration, Engine, Generation, Instant, MessageKind, Store, Strategy, Text, Tuning, Value,
};

const NAMES: [&str; 12] = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"];

fn tuning() -> Tuning {
    Tuning { strategy: Strategy::Plumtree, fanout: 0, ..Tuning::default() }
}

fn key(name: &str) -> Key {
    Key::new(name).expect("a valid key")
}

fn set(net: &mut Net, node: &str, name: &str, value: &str) {
    let value = Value::text(value).expect("short");
    net.command(node, |engine, now| engine.set(&key(name), value, None, now)).expect("the key is free");
}

fn sent<S: State>(net: &Net<S>, kind: MessageKind) -> u64 {
    net.engines.values().map(|engine| engine.stats().sent(kind).messages).sum()
}

/// Returns a cluster whose spanning tree has been formed by writes on three nodes.
fn grown(codec: Codec) -> Net {
    let mut net = Net::empty();
    net.codec = codec;
    for name in NAMES {
        net.start(config(name, if name == "a" { &[] } else { &["a"] }, tuning()), 1);
    }
    net.run(Duration::from_secs(3));
    for (n, node) in ["e", "a", "k", "e", "a", "k"].into_iter().enumerate() {
        set(&mut net, node, &format!("warm-{n}"), "v");
        net.run(Duration::from_secs(1));
        assert!(net.agree());
    }
    net
}

#[test]
fn links_are_pruned_to_a_tree_and_lazy_links_only_announce() {
    for codec in Codec::ALL {
        let mut net = grown(codec);
        let before = [MessageKind::Rumor, MessageKind::Announce].map(|kind| sent(&net, kind));
        for node in ["e", "a", "k", "b"] {
            set(&mut net, node, "color", node);
            assert!(net.agree(), "no time has passed");
            net.run(Duration::from_secs(1));
        }
        assert_eq!(sent(&net, MessageKind::Rumor) - before[0], 4 * 11, "each node gets each write once");
        assert!(sent(&net, MessageKind::Announce) > before[1]);
    }
}

#[test]
#[ignore = "second tier"]
fn graft_recovers_write_after_any_single_link_failure() {
    let mut grafts = 0;
    for a in NAMES {
        for b in NAMES.into_iter().filter(|b| *b > a) {
            let mut net = grown(Codec::Postcard);
            let before = sent(&net, MessageKind::Graft);
            net.cut(&[a], &[b]);
            set(&mut net, "e", "color", "blue");
            let informed = |net: &Net| {
                net.engines.values().all(|engine| engine.state().register(&key("color")).is_some())
            };
            net.run(Duration::from_millis(900));
            assert!(informed(&net), "without the link between {a} and {b}");
            let grafted = sent(&net, MessageKind::Graft) - before;
            assert!(grafted <= 2 * 11, "{grafted} grafts for one lost link");
            grafts += grafted;
            net.cuts.clear();
            set(&mut net, "e", "color", "red");
            net.run(Duration::from_millis(900));
            assert!(net.engines.values().all(|engine| {
                engine.state().register(&key("color")) == Some(&Value::text("red").expect("short"))
            }));
        }
    }
    assert!(grafts >= 11, "the tree has eleven links, and each was cut once");
}

#[test]
fn tree_heals_after_member_failure() {
    for gone in ["b", "d", "h"] {
        let mut net = grown(Codec::Postcard);
        net.kill(gone);
        set(&mut net, "e", "color", "blue");
        net.run(Duration::from_millis(900));
        let have = |engine: &Engine<Store>| engine.state().register(&key("color")).is_some();
        assert!(net.engines.values().all(have), "without {gone}");
        net.run(Duration::from_secs(10));
        set(&mut net, "e", "color", "red");
        net.run(Duration::from_secs(1));
        let before = sent(&net, MessageKind::Rumor);
        set(&mut net, "e", "color", "green");
        assert_eq!(sent(&net, MessageKind::Rumor) - before, 10, "the eleven remaining nodes form a tree");
    }
}

#[test]
fn pruning_and_grafting_work_with_text_state() {
    let mut net: Net<Text> = Net::empty();
    for name in NAMES {
        let join: &[&str] = if name == "a" { &[] } else { &["a"] };
        net.add(config(name, join, tuning()), Text::new(id(name), Generation(1)));
    }
    let write = |net: &mut Net<Text>, words: &str| {
        net.command("c", |engine, now: Instant| {
            engine.write(now, |state| state.set(words, now).map(|merged| ((), merged)))
        })
        .expect("short");
    };
    net.run(Duration::from_secs(3));
    for n in 0..4 {
        write(&mut net, &format!("warm {n}"));
        net.run(Duration::from_secs(1));
    }
    let before = sent(&net, MessageKind::Rumor);
    write(&mut net, "once");
    net.run(Duration::from_secs(1));
    assert_eq!(sent(&net, MessageKind::Rumor) - before, 11);
    let mut cuts = 0;
    let before = sent(&net, MessageKind::Graft);
    for other in NAMES.into_iter().filter(|other| *other != "c") {
        net.cut(&["c"], &[other]);
        cuts += 1;
        write(&mut net, &format!("without {cuts} links"));
        net.run(Duration::from_millis(900));
        net.cuts.clear();
        let words = format!("without {cuts} links");
        assert!(net.engines.values().all(|engine| engine.state().value() == words), "{other}");
    }
    assert!(sent(&net, MessageKind::Graft) > before);
}

#[test]
fn node_without_address_exchanges_writes_through_its_relay() {
    let mut net = grown(Codec::Postcard);
    let mut guest = config("guest", &["a"], tuning());
    guest.address = None;
    net.start(guest, 1);
    net.run(Duration::from_secs(2));
    set(&mut net, "guest", "from-guest", "v");
    assert!(net.engine("h").state().register(&key("from-guest")).is_some(), "without delay");
    set(&mut net, "h", "to-guest", "v");
    assert!(net.engine("guest").state().register(&key("to-guest")).is_some(), "without delay");
}
