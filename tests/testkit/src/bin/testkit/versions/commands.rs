//! Compares the exit codes and JSON fields of client commands between versions.

use super::nodes::{
    Node, is_before_0_2, is_before_0_3, is_before_0_4, is_before_0_5, is_before_0_6, is_first_release,
};
use anyhow::{Context, ensure};
use rumormill_testkit::{Binary, Running, wait_for};
use serde_json::Value;
use std::io::{BufRead, BufReader};
use std::process::Stdio;
use std::thread;

/// The commands of 0.1.0, in the order in which they run. `OTHER` is replaced with the URL of a second node,
/// `TOKEN` with a token and `BACKUP` with a file.
const COMMANDS: [&str; 21] = [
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
    "join OTHER",
    "members",
    "keyring",
    "report",
    "revoke TOKEN",
    "set color blue --token TOKEN",
    "dashboard --no-open",
    "leave --url OTHER",
    "forget other",
];

/// Commands that were added in 0.1.1. They run first, while the node is alone.
const SINCE_0_1_1: [&str; 5] = [
    "set lease 1 --ttl-ms 3600000",
    "service add shop --port 8080 --tag version=2",
    "service list",
    "owners color",
    "service remove shop",
];

/// Commands that were added in 0.2.0. They also run while the node is alone.
const SINCE_0_2_0: [&str; 8] = [
    "set app/pool 1",
    "set app/pool 2",
    "set app/logo abc --bytes",
    "history app/pool",
    "history --prefix app/",
    "rollback app/pool --dry-run",
    "rollback app/pool",
    "del --prefix app/ --yes",
];

/// Commands that were added in 0.3.0. They also run while the node is alone, and it has no consumer.
const SINCE_0_3_0: [&str; 6] = [
    "rollout list",
    "rollout status lease",
    "rollout abort lease",
    "rollout start lease 2 --service shop --dry-run",
    "history --prefix app/ --purge --yes",
    "backup --revocations",
];

/// Commands that were added in 0.4.0. `DIRECTORY` is replaced with a directory that has one file.
const SINCE_0_4_0: [&str; 8] = [
    "deploy apply site DIRECTORY --service shop --yes",
    "deploy apply site DIRECTORY --service shop --create --yes",
    "deploy apply site DIRECTORY --service shop --yes",
    "deploy diff site DIRECTORY",
    "deploy status site",
    "deploy status",
    "deploy forget site nowhere",
    "del site",
];

/// Commands that were added in 0.5.0. They need a fleet key, and run after `backup` because a leaf adds a random key to backups.
const SINCE_0_5_0: [&str; 14] = [
    "deploy apply marked DIRECTORY --service shop --create --private site.conf --yes",
    "deploy apply marked DIRECTORY --service shop --no-canaries --max-failures 2 --yes",
    "deploy history marked",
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
];

/// Commands, flags and aliases that were added in 0.6.0. They run last.
const SINCE_0_6_0: [&str; 14] = [
    "set pause 1 --ttl 1h",
    "backup pause --output BACKUP",
    "del --prefix pause -y",
    "restore BACKUP --import",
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
];

/// Fields whose values are deterministic.
const DETERMINISTIC_FIELDS: [&str; 9] =
    ["deleted", "found", "key", "kept", "kind", "name", "status", "value", "written"];

/// The results of all commands for one combination of client and node versions.
#[derive(Debug)]
pub(crate) struct CommandResults(Vec<CommandResult>);

/// The exit code and output of a command.
#[derive(Debug)]
struct CommandResult {
    command: &'static str,
    code: Option<i32>,
    lines: Vec<Value>,
}

/// Starts two nodes with the binary `nodes`, and runs each command that exists in `released` with the binary `client`.
pub(crate) fn run_all(released: &Binary, client: &Binary, nodes: &Binary) -> anyhow::Result<CommandResults> {
    let node = if is_before_0_5(released)? { Node::start(nodes, "asked", &[])? } else { start_hub(nodes)? };
    let other = Node::start(nodes, "other", &[])?;
    let token = client.run("token --role write")?;
    let backup = client.home().join("asked.jsonl");
    std::fs::write(&backup, "{\"key\":\"color\",\"kind\":\"register\",\"value\":\"red\"}\n")?;
    let directory = client.home().join("asked-site");
    std::fs::create_dir_all(&directory)?;
    std::fs::write(directory.join("site.conf"), "one\n")?;
    let mut results = vec![watch(client, &node)?];
    let mut commands = Vec::new();
    if !is_first_release(released)? {
        commands.extend(SINCE_0_1_1);
    }
    if !is_before_0_2(released)? {
        commands.extend(SINCE_0_2_0);
    }
    if !is_before_0_3(released)? {
        commands.extend(SINCE_0_3_0);
    }
    if !is_before_0_4(released)? {
        commands.extend(SINCE_0_4_0);
    }
    commands.extend(COMMANDS);
    if !is_before_0_5(released)? {
        commands.extend(SINCE_0_5_0);
    }
    if !is_before_0_6(released)? {
        commands.extend(SINCE_0_6_0);
    }
    for command in commands {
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
            "join OTHER" => 2,
            "leave --url OTHER" => 1,
            _ => continue,
        };
        wait_for(&format!("{members} members"), || Ok(node.alive_count()? == members))?;
    }
    Ok(CommandResults(results))
}

/// Starts a node with a fleet key.
fn start_hub(binary: &Binary) -> anyhow::Result<Node> {
    let key_file = binary.home().join("fleet.key");
    if !key_file.exists() {
        binary.run(&format!("keygen --fleet-key-file {}", key_file.display()))?;
    }
    Node::start(binary, "asked", &["--fleet-key-file", &key_file.display().to_string()])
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
    pub(crate) fn compare(&self, after: &Self) -> anyhow::Result<String> {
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
        Ok(format!("{} commands have the same exit codes and fields", self.0.len()))
    }
}

/// Records the fields of `before` that are missing or different in `after`. Additional fields are allowed.
fn compare(path: &str, before: &Value, after: &Value, differences: &mut Vec<String>) {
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
        // The order of trace events differs between runs.
        (Value::Array(_), Value::Array(_)) if path.ends_with(".trace") => {}
        (Value::Array(before), Value::Array(after)) => {
            before
                .iter()
                .zip(after)
                .for_each(|(before, after)| compare(&format!("{path}[]"), before, after, differences));
        }
        // Whether an optional field is set depends on timing.
        (Value::Null, _) | (_, Value::Null) => {}
        (before, after) => {
            if std::mem::discriminant(before) != std::mem::discriminant(after) {
                differences.push(format!("{path} was {before} and is {after}"));
            }
        }
    }
}
