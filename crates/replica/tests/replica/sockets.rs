//! Replicas on loopback ports.

use crate::counter::{
    Counter, KEY, builder, cluster_name, keyless, start_with_data, wait_for_sum, within_limit,
};
use rumormill_replica::trust::Key;
use rumormill_replica::{InvalidSnapshot, Replica, ReplicaBuilder, StartError, SyncError, Text, WriteError};

fn text(kind: &str) -> ReplicaBuilder<Text> {
    let builder = Replica::builder(kind, |writer| Text::new(writer.node, writer.generation));
    builder.name("text").cluster(cluster_name()).listen("127.0.0.1:0").keys(KEY.clone())
}

fn rejection(error: SyncError) -> String {
    match error {
        SyncError::Rejected { reason, .. } => reason,
        error => panic!("expected a rejection, but found: {error}"),
    }
}

#[tokio::test]
async fn replica_restarts_on_its_port_from_its_saved_state() {
    let a = start_with_data(builder("a")).await;
    let b = start_with_data(builder("b").join(a.url())).await;
    wait_for_sum(&b, 2).await;
    let saved = b.save().await.unwrap();
    b.shutdown_now().await;
    a.write(Counter::increment).await.unwrap();

    let b =
        builder("b").listen(b.local_addr().to_string()).join(a.url()).restore(saved).start().await.unwrap();
    assert!(b.peek(Counter::sum).await.unwrap() >= 2);
    b.write(Counter::increment).await.unwrap();
    wait_for_sum(&a, 4).await;
    wait_for_sum(&b, 4).await;
}

#[tokio::test]
async fn saved_state_that_does_not_fit_is_an_error() {
    let saved = start_with_data(builder("a")).await.save().await.unwrap();
    let restore = async |bytes: &[u8]| match builder("b").restore(bytes).start().await {
        Err(StartError::Restore(error)) => error,
        other => panic!("{other:?}"),
    };
    assert_eq!(restore(b"").await, InvalidSnapshot::Format);
    assert_eq!(restore(&saved[..saved.len() - 1]).await, InvalidSnapshot::Damaged);
    let error = text("text").restore(saved).start().await.unwrap_err();
    assert_eq!(
        error.to_string(),
        "failed to restore the state: the bytes contain another kind of state, 'counter'"
    );
}

#[tokio::test]
async fn saved_state_of_0_8_0_opens() {
    let replica = builder("b").restore(*include_bytes!("counter-0.8.0.bin")).start().await.unwrap();
    assert_eq!(replica.read(Counter::sum).await, Ok(1));
}

