//! Compares the exit codes and JSON fields of client commands between versions.

use super::nodes::{Node, key_file};
use anyhow::{Context, ensure};
use rumormill_testkit::{Binary, Running, wait_for};
use serde_json::Value;
use std::fs;
use std::io::{BufRead, BufReader};
use std::process::Stdio;
use std::thread;

/// The commands, in the order in which they run. `OTHER` is replaced with the URL of a second node, `TOKEN` with a token,
/// `BACKUP` with a file, and `DIRECTORY` with a directory that has one file.
const COMMANDS: &[&str] = &[
    "set lease 1 --ttl-ms 3600000",
    "service add shop --port 8080 --tag version=2",
    "service list",
    "owners color",
    "service remove shop",
    "set app/pool 1",
    "set app/pool 2",
    "set app/logo abc --bytes",
    "history app/pool",
    "history --prefix app/",
    "rollback app/pool --dry-run",
    "rollback app/pool",
    "del --prefix app/ --yes",
    "rollout list",
    "rollout status lease",
    "rollout abort lease",
    "rollout start lease 2 --service shop --dry-run",
    "history --prefix app/ --purge --yes",
    "backup --revocations",
    "deploy apply site DIRECTORY --service shop --yes",
    "deploy apply site DIRECTORY --service shop --create --yes",
    "deploy apply site DIRECTORY --service shop --yes",
    "deploy diff site DIRECTORY",
    "deploy status site",
    "deploy status",
    "deploy forget site nowhere",
    "del site",
    "status",
    "set color blue",
    "set limits {\"max\":5} --value-json",
    "get color",
    "get nothing",
    "incr visits 3",
    "keys",
    "keys col",
    "backup",
    "restore BACKUP",
    "del color",
    "del color",
    "join OTHER --merge",
    "members",
    "keyring",
    "report",
    "revoke TOKEN",
    "set color blue --token TOKEN",
    "dashboard --no-open",
    "leave --url OTHER",
    "forget other",
    // These follow `backup`, because a leaf adds a random key to backups.
    "deploy apply marked DIRECTORY --service shop --create --private site.conf --yes",
    "deploy apply marked DIRECTORY --service shop --private site.conf --no-canaries --max-failures 2 --yes",
    "deploy apply marked DIRECTORY --service shop --private site.conf --max-failures 2 --repair --dry-run",
    "deploy history marked",
    "deploy resume marked --stalled",
    "deploy resume marked",
    "deploy rollback marked --dry-run",
    "deploy rollback marked --yes",
    "del marked",
    "leaf add till --prefix shop/ --service shop --hub OTHER",
    "leaf set till --prefix till/",
    "leaf list",
    "leaf remove till",
    "held",
    "held hold",
    "forget --down-for 1h",
    "set pause 1 --ttl 1h30m",
    "backup pause --output BACKUP.pause",
    "del --prefix pause -y",
    "restore BACKUP.pause --import",
    "ls pause",
    "service add cart --port 8080",
    "service ls",
    "service rm cart",
    "rollout ls",
    "deploy ls",
    "deploy abort marked",
    "leaf ls",
    "held list",
    "held dismiss",
    "service add cart --port 8080 --no-persist",
    "deploy apply free DIRECTORY --service shop --create --max-failures none --yes",
];

const FLEET_KEY: &str = "fleet.key";

/// Fields whose values are deterministic.
const DETERMINISTIC_FIELDS: [&str; 9] =
    ["deleted", "found", "key", "kept", "kind", "name", "status", "value", "written"];

/// The ends of the paths of lists and objects whose presence and length depend on timing.
const TIMING_DEPENDENT: [&str; 1] = [".trace"];

/// The results of all commands for one combination of client and node versions.
#[derive(Debug)]
struct CommandResults(Vec<CommandResult>);

/// The exit code and output of a command.
#[derive(Debug)]
struct CommandResult {
    command: &'static str,
    code: Option<i32>,
    lines: Vec<Value>,
}

/// Checks that a client of each version gets the same results from nodes of the other as from released nodes.
pub(crate) fn versions_give_the_same_results(released: &Binary, current: &Binary) -> anyhow::Result<String> {
    let before = run_all("before", released, released)?;
    before
        .compare(&run_all("new-nodes", released, current)?)
        .context("released client with current nodes")?;
    before
        .compare(&run_all("new-client", current, released)?)
        .context("current client with released nodes")?;
    Ok(format!("{} commands have the same exit codes and fields", before.0.len()))
}

