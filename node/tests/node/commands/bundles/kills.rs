use super::{APPLY, SYNC, machine, start_sync};
use crate::commands::LIMIT;
use rumormill_testkit::cluster::in_same_cluster;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

const MACHINES: u64 = 4;
const DEPLOYMENTS_PER_MACHINE: u64 = 50;
const FILES: usize = 10;

/// Returns the version in the directory, and asserts that all files have it.
fn read_version(directory: &Path, link: &Path) -> String {
    loop {
        let target = fs::read_link(link).expect("the link always exists");
        let files = (0..FILES).map(|number| fs::read_to_string(directory.join(number.to_string())).ok());
        let mut versions: BTreeSet<_> = files.collect();
        // Separate reads can fall on both sides of a switch.
        if fs::read_link(link).expect("the link always exists") == target {
            assert_eq!(versions.len(), 1, "{versions:?}");
            return versions.pop_first().flatten().expect("the files exist");
        }
    }
}

/// Returns the number of kills that preceded the switch.
fn deploy_with_kills(name: &str, keeps_directory: bool) -> u64 {
    let fixture = machine(name);
    let directory = fixture.folder.join("live");
    let link = if keeps_directory { directory.join("..data") } else { directory.clone() };
    let write_version = |version: &str| {
        for number in 0..FILES {
            fixture.write(&format!("src/{number}"), version);
        }
    };
    let watch_until = |is_done: &dyn Fn(String) -> bool| {
        let started = Instant::now();
        while !is_done(read_version(&directory, &link)) {
            assert!(started.elapsed() < LIMIT, "{}", fixture.read("log"));
            sleep(Duration::from_millis(2));
        }
    };
    let layout = if keeps_directory { "--keep-directory" } else { "" };
    let flags = &format!("{layout} --check true --exec cp live/0 loaded");
    write_version("0");
    let mut sync = start_sync(&fixture, flags);
    let mut early_kills = 0;
    let mut delay_max = Duration::from_millis(40);
    for number in 1..=DEPLOYMENTS_PER_MACHINE {
        let version = number.to_string();
        write_version(&version);
        fixture.run(&format!("{APPLY} --force"));
        // The journal changes before the first file is written.
        watch_until(&|current| {
            current == version || fixture.read(".live.sync/journal.json").contains(r#""needs_reload":true"#)
        });
        let kill_at = Instant::now() + delay_max.mul_f64(rand::random());
        watch_until(&|_| Instant::now() >= kill_at);
        sync.kill();
        // The delay adapts to the speed of the machine, so that kills fall on both sides of the switch.
        let is_early = read_version(&directory, &link) != version;
        delay_max = delay_max.mul_f64(if is_early { 1.25 } else { 0.8 });
        early_kills += u64::from(is_early);
        sync = fixture.spawn(&format!("{SYNC} {flags}"));
        watch_until(&|current| current == version && fixture.read("loaded") == version);
    }
    early_kills
}

#[test]
#[ignore = "second tier"]
fn two_hundred_deployments_with_kills_never_mix_versions() {
    let machines: Vec<_> = (0..MACHINES)
        .map(|number| {
            thread::spawn(in_same_cluster(move || {
                deploy_with_kills(&format!("kills-{number}"), number % 2 == 1)
            }))
        })
        .collect();
    let early_kills: u64 =
        machines.into_iter().map(|machine| machine.join().expect("no version was mixed")).sum();
    println!("{early_kills} kills preceded the switch");
    assert!((10..190).contains(&early_kills), "the kills must hit both sides of the switch");
}
