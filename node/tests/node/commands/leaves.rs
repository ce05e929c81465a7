use super::fixture::{Fixture, Group};
use super::{Process, begun, free_ports, rumormill, until, with_files};
use rumormill_agent::fleet::leaf_protocol::{HubMessage, LeafMessage};
use rumormill_core::record;
use rumormill_node::Connector;
use rumormill_node::leaf_uplink::{LeafFile, dial_hub};
use rumormill_testkit::without_marks;
use std::io::{Write, read_to_string};
use std::net::TcpStream;

/// A hub, in whose directory the leaves also run.
struct Hub(Fixture);

impl Hub {
    fn start(name: &str) -> Self {
        let mut fixture = Fixture::new(&format!("leaves-{name}"), "");
        fixture.run("rumormill keygen --fleet-key-file fleet.key");
        fixture.write("node.yaml", "fleet_key_file: fleet.key\ndata_dir: data");
        fixture.restart_node();
        Self(fixture)
    }

    fn add_leaf(&self, name: &str) -> Process {
        self.0.run(&format!("umask 0; rumormill leaf add {name} --prefix shop/ --service shop --hub $RUMORMILL_URL > {name}.leaf"));
        self.start_leaf(name)
    }

    /// The leaf's API uses the same key file as the hub, which shows that the uplink does not use that.
    fn start_leaf(&self, name: &str) -> Process {
        self.0.write("leaf.yaml", "services: [{name: shop, check: {command: [test, '!', -e, live/sick], interval_ms: 200, timeout_ms: 20000}}]");
        self.start_node(
            name,
            &free_ports(1),
            &["--leaf", &format!("{name}.leaf"), "--data-dir", name, "--config", "leaf.yaml"],
        )
    }

    fn start_node(&self, name: &str, listen: &str, flags: &[&str]) -> Process {
        let mut command = rumormill(&[]);
        command.current_dir(&self.0.folder);
        Process::start_by(command, name, listen, flags)
    }

    fn start_sync(&self, leaf: &Process) -> Group {
        self.0.spawn(&format!("exec rumormill sync shop/conf live --service shop --url {}", leaf.url))
    }

    fn wait_for_commit(&self, text: &str, directory: &str) {
        let search = format!("grep -rl {text} {directory} --exclude='history*' || true");
        until("the commit", || (!self.0.run(&search).is_empty()).then_some(()));
    }

    #[track_caller]
    fn wait_for_output(&self, command: &str, node: &Process, part: &str) {
        let script = format!("rumormill {command} --url {} 2>&1 || true", node.url);
        until(&format!("`{command}` to print {part:?}"), || self.0.run(&script).contains(part).then_some(()));
    }
}

#[test]
fn leaf_serves_only_its_prefixes_also_without_a_hub() {
    let mut hub = Hub::start("mirror");
    hub.0.run("rumormill set shop/a one; rumormill set till/a s3cret; rumormill set till/s3cret two; rumormill incr shop/count");
    let mut leaf = hub.add_leaf("shop-1");
    hub.wait_for_output("get shop/a", &leaf, "one");
    let url = leaf.url.clone();
    for (command, reason) in [
        ("set shop/a two", "only mirrors its keys"),
        ("del shop/a", "only mirrors its keys"),
        ("get till/a", "mirrors only keys that start with 'shop/'"),
        ("keys till/", "mirrors only keys"),
        ("backup", "is a leaf"),
        ("leaf list", "is a leaf"),
        ("leaf remove shop-1", "is a leaf"),
        ("join $RUMORMILL_URL", "cannot join"),
    ] {
        hub.0.fails(&format!("rumormill {command} --url {url}"), 1, reason);
    }
    hub.0.fails(&format!("rumormill get shop/count --url {url}"), 1, "which a leaf does not receive");
    hub.0.run(&format!("rumormill join {url} || true"));
    assert_eq!(hub.0.node.member("shop-1"), None);

    hub.0.run("rumormill set shop/b two; rumormill del shop/a");
    hub.wait_for_output("get shop/a", &leaf, "does not exist");
    hub.wait_for_output("get shop/b", &leaf, "two");
    hub.wait_for_commit("shop/b", "shop-1");
    hub.0.run("! grep -r s3cret shop-1");
    hub.0.run("test $(ls -l shop-1.leaf | cut -c 1-10) = -rw-------");

    hub.0.node.running.kill();
    leaf.running.kill();
    let leaf = hub.start_leaf("shop-1");
    assert_eq!(hub.0.run(&format!("rumormill get shop/b --url {}", leaf.url)), "two\n");
    hub.wait_for_output("status", &leaf, "NOT CONNECTED");
    hub.wait_for_output("status", &leaf, "[critical] shop-1 is not connected to a hub");
    hub.0.restart_node();
    hub.0.run("rumormill leaf set shop-1 --prefix till/a | grep 'the services shop'");
    hub.wait_for_output("get till/a", &leaf, "s3cret");
    hub.wait_for_output("status", &leaf, "incident  none");
    assert!(!hub.0.run(&format!("rumormill keys --url {}", leaf.url)).contains("shop/b"));
}

