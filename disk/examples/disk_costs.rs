//! Measures commit time, load time and file size on a real disk: `cargo run --release -p rumormill-disk
//! --example disk_costs -- 1000000 /some/directory`.

use rumormill_core::store::{Key, Limits, Value};
use rumormill_core::{Generation, Instant, NodeId, Store, Writer};
use rumormill_disk::{Disk, Folder, Opened};
use std::path::{Path, PathBuf};
use std::time::Instant as Clock;

/// The number of changes per commit. A node also commits when this many changes are pending.
const BATCH: u64 = 1_000;

fn open(path: &Path, life: u64) -> Opened<Folder> {
    let writer = Writer { node: NodeId::new("a").expect("a valid name"), generation: Generation(life) };
    let folder = Folder::take(path).expect("the directory is not locked");
    Disk::open(folder, "costs", writer, Limits::default()).expect("open the directory")
}

fn set(store: &mut Store, number: u64) {
    let key = Key::new(&format!("key/{number:016}")).expect("a valid key");
    let value = Value::text(&format!("{number:014}")).expect("short");
    store.set(&key, value, None, Instant::from_micros(1_000_000)).expect("a register");
}

/// Returns the resident memory in MiB, or 0 if the system does not report it.
fn memory_mb() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok()).unwrap_or(0) / 1024
}

fn main() {
    let mut args = std::env::args().skip(1);
    let count: u64 = args.next().and_then(|text| text.parse().ok()).unwrap_or(100_000);
    let path = args.next().map_or_else(|| std::env::temp_dir().join("rumormill-disk-costs"), PathBuf::from);
    let _ = std::fs::remove_dir_all(&path);

    println!("{count} registers: a key of 20 bytes and a value of 16 each");
    let start = Clock::now();
    let Opened { mut disk, mut store, .. } = open(&path, 1);
    for first in (0..count).step_by(BATCH as usize) {
        (first..count.min(first + BATCH)).for_each(|number| set(&mut store, number));
        disk.commit(store.save(), &[]).expect("the commit succeeds");
    }
    println!("written in commits of {BATCH} in {:.1} s", start.elapsed().as_secs_f64());

    for changes in [1, 100, BATCH] {
        let mut times: Vec<f64> = (0..100)
            .map(|round| {
                (0..changes).for_each(|n| set(&mut store, (round * changes + n) * 7_919 % count));
                let changed = store.save();
                let start = Clock::now();
                disk.commit(changed, &[]).expect("the commit succeeds");
                start.elapsed().as_secs_f64() * 1_000.0
            })
            .collect();
        times.sort_by(f64::total_cmp);
        println!("a commit of {changes}: median {:.1} ms, slowest of 100 {:.1} ms", times[50], times[99]);
    }
    let size = std::fs::metadata(path.join("state.redb")).expect("the path exists").len();
    println!("{} MB on disk, {} MB in memory", size / 1_000_000, memory_mb());

    for (life, how) in [(2, "after a clean shutdown"), (3, "on a second start")] {
        drop(disk);
        let start = Clock::now();
        let opened = open(&path, life);
        println!("loaded in {:.1} s {how}", start.elapsed().as_secs_f64());
        assert_eq!(opened.store.len(), store.len());
        disk = opened.disk;
    }
    drop(disk);
    std::fs::remove_dir_all(&path).expect("the path exists");
}