/// Starts two nodes with the binary `nodes` in a new directory, and runs each command with the binary `client`.
fn run_all(directory: &str, client: &Binary, nodes: &Binary) -> anyhow::Result<CommandResults> {
    let home = client.home().join(directory);
    let cluster_key = key_file(client);
    let client = &Binary::new(client.path(), &home)?;
    let nodes = &Binary::new(nodes.path(), &home)?;
    // `keyring` must show the same key in each run.
    fs::create_dir_all(home.join("rumormill"))?;
    fs::copy(cluster_key, key_file(client))?;
    nodes.run(&format!("keygen --fleet-key-file {}", home.join(FLEET_KEY).display()))?;
    let node = start_hub(nodes, "asked")?;
    let other = start_hub(nodes, "other")?;
    let token = client.run("token --role write")?;
    let backup = client.home().join("asked.jsonl");
    fs::write(&backup, "{\"key\":\"color\",\"kind\":\"register\",\"value\":\"red\"}\n")?;
    let directory = client.home().join("asked-site");
    fs::create_dir_all(&directory)?;
    fs::write(directory.join("site.conf"), "one\n")?;
    let mut results = vec![watch(client, &node)?];
    for &command in COMMANDS {
        let words = command.replace("OTHER", other.url()).replace("TOKEN", token.trim());
        let words = words.replace("BACKUP", &backup.display().to_string());
        let words = words.replace("DIRECTORY", &directory.display().to_string());
        let mut invocation = client.command();
        invocation.args(words.split(' '));
        if !words.contains("--url") {
            invocation.args(["--url", node.url()]);
        }
        // `dashboard` prints its link as plain text.
        if !command.starts_with("dashboard") {
            invocation.arg("--json");
        }
        let output = invocation.output().context("failed to run the binary")?;
        let printed = String::from_utf8(output.stdout)?;
        let lines =
            printed.lines().map(|line| serde_json::from_str(line).unwrap_or_else(|_| Value::from("text")));
        results.push(CommandResult { command, code: output.status.code(), lines: lines.collect() });
        let members = match command {
            "join OTHER --merge" => 2,
            "leave --url OTHER" => 1,
            _ => continue,
        };
        wait_for(&format!("{members} members"), || Ok(node.alive_count()? == members))?;
    }
    Ok(CommandResults(results))
}

/// Starts a node with a fleet key and a data directory.
fn start_hub(binary: &Binary, name: &str) -> anyhow::Result<Node> {
    let fleet_key = binary.home().join(FLEET_KEY).display().to_string();
    let data = binary.home().join(name).display().to_string();
    Node::start(binary, name, &["--fleet-key-file", &fleet_key, "--data-dir", &data])
}

/// Runs `watch` until it reports a change.
fn watch(client: &Binary, node: &Node) -> anyhow::Result<CommandResult> {
    let mut watcher = client.command();
    watcher.args(["watch", "seen", "--json", "--url", node.url()]);
    let mut watcher = Running(watcher.stdout(Stdio::piped()).spawn()?);
    let mut lines = BufReader::new(watcher.0.stdout.take().context("stdout is not piped")?).lines();
    let first = thread::spawn(move || lines.next());
    // `watch` does not signal that it is subscribed, so the key is written until a change is reported.
    wait_for("a change to be shown", || {
        node.run("set seen 1")?;
        Ok(first.is_finished())
    })?;
    let line = first.join().ok().flatten().context("`watch` exited without output")??;
    Ok(CommandResult { command: "watch", code: None, lines: vec![serde_json::from_str(&line)?] })
}

impl CommandResults {
    /// Checks that `after` has the same exit codes as `self` and contains all of its fields.
    fn compare(&self, after: &Self) -> anyhow::Result<()> {
        let mut differences = Vec::new();
        for (before, after) in self.0.iter().zip(&after.0) {
            let command = before.command;
            if before.code != after.code || before.lines.len() != after.lines.len() {
                differences.push(format!("`{command}`: {before:?} before, {after:?} after"));
            }
            for (before, after) in before.lines.iter().zip(&after.lines) {
                compare(&format!("`{command}`: "), before, after, &mut differences);
            }
        }
        ensure!(differences.is_empty(), "{}", differences.join("\n"));
        Ok(())
    }
}

/// Records the fields of `before` that are missing or different in `after`. Additional fields are allowed.
fn compare(path: &str, before: &Value, after: &Value, differences: &mut Vec<String>) {
    if TIMING_DEPENDENT.iter().any(|end| path.ends_with(end)) {
        return;
    }
    match (before, after) {
        (Value::Object(before), Value::Object(after)) => {
            for (name, before) in before {
                let path = format!("{path}.{name}");
                match after.get(name) {
                    None => differences.push(format!("{path} is missing")),
                    Some(after)
                        if DETERMINISTIC_FIELDS.contains(&name.as_str())
                            && !before.is_object()
                            && before != after =>
                    {
                        differences.push(format!("{path} was {before} and is {after}"));
                    }
                    Some(after) => compare(&path, before, after, differences),
                }
            }
        }
        (Value::Array(before), Value::Array(after)) => {
            if before.len() != after.len() {
                differences.push(format!("{path} had {} items and has {}", before.len(), after.len()));
            }
            for (before, after) in before.iter().zip(after) {
                compare(&format!("{path}[]"), before, after, differences);
            }
        }
        // Whether an optional number or string is set depends on timing.
        (Value::Null, Value::Number(_) | Value::String(_))
        | (Value::Number(_) | Value::String(_), Value::Null) => {}
        (before, after) => {
            if std::mem::discriminant(before) != std::mem::discriminant(after) {
                differences.push(format!("{path} was {before} and is {after}"));
            }
        }
    }
}
