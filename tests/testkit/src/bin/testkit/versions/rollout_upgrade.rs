//! Rollouts while a cluster is upgraded, with the released `render` as the consumer.

use super::nodes::Node;
use anyhow::Result;
use rumormill_testkit::{Binary, Running, consecutive_ports, loopback, wait_for};
use serde_json::Value;
use std::fs;
use std::path::PathBuf;
use std::process::Stdio;

const START: &str = "rollout start pool --service shop --unchecked --yes";

struct Machine {
    node: Node,
    flags: Vec<String>,
    output: PathBuf,
    _consumer: Running,
}

/// Upgrades each of two participants during a rollout, and runs further rollouts in between.
pub(crate) fn check_upgrade(released: &Binary, current: &Binary) -> Result<String> {
    let first_listen = loopback(consecutive_ports(1));
    let second_listen = loopback(consecutive_ports(1));
    let mut first = Machine::start(released, "upgrade-a", &first_listen, &first_listen)?;
    let mut second = Machine::start(released, "upgrade-b", &second_listen, &first_listen)?;
    first.node.run("set pool stable")?;

    // A participant whose wave has not started stages the value after its upgrade.
    first.start_rollout("continued --soak 10s")?;
    first.wait_for_output("continued")?;
    second.upgrade(current)?;
    second.wait_for_output("continued")?;
    wait_for_outcome([&first, &second], "committed", "continued")?;

    second.start_rollout("warmed-up --soak 1s --warm-up 1s --repair")?;
    wait_for_outcome([&first, &second], "committed", "warmed-up")?;
    for (starter, value) in [(&first, "from-released"), (&second, "from-current")] {
        starter.start_rollout(&format!("{value} --soak 1s"))?;
        wait_for_outcome([&first, &second], "committed", value)?;
    }

    first.start_rollout("interrupted --soak 5m")?;
    first.wait_for_output("interrupted")?;
    first.upgrade(current)?;
    wait_for_outcome([&first, &second], "failed", "from-current")?;

    first.start_rollout("upgraded --soak 1s --warm-up 1s --repair")?;
    wait_for_outcome([&first, &second], "committed", "upgraded")?;
    Ok("rollouts commit in the mixed cluster, and an upgrade during a soak restores the stable value"
        .to_owned())
}

/// Waits until the latest rollout is in `state`, and both the key and the consumers have `value`.
fn wait_for_outcome(machines: [&Machine; 2], state: &str, value: &str) -> Result<()> {
    for machine in machines {
        wait_for(&format!("the key to be {value}"), || Ok(machine.node.run("get pool")?.contains(value)))?;
        wait_for(&format!("the rollout to be {state}"), || {
            let rollout: Value = serde_json::from_str(&machine.node.run("rollout status pool --json")?)?;
            Ok(rollout["state"] == state)
        })?;
        machine.wait_for_output(value)?;
    }
    Ok(())
}

impl Machine {
    fn start(binary: &Binary, name: &str, listen: &str, seed: &str) -> Result<Self> {
        let directory = binary.home().join(name);
        fs::create_dir_all(&directory)?;
        fs::write(directory.join("node.yaml"), "services: [{name: shop, port: 1}]")?;
        fs::write(directory.join("pool.j2"), "{{ key('pool') }}")?;
        let flags = vec![
            format!("--config={}", directory.join("node.yaml").display()),
            format!("--data-dir={}", directory.join("data").display()),
            format!("--join=http://{seed}"),
        ];
        let node = start_node(binary, name, listen, &flags)?;
        let mut command = binary.command();
        command.args(["render", "pool.j2", "pool", "--staged", "shop", "--url", node.url()]);
        command
            .current_dir(&directory)
            .stdout(Stdio::null())
            .stderr(fs::File::create(directory.join("render.log"))?);
        Ok(Self { node, flags, output: directory.join("pool"), _consumer: Running(command.spawn()?) })
    }

    fn upgrade(&mut self, binary: &Binary) -> Result<()> {
        self.node.stop()?;
        self.node = start_node(binary, self.node.name(), self.node.process.listen(), &self.flags)?;
        Ok(())
    }

    fn wait_for_participants(&self) -> Result<()> {
        wait_for("two ready participants", || {
            let Ok(output) = self.node.run(&format!("{START} x --dry-run --json")) else { return Ok(false) };
            let preview: Value = serde_json::from_str(&output)?;
            Ok(preview["rollout"]["waves"].get(1).is_some())
        })
    }

    fn start_rollout(&self, arguments: &str) -> Result<()> {
        self.wait_for_participants()?;
        self.node.run(&format!("{START} --detach {arguments}"))?;
        Ok(())
    }

    fn wait_for_output(&self, value: &str) -> Result<()> {
        wait_for(&format!("{} to render {value}", self.node.name()), || {
            Ok(fs::read_to_string(&self.output).is_ok_and(|output| output == value))
        })?;
        Ok(())
    }
}

fn start_node(binary: &Binary, name: &str, listen: &str, flags: &[String]) -> Result<Node> {
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    Node::start_at(binary, name, listen, &flags)
}
