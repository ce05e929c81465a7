use super::{Process, Running, data_directory, free_ports, probe, rumormill, text, until};
use rumormill_testkit::cluster::use_default_cluster;
use rumormill_testkit::use_defaults_in;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// A user who has never run the binary.
struct User {
    home: PathBuf,
}

impl User {
    fn new(name: &str) -> Self {
        // The user has a separate cluster key.
        use_default_cluster();
        let home = data_directory(&format!("defaults-{name}"));
        fs::create_dir_all(&home).expect("create the directory");
        Self { home }
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = rumormill(arguments);
        use_defaults_in(&self.home, &mut command);
        command
    }

    fn spawn(&self, listen: &str, flags: &[&str]) -> Process {
        let mut command = self.command(&["run", "--listen", listen]);
        let log = self.home.join(format!("{}.log", listen.replace(':', "-")));
        Process::spawn(command.args(flags), listen, &log).expect("run the binary")
    }

    fn start(&self, listen: &str, flags: &[&str]) -> Process {
        let mut node = self.spawn(listen, flags);
        node.wait_until_ready().expect("the node starts");
        node
    }

    #[track_caller]
    fn run(&self, arguments: &[&str]) -> String {
        let output = self.command(arguments).output().expect("run the binary");
        assert!(output.status.success(), "{arguments:?}: {}", text(&output.stderr));
        text(&output.stdout)
    }