#[test]
#[ignore = "second tier"]
fn removal_reaches_every_hub_and_survives_a_rebuild() {
    let mut hub = Hub::start("removal");
    hub.0.run("rumormill set shop/a one");
    let other_flags = ["--fleet-key-file", "fleet.key", "--join", &hub.0.node.url];
    let mut other_hub = hub.start_node("other", &free_ports(1), &other_flags);
    let kept = hub.add_leaf("kept");
    hub.0.run(&format!("rumormill leaf add stolen --prefix shop/ --hub {} > stolen.leaf", other_hub.url));
    let mut stolen = hub.start_leaf("stolen");
    hub.wait_for_output("get shop/a", &stolen, "one");
    hub.wait_for_commit("id:stolen", "data");
    hub.0.run("cp -r data copy");

    hub.0.run("rumormill leaf remove stolen");
    assert_eq!(other_hub.request(&["status"])["leaves"], 0);
    hub.wait_for_output("status", &stolen, "has been removed");
    other_hub.running.kill();
    hub.0.run("rumormill leaf add spare --prefix shop/ --hub $RUMORMILL_URL");
    hub.0.fails("rumormill leaf remove spare", 1, "may still serve the leaf: other");
    hub.0.restart_node();
    hub.0.fails("rumormill leaf remove spare", 1, "may still serve the leaf: other");
    hub.0.run("rumormill forget other; rumormill leaf remove spare");

    // A copy from before the removal, which an operator inspects under another cluster name.
    let copy_flags =
        ["--fleet-key-file", "fleet.key", "--data-dir", "copy", "--adopt-data", "--cluster", "inspection"];
    let copy = hub.start_node("copy", other_hub.listen(), &copy_flags);
    stolen.running.kill();
    let mut stolen = hub.start_leaf("stolen");
    hub.wait_for_output("status", &stolen, "credential does not match");
    drop(copy);

    hub.0.run("rumormill backup > backup.jsonl; ! grep rmk1 backup.jsonl");
    hub.0.node.running.kill();
    hub.0.run("rm -r data");
    hub.0.restart_node();
    hub.wait_for_output("status", &kept, "has no such leaf");
    hub.wait_for_output("get shop/a", &kept, "one");
    let restored = hub.0.run("rumormill restore backup.jsonl 2>&1");
    assert!(restored.contains("admitted these leaves: kept\n"), "{restored}");
    hub.0.run("rumormill set shop/a two");
    hub.wait_for_output("get shop/a", &kept, "two");
    hub.0.write("stolen.leaf", &hub.0.read("stolen.leaf").replace(&other_hub.url, &hub.0.node.url));
    stolen.running.kill();
    let stolen = hub.start_leaf("stolen");
    hub.wait_for_output("status", &stolen, "has been removed");
    hub.wait_for_output("get shop/a", &stolen, "one");
}

#[test]
fn leaf_tests_bundles_and_reports_drift_and_halts() {
    let hub = Hub::start("deploy");
    let leaf = hub.add_leaf("shop-1");
    let _sync = hub.start_sync(&leaf);
    let apply = "rumormill deploy apply shop/conf src --service shop --create --soak 1s --yes";
    let wait = "--no-canaries --wait 100% --timeout 1m";
    hub.0.run("mkdir .git src other; echo one > src/conf; head -c 300000 /dev/urandom > src/large; head -c 900000 /dev/urandom > other/large");
    hub.0.run("rumormill deploy apply till/conf other --service till --create --yes");
    hub.0.run(&format!("{apply} {wait} --revision first; diff -r src/ live/"));
    let stored_bytes = leaf.request(&["status"])["store"]["bytes"].as_u64().expect("a number");
    assert!(stored_bytes < 400_000, "the leaf stores {stored_bytes} bytes");

    hub.0.run("touch src/sick");
    hub.0.fails(apply, 1, "all of them are leaves");
    hub.0.fails(&format!("{apply} {wait} --max-failures 1"), 5, "halted");
    hub.0.run("test ! -e live/sick; rumormill deploy rollback shop/conf --yes");
    hub.wait_for_output("leaf list", &hub.0.node, "shop/conf current (runs first)");
    hub.0.run("rumormill leaf set shop-1 --prefix till/");
    hub.0.wait_for_text("log", "mirrors only keys that start with 'till/'");
    hub.0.run("rumormill leaf set shop-1 --prefix shop/");
    hub.0.run("echo edited > live/conf");
    hub.wait_for_output("deploy status", &hub.0.node, "modified");
    drop(leaf);
    hub.wait_for_output("deploy status", &hub.0.node, "offline (modified)");
    hub.0.run("rumormill leaf remove shop-1; ! rumormill deploy status shop/conf | grep shop-1");
}

