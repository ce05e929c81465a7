//! Tests of service instances: their replication and its cost, their timers and their limits.

use crate::net::{End, Net, NodeEvent, address, client, config, id};
use rumormill_core::engine::SyncState;
use rumormill_core::hash;
use rumormill_core::membership::instance::{INSTANCES_MAX, LABEL_BYTES_MAX, LABELS_MAX};
use rumormill_core::membership::metadata::SERVICES_MAX;
use rumormill_core::rng::Rng;
use rumormill_core::store::{Key, Store};
use rumormill_core::wire::{self, Hello};
use rumormill_core::{
    CheckResult, Codec, Duration, Engine, Event, Generation, Health, Incarnation, Input, Instance,
    InvalidMetadata, LinkId, MessageKind, Output, Service, TaggedAddress, Tags, TtlCheck, Tuning, Value,
    Weights,
};
use serde_json::json;
use std::collections::BTreeMap;

const ABCDE: [&str; 5] = ["a", "b", "c", "d", "e"];

/// Returns an instance with the labels that Traefik typically needs.
fn instance(name: &str, port: u16) -> Instance {
    let service = Service { port: Some(port), ..Service::new(name) };
    let mut instance = Instance::new(service).with_id(&format!("{name}:{port}"));
    instance.labels = Some(vec![
        "traefik.enable=true".to_owned(),
        format!("traefik.http.routers.{name}.rule=Host(`{name}.example.com`) && PathPrefix(`/api`)"),
        format!("traefik.http.routers.{name}.entrypoints=websecure"),
        format!("traefik.http.routers.{name}.tls.certresolver=letsencrypt"),
        format!("traefik.http.routers.{name}.tls.domains[0].main=example.com"),
        format!("traefik.http.services.{name}.loadbalancer.healthcheck.path=/healthz"),
    ]);
    instance
}

fn register(net: &mut Net, at: &str, instances: impl IntoIterator<Item = Instance>) {
    net.command(at, |engine, now| {
        instances.into_iter().for_each(|instance| engine.register(instance, now).expect("a valid instance"));
    });
}

fn set_health(net: &mut Net, at: &str, instance: &str, health: Health, reason: &str) {
    assert_eq!(net.command(at, |engine, now| engine.set_health(instance, health, reason, now)), Ok(true));
}

/// Returns the instances of the member `of` as the engine sees them, sorted by ID.
fn seen(engine: &Engine<Store>, of: &str) -> Vec<Instance> {
    let all = engine.instances().filter(|(member, _)| member.id.as_str() == of);
    let mut all: Vec<Instance> = all.map(|(_, instance)| Instance::clone(&instance)).collect();
    all.sort_by(|a, b| a.id.cmp(&b.id));
    all
}

/// Returns `true` if all nodes have the instances and the record that `of` has published.
fn is_replicated(net: &Net, of: &str) -> bool {
    let own: Vec<Instance> = net.engine(of).own_instances().cloned().collect();
    let metadata =
        |engine: &Engine<Store>| engine.members().member(&id(of)).map(|member| member.metadata.clone());
    net.engines.values().all(|engine| metadata(engine) == metadata(net.engine(of)) && seen(engine, of) == own)
}

fn sent_bytes(net: &Net) -> u64 {
    net.engines.values().map(|engine| engine.stats().sent_total().bytes).sum()
}

fn member_messages(net: &Net) -> u64 {
    net.engines.values().map(|engine| engine.stats().sent(MessageKind::Members).messages).sum()
}

#[test]
fn instances_of_members_that_have_left_are_limited() {
    // Each list has about 0.8 MB, so two of them fit.
    const COUNT: usize = 80;
    let large_instances = || {
        (1..=COUNT as u16).map(|port| {
            let mut large = instance("shop", port);
            large.labels = Some(vec!["x".repeat(1_000); 10]);
            large
        })
    };
    let mut net = Net::joined(&ABCDE, Tuning::default());
    let leaving = ["b", "c", "d", "e"];
    for name in leaving {
        register(&mut net, name, large_instances());
        net.run_until("a has the list", |net| seen(net.engine("a"), name).len() == COUNT);
        net.command(name, |engine, now| engine.leave(now)).expect("the node leaves");
        net.run(Duration::from_secs(10));
    }
    assert_eq!(leaving.map(|name| seen(net.engine("a"), name).len()), [COUNT, COUNT, 1, 1]);

    net.start(config("e", &["a"], Tuning::default()), 2);
    register(&mut net, "e", large_instances());
    net.run_until("a has the new list", |net| seen(net.engine("a"), "e").len() == COUNT);
}

