#[cfg(unix)]
use super::terminate;
use super::{Process, Running, free_ports, rumormill, until, value};
use std::net::TcpStream;
use std::process::Stdio;
use std::time::{Duration, Instant};

struct Node {
    running: Running,
    url: String,
}

impl Node {
    /// Starts a node whose suspicions last for 400 s. Within the time limit of this test, only refused
    /// connections can therefore mark a member as down.
    fn start(name: &str, join: &[&str]) -> Self {
        let listen = free_ports(1);
        let mut command = rumormill(&["run", "--name", name, "--listen", &listen, "--probe-ms", "4000"]);
        command.args(join).stderr(Stdio::null());
        command.env("RUMORMILL_CRASH_DETECTION", "fast").env("RUMORMILL_SUSPICION_MULT", "100");
        let running = Running(command.spawn().expect("run rumormill"));
        until("the node to listen", || TcpStream::connect(&listen).ok());
        Self { running, url: format!("http://{listen}") }
    }

    /// Waits until exactly the members `names` have this status.
    fn wait_for_members(&self, status: &str, names: &[&str]) {
        until(&format!("{names:?} to be {status}"), || {
            let list = value(&["members", "--json", "--url", &self.url]);
            let found = list["members"].as_array()?.iter().filter(|member| member["status"] == status);
            found.filter_map(|member| member["id"].as_str()).eq(names.iter().copied()).then_some(())
        });
    }
}

#[test]
fn nodes_killed_together_are_marked_down_by_refused_connections() {
    for (count, survivors) in [(2, 1), (4, 2), (5, 2)] {
        let names = &["a", "b", "c", "d", "e"][..count];
        let mut nodes = vec![Node::start("a", &[])];
        let seed = nodes[0].url.clone();
        nodes.extend(names[1..].iter().map(|name| Node::start(name, &["--join", &seed])));
        nodes.iter().for_each(|node| node.wait_for_members("alive", names));
        let killed_at = Instant::now();
        nodes[survivors..].iter_mut().for_each(|node| node.running.0.kill().expect("kill process"));
        nodes[..survivors].iter().for_each(|node| node.wait_for_members("down", &names[survivors..]));
        println!("{} of {count} were marked as down within {:?}", count - survivors, killed_at.elapsed());
    }
}

#[test]
#[cfg(unix)]
fn restarted_node_learns_of_a_dead_member_and_its_instances() {
    let a = Process::start("a", &free_ports(1), &[]);
    let join = ["--join", &a.url, "--drain-ms", "0"];
    let mut b = Process::start("b", &free_ports(1), &join);
    let mut c = Process::start("c", &free_ports(1), &join);
    c.request(&["service", "add", "shop", "--id", "shop-1", "--port", "8080", "--label", "canary"]);
    let services = |node: &Process| node.request(&["service", "list"])["services"].clone();
    until("the instance to be replicated", || (services(&a) == services(&c)).then_some(()));
    c.running.kill();
    a.holds("c", "down");
    terminate(&b.running.0);
    b.running.0.wait().expect("wait for exit");
    // After this long without a message, `a` assumes that it was partitioned.
    std::thread::sleep(Duration::from_secs(5));

    let b = Process::start("b", b.listen(), &join);
    b.holds("c", "down");
    until("both nodes to list the instance", || (services(&a) == services(&b)).then_some(()));
    assert_eq!(services(&b)[0]["id"], "shop-1");
}

/// After a power failure, the nodes that wait for their seed may share a machine with it.
#[cfg(target_os = "linux")]
#[test]
fn node_that_waits_for_its_seed_rarely_wakes_up() {
    let silent_seed = std::net::TcpListener::bind("127.0.0.1:0").expect("bind a port");
    let url = format!("http://{}", silent_seed.local_addr().expect("a bound socket"));
    let node = Node::start("a", &["--join", &url]);
    let _dial = silent_seed.accept().expect("the node dials once it has started");
    let wake_ups = || -> f64 {
        let status =
            std::fs::read_to_string(format!("/proc/{}/status", node.running.0.id())).expect("a process");
        let count = status.lines().find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"));
        count.expect("a counter").trim().parse().expect("a number")
    };
    let started = Instant::now();
    let before = wake_ups();
    std::thread::sleep(Duration::from_secs(3));
    let per_second = (wake_ups() - before) / started.elapsed().as_secs_f64();
    assert!(per_second < 20.0, "{per_second} wake-ups per second");
}
