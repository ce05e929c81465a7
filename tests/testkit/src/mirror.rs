//! A distant address of this machine. It delays single packets, so TCP and UDP see a real round trip, also on kernels without `netem`.
//!
//! Packets to the address enter a TUN device. They return later, with their source and destination exchanged, which keeps their
//! checksums valid.

use crate::binary::stdout_of;
use crate::namespace::Namespace;
use anyhow::{Context, Result};
use std::net::Ipv4Addr;
use std::process::Command;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};
use tappers::Tun;

/// A program that listens on all addresses is reachable here, after the delay.
pub const MIRROR_ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 2);

const DEVICE_ADDRESS: &str = "192.0.2.1/24";

/// Larger than the MTU of the device.
const PACKET_BYTES_MAX: usize = 2_048;

/// Makes [`MIRROR_ADDRESS`] reachable until this process exits. Call this once.
pub fn start(_: &Namespace, round_trip: Duration) -> Result<()> {
    let device = Arc::new(Tun::new().context("failed to create a TUN device; allow access to /dev/net/tun")?);
    let name = device.name()?.name();
    stdout_of(Command::new("ip").args(["address", "add", DEVICE_ADDRESS, "dev"]).arg(&name))?;
    stdout_of(Command::new("ip").args(["link", "set", "up", "dev"]).arg(&name))?;

    let (sender, delayed) = mpsc::channel();
    let reader = device.clone();
    thread::spawn(move || {
        let mut buffer = [0; PACKET_BYTES_MAX];
        while let Ok(length) = reader.recv(&mut buffer) {
            let is_ipv4 = buffer[0] >> 4 == 4;
            if is_ipv4 {
                // These bytes are the source address and the destination address.
                buffer[12..20].rotate_left(4);
                let due_at = Instant::now() + round_trip / 2;
                sender.send((due_at, buffer[..length].to_vec())).expect("the writer runs forever");
            }
        }
    });
    thread::spawn(move || {
        for (due_at, packet) in delayed {
            thread::sleep(due_at.saturating_duration_since(Instant::now()));
            device.send(&packet).expect("the device accepts packets");
        }
    });
    Ok(())
}