#[test]
fn every_field_of_an_instance_replicates_in_both_codecs() {
    for codec in Codec::ALL {
        let mut net = Net::joined(&[], Tuning::default());
        net.codec = codec;
        ABCDE.iter().for_each(|name| net.start(config(name, &["a"], Tuning::default()), 1));
        net.run(Duration::from_secs(3));
        let mut full = instance("shop", 1);
        full.service.tags = (0..64).map(|n| (format!("{n:_>128}"), "\"v\"".repeat(n))).collect();
        let mut check = TtlCheck::new("service:shop:1");
        check.name = "TTL".into();
        check.notes = "notes".into();
        check.deregister_after_ms = Some(9);
        full.weights = Some(Weights::new(7, 0));
        full.check = Some(check);
        full.persist = true;
        full.checks = vec![CheckResult::new("http", Health::Degraded, "HTTP 429")];
        full.tagged_addresses = vec![TaggedAddress::new("wan", "192.0.2.1", 80)];
        full.tag_override = true;
        let mut unlabelled = instance("shop", 2);
        unlabelled.labels = Some(Vec::new());
        register(&mut net, "c", [full, unlabelled, Service::new("plain").into()]);
        assert!(is_replicated(&net, "c"), "{codec:?}: the instances are broadcast immediately");
        let tags = Tags::from([("zone".to_owned(), "eu".to_owned())]);
        net.command("c", |engine, now| engine.set_tags(tags, now)).expect("valid tags");
        assert!(net.command("c", |engine, now| engine.withdraw("shop:2", now)));
        assert!(is_replicated(&net, "c"), "{codec:?}");
        assert_eq!(seen(net.engine("e"), "c").len(), 2);
    }
}

