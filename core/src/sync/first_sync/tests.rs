use super::*;

/// The default of [`EngineConfig::sync_timeout`].
const STALL_TIMEOUT: Duration = Duration::from_secs(120);

fn first_sync(has_data: bool) -> FirstSync {
    FirstSync::new(&EngineConfig::new("test", NodeId::new("own").unwrap()), has_data, Instant::ZERO)
}

const JOINED: SyncConditions = SyncConditions {
    is_refused: false,
    is_joining: false,
    is_alone: false,
    seeds: SeedResponses::NoSeeds,
    may_miss_synced_peer: true,
    has_deficit: false,
    awaits_service_instances: false,
    seen_write_count: 5,
};
const PARTIAL: SyncConditions = SyncConditions { has_deficit: true, ..JOINED };
const FIRST: (Batch, Option<Progress>) =
    (Batch { is_first: true, is_progress: true }, Some(Progress { here: 1, there: 5 }));

fn after(span: Duration) -> Instant {
    Instant::ZERO + span
}

fn state(sync: &mut FirstSync, facts: SyncConditions, uptime: Duration) -> SyncState {
    sync.update(facts, after(uptime));
    sync.status.state
}

fn id() -> NodeId {
    NodeId::new("peer").expect("a valid name")
}

fn peer(id: &NodeId, flag: SyncFlag) -> SyncPeer<'_> {
    SyncPeer { id, first_sync_flag: flag, is_leaving: false }
}

/// Returns a node that has found a peer and has the same store as that peer.
fn matched(peer: SyncPeer<'_>, writes: u64) -> FirstSync {
    let mut sync = first_sync(false);
    sync.on_contact(peer, Instant::ZERO);
    sync.on_caught_up_with_peer(peer, writes);
    sync
}

#[test]
fn node_is_ready_after_its_first_transfer_and_stays_ready() {
    let id = id();
    let mut sync = first_sync(false);
    let source = peer(&id, SyncFlag::SYNCED);
    sync.on_contact(source, Instant::ZERO);
    assert_eq!(state(&mut sync, JOINED, FIRST_CONTACT_TIMEOUT), SyncState::Syncing);
    sync.on_batch(source, FIRST, 5, after(FIRST_CONTACT_TIMEOUT));
    assert_eq!(state(&mut sync, PARTIAL, FIRST_CONTACT_TIMEOUT), SyncState::Syncing);
    assert!(!sync.status.is_ready);
    assert_eq!(state(&mut sync, JOINED, FIRST_CONTACT_TIMEOUT), SyncState::Synced);
    assert!(sync.status.is_ready);
    assert!(sync.is_finished());
    assert!(!sync.must_obtain_writes_of(source), "later repairs set no target");
}

#[test]
fn node_without_peers_is_ready_after_a_bounded_wait() {
    let alone = SyncConditions { is_alone: true, seen_write_count: 0, ..JOINED };
    let joining = SyncConditions { is_joining: true, ..alone };
    let damaged = SyncConditions { has_deficit: true, ..alone };
    for (facts, wait, expected) in [
        (alone, ALONE_MIN, SyncState::Synced),
        (joining, FIRST_CONTACT_TIMEOUT, SyncState::Synced),
        (JOINED, FIRST_CONTACT_TIMEOUT, SyncState::Synced),
        (damaged, ALONE_MIN, SyncState::Incomplete),
    ] {
        let mut sync = first_sync(false);
        assert_eq!(state(&mut sync, facts, Duration::ZERO), SyncState::Starting);
        assert_eq!(sync.deadline(), Some(after(wait)));
        assert_eq!(state(&mut sync, facts, wait), expected);
        assert!(sync.status.is_ready);
    }
}

#[test]
fn empty_or_starting_peer_does_not_shorten_the_initial_wait() {
    let id = id();
    for (flag, writes) in [(SyncFlag::SYNCED, 0), (SyncFlag::STARTING, 5)] {
        let mut sync = matched(peer(&id, flag), writes);
        let facts = SyncConditions { seen_write_count: writes, ..JOINED };
        assert_eq!(state(&mut sync, facts, Duration::ZERO), SyncState::Syncing);
        assert_eq!(state(&mut sync, facts, ALONE_MIN), SyncState::Synced);
    }
}

