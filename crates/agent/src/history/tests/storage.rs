//! The limits of the history, and its file.

use super::format_1::format_1;
use super::replica::{Replica, now, store, wait};
use super::{DEFAULT, Directory, SMALL, key};
use crate::history::state::HistorySettings;
use crate::history::timeline::KeyTimeline;
use crate::history::{FILE, HistoryError, load};

#[test]
#[ignore = "second tier"]
fn busy_key_stays_within_the_limit_and_does_not_evict_quiet_keys() {
    let directory = Directory::default();
    let mut a = Replica::open(store("a"), Some(&directory), SMALL);
    for value in ["old", "new"] {
        (0..50).for_each(|number| drop(a.set(&format!("quiet/{number}"), value)));
    }
    let busy = "b".repeat(256);
    for number in 0..10_000 {
        a.history.set_author_token(Some(format!("{:064}", number % 2).into()));
        a.set(&busy, &number.to_string());
        assert!(a.history.lock().table.memory_bytes() <= SMALL.bytes_max);
        if number % 50 == 0 {
            a.save(&directory);
            assert!(directory.size(FILE) <= SMALL.bytes_max);
        }
    }
    for number in 0..50 {
        assert_eq!(a.versions(&format!("quiet/{number}")), ["new//Current", "old//Replaced"]);
    }
    let busy = a.versions(&busy);
    assert!(busy.len() > 50, "{}", busy.len());
    assert!(busy[busy.len() - 1].ends_with("/gap"), "{}", busy.len());
}

#[test]
#[ignore = "second tier"]
fn short_lived_keys_do_not_evict_the_versions_of_lasting_keys() {
    let mut a = Replica::open(store("a"), None, SMALL);
    a.set("app/retired", "lasting");
    wait(3_600);
    a.delete("app/retired");
    a.set("app/young", "mistake");
    a.delete("app/young");
    a.set("app/config", "old");
    a.set("app/config", "new");
    for number in 0..5_000 {
        let job = format!("jobs/{number}");
        a.set(&job, "queued");
        a.set(&job, "running");
        a.delete(&job);
        assert!(a.history.lock().table.memory_bytes() <= SMALL.bytes_max);
    }
    for (key, previous) in [
        ("app/config", "old"),
        ("app/retired", "lasting"),
        ("app/young", "mistake"),
        ("jobs/4999", "running"),
    ] {
        assert_eq!(a.previous(key).expect(key), format!("{previous:?}"));
    }
}

#[test]
fn steady_overwrites_of_a_full_history_need_no_further_evictions() {
    let mut a = Replica::open(store("a"), None, SMALL);
    let mut overwrite = |rounds: std::ops::Range<usize>| {
        let mut evictions = 0;
        for number in rounds.start * 20..rounds.end * 20 {
            let before = a.history.lock().table.memory_bytes();
            a.set(&format!("key/{}", number % 20), &format!("{:04}", number / 20));
            evictions += usize::from(a.history.lock().table.memory_bytes() < before);
        }
        evictions
    };
    assert!(overwrite(0..100) > 0);
    assert_eq!(overwrite(100..300), 0);
    let versions = a.versions("key/7");
    let expected: Vec<_> =
        (300 - versions.len()..299).rev().map(|round| format!("{round:04}//Replaced")).collect();
    assert!(versions.len() > 10, "{versions:?}");
    assert_eq!(versions[1..].join(" "), expected.join(" ") + "/gap");

    // The lists grow again once there is room.
    a.history.lock_and_advance().expire(now());
    (0..100).for_each(|round| drop(a.set("key/7", &round.to_string())));
    assert_eq!(a.versions("key/7").len(), 101);
}

/// A table that has held all records of the file would keep fewer or other lists, because it would evict only once.
#[test]
fn restart_evicts_while_it_loads_and_keeps_what_the_running_node_had() {
    let directory = Directory::default();
    let mut a = Replica::open(store("a"), Some(&directory), SMALL);
    a.save(&directory);
    for number in 0..500 {
        a.set(&format!("key/{number}"), "value");
        if number % 20 == 19 {
            a.save(&directory);
        }
    }
    let keys = |replica: &Replica| replica.history.lock().table.keys_from("").cloned().collect::<Vec<_>>();
    assert!(keys(&a).len() < 250, "the running node has evicted lists");
    assert_eq!(keys(&a.restarted(&directory)), keys(&a));
}

