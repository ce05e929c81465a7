//! Deploys a bundle in chunks through a released hub, to a machine of each version.

use super::nodes::Node;
use anyhow::{Context, Result, ensure};
use rumormill_testkit::{Binary, Running, wait_for};
use serde_json::Value;
use std::fs::{self, File};
use std::path::PathBuf;

const SERVICE: &str = "services: [{name: shop, check: {command: ['true'], interval_ms: 500}}]";

/// It exceeds the size of a bundle without chunks.
const FILE_BYTES: usize = 3 << 20;

struct Machine {
    node: Node,
    live: PathBuf,
    _sync: Running,
}

impl Machine {
    fn start(name: &str, node_binary: &Binary, sync_binary: &Binary, hub: &Node) -> Result<Self> {
        let home = node_binary.home();
        let config = home.join("large.yaml");
        fs::write(&config, SERVICE)?;
        let flags = ["--outbound-only", "--join", hub.url(), "--config", config.to_str().context("a path")?];
        let node = Node::start(node_binary, name, &flags)?;
        let live = home.join(format!("{name}-live"));
        let mut sync = sync_binary.command();
        sync.args(["sync", "large/conf", "--service", "shop", "--url", node.url()]).arg(&live);
        sync.stderr(File::create(home.join(format!("{name}-sync.log")))?);
        Ok(Self { node, live, _sync: Running(sync.spawn()?) })
    }

    fn file_bytes(&self) -> Option<usize> {
        Some(fs::read(self.live.join("file")).ok()?.len())
    }
}

/// Checks a release that relays chunks, but cannot install them.
pub(crate) fn released_hub_relays_chunks(released: &Binary, current: &Binary) -> Result<String> {
    let hub = Node::start(released, "large-hub", &[])?;
    let operator = Node::start(current, "large-operator", &["--outbound-only", "--join", hub.url()])?;
    let outdated = [
        Machine::start("large-old", released, released, &hub)?,
        Machine::start("large-old-node", released, current, &hub)?,
        Machine::start("large-old-sync", current, released, &hub)?,
    ];
    let upgraded = Machine::start("large-upgraded", current, current, &hub)?;
    let directory = current.home().join("large");
    fs::create_dir(&directory)?;
    let apply = |bytes: usize, flags: &str| -> Result<Value> {
        fs::write(directory.join("file"), vec![b'x'; bytes])?;
        let command =
            format!("deploy apply large/conf {} --service shop --soak 1s --yes --json", directory.display());
        Ok(serde_json::from_str(&operator.run(&format!("{command} {flags}"))?)?)
    };
    apply(1, "--create --wait 4")?;
    let small_backup = operator.backup()?;

    let preview = apply(FILE_BYTES, "--dry-run")?;
    let warnings = preview["warnings"].to_string();
    ensure!(
        warnings.contains("upgraded to 0.5.0: large-old, large-old-node, large-old-sync\""),
        "{warnings}"
    );
    let outcome = apply(FILE_BYTES, "--wait 1")?;
    ensure!(outcome["action"] == "rollout", "the canary was skipped: {outcome}");
    ensure!(upgraded.file_bytes() == Some(FILE_BYTES), "the upgraded machine lacks the file");
    for machine in &outdated {
        wait_for("an outdated machine to report its failure", || {
            let status: Value = serde_json::from_str(&operator.run("deploy status large/conf --json")?)?;
            let mut machines = status["machines"].as_array().context("the output has no machines")?.iter();
            Ok(machines.any(|report| report["node"] == machine.node.name() && report["state"] == "failing"))
        })?;
        ensure!(machine.file_bytes() == Some(1), "{} has lost its files", machine.node.name());
    }

    let restored = Node::start(released, "large-restored", &[])?;
    let file = current.home().join("large.jsonl");
    fs::write(&file, operator.backup()?)?;
    let restore = format!("restore {}", file.display());
    ensure!(restored.run(&restore).is_err(), "the released version has restored a bundle without its chunks");
    fs::write(&file, small_backup)?;
    restored.run(&restore)?;
    ensure!(restored.run("deploy status large/conf --json")?.contains(r#""is_bundle":true"#), "no bundle");
    Ok("the upgraded machine has the files, and three others have kept theirs".to_owned())
}

/// Checks that each version installs the chunks that the other has uploaded.
pub(crate) fn versions_share_chunks(released: &Binary, current: &Binary) -> Result<String> {
    let hub = Node::start(released, "large-hub", &[])?;
    let operator = Node::start(current, "large-operator", &["--outbound-only", "--join", hub.url()])?;
    let machines = [
        Machine::start("large-old-node", released, current, &hub)?,
        Machine::start("large-old-sync", current, released, &hub)?,
    ];
    let directory = current.home().join("large");
    fs::create_dir(&directory)?;
    let apply = format!(
        "deploy apply large/conf {} --service shop --soak 1s --create --wait 2 --yes",
        directory.display()
    );
    for (uploader, bytes) in [(&hub, FILE_BYTES), (&operator, FILE_BYTES + 1)] {
        fs::write(directory.join("file"), vec![b'x'; bytes])?;
        uploader.run(&apply)?;
        for machine in &machines {
            ensure!(machine.file_bytes() == Some(bytes), "{} lacks the file", machine.node.name());
        }
    }
    Ok("both machines have installed the bundle of each version".to_owned())
}