#[test]
fn match_with_a_partial_waiting_or_leaving_peer_does_not_complete_the_sync() {
    let id = id();
    let leaving = SyncPeer { is_leaving: true, ..peer(&id, SyncFlag::SYNCED) };
    for other in [peer(&id, SyncFlag::PARTIAL), peer(&id, SyncFlag::WAITING), leaving] {
        let mut sync = matched(other, 5);
        assert_eq!(state(&mut sync, JOINED, FIRST_CONTACT_TIMEOUT), SyncState::Syncing, "{other:?}");
        assert_eq!(state(&mut sync, JOINED, STALL_TIMEOUT), SyncState::Incomplete, "{other:?}");
        sync.on_caught_up_with_peer(peer(&id, SyncFlag::SYNCED), 5);
        assert_eq!(state(&mut sync, JOINED, STALL_TIMEOUT), SyncState::Synced, "{other:?}");
    }
}

#[test]
fn leaving_source_suffices_when_no_other_member_exists() {
    let id = id();
    let mut sync = matched(SyncPeer { is_leaving: true, ..peer(&id, SyncFlag::SYNCED) }, 5);
    let alone = SyncConditions { is_alone: true, ..JOINED };
    assert_eq!(state(&mut sync, alone, Duration::ZERO), SyncState::Syncing, "the member list may follow");
    assert_eq!(state(&mut sync, alone, ALONE_MIN), SyncState::Synced);
}

#[test]
fn starting_peer_is_no_substitute_for_a_slow_synced_peer() {
    let id = id();
    let mut sync = matched(peer(&id, SyncFlag::STARTING), 0);
    sync.on_contact(peer(&id, SyncFlag::SYNCED), Instant::ZERO);
    assert_eq!(state(&mut sync, JOINED, FIRST_CONTACT_TIMEOUT), SyncState::Syncing);
    assert_eq!(sync.flag_to_send(false, false), SyncFlag::WAITING);
}

#[test]
fn wait_for_a_synced_peer_ends_once_all_members_respond_and_none_is_synced() {
    let id = id();
    let mut sync = matched(peer(&id, SyncFlag::WAITING), 5);
    assert_eq!(state(&mut sync, JOINED, STALL_TIMEOUT), SyncState::Incomplete);
    let all_present = SyncConditions { may_miss_synced_peer: false, ..JOINED };
    assert_eq!(state(&mut sync, all_present, STALL_TIMEOUT + ALONE_MIN), SyncState::Incomplete);
    assert_eq!(state(&mut sync, all_present, STALL_TIMEOUT * 2), SyncState::Synced);
}

#[test]
fn node_that_has_synchronised_before_is_incomplete_only_if_it_lacks_writes() {
    for (facts, expected) in [(JOINED, SyncState::Synced), (PARTIAL, SyncState::Incomplete)] {
        let mut sync = first_sync(true);
        sync.seed_policy = SeedPolicy::OtherSeeds;
        sync.on_contact(peer(&id(), SyncFlag::SYNCED), Instant::ZERO);
        assert_eq!(state(&mut sync, facts, STALL_TIMEOUT), expected);
    }
}

#[test]
fn provisional_result_is_withdrawn_by_a_later_transfer_but_readiness_is_not() {
    let id = id();
    let mut sync = first_sync(false);
    assert_eq!(state(&mut sync, JOINED, FIRST_CONTACT_TIMEOUT), SyncState::Synced);
    sync.on_batch(peer(&id, SyncFlag::SYNCED), FIRST, 5, after(STALL_TIMEOUT));
    assert_eq!(state(&mut sync, PARTIAL, STALL_TIMEOUT), SyncState::Syncing);
    assert!(sync.status.is_ready);
    assert!(!sync.is_finished());
}