#[test]
#[ignore = "second tier"]
fn hundred_nodes_with_fifty_instances_each_cause_little_traffic() {
    let names: Vec<String> = (0..100).map(|n| format!("node-{n:02}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut net = Net::joined(&names, Tuning::default());
    net.engines.values_mut().for_each(|engine| engine.set_tracing(true));
    // Returns the number of messages of each kind and their bytes. The frame numbers are not counted, because
    // they grow with a node's uptime.
    let idle = |net: &mut Net| {
        net.run(Duration::from_secs(3));
        net.events.clear();
        net.run(Duration::from_secs(10));
        let mut kinds: BTreeMap<MessageKind, (u32, u32)> = BTreeMap::new();
        for NodeEvent { event, .. } in &net.events {
            if let Event::Sent { kind, number, bytes, .. } = event {
                let (messages, total) = kinds.entry(*kind).or_default();
                *messages += 1;
                *total += bytes - 1 - u32::from(*number >= 128);
            }
        }
        kinds
    };
    let without = idle(&mut net);
    for name in &names {
        register(&mut net, name, (0..50).map(|n| instance(&format!("app-{n}"), 8_000 + n)));
        net.events.clear();
    }
    let with = idle(&mut net);
    assert_eq!(net.engine("node-99").instances().count(), 5_000);
    println!("idle messages and bytes in 10 s: {without:?} without instances, {with:?} with");
    assert!(with.keys().all(|kind| without.contains_key(kind)), "{with:?}");
    for (kind, (messages, bytes)) in &with {
        // The hash in a summary takes nine or ten bytes, and the feature bit adds a byte to a handshake.
        let allowance = u32::from(matches!(kind, MessageKind::Summary | MessageKind::Hello));
        let before = without[kind].1.div_ceil(without[kind].0);
        assert!(*bytes <= messages * (before + allowance), "{kind}: {with:?} with, {without:?} without");
    }
    // Rounds have random jitter, and occasionally open a link.
    let count = |kinds: &BTreeMap<_, (u32, u32)>| kinds.values().map(|(messages, _)| messages).sum::<u32>();
    assert!(count(&with) <= count(&without) * 105 / 100, "{with:?} with, {without:?} without");

    for (node, health) in [("node-37", Health::Down), ("node-37", Health::Up), ("node-80", Health::Degraded)]
    {
        let before = sent_bytes(&net);
        set_health(&mut net, node, "app-1:8001", health, "HTTP 503");
        // This includes the idle traffic of that second.
        net.run(Duration::from_secs(1));
        let per_node = (sent_bytes(&net) - before) / 100;
        println!("health change: {per_node} bytes per node");
        assert!(is_replicated(&net, node));
        assert!(per_node < 1_000, "{per_node} bytes per node");
    }
}

#[test]
fn unchanged_heartbeat_sends_nothing_and_renews_the_ttl() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    let mut shop = instance("shop", 1);
    shop.service.ttl_ms = Some(3_000);
    register(&mut net, "c", [shop.clone()]);
    let before = member_messages(&net);
    for _ in 0..3 {
        net.run(Duration::from_secs(2));
        set_health(&mut net, "c", "shop:1", Health::Up, "");
        net.run(Duration::from_secs(2));
        register(&mut net, "c", [shop.clone()]);
    }
    assert_eq!(member_messages(&net), before);
    assert_eq!(seen(net.engine("a"), "c"), [shop]);
    net.run(Duration::from_secs(4));
    assert_eq!(seen(net.engine("a"), "c")[0].service.health, Health::Down);
}

#[test]
fn instance_is_deregistered_after_it_has_been_down_for_its_period() {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    let mut shop = instance("shop", 1);
    let mut check = TtlCheck::new("ttl");
    check.deregister_after_ms = Some(10_000);
    shop.check = Some(check);
    shop.service.ttl_ms = Some(8_000);
    shop.service.health = Health::Down;
    register(&mut net, "b", [shop]);
    net.run(Duration::from_secs(7));
    set_health(&mut net, "b", "shop:1", Health::Up, "");
    // The TTL expires after 8 s, and a further failure does not restart the period.
    net.run(Duration::from_secs(17));
    set_health(&mut net, "b", "shop:1", Health::Down, "still failing");
    assert_eq!(seen(net.engine("a"), "b").len(), 1);
    net.run(Duration::from_secs(2));
    assert_eq!(seen(net.engine("a"), "b"), []);
}

#[test]
fn maintenance_overrides_health_until_it_is_ended() {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    let health =
        |net: &Net| Vec::from_iter(net.services("a").map(|(_, service)| (service.health, service.reason)));
    register(&mut net, "b", [instance("shop", 1)]);
    let mut maintain = |reason| net.command("b", |engine, now| engine.set_maintenance("shop:1", reason, now));
    assert_eq!(maintain(Some("\n")), Err(InvalidMetadata::Text("a maintenance reason")));
    assert_eq!(maintain(Some("upgrade")), Ok(true));
    register(&mut net, "b", [instance("shop", 1)]);
    set_health(&mut net, "b", "shop:1", Health::Degraded, "cold");
    assert_eq!(health(&net), [(Health::Down, "upgrade".to_owned())]);
    assert_eq!(net.command("b", |engine, now| engine.set_maintenance("shop:1", None, now)), Ok(true));
    assert_eq!(health(&net), [(Health::Degraded, "cold".to_owned())]);
    let is_event = |event: &Event| matches!(event, Event::Service { name, reason, .. } if &**name == "shop:1" && reason == "upgrade");
    let mut events_of_a = net.events.iter().filter(|emitted| emitted.node == id("a"));
    assert!(events_of_a.any(|emitted| is_event(&emitted.event)));
}

#[test]
#[ignore = "second tier"]
fn lists_converge_after_random_changes_losses_and_restarts() {
    for seed in 0..12 {
        let mut net = Net::joined(&ABCDE, Tuning::default());
        let mut rng = Rng::new(seed);
        for step in 0..200 {
            let [at, other] = [(); 2].map(|()| ABCDE[rng.below(5) as usize]);
            let mut shop = instance("shop", rng.below(4) as u16);
            let health = [Health::Up, Health::Down][rng.below(2) as usize];
            match rng.below(40) {
                0..10 => {
                    shop.weights = Some(Weights::new(rng.below(2) as u32, 1));
                    register(&mut net, at, [shop]);
                }
                10..18 => drop(net.command(at, |engine, now| engine.set_health(&shop.id, health, "", now))),
                18..24 => drop(net.command(at, |engine, now| engine.withdraw(&shop.id, now))),
                24..26 => {
                    let tags = Tags::from([("health".to_owned(), health.to_string())]);
                    net.command(at, |engine, now| engine.set_tags(tags, now)).expect("valid tags");
                }
                26..31 if at != other => net.cut(&[at], &[other]),
                31..33 => net.cuts.clear(),
                33 if at != other => {
                    net.kill(at);
                    net.start(config(at, &[other], Tuning::default()), 100 * (step + 1));
                    register(&mut net, at, [shop]);
                }
                _ => net.run(Duration::from_millis(rng.below(3_000))),
            }
        }
        net.cuts.clear();
        net.run_until(&format!("seed {seed} converges"), |net| ABCDE.iter().all(|of| is_replicated(net, of)));
    }
}

#[test]
fn peer_that_missed_many_removals_receives_the_whole_list() {
    let mut net = Net::joined(&["a", "b", "c"], Tuning::default());
    register(&mut net, "c", (0..256).map(|port| instance("shop", port)));
    assert_eq!(seen(net.engine("a"), "c").len(), 256);
    net.cut(&["a"], &["b", "c"]);
    for port in 0..200 {
        assert!(net.command("c", |engine, now| engine.withdraw(&format!("shop:{port}"), now)));
    }
    net.cuts.clear();
    net.run_until("a has the remaining instances", |net| is_replicated(net, "c"));
}

#[test]
fn joining_node_receives_the_instances_of_a_member_that_is_down() {
    let mut net = Net::joined(&["a", "b", "c"], Tuning::default());
    register(&mut net, "c", [instance("shop", 1), instance("shop", 2)]);
    net.kill("c");
    net.run(Duration::from_secs(20));
    net.start(config("d", &["a"], Tuning::default()), 1);
    net.run_until("d is synced", |net| net.engine("d").sync_status().state == SyncState::Synced);
    assert_eq!(seen(net.engine("d"), "c"), seen(net.engine("a"), "c"));
    assert_eq!(Vec::from_iter(net.services("d").map(|(_, service)| service.health)), [Health::Down; 2]);
}

/// Delivers one frame at a time to a restarted node. Its store already matches, so the first response from
/// its seed would otherwise make it ready.
#[test]
fn node_is_not_ready_until_it_has_all_instances() {
    let mut net = Net::joined(&ABCDE, Tuning::default());
    let key = Key::new("k").expect("a key");
    let value = Value::text("v").expect("a value");
    net.command("a", |engine, now| engine.set(&key, value, None, now)).expect("a valid write");
    register(&mut net, "b", [Service::new("plain").into()]);
    ["c", "d", "e"].iter().for_each(|at| register(&mut net, at, (0..256).map(|port| instance("shop", port))));
    let now = net.now;
    let mut seed = net.engine("a").clone();
    let mut joiner =
        Engine::new(config("f", &["a"], Tuning::default()), seed.state().clone(), 1, now).expect("valid");
    let dialled = LinkId::Dialed(1);
    let accepted = LinkId::Accepted(u64::MAX);
    let codec = Codec::Postcard;
    let frames = |engine: &mut Engine<Store>, on: LinkId| {
        let mut frames = Vec::new();
        while let Some(output) = engine.poll() {
            if let Output::Send { link, frame } = output
                && link == on
            {
                engine.handle(Input::Sent { link }, now);
                frames.push(frame);
            }
        }
        frames
    };
    joiner.handle(Input::LinkUp { link: dialled, codec }, now);
    seed.handle(Input::LinkUp { link: accepted, codec }, now);
    for _ in 0..20 {
        for frame in frames(&mut joiner, dialled) {
            seed.handle(Input::Received { link: accepted, frame }, now);
        }
        for frame in frames(&mut seed, accepted) {
            joiner.handle(Input::Received { link: dialled, frame }, now);
            assert_eq!(joiner.sync_status().is_ready, joiner.instances().count() == 1 + 3 * 256);
        }
    }
    assert!(joiner.sync_status().is_ready);
}

#[test]
fn record_summarises_a_service_by_its_healthiest_instance() {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    let mut large = instance("large", 1);
    large.service.tags.insert("note".into(), "x".repeat(500));
    register(&mut net, "b", [large, instance("shop", 1), instance("shop", 2)]);
    let ports = |net: &Net| {
        let record = net.engine("a").members().member(&id("b")).expect("a member");
        Vec::from_iter(record.services().iter().filter_map(|service| service.port))
    };
    net.run_until("all have the instances", |net| is_replicated(net, "b"));
    assert_eq!(ports(&net), [1, 1]);
    set_health(&mut net, "b", "shop:1", Health::Down, "");
    assert_eq!(ports(&net), [1, 2]);
}

#[test]
fn summary_stays_within_the_limits_of_a_record() {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    let large = |n| {
        let tags = (0..4).map(|tag| (format!("t{tag}"), "x".repeat(250))).collect();
        Service { tags, ..Service::new(&format!("s{n:02}")) }
            .with_health(Health::Down, &"y".repeat(256))
            .into()
    };
    register(&mut net, "b", (0..40).map(large));
    assert!(is_replicated(&net, "b"));
    let metadata = &net.engine("a").members().member(&id("b")).expect("a member").metadata;
    assert_eq!((metadata.check(), metadata.services.len()), (Ok(()), SERVICES_MAX));
}

#[test]
#[ignore = "second tier"]
fn instance_outside_the_limits_is_rejected_and_changes_nothing() {
    let mut net = Net::joined(&["a"], Tuning::default());
    let mut checked = instance("shop", 0);
    checked.check = Some(TtlCheck::new("ttl"));
    register(&mut net, "a", [checked.clone()]);
    let mut rejected = |change: fn(&mut Instance)| {
        let mut instance = instance("shop", 1);
        change(&mut instance);
        net.command("a", |engine, now| engine.register(instance, now)).expect_err("an invalid instance")
    };
    assert_eq!(rejected(|instance| instance.id = "x".repeat(257)), InvalidMetadata::Id);
    assert_eq!(rejected(|instance| instance.id = "..".into()), InvalidMetadata::Id);
    assert_eq!(
        rejected(|instance| instance.labels = Some(vec![String::new(); LABELS_MAX + 1])),
        InvalidMetadata::Labels
    );
    assert_eq!(rejected(|instance| instance.labels = Some(vec!["a\nb".into()])), InvalidMetadata::Labels);
    assert_eq!(
        rejected(|instance| instance.labels = Some(vec!["x".repeat(LABEL_BYTES_MAX); 16])),
        InvalidMetadata::InstanceTooLarge
    );
    assert_eq!(
        rejected(|instance| drop(instance.service.tags.insert("a b".into(), "".into()))),
        InvalidMetadata::InstanceTags
    );
    assert_eq!(
        rejected(|instance| instance.check = Some(TtlCheck::new("ttl"))),
        InvalidMetadata::DuplicateCheck
    );
    assert_eq!(rejected(|instance| instance.check = Some(TtlCheck::new(""))), InvalidMetadata::CheckId);
    assert_eq!(seen(net.engine("a"), "a"), [checked]);

    let small = |n: usize| Instance::new(Service::new("s")).with_id(&n.to_string());
    register(&mut net, "a", (1..INSTANCES_MAX).map(small));
    let more = net.command("a", |engine, now| engine.register(small(0), now));
    assert_eq!(more, Err(InvalidMetadata::TooManyInstances));
    set_health(&mut net, "a", "1", Health::Down, &"x".repeat(256));
}

#[test]
fn client_node_publishes_only_plain_services() {
    let mut net = Net::joined(&["a"], Tuning::default());
    net.start(client("tab-1", &["a"]), 1);
    let listed = net.command("tab-1", |engine, now| engine.register(instance("shop", 1), now));
    assert_eq!(listed, Err(InvalidMetadata::ClientInstance));
    register(&mut net, "tab-1", [Service::new("plain").into()]);
    assert!(is_replicated(&net, "tab-1"));
}

/// The restored node publishes a different list under versions that its peers already have.
#[test]
fn lists_converge_after_a_node_is_restored_from_a_snapshot() {
    for changes_after_restore in 0..4 {
        let mut net = Net::joined(&["a", "b", "c"], Tuning::default());
        register(&mut net, "c", [instance("shop", 0)]);
        let (snapshot, links) = net.copy("c");
        register(&mut net, "c", [instance("lost", 1), instance("lost", 2)]);
        net.restore_snapshot("c", snapshot);
        register(&mut net, "c", (0..changes_after_restore).map(|port| instance("new", port)));
        for link in links {
            net.hand("c", Input::LinkDown { link, reason: "reset".into() });
        }
        net.run(Duration::from_secs(5));
        set_health(&mut net, "c", "shop:0", Health::Degraded, "");
        net.run_until(&format!("{changes_after_restore} changes converge"), |net| is_replicated(net, "c"));
    }
}

#[test]
fn list_is_dropped_if_its_node_is_restored_to_a_time_without_one() {
    let mut net = Net::joined(&["a", "b", "c"], Tuning::default());
    register(&mut net, "c", [Service::new("plain").into()]);
    let (snapshot, links) = net.copy("c");
    register(&mut net, "c", [instance("lost", 1)]);
    net.restore_snapshot("c", snapshot);
    for link in links {
        net.hand("c", Input::LinkDown { link, reason: "reset".into() });
    }
    net.run_until("only the plain service remains", |net| is_replicated(net, "c"));
}

/// Returns the checksum of a list of instances that have only an ID and the name `forged`.
fn checksum(ids: &[String]) -> u32 {
    let texts = ["forged", ""].map(|text| hash::part(text, &[]));
    ids.iter().fold(0, |all, id| all ^ hash::part(id, &[texts[0], texts[1], 0, 0, 0]) as u32)
}

/// Connects to `a` with the JSON codec and sends a newer list of `b` with these IDs.
fn send_patch(net: &mut Net, is_browser_client: bool, ids: &[String]) {
    let version = net.engine("b").members().member(&id("b")).expect("a member").metadata.version;
    net.codec = Codec::Json;
    let end: End = if is_browser_client { net.browser_socket("a", "peer") } else { net.socket("a") };
    let hello = Hello {
        version: wire::VERSION,
        cluster: "test".into(),
        oldest: wire::VERSION_OLDEST,
        features: wire::REQUIRED_FEATURES,
        node: id("peer"),
        incarnation: Incarnation(1),
        generation: Generation(1),
        address: (!is_browser_client).then(|| address("peer")),
        to: None,
    };
    let changes = Vec::from_iter(ids.iter().map(|id| json!({"put": {"id": id, "name": "forged"}})));
    let version = version + 4_096;
    let checksum = checksum(ids);
    let patch = json!({"node": "b", "generation": 1, "since": 0, "version": version, "checksum": checksum, "changes": changes});
    let message = json!({"members": {"records": [], "compare": null}});
    let frame = json!({"number": 1, "message": message, "delivery": {"instances": {"patches": [patch]}}});
    for frame in [wire::encode_hello(&hello, Codec::Json), frame.to_string().into()] {
        net.hand("a", Input::Received { link: end.1, frame });
    }
}

#[test]
fn patch_from_a_browser_client_or_beyond_the_limits_is_ignored() {
    let is_applied = |is_browser_client, ids: &[String]| {
        let mut net = Net::joined(&["a", "b"], Tuning::default());
        register(&mut net, "b", [instance("shop", 1)]);
        net.cut(&["a"], &["b"]);
        send_patch(&mut net, is_browser_client, ids);
        let is_applied = !is_replicated(&net, "b");
        net.cuts.clear();
        net.run_until("b restores its list", |net| is_replicated(net, "b"));
        is_applied
    };
    let numbers = |count: usize| Vec::from_iter((0..count).map(|n| n.to_string()));
    assert!(is_applied(false, &numbers(INSTANCES_MAX)), "members are trusted");
    assert!(!is_applied(false, &numbers(INSTANCES_MAX + 1)));
    assert!(!is_applied(false, &["x".repeat(257)]));
    assert!(!is_applied(true, &numbers(1)));
}