#[test]
fn consumers_keep_their_files_while_a_prefix_or_a_service_is_withdrawn() {
    let hub = Hub::start("withdrawn");
    let leaf = hub.add_leaf("shop-1");
    let grant_all = "rumormill leaf set shop-1 --prefix shop/ --prefix backends/ --service shop";
    hub.0.run(&format!("{grant_all}; rumormill set backends/a one; mkdir .git src"));
    hub.wait_for_output("get backends/a", &leaf, "one");
    hub.0.write("src/conf.j2", "{% for _, value in keys('backends/') | items %}{{ value }}{% endfor %}");
    let _sync = hub.start_sync(&leaf);
    hub.0.run(
        "rumormill deploy apply shop/conf src --service shop --create --soak 1s --no-canaries --wait 1 --yes",
    );

    hub.0.run("rumormill leaf set shop-1 --prefix shop/");
    hub.0.wait_for_text("log", "mirrors only keys that start with 'shop/'");
    hub.wait_for_output("deploy status", &hub.0.node, "failing");
    assert_eq!(hub.0.read("live/conf"), "one");
    hub.0.run("rumormill leaf set shop-1 --service till");
    hub.0.wait_for_text("log", "may not report for the service 'shop'");
    assert_eq!(hub.0.read("live/conf"), "one");

    hub.0.run(&format!("{grant_all}; rumormill set backends/a two"));
    hub.0.wait_for_text("live/conf", "two");
}

#[test]
#[ignore = "second tier"]
fn reads_in_progress_do_not_report_withdrawn_keys_as_absent() {
    let hub = Hub::start("reads");
    // The listing must be larger than the buffers of its connection.
    hub.0.run(&format!(
        "for number in $(seq 10 69); do rumormill set shop/$number {}; done",
        "x".repeat(60_000)
    ));
    hub.0.run("rumormill leaf add shop-1 --prefix shop/ --hub $RUMORMILL_URL > shop-1.leaf");
    let consul = free_ports(1);
    let flags = ["--leaf", "shop-1.leaf", "--data-dir", "shop-1", "--consul", &consul];
    let leaf = hub.start_node("shop-1", &free_ports(1), &flags);
    hub.wait_for_output("get shop/69", &leaf, "xxx");
    let token = hub.0.run("rumormill token --role read");
    let headers =
        format!("host: localhost\r\nconnection: close\r\nauthorization: Bearer {}\r\n\r\n", token.trim());
    let get = |address: &str, path: &str| {
        let mut stream = TcpStream::connect(address).expect("the leaf listens");
        write!(stream, "GET {path} HTTP/1.1\r\n{headers}").expect("the leaf reads");
        read_to_string(stream).expect("a response")
    };
    let names = "/v1/kv/shop/?keys";
    let first = get(&consul, names).to_lowercase();
    let index = first.lines().find_map(|line| line.strip_prefix("x-consul-index: ")).expect("an index");
    let (status, listing) = begun(&leaf, &format!("GET /api/v1/keys?prefix=shop/ HTTP/1.1\r\n{headers}"));
    assert_eq!(status, "HTTP/1.1 200");

    std::thread::scope(|scope| {
        let blocked = scope.spawn(|| get(&consul, &format!("{names}&index={index}&wait=15s")));
        until("the query to block", || {
            get(leaf.listen(), "/metrics").contains("consul_blocked_queries 1").then_some(())
        });
        hub.0.run("rumormill leaf set shop-1 --prefix till/");
        hub.wait_for_output("get shop/69", &leaf, "mirrors only keys");
        let listing = read_to_string(listing).expect("a part of the listing");
        assert!(!listing.contains("shop/69"), "the listing ended before the withdrawal");
        assert!(!listing.ends_with("\r\n0\r\n\r\n"), "the incomplete listing has a last chunk");
        let last_result = blocked.join().expect("the query returns");
        assert!(last_result.contains("shop/69"), "{last_result}");
    });
    assert!(get(&consul, names).starts_with("HTTP/1.1 403"));
}

