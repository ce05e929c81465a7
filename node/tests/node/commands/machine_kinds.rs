//! One table of scenarios for a member, a site and a leaf. Each scenario asserts the behaviour that they share, and returns an
//! observation that the table compares, so that every difference is declared there.

use super::fixture::{Fixture, Group};
use super::{Process, free_ports, probe, rumormill, until, until_within};
use std::io::{self, Write, read_to_string};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::os::unix::net::UnixDatagram;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

/// Defines a test for each row. A row has the observations for a member, a site and a leaf.
macro_rules! scenarios {
    ($($(#[$tier:meta])? $test:ident: $scenario:ident => $expected:expr,)*) => {$(
        #[test]
        $(#[$tier])?
        fn $test() {
            check(stringify!($scenario), $scenario, $expected);
        }
    )*};
}

scenarios! {
    // A hub has the instances of members, but only the health of leaves.
    outage_is_a_critical_incident: outage =>
        ["shop is down: 1 of 1 instance", "shop is down: 1 of 1 instance", "shop is down on 1 of 1 online leaf"],
    // Leaves are switched off routinely.
    #[ignore = "second tier"]
    absence_is_an_incident_except_for_a_leaf: absence => ["an incident", "an incident", "no incident"],
    #[ignore = "second tier"]
    bad_bundle_is_reverted_and_halted: bad_bundle => ["rejected"; 3],
    // Gossip keeps the connections of members busy.
    #[ignore = "second tier"]
    connection_survives_an_idle_proxy: idle_proxy => ["same heartbeat", "same heartbeat", "shorter heartbeat"],
    #[ignore = "second tier"]
    first_boot_finishes_without_a_network: empty_offline_boot => ["not ready"; 3],
    #[ignore = "second tier"]
    later_boot_serves_its_data_without_a_network: offline_boot => ["ready"; 3],
    #[ignore = "second tier"]
    withdrawn_key_fails_its_template_and_keeps_the_files: narrowed_access => ["failing"; 3],
}

const SERVICE: &str = "services: [{name: shop, check: {command: [test, '!', -e, live/sick, -a, '!', -e, down], interval_ms: 500, timeout_ms: 20000}}]";

const APPLY: &str =
    "rumormill deploy apply shop/conf src --service shop --soak 1s --no-canaries --wait 1 --timeout 2m --yes";

const IDLE_TIMEOUT: Duration = Duration::from_secs(6);

/// It exceeds the two minutes for which a node without data delays the boot.
const LIMIT: Duration = Duration::from_secs(150);

#[derive(Debug, Clone, Copy, PartialEq)]
enum Kind {
    Member,
    Site,
    Leaf,
}

fn check(name: &str, scenario: fn(&Setup) -> String, expected: [&str; 3]) {
    thread::scope(|scope| {
        for (kind, expected) in [Kind::Member, Kind::Site, Kind::Leaf].into_iter().zip(expected) {
            let run = move || assert_eq!(scenario(&Setup::new(name, kind)), expected);
            thread::Builder::new()
                .name(format!("{name} on a {kind:?}"))
                .spawn_scoped(scope, run)
                .expect("a thread");
        }
    });
}

fn outage(setup: &Setup) -> String {
    let machine = setup.start();
    let _sync = setup.install(&machine);
    setup.wait_for("status", "incident  none");
    setup.hub.run("touch down");
    let status = setup.wait_for("status", "[critical]");
    setup.wait_for("deploy status", "0 of 1 machine confirmed");
    setup.assert_failing_machines(1);
    setup.hub.run("rm down");
    setup.wait_for("status", "incident  none");
    setup.assert_failing_machines(0);
    let (_, incident) = status.split_once("[critical] ").expect("an incident");
    incident.split(';').next().expect("a title").to_owned()
}

fn absence(setup: &Setup) -> String {
    let mut machine = setup.start();
    let _sync = setup.install(&machine);
    setup.hub.run("touch down");
    setup.wait_for("status", "[critical]");
    machine.running.kill();
    setup.wait_for("deploy status", "offline");
    setup.assert_failing_machines(0);
    let is_quiet = setup.hub.run("rumormill status").contains("incident  none");
    if is_quiet { "no incident" } else { "an incident" }.to_owned()
}

fn bad_bundle(setup: &Setup) -> String {
    let machine = setup.start();
    let _sync = setup.install(&machine);
    setup.hub.fails(&format!("touch src/sick; {APPLY} --max-failures 1"), 5, "halted");
    setup.wait_for("status", "shop/conf is halted");
    setup.wait_for("status", "till (rejected)");
    setup.hub.run("test ! -e live/sick");
    setup.state()
}

fn idle_proxy(setup: &Setup) -> String {
    let machine = setup.start();
    let get = format!("get price/tea --url {}", machine.url);
    setup.wait_for(&get, "one");
    let mut connection_count = 0;
    let mut changed_at = Instant::now();
    until_within(IDLE_TIMEOUT * 10, "a connection that lasts", || {
        let count = setup.proxy.connection_count.load(Ordering::Relaxed);
        if count != connection_count {
            connection_count = count;
            changed_at = Instant::now();
        }
        (changed_at.elapsed() > IDLE_TIMEOUT * 3).then_some(())
    });
    assert!(setup.hub.run(&format!("rumormill status --url {}", machine.url)).contains("incident  none"));
    setup.hub.run("rumormill set price/tea two");
    setup.wait_for(&get, "two");
    machine.logged("shortening the heartbeat").map_or("same heartbeat", |()| "shorter heartbeat").to_owned()
}

fn empty_offline_boot(setup: &Setup) -> String {
    let (machine, readiness) = setup.boot_offline();
    setup.proxy.is_cut.store(false, Ordering::Relaxed);
    setup.wait_for(&format!("get price/tea --url {}", machine.url), "one");
    readiness
}

fn offline_boot(setup: &Setup) -> String {
    let mut machine = setup.start();
    setup.wait_for(&format!("get price/tea --url {}", machine.url), "one");
    super::terminate(&machine.running.0);
    until("the node to exit", || machine.running.0.try_wait().expect("a child"));
    let (machine, readiness) = setup.boot_offline();
    assert_eq!(setup.hub.run(&format!("rumormill get price/tea --url {}", machine.url)), "one\n");
    readiness
}

/// The grant limits a leaf, and the token of `sync` limits the others.
fn narrowed_access(setup: &Setup) -> String {
    let machine = setup.start();
    let sync = setup.install(&machine);
    let _sync = if setup.kind == Kind::Leaf {
        setup.hub.run("rumormill leaf set till --prefix shop/");
        sync
    } else {
        drop(sync);
        setup.start_sync(&machine, "--prefix shop/")
    };
    setup.wait_for("deploy status", "a template could not be rendered");
    setup.wait_for("status", "drift of shop/conf");
    assert_eq!(setup.hub.read("live/conf"), "one");
    setup.state()
}

/// A hub that is reachable only through a proxy, and the files of the machine `till`.
struct Setup {
    kind: Kind,
    hub: Fixture,
    proxy: Arc<Proxy>,
}

impl Setup {
    fn new(scenario: &str, kind: Kind) -> Self {
        let mut hub = Fixture::new(&format!("kinds-{scenario}-{kind:?}"), "");
        let proxy = Proxy::start(hub.node.listen().to_owned());
        let url = &proxy.url;
        hub.run("rumormill keygen --fleet-key-file fleet.key; mkdir .git src");
        hub.write("node.yaml", &format!("fleet_key_file: fleet.key\nadvertise: {url}"));
        hub.restart_node();
        hub.run("rumormill set price/tea one");
        let settings = match kind {
            Kind::Member => format!("join: ['{url}']"),
            Kind::Site => format!("join: ['{url}']\noutbound_only: true"),
            Kind::Leaf => {
                hub.run(&format!("rumormill leaf add till --prefix shop/ --prefix price/ --service shop --hub {url} > till.leaf"));
                "leaf: till.leaf".to_owned()
            }
        };
        hub.write("till.yaml", &format!("{settings}\ndata_dir: data\n{SERVICE}"));
        hub.write("src/conf.j2", "{{ key('price/tea') }}");
        Self { kind, hub, proxy }
    }

    fn start(&self) -> Process {
        self.start_by(rumormill(&[]))
    }

    fn start_by(&self, mut command: std::process::Command) -> Process {
        command.current_dir(&self.hub.folder);
        Process::start_by(command, "till", &free_ports(1), &["--config", "till.yaml"])
    }

    /// Starts the machine as systemd does, and returns its readiness at the end of that start.
    fn boot_offline(&self) -> (Process, String) {
        self.proxy.is_cut.store(true, Ordering::Relaxed);
        // The path of a socket is limited to about 100 bytes.
        let directory = tempfile::tempdir().expect("a temporary directory");
        let path = directory.path().join("notify");
        let socket = UnixDatagram::bind(&path).expect("an unused path");
        socket.set_read_timeout(Some(LIMIT)).expect("a valid timeout");
        let mut command = rumormill(&[]);
        command.env("NOTIFY_SOCKET", &path);
        let machine = self.start_by(command);
        let mut notifications = String::new();
        while !notifications.contains("READY=1") {
            let mut buffer = [0; 512];
            let length = socket.recv(&mut buffer).expect("the start finishes");
            notifications += &String::from_utf8_lossy(&buffer[..length]);
        }
        let is_ready = probe(&machine, "/readyz").starts_with("HTTP/1.1 200");
        assert_eq!(notifications.contains("STATUS=not ready: "), !is_ready, "{notifications}");
        (machine, if is_ready { "ready" } else { "not ready" }.to_owned())
    }

    fn start_sync(&self, machine: &Process, scope: &str) -> Group {
        let token = format!("$(rumormill token --role read --staged shop {scope})");
        self.hub.spawn(&format!(
            "exec rumormill sync shop/conf live --service shop --url {} --token {token}",
            machine.url
        ))
    }

    /// Starts `sync`, and waits until it has passed the first bundle.
    fn install(&self, machine: &Process) -> Group {
        let sync = self.start_sync(machine, "--prefix shop/ --prefix price/");
        self.hub.run(&format!("{APPLY} --create"));
        sync
    }

    /// Repeats a command until it prints `part`, and returns that output.
    #[track_caller]
    fn wait_for(&self, command: &str, part: &str) -> String {
        until_within(LIMIT, &format!("`{command}` to print {part:?}"), || {
            let printed = self.hub.run(&format!("rumormill {command} 2>&1 || true"));
            printed.contains(part).then_some(printed)
        })
    }

    fn state(&self) -> String {
        let view = self.hub.node.request(&["deploy", "status", "shop/conf"]);
        view["machines"][0]["state"].as_str().expect("a state").to_owned()
    }

    #[track_caller]
    fn assert_failing_machines(&self, count: u32) {
        let token = self.hub.run("rumormill token --role read");
        let headers =
            format!("host: localhost\r\nconnection: close\r\nauthorization: Bearer {}", token.trim());
        let mut stream = TcpStream::connect(self.hub.node.listen()).expect("the hub listens");
        write!(stream, "GET /metrics HTTP/1.1\r\n{headers}\r\n\r\n").expect("the hub reads");
        let metrics = read_to_string(stream).expect("a response");
        assert!(metrics.contains(&format!("rumormill_failing_machines {count}\n")), "{metrics}");
    }
}

/// A TCP proxy that closes a connection after [`IDLE_TIMEOUT`] without data.
#[derive(Default)]
struct Proxy {
    url: String,
    /// Whether it closes new connections immediately.
    is_cut: AtomicBool,
    connection_count: AtomicUsize,
}

impl Proxy {
    fn start(target: String) -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let proxy = Arc::new(Self { url, ..Self::default() });
        let shared = proxy.clone();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                if !shared.is_cut.load(Ordering::Relaxed)
                    && let Ok(server) = TcpStream::connect(&target)
                {
                    shared.connection_count.fetch_add(1, Ordering::Relaxed);
                    forward(&client, &server);
                    forward(&server, &client);
                }
            }
        });
        proxy
    }
}

fn forward(from: &TcpStream, to: &TcpStream) {
    let [mut from, mut to] = [from, to].map(|stream| stream.try_clone().expect("a descriptor"));
    thread::spawn(move || {
        // Any error ends the connection.
        let _ = from.set_read_timeout(Some(IDLE_TIMEOUT));
        let _ = io::copy(&mut from, &mut to);
        let _ = to.shutdown(Shutdown::Both);
    });
}
