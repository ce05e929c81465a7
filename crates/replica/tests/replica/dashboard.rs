//! The observer socket of a replica.

use crate::counter::{Counter, KEY, builder, cluster_name, start_with_data, wait_for_sum, within_limit};
use futures_util::{SinkExt, StreamExt};
use rumormill_api::OBSERVE_SUBPROTOCOL;
use rumormill_replica::Replica;
use rumormill_replica::trust::{Keys, Role};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

type Socket = WebSocketStream<TcpStream>;

/// Opens a socket, or returns the HTTP status of its rejection.
async fn open(replica: &Replica<Counter>, path: &str, protocols: &[&str]) -> Result<Socket, u16> {
    let mut request = format!("ws://{}{path}", replica.local_addr()).into_client_request().unwrap();
    request.headers_mut().insert("sec-websocket-protocol", protocols.join(", ").parse().unwrap());
    match client_async(request, TcpStream::connect(replica.local_addr()).await.unwrap()).await {
        Ok((socket, _)) => Ok(socket),
        Err(Error::Http(response)) => Err(response.status().as_u16()),
        Err(error) => panic!("{error}"),
    }
}

async fn observe(replica: &Replica<Counter>, credential: &str) -> Result<Socket, u16> {
    open(replica, "/observe", &[OBSERVE_SUBPROTOCOL, credential]).await
}

fn login_code(replica: &Replica<Counter>) -> String {
    replica.dashboard_url().split_once("/#code=").expect("the link has a code").1.to_owned()
}

/// Returns the next message of a type.
async fn receive(socket: &mut Socket, kind: &str) -> Value {
    loop {
        if let Message::Text(text) = within_limit(socket.next()).await.expect("the socket is open").unwrap()
            && let Some(body) = serde_json::from_str::<Value>(&text).unwrap().get(kind)
        {
            return body.clone();
        }
    }
}

async fn request(socket: &mut Socket, request: Value) -> Value {
    socket.send(Message::text(request.to_string())).await.unwrap();
    receive(socket, "answer").await["reply"].take()
}

#[tokio::test]
async fn only_a_link_signs_in_and_only_once() {
    let replica = start_with_data(builder("a")).await;
    assert_eq!(open(&replica, "/observe", &[OBSERVE_SUBPROTOCOL]).await.err(), Some(401));
    let store_token = Keys::from(KEY.clone()).token(&cluster_name(), Role::Admin, Duration::from_secs(60));
    assert_eq!(
        observe(&replica, &store_token).await.err(),
        Some(401),
        "a replica cannot learn of its revocation"
    );

    let code = login_code(&replica);
    let mut socket = observe(&replica, &code).await.unwrap();
    let token = receive(&mut socket, "token").await["token"].as_str().unwrap().to_owned();
    assert_eq!(receive(&mut socket, "snapshot").await["status"]["state_kind"], "counter");
    assert_eq!(observe(&replica, &code).await.err(), Some(401));
    assert!(observe(&replica, &token).await.is_ok());
    let (from_s, until_s) = rumormill_api::access::validity_s(&token).unwrap();
    assert_eq!(until_s - from_s, 12 * 3_600);
    assert_eq!(open(&replica, "/gossip", &["rumormill.v1", &token]).await.err(), Some(403));
}

#[tokio::test]
async fn observer_reads_other_members_and_cannot_write() {
    let a = builder("a").start().await.unwrap();
    let b = builder("b")
        .join(a.url())
        .describe(|counter| format!("sum {}", counter.sum()))
        .start()
        .await
        .unwrap();
    within_limit(b.synced()).await.unwrap();
    let mut socket = observe(&a, &login_code(&a)).await.unwrap();
    let sample =
        |member: &str| json!({ "id": 1, "sample": member, "after": { "trace_us": 0, "facts_us": 0 } });
    assert_eq!(request(&mut socket, sample("a")).await["shown"]["entry"]["value"]["json"], Value::Null);

    a.write(Counter::increment).await.unwrap();
    wait_for_sum(&b, 1).await;
    let of_a = request(&mut socket, sample("a")).await["shown"].take();
    let of_b = request(&mut socket, sample("b")).await["shown"].take();
    assert_eq!(of_b["entry"]["value"]["json"], "sum 1");
    assert_eq!(of_b["entry"]["version"], of_a["entry"]["version"]);
    assert_eq!(of_b["activity"]["changes"][0]["from"], "a");
    assert!(
        of_a["activity"]["messages"].as_array().unwrap().iter().any(|message| message["kind"] == "rumor"),
        "{of_a}"
    );

    let set = json!({ "id": 2, "command": { "set": { "key": "k", "value": 1 } } });
    assert_eq!(
        request(&mut socket, set).await["refused"],
        "this node has no store, and its dashboard is read-only"
    );
    b.shutdown_now().await;
    assert!(
        request(&mut socket, sample("b")).await["refused"]
            .as_str()
            .unwrap()
            .starts_with("failed to read b: ")
    );
    a.shutdown_now().await;
    assert_eq!(receive(&mut socket, "goodbye").await["node"], "a");
}
