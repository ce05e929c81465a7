//! Deploys a bundle in chunks through a released hub, to a machine of each version.

use super::nodes::Node;
use anyhow::{Context, Result, ensure};
use rumormill_testkit::{Binary, Running};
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