#[test]
fn damaged_or_outdated_file_keeps_intact_versions_but_is_not_trusted() {
    let directory = Directory::default();
    let mut a = Replica::open(store("a"), Some(&directory), DEFAULT);
    a.set("k", "1");
    let before = now();
    a.set("k", "2");
    a.save(&directory);
    let outdated = directory.get(FILE).expect("a file");
    a.set("k", "3");
    a.save(&directory);
    let intact = directory.get(FILE).expect("a file");
    assert!(intact.starts_with(&outdated), "the second save appends");
    assert_eq!(a.restarted(&directory).plan(before).expect("no gap"), ["k=1"]);

    for position in 0..intact.len() {
        let mut flipped = intact.clone();
        flipped[position] ^= 0x55;
        for damaged in [&flipped, &intact[..position]] {
            directory.insert(FILE, damaged.to_vec());
            let restarted = a.restarted(&directory);
            assert!(matches!(restarted.plan(before), Err(HistoryError::TooOld { .. })), "{position}");
            let expected = ["3/?/Current/gap", "1//Replaced"];
            assert_eq!(restarted.versions("k"), expected[..1 + usize::from(position >= outdated.len())]);
        }
    }
    assert!(
        load::open_history(
            &mut store("a"),
            Some(&*directory),
            HistorySettings { bytes_max: 0, ..DEFAULT },
            Box::new(now)
        )
        .is_none()
    );
    assert!(directory.get(FILE).is_none(), "disabling the history removes its file");
}

#[test]
#[ignore = "second tier"]
fn overwrites_stay_within_the_default_limit() {
    let is_nightly = std::env::var_os("RUMORMILL_NIGHTLY").is_some_and(|value| value == "1");
    // The smaller number still fills the history twice.
    let count = if is_nightly { 10_000_000 } else { 200_000 };
    let directory = Directory::default();
    let mut a = Replica::open(store("a"), Some(&directory), DEFAULT);
    let mut memory_max = 0;
    let mut file_max = 0;
    for number in 1..=count {
        // Half of the writes go to one key, and the others to 10,000 keys.
        let slot = if number % 2 == 0 { 10_000 } else { number / 2 % 10_000 };
        a.set(&format!("bench/{slot}"), "0123456789abcdef0123456789abcdef");
        memory_max = memory_max.max(a.history.lock().table.memory_bytes());
        if number % 10_000 == 0 {
            a.save(&directory);
            file_max = file_max.max(directory.size(FILE));
        }
    }
    println!("largest size: {memory_max} bytes in memory, {file_max} bytes on disk");
    assert!(memory_max <= DEFAULT.bytes_max);
    assert!(file_max <= DEFAULT.bytes_max);
    assert_eq!(a.history.lock().table.lists().count(), 10_001, "every key has a history");
}

#[test]
fn full_file_of_format_1_opens_with_all_versions() {
    let directory = Directory::default();
    let mut a = Replica::new("a");
    for number in 0..600 {
        a.set("k", &number.to_string());
    }
    assert!(a.history.lock().table.memory_bytes() > SMALL.bytes_max);
    directory.insert(FILE, format_1(&a.history, &a.store));
    let upgraded = Replica::open(a.store.clone(), Some(&directory), SMALL);
    assert_eq!(upgraded.versions("k"), a.versions("k"));
}

#[test]
fn latest_versions_of_a_long_history_are_read_without_the_others() {
    let mut a = Replica::new("a");
    for number in 0..2_000 {
        a.set("busy", &number.min(1_900).to_string());
    }
    assert_eq!(a.previous("busy").expect("an earlier value"), "\"1899\"");
    let state = a.history.lock();
    let latest = KeyTimeline::latest(&state, &a.store, &key("busy"), 50);
    let all = KeyTimeline::new(&state, &a.store, &key("busy"), |_| true);
    assert!(latest.newest_first().count() < 60);
    assert!(latest.newest_first().take(50).eq(all.newest_first().take(50)));
}