#[tokio::test]
async fn released_snapshot_keeps_its_state_and_its_cluster() {
    let snapshot = include_bytes!("../../../../tests/released/0.8.0/replica-snapshot");
    let silent_seed = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let seed = format!("http://{}", silent_seed.local_addr().unwrap());
    let restored = text("text").restore(*snapshot).join(seed).start().await.unwrap();
    // Only a replica that has synchronised before does not wait for its seed.
    let value = within_limit(restored.read(|text| text.value().to_owned())).await;
    assert_eq!(value.unwrap(), "größe");

    let saved = restored.save().await.unwrap();
    let saved = String::from_utf8_lossy(&saved);
    assert!(saved.contains(r#""founders":[{"generation":1799525584472,"member":271089215}"#), "{saved}");
}

#[tokio::test]
async fn different_kinds_reject_each_other_with_that_reason() {
    let counter = start_with_data(builder("a")).await;
    let text = text("text").join(counter.url()).start().await.unwrap();
    let reason = rejection(within_limit(text.synced()).await.unwrap_err());
    assert!(reason.starts_with("the nodes have different kinds of state: "), "{reason}");
    assert!(reason.contains("'text'") && reason.contains("'counter'"), "{reason}");
    assert_eq!(counter.members().await.unwrap().len(), 1);
}

#[tokio::test]
async fn frame_that_does_not_decode_closes_only_its_link() {
    let a = start_with_data(builder("a")).await;
    let mut events = a.member_events().await.unwrap();
    let impostor = text("counter").join(a.url()).start().await.unwrap();
    within_limit(events.next()).await.expect("the handshake succeeds");
    within_limit(async {
        while a.stats().await.unwrap().closed(rumormill_core::CloseCode::Malformed) == 0 {
            impostor.write(|text, now| text.set("not a counter", now).unwrap()).await.unwrap();
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        }
    })
    .await;
    impostor.shutdown_now().await;
    wait_for_sum(&builder("b").join(a.url()).start().await.unwrap(), 1).await;
}

#[tokio::test]
async fn peer_with_another_key_or_none_is_rejected() {
    let a = start_with_data(builder("a")).await;
    let other = keyless("b").keys(Key::random()).join(a.url()).start().await.unwrap();
    let insecure = keyless("c").insecure().join(a.url()).start().await.unwrap();
    let reason = rejection(other.read(Counter::sum).await.unwrap_err());
    assert!(reason.starts_with("no key matched") && reason.contains("`keys`"), "{reason}");
    assert!(
        rejection(insecure.read(Counter::sum).await.unwrap_err())
            .starts_with("the peer requires a cluster key")
    );
    assert!(matches!(keyless("d").join(a.url()).start().await, Err(StartError::KeyRejected { .. })));
    assert_eq!(a.members().await.unwrap().len(), 1);
}

#[tokio::test]
async fn rejection_by_an_awaited_seed_is_reported_although_another_peer_accepts() {
    let stranger = keyless("c").keys(Key::random()).start().await.unwrap();
    let a = builder("a").join(stranger.url()).start().await.unwrap();
    let b = builder("b").join(stranger.url()).join(a.url()).start().await.unwrap();
    within_limit(async {
        while b.members().await.unwrap().len() < 2 {
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
    })
    .await;
    assert!(rejection(within_limit(b.synced()).await.unwrap_err()).starts_with("no key matched"));
}

#[tokio::test]
async fn restored_replica_that_is_rejected_serves_no_old_state_by_itself() {
    let a = start_with_data(builder("a")).await;
    a.synced().await.unwrap();
    let saved = a.save().await.unwrap();
    let b = keyless("b").keys(Key::random()).restore(saved).join(a.url()).start().await.unwrap();
    rejection(b.read(Counter::sum).await.unwrap_err());

    // Without the rejection, the replica would stop waiting after 10 s.
    tokio::time::pause();
    tokio::time::sleep(std::time::Duration::from_secs(20)).await;
    tokio::time::resume();
    rejection(b.read(Counter::sum).await.unwrap_err());
    assert_eq!(b.accept_data_loss().await, Ok(true));
    assert_eq!(b.read(Counter::sum).await, Ok(1));
}

#[tokio::test]
async fn replica_that_loses_its_name_reports_it_instead_of_serving_a_frozen_state() {
    let a = start_with_data(builder("a")).await;
    let b = builder("b").join(a.url()).start().await.unwrap();
    wait_for_sum(&b, 1).await;
    let twin = builder("b").join(a.url()).start().await.unwrap();
    let loser = within_limit(async {
        tokio::select! {
            _ = b.exited() => &b,
            _ = twin.exited() => &twin,
        }
    })
    .await;
    assert!(matches!(loser.read(Counter::sum).await, Err(SyncError::NameTaken { .. })));
    assert_eq!(loser.write(Counter::increment).await, Err(WriteError::NameTaken));
    assert!(matches!(loser.wait_for(|_| false).await, Err(SyncError::NameTaken { .. })));
}

#[tokio::test]
async fn unsafe_or_invalid_settings_are_errors() {
    let error = async |builder: ReplicaBuilder<Counter>| builder.start().await.unwrap_err();
    assert!(matches!(
        error(keyless("a").listen("0.0.0.0:0").advertise("127.0.0.1:1")).await,
        StartError::NoKey(_)
    ));
    assert!(matches!(error(builder("a").listen("0.0.0.0:0")).await, StartError::Advertise(_)));
    assert!(matches!(error(builder("")).await, StartError::Name(_)));
    assert!(matches!(error(builder("a").join("ftp://a")).await, StartError::Address(_)));
    assert!(matches!(text("two words").start().await, Err(StartError::Config(_))));
}

#[tokio::test]
async fn clusters_that_both_have_data_merge_only_on_request() {
    let a = start_with_data(builder("a")).await;
    let lone = start_with_data(builder("b")).await;
    let saved = lone.save().await.unwrap();
    lone.shutdown_now().await;

    let b = builder("b").restore(saved.clone()).join(a.url()).start().await.unwrap();
    let reason = rejection(within_limit(b.synced()).await.unwrap_err());
    assert!(
        reason.contains("different clusters that both have data") && reason.ends_with("`merge_with`"),
        "{reason}"
    );
    assert_eq!((a.peek(Counter::sum).await, b.peek(Counter::sum).await), (Ok(1), Ok(1)));
    b.shutdown_now().await;

    let b = builder("b").restore(saved).merge_with(a.url()).start().await.unwrap();
    wait_for_sum(&a, 2).await;
    wait_for_sum(&b, 2).await;
}

#[tokio::test]
async fn empty_replica_does_not_connect_two_clusters() {
    let a = start_with_data(builder("a")).await;
    let b = start_with_data(builder("b")).await;
    let bridge = builder("bridge").join(a.url()).join(b.url()).start().await.unwrap();
    wait_for_sum(&bridge, 1).await;
    within_limit(async {
        let refusals = async |replica: &Replica<Counter>| {
            replica.stats().await.unwrap().closed(rumormill_core::CloseCode::Cluster)
        };
        while refusals(&a).await + refusals(&b).await + refusals(&bridge).await == 0 {
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
    })
    .await;
    for replica in [a, b, bridge] {
        assert_eq!(replica.peek(Counter::sum).await, Ok(1), "{}", replica.id());
    }
}

#[tokio::test]
async fn first_replica_that_restarts_empty_and_writes_rejoins_its_cluster() {
    let a = start_with_data(builder("a")).await;
    let b = builder("b").join(a.url()).start().await.unwrap();
    wait_for_sum(&b, 1).await;
    a.shutdown_now().await;
    let a = start_with_data(builder("a").listen(a.local_addr().to_string())).await;
    wait_for_sum(&a, 2).await;
    wait_for_sum(&b, 2).await;
}
