use super::*;
use crate::id::{Address, Generation};
use crate::membership::Metadata;
use crate::rng::Rng;

fn member(name: &str, incarnation: u64, status: Status) -> Member {
    let address = Some(Address::new("ws://somewhere/gossip").expect("valid"));
    Member::new(NodeId::new(name).expect("a valid name"), Generation(incarnation), status, address)
}

fn suspect(name: &str, accuser: &str) -> Member {
    let accusers = alloc::vec![NodeId::new(accuser).expect("a valid name")];
    Member { accusers, ..member(name, 3, Status::Suspect) }
}

fn offering(name: &str, version: u64) -> Member {
    let metadata = Metadata { generation: Generation(1), version, ..Metadata::default() };
    Member { metadata, ..member(name, 1, Status::Alive) }
}

#[test]
fn merge_order_does_not_affect_the_list() {
    let mut news = Vec::new();
    for name in ["a", "b", "c"] {
        for incarnation in 1..3 {
            news.extend(Status::ALL.iter().map(|s| member(name, incarnation, *s)));
        }
        news.extend(["e", "d", "f", "h", "g", "i"].map(|accuser| suspect(name, accuser)));
        news.extend([3, 1, 2].map(|version| offering(name, version)));
    }
    let expected: Members = news.iter().cloned().collect();
    let mut rng = Rng::new(5);
    for _ in 0..50 {
        let mut list = Members::default();
        for at in rng.sample(news.len() as u32, news.len() as u32) {
            list.merge(news[at as usize].clone());
            list.merge(news[at as usize].clone());
        }
        assert_eq!(list.0.records, expected.0.records);
        assert_eq!(list.hash(), expected.hash());
        assert_eq!(list.0.active_count, expected.0.active_count);
    }
}

#[test]
fn indexes_match_the_records_after_random_changes() {
    let mut rng = Rng::new(7);
    let mut list = Members::default();
    let name = |number| alloc::format!("{}{number}", ["n", "a-long-common-prefix-"][number as usize % 2]);
    for turn in 0..2_000 {
        let status = Status::ALL[rng.below(Status::ALL.len() as u64) as usize];
        let record = member(&name(rng.below(60)), turn, status);
        if rng.below(3) == 0 {
            list.forget(&record.id);
            assert_eq!(list.member(&record.id), None);
        } else {
            list.merge(record);
        }
        for (at, record) in list.iter().enumerate() {
            assert_eq!(list.0.index_of(&record.id), Some(at));
        }
        assert_eq!(list.0.indices_by_name.len(), list.len());
        let not_alive = list.iter().filter(|member| member.status != Status::Alive);
        assert_eq!(list.0.not_alive_count as usize, not_alive.count());
    }
}

#[test]
fn accusers_are_capped_and_metadata_merges_independently() {
    let mut list = Members::default();
    list.merge(member("a", 3, Status::Alive));
    for accuser in ["e", "d", "f", "h", "g", "i"] {
        list.merge(suspect("a", accuser));
    }
    list.merge(offering("a", 7));
    let a = list.member(&NodeId::new("a").expect("valid")).expect("known");
    assert_eq!(a.accusers.iter().map(NodeId::as_str).collect::<Vec<_>>(), ["d", "e", "f", "g"]);
    assert_eq!((a.status, a.metadata.version), (Status::Suspect, 7), "metadata merges across incarnations");
    let denied = member("a", 4, Status::Alive);
    assert!(list.merge(denied).is_some());
    assert!(list.merge(suspect("a", "b")).is_none(), "the suspicion was refuted");
}

#[test]
fn cached_part_hashes_match_the_records() {
    let names = (0..100).map(|number| alloc::format!("n{number}"));
    let mut list: Members = names.map(|name| member(&name, 1, Status::Alive)).collect();
    list.merge(member("n7", 2, Status::Suspect));
    list.merge(member("n8", 1, Status::Down));
    list.forget(&NodeId::new("n9").expect("valid"));
    for parts in [1, 4, 64, PARTS_MAX] {
        let mut hashes = alloc::vec![0; parts];
        for member in list.iter().filter(|member| !member.status.is_inactive()) {
            hashes[usize::from(hash_bucket_of(&member.id)) % parts] ^= member.hash() as u32;
        }
        assert_eq!(list.bucket_hashes(parts), hashes, "{parts} parts");
    }
}

#[test]
fn down_and_purged_members_do_not_affect_the_hash() {
    let mut knows: Members = ["a", "b"].map(|name| member(name, 1, Status::Alive)).into_iter().collect();
    let never_knew = knows.clone();
    knows.merge(member("c", 1, Status::Alive));
    assert_ne!(knows.hash(), never_knew.hash());
    knows.merge(member("c", 1, Status::Down));
    assert_eq!(knows.hash(), never_knew.hash());
    knows.forget(&NodeId::new("c").expect("valid"));
    assert_eq!((knows.hash(), knows.len()), (never_knew.hash(), 2));
}

#[test]
fn member_without_address_is_active_but_not_on_the_ring() {
    let client = Member { address: None, ..member("b", 1, Status::Alive) };
    let list: Members = [member("a", 1, Status::Alive), client].into_iter().collect();
    assert_eq!((list.active_count(), list.tree_count()), (2, 1));
    assert_eq!(list.tree_position(&NodeId::new("b").expect("valid")), None);
}

#[test]
fn later_incarnation_supersedes_down_and_left() {
    let mut list = Members::default();
    assert!(list.merge(member("a", 1, Status::Down)).is_some());
    assert!(list.merge(member("a", 2, Status::Alive)).is_some());
    assert!(list.merge(member("a", 1, Status::Left)).is_none(), "the record is outdated");
    assert_eq!(list.tree_position(&NodeId::new("a").expect("valid")), Some(0));
}

#[test]
fn only_equal_lists_are_shared() {
    let initial: Members = ["a", "b"].map(|name| member(name, 1, Status::Alive)).into_iter().collect();
    let mut pool = MemberMap::default();
    let mut changed = |record| {
        let mut list = initial.clone();
        list.merge(record);
        list.intern_list(&mut pool);
        list
    };
    let first = changed(member("c", 1, Status::Left));
    let equal = changed(member("c", 1, Status::Left));
    let with_equal_hash = changed(member("d", 1, Status::Left));
    assert!(Arc::ptr_eq(&first.0, &equal.0));
    assert_eq!(first.hash(), with_equal_hash.hash());
    assert!(!Arc::ptr_eq(&first.0, &with_equal_hash.0));
}

#[test]
fn lists_that_differ_only_in_accusers_are_each_shared() {
    let mut pool = MemberMap::default();
    let lists = ["x", "y", "x", "y"].map(|accuser| {
        let mut list: Members = [suspect("a", accuser)].into_iter().collect();
        list.intern_list(&mut pool);
        list
    });
    assert!(Arc::ptr_eq(&lists[0].0, &lists[2].0));
    assert!(Arc::ptr_eq(&lists[1].0, &lists[3].0));
}

#[test]
fn clone_is_unaffected_by_later_changes() {
    let mut list: Members = [member("a", 1, Status::Alive)].into_iter().collect();
    let copy = list.clone();
    list.merge(member("a", 1, Status::Down));
    assert_eq!((copy.active_count(), list.active_count()), (1, 0));
}