#[tokio::test]
async fn full_hub_refuses_sessions_but_accepts_the_test_of_a_trial() {
    let hub = Hub::start("full");
    let listen = free_ports(1);
    let mut command = with_files(128);
    command.current_dir(&hub.0.folder);
    let full = Process::start_by(command, "full", &listen, &["--fleet-key-file", "fleet.key"]);
    until("the hub to be ready", || (full.request(&["status"])["sync"]["state"] == "synced").then_some(()));
    let mut sessions = Vec::new();
    // The leaves get an eighth of the files.
    for number in 0..=16 {
        let add = format!(
            "rumormill leaf add leaf-{number} --prefix shop/ --hub http://{listen} --url http://{listen}"
        );
        let file: LeafFile = hub.0.run(&add).parse().expect("a valid file");
        let mut connection = dial_hub(&file, 0, &Connector::default()).await.expect("the hub accepts a test");
        connection.send(record::encode(&LeafMessage::Hello).into()).await.expect("the connection is open");
        let response = record::decode(&connection.receive().await.expect("a response"));
        let is_refused =
            matches!(response, Ok(HubMessage::Refused { reason }) if reason.contains("limit of leaves"));
        assert_eq!(is_refused, number == 16);
        sessions.push(connection);
    }
}

#[test]
fn hub_warns_of_a_file_that_two_machines_use() {
    let hub = Hub::start("copied");
    let other_hub = hub.start_node(
        "other",
        &free_ports(1),
        &["--fleet-key-file", "fleet.key", "--join", &hub.0.node.url],
    );
    let original = hub.add_leaf("shop-1");
    hub.0.write("copy.leaf", &hub.0.read("shop-1.leaf").replace(&hub.0.node.url, &other_hub.url));
    hub.0.run("chmod 600 copy.leaf");
    let copy = hub.start_node("shop-1", &free_ports(1), &["--leaf", "copy.leaf"]);
    hub.wait_for_output("status", &original, "connected to");
    hub.wait_for_output("status", &copy, "connected to other");
    // Each change of the grant makes both leaves report, without a wait for their heartbeats.
    until("the warning", || {
        hub.0.run("rumormill leaf set shop-1 --prefix shop/");
        hub.0.node.logged("two machines").or(other_hub.logged("two machines"))
    });
}

#[test]
fn single_hub_warns_of_a_file_that_two_machines_use() {
    let hub = Hub::start("cloned");
    let _original = hub.add_leaf("shop-1");
    let _copy = hub.start_node("shop-1", &free_ports(1), &["--leaf", "shop-1.leaf"]);
    until("the warning", || hub.0.node.logged("two machines"));
}

#[test]
fn leaf_on_all_addresses_enforces_its_local_tokens() {
    let hub = Hub::start("setup");
    hub.0.run(
        "rumormill leaf add till --prefix shop/ --hub $RUMORMILL_URL > till.leaf; rumormill set shop/a one",
    );
    let run = "exec rumormill run --leaf till.leaf --heartbeat-ms 20000";

    // The container image listens on all addresses, and advertises none.
    let listen = free_ports(1);
    let wildcard = listen.replace("127.0.0.1", "0.0.0.0");
    hub.0.run("rumormill keygen --key-file local.key");
    let _leaf = hub.0.spawn(&format!("{run} --listen {wildcard} --key-file local.key --data-dir till"));
    hub.0.wait_for_text("log", "connected to a hub");
    let access = format!("--url http://{listen} --token $(rumormill token --role read --key-file local.key)");
    assert_eq!(hub.0.run(&format!("rumormill get shop/a {access}")), "one\n");
    hub.0.fails(&format!("rumormill leave {access}"), 1, "admin");
}

