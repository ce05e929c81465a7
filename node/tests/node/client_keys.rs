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
