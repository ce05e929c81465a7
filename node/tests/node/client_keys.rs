//! The client's methods for keys.

use crate::support::node;
use rumormill_node::client::Client;
use serde_json::json;

#[tokio::test]
async fn client_sets_reads_lists_and_deletes_keys() {
    let node = node("a").start().await.expect("start");
    node.synced().await.expect("the node is running");
    let client = Client::new(&node.url()).expect("a URL");
    let key = "a b&c/50%?#ü";
    assert_eq!(client.get_key(key).await.expect("get"), None);

    let entry = client.set_key(key, json!({ "workers": 8 })).await.expect("set");
    client.set_key("a b", 1).await.expect("set");
    assert_eq!(node.get(key).await.expect("get"), Some(json!({ "workers": 8 })));
    assert_eq!(client.get_key(key).await.expect("get").as_ref(), Some(&entry));
    assert_eq!(client.list_keys("a b&").await.expect("list"), [entry]);

    assert!(client.delete_key(key).await.expect("delete"));
    assert!(!client.delete_key(key).await.expect("delete"));
    assert!(client.get_key("").await.is_err(), "an invalid key is not an absent one");
}

#[tokio::test]
async fn instance_with_a_slash_is_removed_through_a_proxy_that_rejects_encoded_slashes() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};
    use tokio::net::{TcpListener, TcpStream};

    let node = node("a").start().await.expect("the node starts");
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let client = Client::new(&listener.local_addr().expect("bound").to_string()).expect("a URL");
    let upstream = node.local_addr();
    tokio::spawn(async move {
        while let Ok((mut socket, _)) = listener.accept().await {
            let mut start = [0; 4_096];
            let count = socket.read(&mut start).await.expect("a request");
            if String::from_utf8_lossy(&start[..count]).contains("%2F") {
                socket
                    .write_all(b"HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n")
                    .await
                    .expect("write");
                continue;
            }
            let mut upstream = TcpStream::connect(upstream).await.expect("the node is running");
            upstream.write_all(&start[..count]).await.expect("write");
            let _ = copy_bidirectional(&mut socket, &mut upstream).await;
        }
    });
    let instance = serde_json::from_value(json!({ "name": "web", "id": "web/1" })).expect("an instance");
    assert_eq!(client.register(&instance).await.expect("register").instances.len(), 1);
    assert_eq!(client.deregister("web/1").await.expect("deregister").instances.len(), 0);
}
