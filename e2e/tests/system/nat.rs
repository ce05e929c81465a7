//! The layouts of `docs/nat.md`, behind masquerading routers in private network namespaces.

use crate::{Running, shell_command, text, until};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

const GUIDE: &str = include_str!("../../../docs/nat.md");

/// Environment variable that is set when the test re-executes itself in a private network namespace.
const INSIDE: &str = "INSIDE_NAT_NAMESPACE";

/// Creates the public network. It drops packets for private addresses, as the internet does.
const INTERNET: &str = "mount -t tmpfs none /run
    ip netns add internet
    ip -n internet link add lan type bridge
    ip -n internet address add 203.0.113.1/24 dev lan
    ip -n internet link set lan up";

/// Runs the test called `name` again in a namespace that has no route to any other network, where it calls `test`.
fn in_namespace(name: &str, test: fn()) {
    if std::env::var_os(INSIDE).is_some() {
        run(INTERNET);
        return test();
    }
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&directory);
    fs::create_dir_all(&directory).expect("create the directory");
    let mut again = Command::new("unshare");
    again
        .args(["--map-root-user", "--mount", "--net"])
        .arg(std::env::current_exe().expect("path of the test binary"));
    again.args(["--exact", &format!("nat::{name}"), "--nocapture"]).env(INSIDE, &directory);
    let output = again.output().expect("rerun the test in a namespace");
    let printed = text(&[output.stdout, output.stderr].concat());
    assert!(printed.contains("1 passed"), "{printed}\nthe logs are in {}", directory.display());
}

fn shell(script: &str) -> Command {
    let mut command = shell_command();
    command.args(["-ec", script]);
    command
}

#[track_caller]
fn run(script: &str) {
    let output = shell(script).output().expect("a shell");
    assert!(output.status.success(), "{script}: {}", text(&output.stderr));
}

/// Connects a new machine to the network of the router `network`.
fn add_machine(name: &str, network: &str, address: &str) {
    let (prefix, _) = address.rsplit_once('.').expect("an IPv4 address");
    run(&format!(
        "ip netns add {name}
        ip -n {name} link set lo up
        ip -n {name} link add uplink type veth peer name to-{name} netns {network}
        ip -n {network} link set to-{name} master lan up
        ip -n {name} address add {address}/24 dev uplink
        ip -n {name} link set uplink up
        ip -n {name} route add default via {prefix}.1"
    ));
}

/// Adds the router of the private network `192.168.SITE.0/24`, and returns its name.
fn add_router(site: u8) -> String {
    let name = format!("router{site}");
    add_machine(&name, "internet", &format!("203.0.113.10{site}"));
    run(&format!(
        "ip -n {name} link add lan type bridge
        ip -n {name} address add 192.168.{site}.1/24 dev lan
        ip -n {name} link set lan up
        ip netns exec {name} sh -c 'echo 1 > /proc/sys/net/ipv4/ip_forward'
        ip netns exec {name} nft 'add table nat; add chain nat out {{ type nat hook postrouting priority 100; }}'
        ip netns exec {name} nft add rule nat out oifname uplink masquerade"
    ));
    name
}

struct Node {
    name: String,
    directory: PathBuf,
    running: Running,
}

impl Node {
    /// Runs the command of the guide that starts with `comment` on a new machine.
    fn start(comment: &str, name: &str, network: &str, address: &str) -> Self {
        add_machine(name, network, address);
        let (_, rest) =
            GUIDE.split_once(&format!("```sh\n# {comment}\n")).expect("the guide has that command");
        let (command, _) = rest.split_once("```").expect("the block ends");
        let directory = Path::new(&std::env::var_os(INSIDE).expect("the test's directory")).join(name);
        fs::create_dir(&directory).expect("create the directory");
        let mut shell = shell(&format!("exec ip netns exec {name} {command}"));
        shell.current_dir(&directory).env("RUMORMILL_NAME", name).env("ADDRESS", address);
        shell.stderr(File::create(directory.join("log")).expect("create the log"));
        Self { name: name.to_owned(), directory, running: Running(shell.spawn().expect("a shell")) }
    }

    /// Repeats a command until it succeeds and its output contains `part` exactly `count` times.
    #[track_caller]
    fn wait_for_output(&self, arguments: &str, part: &str, count: usize) {
        until(&format!("`{arguments}` on {} to print {part:?} {count} times", self.name), || {
            let output = shell(&format!("ip netns exec {} rumormill {arguments}", self.name))
                .output()
                .expect("a shell");
            (output.status.success() && text(&output.stdout).matches(part).count() == count).then_some(())
        });
    }

    /// Writes a key on this node, and waits until `reader` has it.
    #[track_caller]
    fn assert_write_reaches(&self, reader: &Self, key: &str) {
        run(&format!("ip netns exec {} rumormill set {key} arrived", self.name));
        reader.wait_for_output(&format!("get {key}"), "arrived", 1);
    }

    fn log(&self) -> String {
        fs::read_to_string(self.directory.join("log")).expect("the log exists")
    }
}

fn start_hubs() -> [Node; 2] {
    [1, 2]
        .map(|hub| Node::start("On each hub", &format!("hub{hub}"), "internet", &format!("203.0.113.1{hub}")))
}

pub(crate) fn recipe_connects_three_sites_through_two_hubs() {
    in_namespace("recipe_connects_three_sites_through_two_hubs", || {
        let [mut first_hub, second_hub] = start_hubs();
        let sites = [1, 2, 3].map(|site| {
            Node::start(
                "At each site",
                &format!("site{site}"),
                &add_router(site),
                &format!("192.168.{site}.2"),
            )
        });
        second_hub.wait_for_output("members", ", hub", 3);
        sites[0].assert_write_reaches(&sites[2], "first");

        first_hub.running.kill();
        sites[1].assert_write_reaches(&sites[0], "without-a-hub");
        sites[2].wait_for_output("members", "down", 1);
        let log = second_hub.log();
        assert!(
            !log.lines().any(|line| line.contains("member=site") && line.contains("status=down")),
            "{log}"
        );

        // The router now drops the packets of all existing connections, without sending a reset.
        run("ip netns exec router1 nft 'add chain nat known { type filter hook forward priority 0; }
            add rule nat known ct state new ct mark set 1
            add rule nat known ct mark 0 drop'");
        sites[0].assert_write_reaches(&sites[1], "after-a-router-restart");
    });
}

pub(crate) fn site_with_private_addresses_survives_the_loss_of_its_uplink() {
    in_namespace("site_with_private_addresses_survives_the_loss_of_its_uplink", || {
        const COMMAND: &str = "On each machine of the site";
        let _hubs = start_hubs();
        let router = add_router(1);
        let office = [2, 3].map(|host| {
            Node::start(COMMAND, &format!("office{host}"), &router, &format!("192.168.1.{host}"))
        });
        let branch = Node::start(COMMAND, "branch", &add_router(2), "192.168.2.2");
        office[0].wait_for_output("members", "alive", 5);
        branch.assert_write_reaches(&office[1], "first");
        until("the warning", || branch.log().contains("--outbound-only").then_some(()));

        run("ip -n internet link set to-router1 down");
        office[0].assert_write_reaches(&office[1], "offline");
        run("ip -n internet link set to-router1 up");
        branch.wait_for_output("get offline", "arrived", 1);
        assert_eq!(branch.log().matches("--outbound-only").count(), 1);
    });
}
