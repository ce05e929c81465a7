use super::{Process, begun, fails, output, rumormill, succeeds, text, until, value};
#[cfg(unix)]
use super::{signal, with_files};
use rumormill_node::trust::{Keys, file};
#[cfg(unix)]
use rustix::process::Signal;
use std::fs;
use std::path::PathBuf;

/// Returns a path for a test's directory, removing any previous contents.
fn folder(name: &str) -> PathBuf {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("keys-{name}"));
    // The directory exists only if an earlier run left it behind.
    let _ = fs::remove_dir_all(&folder);
    folder
}

#[test]
fn keygen_writes_default_path_and_never_overwrites() {
    let home = folder("made");
    let keygen = |arguments: &[&str]| {
        let arguments = [&["keygen"], arguments].concat();
        rumormill(&arguments).env(super::CONFIG_HOME, &home).output().expect("run rumormill")
    };
    let path = home.join("rumormill").join("key");
    let made = keygen(&[]);
    assert!(made.status.success(), "{made:?}");
    assert!(text(&made.stdout).contains(path.to_str().expect("valid UTF-8")), "{made:?}");
    let first = fs::read_to_string(&path).expect("read key file");
    let again = keygen(&[]);
    assert!(!again.status.success(), "{again:?}");
    assert!(text(&again.stderr).contains("--add"), "{again:?}");
    assert_eq!(fs::read_to_string(&path).expect("read key file"), first);
    assert!(keygen(&["--add"]).status.success());
    let both = fs::read_to_string(&path).expect("read key file");
    assert!(both.starts_with(first.trim_end()), "{both}");
    assert!(both.len() > first.len(), "{both}");
    file::read(&path).expect("parse both keys");
}

#[test]
#[cfg(unix)]
fn key_file_is_reloaded_on_change() {
    let path = folder("changed").join("key");
    let named = ["--key-file", path.to_str().expect("valid UTF-8")];
    succeeds(&[&["keygen"], &named[..]].concat());
    let node = Process::start("changing", "127.0.0.1:0", &named);
    let request = [&["status", "--url", &node.url], &named[..]].concat();
    succeeds(&request);

    fs::write(&path, "hunter2\n").expect("modify key file");
    signal(Signal::HUP, node.running.0.id());
    until("the key file error to be logged", || node.logged("keeping the previous keys"));
    fs::remove_file(&path).expect("modify key file");
    succeeds(&[&["keygen"], &named[..]].concat());
    // Send no signal this time, so that only polling can detect the change.
    until("the new key to take effect", || output(&request).status.success().then_some(()));
}

#[test]
fn keygen_print_outputs_one_line() {
    let printed = succeeds(&["keygen", "--print"]);
    assert_eq!(printed.lines().count(), 1);
    printed.parse::<Keys>().expect("a key");
}

#[test]
fn keygen_names_a_file_that_is_in_the_place_of_a_directory() {
    let file = folder("blocked").with_extension("txt");
    fs::write(&file, "text").expect("write the file");
    let cause = format!("{} exists and is not a directory", file.display());
    for path in [file.join("key"), file.join("nested/key")] {
        fails(&["keygen", "--key-file", path.to_str().expect("valid UTF-8")], 1, &[&cause, "--key-file"]);
    }
}

#[test]
fn keygen_honours_key_file_option() {
    let path = folder("told").join("key");
    let path = path.to_str().expect("valid UTF-8");
    succeeds(&["keygen", "--key-file", path]);
    fails(&["keygen", "--key-file", path], 1, &[path, "already exists"]);
    fails(&["keygen", "--fleet-key-file", path], 1, &[path, "with the same file and --add"]);
    fails(&["keygen", "--add", "--key-file", "/none/key"], 1, &["/none/key", "rumormill keygen"]);
}

#[test]
fn keyring_lists_nodes_that_depend_on_old_key() {
    let folder = folder("ring");
    let [old, both] = ["old", "both"].map(|name| folder.join(name).to_str().expect("valid UTF-8").to_owned());
    succeeds(&["keygen", "--key-file", &old]);
    fs::copy(&old, &both).expect("copy key file");
    succeeds(&["keygen", "--add", "--key-file", &both]);
    let first = Process::start("first", "127.0.0.1:0", &["--key-file", &both]);
    let second = Process::start("second", "127.0.0.1:0", &["--key-file", &old, "--join", &first.url]);
    let ring = || value(&["keyring", "--json", "--url", &first.url, "--key-file", &both]);
    let ring = until("both nodes to report their keys", || {
        Some(ring()).filter(|ring| ring["keys"][0]["nodes"] == 2 || ring["keys"][1]["nodes"] == 2)
    });
    let keys = ring["keys"].as_array().expect("keys");
    assert_eq!(keys.len(), 2, "{ring}");
    let needed: Vec<_> =
        keys.iter().filter(|key| key["only_key_of"] == serde_json::json!(["second"])).collect();
    assert_eq!(needed.len(), 1, "{ring}");
    assert_eq!(needed[0]["nodes"], 2, "{ring}");
    drop(second);
}

#[test]
#[cfg(unix)]
fn watchers_do_not_starve_other_token_clients() {
    let path = folder("watched").join("key");
    let named = ["--key-file", path.to_str().expect("valid UTF-8")];
    succeeds(&[&["keygen"], &named[..]].concat());
    // With this limit the node accepts 64 connections, 48 of them from clients with tokens.
    let node = Process::start_by(with_files(256), "watched", "127.0.0.1:0", &named);
    let token = succeeds(&[&["token", "--role", "read"], &named[..]].concat());
    let request = |path: &str| {
        let head = format!(
            "GET {path} HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {}\r\n\r\n",
            token.trim()
        );
        begun(&node, &head)
    };
    let watchers: Vec<_> = (0..60).map(|_| request("/api/v1/watch")).collect();
    assert_eq!(watchers.iter().filter(|(status, _)| status.ends_with("200")).count(), 24);
    assert!(request("/api/v1/status").0.ends_with("200"), "other requests are still served");
    until("the warning", || node.logged("has reached its limit of watches"));
}

#[test]
fn watch_continues_after_a_rotation_of_the_key() {
    use std::io::{BufRead, BufReader};

    let key_file = folder("watch-rotation").join("key").display().to_string();
    succeeds(&["keygen", "--key-file", &key_file]);
    let listen = super::free_ports(1);
    let start = || Process::start("a", &listen, &["--key-file", &key_file]);
    let node = start();
    let mut command = rumormill(&["watch", "--key-file", &key_file, "--url", &node.url]);
    let mut watch =
        super::Running(command.stdout(std::process::Stdio::piped()).spawn().expect("run the binary"));
    let output = BufReader::new(watch.0.stdout.take().expect("piped"));
    let (sender, lines) = std::sync::mpsc::channel();
    std::thread::spawn(move || output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
    let write_until_printed = |node: &Process, value| {
        until(value, || {
            node.request(&["set", "k", value, "--key-file", &key_file]);
            lines.try_iter().find(|line| line.contains(value))
        })
    };
    write_until_printed(&node, "before");

    drop(node);
    fs::remove_file(&key_file).expect("the file exists");
    succeeds(&["keygen", "--key-file", &key_file]);
    write_until_printed(&start(), "after");
}
