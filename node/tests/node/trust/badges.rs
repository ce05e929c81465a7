use super::roles::{observe, token};
use super::{keys, start};
use crate::support::{Client as Socket, until};
use rumormill_api::{MemberView, Role};
use rumormill_core::wire::{Hello, REQUIRED_FEATURES, VERSION, encode_hello};
use rumormill_core::{Codec, Generation, Incarnation, NodeId};
use rumormill_node::NodeHandle;
use rumormill_node::trust::Key;
use rumormill_testkit::cluster::cluster_name;
use tokio_tungstenite::tungstenite::Message;

/// The close code for an oversized frame.
const TOO_LARGE: u16 = 4413;

/// The close code for a name that does not match the client's badge.
const NAME_TAKEN: u16 = 4409;

/// Obtains a badge from a node.
async fn badge(node: &NodeHandle, key: &Key) -> String {
    let mut socket = observe(node, &token(key, Role::Write)).await.expect("the token allows reads");
    socket.json_where(|said| said["snapshot"]["badge"].as_str().map(str::to_owned)).await
}

pub(super) fn name(badge: &str) -> NodeId {
    NodeId::new(badge.split('.').next().expect("it begins with a name")).expect("a valid name")
}

/// Connects like a browser client with a write token and `badge`, and sends a handshake as `name`.
async fn connect_as(node: &NodeHandle, key: &Key, badge: &str, name: NodeId, generation: u64) -> Socket {
    let offered = format!("{}, {}, {badge}", Codec::Postcard.subprotocol(), token(key, Role::Write));
    let page = [("origin", "http://127.0.0.1")];
    let mut socket =
        Socket::try_connect(node, "/gossip", &offered, &page).await.expect("the token allows writes");
    send_handshake(&mut socket, name, generation).await;
    socket
}

pub(super) async fn send_handshake(socket: &mut Socket, name: NodeId, generation: u64) {
    let hello = Hello {
        version: VERSION,
        cluster: cluster_name().to_owned(),
        oldest: VERSION,
        features: REQUIRED_FEATURES,
        node: name,
        incarnation: Incarnation(generation),
        generation: Generation(generation),
        address: None,
        to: None,
    };
    // Without a valid badge, the node may already have closed the socket.
    let _ =
        futures_util::SinkExt::send(&mut socket.0, Message::Binary(encode_hello(&hello, Codec::Postcard)))
            .await;
}

async fn wait_for_link(node: &NodeHandle, name: &NodeId) -> MemberView {
    until(&format!("{name} to be linked"), async || {
        node.members().await.ok()?.into_iter().find(|member| member.id == *name && member.linked)
    })
    .await
}

#[tokio::test]
async fn browser_client_cannot_take_another_clients_name() {
    let key = Key::random();
    let node = start("asked", &key).await;
    let first = badge(&node, &key).await;
    let other = badge(&node, &key).await;
    let victim = name(&first);
    let own = name(&other);
    let _page = connect_as(&node, &key, &first, victim.clone(), 1).await;
    wait_for_link(&node, &victim).await;

    let mut impostor = connect_as(&node, &key, &other, victim.clone(), 2).await;
    let (code, why) = impostor.closed().await;
    assert!(code == NAME_TAKEN, "{code}: {why}");
    assert!(why.contains(own.as_str()), "{code}: {why}");
    let mixed = other.replace(own.as_str(), victim.as_str());
    for shown in [&mixed, victim.as_str()] {
        let (code, why) = connect_as(&node, &key, shown, victim.clone(), 2).await.closed().await;
        assert!(code == NAME_TAKEN, "{code}: {why}");
        assert!(why.contains("badge"), "{code}: {why}");
    }
    assert_eq!(wait_for_link(&node, &victim).await.generation, Generation(1));
    let _page = connect_as(&node, &key, &first, victim.clone(), 2).await;
    until("the client to reconnect with a new generation", async || {
        (wait_for_link(&node, &victim).await.generation == Generation(2)).then_some(())
    })
    .await;
}

#[tokio::test]
async fn badge_is_valid_while_any_signing_key_is_active() {
    let old = Key::random();
    let new = Key::random();
    let node = start("asked", &old).await;
    let stranger = start("stranger", &new).await;
    let foreign = badge(&stranger, &new).await;
    let (code, why) = connect_as(&node, &old, &foreign, name(&foreign), 1).await.closed().await;
    assert!(code == NAME_TAKEN, "{code}: {why}");
    assert!(why.contains("badge"), "{code}: {why}");

    let before = badge(&node, &old).await;
    node.rotate_keys(&keys(&[&new, &old])).await.expect("the node has a key");
    let during = badge(&node, &new).await;
    for badge in [&before, &during] {
        let _page = connect_as(&node, &new, badge, name(badge), 1).await;
        wait_for_link(&node, &name(badge)).await;
    }
    node.rotate_keys(&keys(&[&new])).await.expect("the node has a key");
    let _page = connect_as(&node, &new, &during, name(&during), 2).await;
    wait_for_link(&node, &name(&during)).await;
    let (code, _) = connect_as(&node, &new, &before, name(&before), 2).await.closed().await;
    assert_eq!(code, NAME_TAKEN);
}

/// An incomplete frame occupies memory, and a browser client may never finish it.
#[tokio::test]
async fn browser_client_has_smaller_frame_limit() {
    let key = Key::random();
    let node = start("asked", &key).await;
    let badge = badge(&node, &key).await;
    let mut page = connect_as(&node, &key, &badge, name(&badge), 1).await;
    wait_for_link(&node, &name(&badge)).await;
    let sending = futures_util::SinkExt::send(&mut page.0, Message::Binary(vec![0; 2 << 20].into()));
    // The node may close the socket before the send completes.
    let _ = sending.await;
    let (code, why) = page.closed().await;
    assert!(code == TOO_LARGE, "{code}: {why}");
    assert!(why.contains("1048576"), "{code}: {why}");
}
