//! Compares the exit codes and JSON fields of client commands between versions.

use crate::nodes::{Node, Program, until};
use anyhow::{Context, ensure};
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

/// Fields whose values are deterministic.
const SAME: [&str; 9] = ["deleted", "found", "key", "kept", "kind", "name", "status", "value", "written"];

/// The results of all commands for one combination of client and node versions.
#[derive(Debug)]
pub(crate) struct Answers(Vec<Answer>);

/// The exit code and output of a command.
#[derive(Debug)]
struct Answer {
    command: &'static str,
    code: Option<i32>,
    lines: Vec<Value>,
}

/// Starts two nodes with the binary `nodes`, and runs each command that exists in `released` with the binary `client`.
pub(crate) fn answers(released: &Program, client: &Program, nodes: &Program) -> anyhow::Result<Answers> {
    let node = Node::start(nodes, "asked", &[])?;
    let other = Node::start(nodes, "other", &[])?;
    let token = client.ask("token --role write")?;
    let backup = client.home().join("asked.jsonl");
    std::fs::write(&backup, "{\"key\":\"color\",\"kind\":\"register\",\"value\":\"red\"}\n")?;
    let mut answers = vec![watch(client, &node)?];
    let mut added = Vec::new();
    if !released.is_first_release()? {
        added.extend(SINCE_0_1_1);
    }
    if !released.is_before_0_2()? {
        added.extend(SINCE_0_2_0);
    }
    for &command in added.iter().chain(&COMMANDS) {
        let words = command.replace("OTHER", other.url()).replace("TOKEN", token.trim());
        let words = words.replace("BACKUP", &backup.display().to_string());
        let mut asked = client.command(words.split(' '));
        if !words.contains("--url") {
            asked.args(["--url", node.url()]);
        }
        // `dashboard` prints its link as plain text.
        if !command.starts_with("dashboard") {
            asked.arg("--json");
        }
        let output = asked.output().context("failed to run the binary")?;
        let printed = String::from_utf8(output.stdout)?;
        let lines =
            printed.lines().map(|line| serde_json::from_str(line).unwrap_or_else(|_| Value::from("text")));
        answers.push(Answer { command, code: output.status.code(), lines: lines.collect() });
        let members = match command {
            "join OTHER" => 2,
            "leave --url OTHER" => 1,
            _ => continue,
        };
        until(&format!("{members} members"), || Ok(node.alive()? == members))?;
    }
    Ok(Answers(answers))
}

/// Runs `watch` until it reports a change.
fn watch(client: &Program, node: &Node) -> anyhow::Result<Answer> {
    let mut watching = client.command(["watch", "seen", "--json", "--url", node.url()]);
    let mut watching = watching.stdout(Stdio::piped()).spawn()?;
    let mut lines = BufReader::new(watching.stdout.take().context("stdout is not piped")?).lines();
    let first = thread::spawn(move || lines.next());
    // `watch` does not signal that it is subscribed, so the key is written until a change is reported.
    let seen = until("a change to be shown", || {
        node.ask("set seen 1")?;
        Ok(first.is_finished())
    });
    watching.kill()?;
    watching.wait()?;
    seen?;
    let line = first.join().ok().flatten().context("`watch` exited without output")??;
    Ok(Answer { command: "watch", code: None, lines: vec![serde_json::from_str(&line)?] })
}

impl Answers {
    /// Checks that `after` has the same exit codes as `self` and contains all of its fields.
    pub(crate) fn compare(&self, after: &Self) -> anyhow::Result<String> {
        let mut lost = Vec::new();
        for (before, after) in self.0.iter().zip(&after.0) {
            let command = before.command;
            if before.code != after.code || before.lines.len() != after.lines.len() {
                lost.push(format!("`{command}`: {before:?} before, {after:?} after"));
            }
            for (before, after) in before.lines.iter().zip(&after.lines) {
                compare(&format!("`{command}`: "), before, after, &mut lost);
            }
        }
        ensure!(lost.is_empty(), "{}", lost.join("\n"));
        Ok(format!("{} commands have the same exit codes and fields", self.0.len()))
    }
}

/// Records the fields of `before` that are missing or different in `after`. Additional fields are allowed.
fn compare(place: &str, before: &Value, after: &Value, lost: &mut Vec<String>) {
    match (before, after) {
        (Value::Object(before), Value::Object(after)) => {
            for (name, before) in before {
                let place = format!("{place}.{name}");
                match after.get(name) {
                    None => lost.push(format!("{place} is missing")),
                    Some(after)
                        if SAME.contains(&name.as_str()) && !before.is_object() && before != after =>
                    {
                        lost.push(format!("{place} was {before} and is {after}"));
                    }
                    Some(after) => compare(&place, before, after, lost),
                }
            }
        }
        // The order of trace events differs between runs.
        (Value::Array(_), Value::Array(_)) if place.ends_with(".trace") => {}
        (Value::Array(before), Value::Array(after)) => {
            before
                .iter()
                .zip(after)
                .for_each(|(before, after)| compare(&format!("{place}[]"), before, after, lost));
        }
        // Whether an optional field is set depends on timing.
        (Value::Null, _) | (_, Value::Null) => {}
        (before, after) => {
            if std::mem::discriminant(before) != std::mem::discriminant(after) {
                lost.push(format!("{place} was {before} and is {after}"));
            }
        }
    }
}
