//! The steps of the tutorial, and a rollout. The first machine is the native one.

use super::machine::Machine;
use super::windows;
use anyhow::{Context, Result, ensure};
use rumormill_testkit::{Process, Running, consecutive_ports, loopback, wait_for};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;

const KEY: &str = "app/pool-size";

/// An increment that does not fit in 32 bits.
const INCREMENT: u64 = 5_000_000_000;

pub(super) fn form_cluster(machines: &mut [Machine]) -> Result<()> {
    machines[0].run("keygen")?;
    let seed = machines[0].url();
    for machine in machines.iter_mut() {
        machine.start(&seed)?;
    }
    wait_for_members(machines)
}

pub(super) fn replicate(machines: &[Machine]) -> Result<()> {
    for machine in machines {
        machine.run(&format!("incr visits {INCREMENT}"))?;
        machine.run(&format!("set {KEY} {}", machine.name))?;
        wait_for_value(machines, machine.name)?;
    }
    wait_on_all(machines, "get visits", |entry| entry["value"] == INCREMENT * machines.len() as u64)
}

pub(super) fn check_service(machines: &[Machine]) -> Result<()> {
    let shop = start_shop(machines)?;
    drop(shop);
    wait_for_health(machines, "down")
}

pub(super) fn crash_and_catch_up(machines: &mut [Machine]) -> Result<()> {
    let (survivor, others) = machines.split_first_mut().context("there are no machines")?;
    others.iter_mut().for_each(Machine::crash);
    survivor.wait_until("status", |status| status["members"]["down"] == others.len())?;
    survivor.run(&format!("set {KEY} 20"))?;
    for machine in others {
        machine.start(&survivor.url())?;
    }
    wait_for_members(machines)?;
    wait_for_value(machines, "20")
}

pub(super) fn undo_bad_write(machines: &[Machine]) -> Result<()> {
    for machine in machines {
        let bot = format!("{}-bot", machine.name);
        let token = machine.run(&format!("token --role write --name {bot} --prefix app/"))?;
        let bad_write = format!("set {KEY} 0 --token {token}");
        machine.run(&bad_write)?;
        wait_for_value(machines, "0")?;
        let history = machine.run(&format!("history {KEY}"))?;
        ensure!(history.contains(&bot), "the history does not name {bot}:\n{history}");

        machine.run(&format!("revoke {token}"))?;
        let rejection = machine.run(&bad_write).err().context("the node accepts a revoked token")?;
        ensure!(rejection.to_string().contains("revoked"), "{rejection}");
        machine.run(&format!("rollback {KEY}"))?;
        wait_for_value(machines, "20")?;
    }
    Ok(())
}

pub(super) fn roll_out(machines: &[Machine]) -> Result<()> {
    let starter = &machines[0];
    let shop = start_shop(machines)?;
    fs::write(starter.path("template"), format!("{{{{ key('{KEY}') }}}}"))?;
    let _consumers = machines.iter().map(start_consumer).collect::<Result<Vec<_>>>()?;
    wait_for_applied(machines, "20")?;

    start_rollout(starter, "30 --soak 1s")?;
    wait_for_applied(machines, "30")?;
    wait_for_rollout(machines, "committed")?;
    wait_for_value(machines, "30")?;

    start_rollout(starter, "40 --soak 10m --waves 100%")?;
    wait_for_applied(machines, "40")?;
    drop(shop);
    wait_for_rollout(machines, "failed")?;
    wait_for_applied(machines, "30")?;
    wait_for_value(machines, "30")
}

pub(super) fn compare_hashes(machines: &[Machine]) -> Result<()> {
    wait_for("equal hashes", || {
        let mut hashes = BTreeSet::new();
        for machine in machines {
            let status = machine.json("status")?;
            hashes.insert(status["store"]["hash"].as_str().context("the status has no hash")?.to_owned());
        }
        Ok(hashes.len() == 1)
    })
}

/// Starts a separate node as a web server, registers it on all machines, and waits until their checks pass.
fn start_shop(machines: &[Machine]) -> Result<Process> {
    let port = consecutive_ports(1);
    let listen = loopback(port);
    let mut command = machines[0].command(&format!("run --name shop --listen {listen}"));
    let mut shop = machines[0].spawn(&mut command, &listen)?;
    shop.wait_until_listening()?;
    let check = format!("--check-http {}/healthz --check-interval-ms 1000", shop.url);
    for machine in machines {
        machine.run(&format!("service add shop --port {port} {check}"))?;
    }
    wait_for_health(machines, "up")?;
    Ok(shop)
}

/// Starts a consumer whose command copies the rendered file to `NAME.applied`.
fn start_consumer(machine: &Machine) -> Result<Running> {
    let name = machine.name;
    let mut command = machine.command(&format!("render template {name}.conf --staged shop"));
    if name == windows::NAME {
        command.args([
            "--check",
            r"C:\windows\system32\cmd.exe /c type {}",
            "--exec",
            "cmd",
            "/c",
            "copy",
            "/y",
        ]);
    } else {
        command.args(["--check", "cat {}", "--exec", "cp"]);
    }
    machine.spawn_client(command.arg(format!("{name}.conf")).arg(format!("{name}.applied")))
}

fn start_rollout(machine: &Machine, arguments: &str) -> Result<()> {
    let start = format!("rollout start {KEY} {arguments} --service shop");
    machine.wait_until(&format!("{start} --dry-run"), |_| true)?;
    machine.run(&format!("{start} --yes --detach"))?;
    Ok(())
}

fn wait_for_applied(machines: &[Machine], value: &str) -> Result<()> {
    for machine in machines {
        let file = machine.path(&format!("{}.applied", machine.name));
        wait_for(&format!("{} to apply {value}", machine.name), || {
            Ok(fs::read_to_string(&file).is_ok_and(|text| text == value))
        })?;
    }
    Ok(())
}

fn wait_for_rollout(machines: &[Machine], state: &str) -> Result<()> {
    wait_on_all(machines, "rollout list", |list| list["rollouts"][0]["state"] == state)
}

fn wait_for_members(machines: &[Machine]) -> Result<()> {
    wait_on_all(machines, "status", |status| status["members"]["alive"] == machines.len())
}

fn wait_for_value(machines: &[Machine], value: &str) -> Result<()> {
    wait_on_all(machines, &format!("get {KEY}"), |entry| entry["value"] == value)
}

fn wait_for_health(machines: &[Machine], health: &str) -> Result<()> {
    wait_on_all(machines, "service list", |list| {
        (0..machines.len()).all(|index| list["services"][index]["health"] == health)
    })
}

fn wait_on_all(machines: &[Machine], arguments: &str, condition: impl Fn(&Value) -> bool) -> Result<()> {
    machines.iter().try_for_each(|machine| machine.wait_until(arguments, &condition))
}