#[test]
fn set_warns_if_it_narrows_a_grant() {
    let hub = Hub::start("narrowed");
    let member = hub.0.peer("leaves-converted", "");
    member.run("rumormill leave");
    hub.0.node.holds("leaves-converted", "left");
    let grant = "--prefix shop/ --service shop --hub $RUMORMILL_URL";
    for (command, warning) in [
        (format!("add leaves-converted {grant}").as_str(), None),
        (&format!("add till {grant}"), None),
        ("set till --prefix sho --service SHOP --service cart", None),
        ("set till --prefix shop/", Some("loses keys under 'sho'")),
        ("set till --service shop", Some("loses the service 'cart'")),
    ] {
        let printed = hub.0.run(&format!("rumormill leaf {command} 2>&1 > out"));
        match warning {
            Some(warning) => assert!(printed.contains(warning), "{command}: {printed}"),
            None => assert_eq!(printed, "", "{command}"),
        }
    }
}

#[test]
fn wrong_settings_and_files_are_refused_with_the_reason() {
    let mut hub = Hub::start("settings");
    hub.0.run("rumormill set shop/a one");
    let leaf = hub.add_leaf("shop-1");
    hub.wait_for_commit("shop/a", "shop-1");
    hub.wait_for_commit("shop/a", "data");
    drop(leaf);
    let add = "rumormill leaf add --hub https://hub.example";
    hub.0.fails(&format!("{add} shop-1 --prefix shop/"), 1, "already called");
    hub.0.fails(&format!("{add} leaves-settings --prefix shop/"), 1, "running member");
    hub.0.fails(&format!("{add} shop-2 --prefix rumor"), 2, "reserved keys");
    hub.0.fails(
        &format!("{add} shop-2 --prefix shop/ --token $(rumormill token --role admin)"),
        1,
        "requires the cluster key",
    );
    hub.0.fails("rumormill leaf remove missing", 3, "no leaf called");
    hub.0.node.running.kill();
    hub.0.run("head -c 100 shop-1.leaf > cut.leaf; cp shop-1.leaf shared.leaf; chmod 666 shared.leaf");
    for (flags, reason) in [
        ("--leaf cut.leaf", "damaged"),
        ("--leaf shared.leaf", "chmod 600"),
        ("--leaf shop-1.leaf --join $RUMORMILL_URL", "cannot have seeds"),
        ("--leaf shop-1.leaf --heartbeat-ms 60001", "a heartbeat above 60 s"),
        ("--leaf shop-1.leaf --name other", "another name"),
        ("--leaf shop-1.leaf --data-dir data", "use an empty data directory"),
        ("--data-dir shop-1 --adopt-data", "use an empty data directory"),
        ("--fleet-key-file fleet.key --key-file fleet.key", "differs from its fleet key"),
    ] {
        hub.0.fails(&format!("timeout 60 rumormill run --listen 127.0.0.1:0 {flags}"), 2, reason);
    }
}

#[test]
fn held_hub_serves_its_leaves_and_keeps_them_in_its_copy() {
    let hub = Hub::start("held");
    hub.0.run(
        r#"rumormill set shop/a one; rumormill backup --output seed; rumormill revoke "$(rumormill token)""#,
    );
    let seeded = hub.start_node("seeded", &free_ports(1), &[]);
    hub.0.run(&format!("rumormill restore seed --url {}", seeded.url));
    hub.0.fails(&format!("rumormill join $RUMORMILL_URL --url {}", seeded.url), 1, "held back");
    hub.wait_for_output("status", &hub.0.node, "rumormill held dismiss");
    let leaf = hub.add_leaf("till");
    hub.0.run("rumormill set shop/a two");
    hub.wait_for_output("get shop/a", &leaf, "two");

    hub.0.run("rumormill held dismiss");
    assert!(!hub.0.run("rumormill status").contains("held back"));
    hub.wait_for_output("held", &hub.0.node, "the cluster of seeded has been dismissed");
    hub.wait_for_output("held", &seeded, "DISMISSED");
    hub.wait_for_output("backup", &seeded, "the backup lacks their data");
    hub.0.fails("rumormill held dismiss", 1, "not held back");

    let without_expiry = r#"sed 's/,"expires_us":[0-9]*//'"#;
    let backup = hub.0.run(&format!("rumormill backup --revocations | {without_expiry}"));
    assert_eq!(backup.lines().count(), 3, "{backup}");
    hub.0.run(&format!("rumormill held discard --yes --url {}", seeded.url));
    until("the copy", || (!hub.0.run("ls data/discarded-*.jsonl || true").is_empty()).then_some(()));
    let copy = hub.0.run(&format!("{without_expiry} data/discarded-*.jsonl"));
    assert_eq!(without_marks(&copy), without_marks(&backup));
    hub.0.run("rumormill restore --import data/discarded-*.jsonl; rumormill leaf list | grep till");
}