    /// Asserts that a node does not start, and that its usage error contains all `parts`.
    #[track_caller]
    fn assert_start_fails(&self, flags: &[&str], parts: &[&str]) {
        let output =
            self.command(&["run", "--until-stdin-ends"]).args(flags).output().expect("run the binary");
        let error = text(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{flags:?}: {error}");
        for part in parts {
            assert!(error.contains(part), "{flags:?}: {error}");
        }
    }

    fn key_file(&self) -> PathBuf {
        self.home.join("rumormill").join("key")
    }

    fn state(&self) -> PathBuf {
        self.home.join("state").join("rumormill")
    }
}

/// Returns the data directory that `--print-config` shows.
fn printed_data_dir(mut command: Command) -> Option<PathBuf> {
    let output = command.args(["--print-config", "--json"]).output().expect("run the binary");
    let settings: serde_json::Value = serde_json::from_slice(&output.stdout).expect("JSON");
    settings["data_dir"]["value"].as_str().map(PathBuf::from)
}

fn stop(user: &User, mut node: Process) {
    user.run(&["leave", "--url", &node.url]);
    until("the node to exit", || node.running.0.try_wait().expect("poll the process"));
}

#[test]
fn keys_and_revocations_survive_a_restart() {
    let user = User::new("restart");
    let listen = free_ports(1);
    let node = user.start(&listen, &[]);
    until("the path in the log", || node.logged("port-"));
    let token = user.run(&["token", "--role", "read"]);
    user.run(&["set", "color", "blue", "--url", &node.url]);
    user.run(&["revoke", token.trim(), "--url", &node.url]);
    stop(&user, node);

    let node = user.start(&listen, &[]);
    assert_eq!(user.run(&["get", "color", "--url", &node.url]), "blue\n");
    let read = user.command(&["get", "color", "--token", token.trim(), "--url", &node.url]).output();
    assert!(text(&read.expect("run the binary").stderr).contains("revoked"));
}

#[test]
fn directory_depends_on_the_cluster_and_the_name_or_address() {
    let user = User::new("paths");
    let cases = [
        ("run", Some("rumormill/port-7700")),
        ("run --listen 0.0.0.0:7700", Some("rumormill/port-7700")),
        ("run --listen 127.0.0.1:7701", Some("rumormill/port-7701")),
        ("run --listen 127.0.0.2:7700", Some("rumormill/address-127.0.0.2-7700")),
        ("run --name a", Some("rumormill/node-a")),
        ("run --name a --listen 127.0.0.1:7701", Some("rumormill/node-a")),
        ("run --name a --cluster ../prod", Some("..%2Fprod/node-a")),
        ("run --in-memory", None),
        ("run --name a --listen 127.0.0.1:0", None),
    ];
    for (line, expected) in cases {
        let command = user.command(&line.split(' ').collect::<Vec<_>>());
        assert_eq!(printed_data_dir(command), expected.map(|path| user.state().join(path)), "{line}");
    }
    let explicit = user.command(&["run", "--listen", "127.0.0.1:0", "--data-dir", "data"]);
    assert_eq!(printed_data_dir(explicit), Some("data".into()));

    let mut service = user.command(&["run"]);
    service.env("STATE_DIRECTORY", &user.home).env_remove("SYSTEMD_EXEC_PID");
    assert_eq!(printed_data_dir(service), Some(user.home.join("rumormill/port-7700")));
}

#[test]
fn state_directory_of_another_service_is_used_only_if_it_has_the_data() {
    let user = User::new("inherited");
    let printed_in = |service: &str| {
        let mut command = user.command(&["run"]);
        command.env("STATE_DIRECTORY", user.home.join(service)).env("SYSTEMD_EXEC_PID", "1");
        printed_data_dir(command).expect("a directory")
    };
    assert_eq!(printed_in("runner"), user.state().join("rumormill/port-7700"));
    assert_eq!(printed_in("rumormill-b"), user.home.join("rumormill-b/rumormill/port-7700"));
    let used = user.home.join("runner/rumormill/port-7700");
    create_store(&used);
    assert_eq!(printed_in("runner"), used);
}

/// Makes a directory look as if a node of 0.8.0 had used it.
fn create_store(directory: &Path) {
    fs::create_dir_all(directory).expect("create the directory");
    fs::write(directory.join("state.redb"), "").expect("write the file");
}

#[test]
fn node_continues_with_its_data_under_a_new_name_and_under_the_old_command() {
    let user = User::new("new-name");
    let listen = free_ports(1);
    let node = user.start(&listen, &[]);
    let token = user.run(&["token", "--role", "read"]);
    user.run(&["set", "color", "blue", "--url", &node.url]);
    user.run(&["revoke", token.trim(), "--url", &node.url]);
    stop(&user, node);

    // A name keeps the directory when the port changes.
    let named = ["--name", "a"];
    for (listen, flags) in
        [(&listen, &named[..]), (&free_ports(1), &named), (&listen, &[]), (&listen, &named)]
    {
        let node = user.start(listen, flags);
        assert_eq!(user.run(&["get", "color", "--url", &node.url]), "blue\n", "{flags:?}");
        let read = user.command(&["get", "color", "--token", token.trim(), "--url", &node.url]).output();
        assert!(text(&read.expect("run the binary").stderr).contains("revoked"), "{flags:?}");
        stop(&user, node);
    }
    assert_eq!(fs::read_dir(user.state().join("rumormill")).expect("the directory exists").count(), 1);

    let other = user.start(&listen, &["--name", "b"]);
    until("the other directory in the log", || other.logged("rumormill/port-"));
    assert_eq!(user.run(&["backup", "--url", &other.url]), "");
}

#[test]
fn node_does_not_guess_between_directories_or_after_a_change_of_its_seeds() {
    let user = User::new("doubt");
    let listen = free_ports(1);
    let (_, port) = listen.rsplit_once(':').expect("a port");
    let cluster = user.state().join("rumormill");
    let unnamed = cluster.join(format!("port-{port}"));
    let printed = |flags: &[&str]| printed_data_dir(user.command(&[&["run"], flags].concat()));
    let named = ["--listen", &listen, "--name", "a"];
    let node = user.start(&listen, &[]);
    user.run(&["set", "color", "blue", "--url", &node.url]);
    assert_eq!(printed(&named), Some(cluster.join("node-a")), "the directory is locked");
    stop(&user, node);

    create_store(&cluster.join("node-other"));
    create_store(&cluster.join("port-1"));
    assert_eq!(printed(&["--listen", &format!("127.0.0.2:{port}")]).as_ref(), Some(&unnamed));
    let with_seed = [&named[..], &["--join", &listen]].concat();
    user.assert_start_fails(&with_seed, &["other seeds (none)", "rename", "node-a", "--data-dir"]);
    create_store(&cluster.join(format!("address-192.0.2.1-{port}")));
    user.assert_start_fails(&named, &["several directories", "address-192.0.2.1-", "port-"]);

    // This also shows that no refusal has created the directory.
    assert!(!cluster.join("node-a").exists());
    fs::rename(unnamed, cluster.join("node-a")).expect("rename the directory");
    let node = user.start(&listen, &with_seed[2..]);
    assert_eq!(user.run(&["get", "color", "--url", &node.url]), "blue\n");
}

#[test]
fn nodes_that_opt_out_and_demos_leave_no_data() {
    let user = User::new("opt-out");
    user.run(&["run", "--until-stdin-ends", "--listen", "127.0.0.1:0"]);
    user.run(&["run", "--until-stdin-ends", "--listen", &free_ports(1), "--in-memory"]);
    let mut demo = rumormill_testkit::Demo::spawn(user.command(&[]), 2, &["--processes"]);
    until("the demo", || demo.is_listening().then_some(()));
    assert!(!user.state().exists());
}

/// The stored name differs from the host's after the machine has been renamed or cloned.
#[test]
fn node_keeps_its_data_and_peers_but_not_the_name_of_another_host() {
    let user = User::new("host-name");
    let listen = free_ports(1);
    let directory = printed_data_dir(user.command(&["run", "--listen", &listen])).expect("a directory");
    let peer = user.start(&free_ports(1), &["--name", "peer"]);
    let directory = directory.display().to_string();
    let original =
        user.start(&listen, &["--name", "old-host", "--data-dir", &directory, "--join", &peer.url]);
    user.run(&["set", "color", "blue", "--url", &original.url]);
    stop(&user, original);

    let renamed = user.start(&listen, &[]);
    assert_eq!(user.run(&["get", "color", "--url", &renamed.url]), "blue\n");
    let status: serde_json::Value =
        serde_json::from_str(&user.run(&["status", "--json", "--url", &renamed.url])).expect("JSON");
    let name = status["node"].as_str().expect("a name");
    assert_ne!(name, "old-host");
    until("the peer to list the new name", || {
        user.run(&["members", "--url", &peer.url]).contains(name).then_some(())
    });
}

#[test]
fn unusable_state_directory_is_an_error_that_names_both_options() {
    let user = User::new("unusable-state");
    fs::write(user.home.join("state"), "").expect("write the file");
    user.assert_start_fails(&["--listen", &free_ports(1)], &["--data-dir", "--in-memory"]);
}

#[test]
fn concurrent_nodes_agree_on_one_key_and_reject_other_users() {
    let user = User::new("concurrent");
    let seed = free_ports(1);
    let addresses = [seed.clone(), free_ports(1), free_ports(1), free_ports(1)];
    let mut nodes = addresses.map(|listen| user.spawn(&listen, &["--join", &seed]));
    for node in &mut nodes {
        node.wait_until_listening().expect("the node starts");
        user.run(&["status", "--url", &node.url]);
        let response = probe(node, "/api/v1/keys");
        assert!(response.starts_with("HTTP/1.1 401"), "{response}");
    }
    let keygen = user.command(&["keygen"]).output().expect("run the binary");
    assert!(text(&keygen.stderr).contains("`rumormill run` has created it"), "{keygen:?}");
}

#[test]
fn node_that_needs_the_key_of_other_machines_creates_none() {
    let user = User::new("shared-key");
    let options = ["--key-file", "--insecure"];
    user.assert_start_fails(&["--listen", "0.0.0.0:0", "--advertise", "node.invalid:1"], &options);
    user.assert_start_fails(
        &["--listen", "127.0.0.1:0", "--outbound-only", "--join", "hub.invalid:1"],
        &options,
    );
    user.run(&["run", "--until-stdin-ends", "--listen", "127.0.0.1:0", "--insecure"]);
    assert!(!user.key_file().exists());

    let named = user.home.join("named.key");
    let mut command = user.command(&["run", "--listen", "127.0.0.1:0", "--key-file"]);
    let mut node = Running(command.arg(&named).stderr(Stdio::null()).spawn().expect("run the binary"));
    assert!(!until("the node to exit", || node.0.try_wait().expect("poll the process")).success());
    assert!(!named.exists());

    fs::write(user.home.join("rumormill"), "").expect("write the file");
    user.assert_start_fails(&["--listen", "127.0.0.1:0"], &options);
}

#[test]
fn leaf_creates_its_local_key_and_keeps_its_mirror() {
    let operator = User::new("leaf-operator");
    let fleet_key = operator.home.join("fleet.key").display().to_string();
    operator.run(&["keygen", "--fleet-key-file", &fleet_key]);
    let hub = operator.start(&free_ports(1), &["--fleet-key-file", &fleet_key]);
    operator.run(&["set", "shop/password", "secret", "--url", &hub.url]);
    let content =
        operator.run(&["leaf", "add", "till", "--prefix", "shop/", "--hub", &hub.url, "--url", &hub.url]);

    let user = User::new("leaf");
    let file = user.home.join("till.leaf").display().to_string();
    rumormill_node::atomic_file::Draft::write(user.home.join("draft"), &content, None, 0o600)
        .and_then(|draft| rumormill_node::atomic_file::replace(draft, file.as_ref()))
        .expect("write the file");
    let leaf = user.start(&free_ports(1), &["--leaf", &file]);
    let response = probe(&leaf, "/api/v1/keys/shop/password");
    assert!(response.starts_with("HTTP/1.1 401"), "{response}");
    drop(hub);
    stop(&user, leaf);

    let leaf = user.start(&free_ports(1), &["--leaf", &file]);
    assert_eq!(user.run(&["get", "shop/password", "--url", &leaf.url]), "secret\n");
}
