//! Machines and routers in private network namespaces, which run the commands of the manual.

use crate::output::Example;
use crate::{Running, shell_command, text, until};
use rumormill_testkit::cluster::use_default_cluster;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

const GUIDE: &str = concat!(
    include_str!("../../../../docs/operate/remote-machines.md"),
    include_str!("../../../../docs/reference/networks.md"),
    include_str!("../../../../docs/reference/storage.md"),
    include_str!("../../../../docs/operate/leaves.md")
);

/// Environment variable that is set when the test re-executes itself in a private network namespace.
const INSIDE: &str = "INSIDE_NAT_NAMESPACE";

/// Creates the public network. It drops packets for private addresses, as the internet does.
const INTERNET: &str = "mount -t tmpfs none /run
    ip netns add internet
    ip -n internet link add lan type bridge
    ip -n internet address add 203.0.113.1/24 dev lan
    ip -n internet link set lan up";

/// Runs the test called `name` again in a namespace that has no route to any other network, where it calls `test`.
pub(crate) fn in_namespace(name: &str, test: fn()) {
    if std::env::var_os(INSIDE).is_some() {
        // No other test can reach this network, and the manual's commands choose their own cluster.
        use_default_cluster();
        run(INTERNET);
        return test();
    }
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name.replace("::", "-"));
    let _ = fs::remove_dir_all(&directory);
    fs::create_dir_all(&directory).expect("create the directory");
    let mut again = Command::new("unshare");
    again
        .args(["--map-root-user", "--mount", "--net"])
        .arg(std::env::current_exe().expect("path of the test binary"));
    again.args(["--exact", name, "--nocapture"]).env(INSIDE, &directory);
    let output = again.output().expect("rerun the test in a namespace");
    let printed = text(&[output.stdout, output.stderr].concat());
    for line in printed.lines().filter(|line| line.contains("measured:")) {
        println!("{line}");
    }
    assert!(printed.contains("1 passed"), "{printed}\nthe logs are in {}", directory.display());
}

/// Returns the directory of the test, in which its scripts run.
pub(crate) fn directory() -> PathBuf {
    std::env::var_os(INSIDE).expect("the test runs in its namespace").into()
}

/// Returns the code block of the manual that starts with `comment`.
pub(crate) fn recipe(comment: &str) -> &'static str {
    let (_, rest) = GUIDE.split_once(&format!("\n# {comment}\n")).expect("the manual has that block");
    rest.split_once("```").expect("the block ends").0.trim()
}

/// Returns the code block of the manual that starts with `comment`, and its output.
pub(crate) fn example(comment: &str) -> Example {
    Example::find(GUIDE, &format!("# {comment}\n"))
}

pub(crate) fn shell(script: &str) -> Command {
    let mut command = shell_command();
    for variable in ["HTTPS_PROXY", "NO_PROXY", "HTTP_PROXY", "ALL_PROXY"] {
        command.env_remove(variable).env_remove(variable.to_lowercase());
    }
    command.current_dir(directory());
    command.args(["-ec", script]);
    command
}

#[track_caller]
pub(crate) fn run(script: &str) -> String {
    let output = shell(script).output().expect("a shell");
    assert!(output.status.success(), "{script}: {}{}", text(&output.stdout), text(&output.stderr));
    text(&output.stdout)
}

/// Like [`run`], in the network of a machine.
#[track_caller]
pub(crate) fn run_on_machine(machine: &str, script: &str) -> String {
    run(&format!("ip netns exec {machine} sh -ec '{}'", script.replace('\'', r"'\''")))
}

/// Connects a new machine to the network of the router `network`.
pub(crate) fn add_machine(name: &str, network: &str, address: &str) {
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
pub(crate) fn add_router(site: u8) -> String {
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

pub(crate) struct Node {
    pub(crate) machine: String,
    directory: PathBuf,
    pub(crate) running: Running,
}

impl Node {
    /// Runs the command of the guide that starts with `comment` on a new machine.
    pub(crate) fn start(comment: &str, name: &str, network: &str, address: &str) -> Self {
        add_machine(name, network, address);
        Self::spawn(name, name, address, recipe(comment))
    }

    /// Runs a command on an existing machine, in a directory called `name`.
    pub(crate) fn spawn(name: &str, machine: &str, address: &str, command: &str) -> Self {
        let directory = directory().join(name);
        fs::create_dir_all(&directory).expect("create the directory");
        let mut shell = shell(&format!("exec ip netns exec {machine} env {command}"));
        shell.current_dir(&directory).env("RUMORMILL_NAME", name).env("ADDRESS", address);
        // Each machine has its own disk.
        shell.env_remove("RUMORMILL_IN_MEMORY").env("STATE_DIRECTORY", directory.join("state"));
        shell.env_remove("SYSTEMD_EXEC_PID");
        let log = File::create(directory.join("log")).expect("create the log");
        shell.stdout(log.try_clone().expect("share the log")).stderr(log);
        Self { machine: machine.to_owned(), directory, running: Running(shell.spawn().expect("a shell")) }
    }

    /// Runs a client command on the node's machine, and returns its output.
    #[track_caller]
    pub(crate) fn run(&self, arguments: &str) -> String {
        run(&format!("ip netns exec {} rumormill {arguments}", self.machine))
    }

    #[track_caller]
    pub(crate) fn wait_for_log(&self, part: &str) {
        until(&format!("{part:?} in the log in {}", self.directory.display()), || {
            self.log().contains(part).then_some(())
        });
    }

    /// Repeats a command until it succeeds and its output contains `part` exactly `count` times.
    #[track_caller]
    pub(crate) fn wait_for_output(&self, arguments: &str, part: &str, count: usize) {
        until(&format!("`{arguments}` on {} to print {part:?} {count} times", self.machine), || {
            let output = shell(&format!("ip netns exec {} rumormill {arguments}", self.machine))
                .output()
                .expect("a shell");
            (output.status.success() && text(&output.stdout).matches(part).count() == count).then_some(())
        });
    }

    /// Writes a key on this node, and waits until `reader` has it.
    #[track_caller]
    pub(crate) fn assert_write_reaches(&self, reader: &Self, key: &str) {
        self.run(&format!("set {key} arrived"));
        reader.wait_for_output(&format!("get {key}"), "arrived", 1);
    }

    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.directory.join("log")).expect("the log exists")
    }
}

pub(crate) fn start_hubs() -> [Node; 2] {
    [1, 2]
        .map(|hub| Node::start("On each hub", &format!("hub{hub}"), "internet", &format!("203.0.113.1{hub}")))
}
