//! Runs this program in its own namespaces, where it can count and drop packets without affecting any other.

use crate::binary::stdout_of;
use anyhow::{Context, Result, ensure};
use std::net::Ipv4Addr;
use std::process::Command;
use std::{env, fs, process};

/// The variable that marks a process as running in its own namespaces.
const INSIDE_VARIABLE: &str = "RUMORMILL_TESTKIT_HAS_NAMESPACES";

const UNSHARE_FLAGS: [&str; 7] =
    ["--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];

/// Packets from and to this address are never dropped, so a client that binds it measures only the nodes.
pub const CLIENT_ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);

/// The proof that this process has its own network.
#[derive(Debug)]
pub struct Namespace(());

/// The traffic of the whole network since it was created.
#[derive(Debug, Clone, Copy)]
pub struct Traffic {
    /// The size of all packets, with their IP headers.
    pub bytes: u64,
    /// The number of packets.
    pub packets: u64,
}

impl Namespace {
    /// Runs this program again in new namespaces, and exits with its status. In that second process, it returns the namespace.
    /// All its children are killed when it exits.
    ///
    /// Returns `None` if this machine cannot create the namespaces.
    pub fn enter() -> Result<Option<Self>> {
        if env::var_os(INSIDE_VARIABLE).is_some() {
            ensure!(process::id() == 1, "{INSIDE_VARIABLE} is set outside the namespaces; unset it");
            stdout_of(Command::new("ip").args(["link", "set", "lo", "up"]))?;
            return Ok(Some(Self(())));
        }
        let probe = Command::new("unshare")
            .args(UNSHARE_FLAGS)
            .args(["ip", "link", "add", "test", "type", "bridge"])
            .output();
        if !probe.is_ok_and(|output| output.status.success()) {
            return Ok(None);
        }
        let mut command = Command::new("unshare");
        command.args(UNSHARE_FLAGS).arg(env::current_exe()?).args(env::args().skip(1));
        let status = command.env(INSIDE_VARIABLE, "1").status()?;
        process::exit(status.code().unwrap_or(1));
    }

    /// Like [`Self::enter`], but fails if this machine cannot create the namespaces.
    pub fn require() -> Result<Self> {
        Self::enter()?.context(
            "failed to create a network namespace; put `unshare` and `ip` on PATH, and allow unprivileged user namespaces",
        )
    }

    /// Drops this percentage of the packets on loopback at random, except those of [`CLIENT_ADDRESS`].
    pub fn start_loss(&self, percent: u32) -> Result<()> {
        nft(&format!(
            "add table ip loss; add chain ip loss input {{ type filter hook input priority 0; }}; \
             add rule ip loss input ip saddr != {CLIENT_ADDRESS} ip daddr != {CLIENT_ADDRESS} numgen random mod 100 < {percent} drop"
        ))
    }

    /// Ends the effect of [`Self::start_loss`].
    pub fn end_loss(&self) -> Result<()> {
        nft("delete table ip loss")
    }

    /// Returns the traffic on loopback so far.
    pub fn traffic(&self) -> Result<Traffic> {
        let interfaces = fs::read_to_string("/proc/net/dev")?;
        let counters = interfaces.lines().find_map(|line| line.trim_start().strip_prefix("lo:"));
        let mut counters = counters.context("the namespace has no loopback")?.split_whitespace();
        let bytes = counters.next().context("loopback has no count of bytes")?.parse()?;
        let packets = counters.next().context("loopback has no count of packets")?.parse()?;
        Ok(Traffic { bytes, packets })
    }
}

fn nft(commands: &str) -> Result<()> {
    stdout_of(Command::new("nft").arg(commands)).context("failed to run `nft`; install nftables")?;
    Ok(())
}
