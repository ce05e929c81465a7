use super::{Agent, check_error, column, index};
use crate::support::{all_equal, node};
use rumormill_core::store::VALUE_BYTES_MAX;
use rumormill_node::trust::{Key, Keys};
use rumormill_testkit::cluster::cluster_name;
use serde_json::json;
use std::time::Duration;

#[tokio::test]
async fn values_read_back_byte_for_byte_on_every_node() {
    let a = Agent::start(node("a")).await;
    let b = a.peer("b").await;
    let values: [&[u8]; 7] = [
        b"",
        b"\"quoted\"",
        b"{ \"a\": 1.50 }\n",
        "\0\u{feff}é".as_bytes(),
        &(0..=255).collect::<Vec<u8>>(),
        &[b'\n'; VALUE_BYTES_MAX],
        &[0xff; VALUE_BYTES_MAX],
    ];
    for (number, value) in values.iter().enumerate() {
        assert_eq!(a.put(&format!("kv/{number}"), value).await, "true");
    }
    all_equal(&[a.node.clone(), b.node.clone()]).await;
    for (number, value) in values.iter().enumerate() {
        let raw = b.get(&format!("kv/{number}?raw")).await;
        let listed = a.get(&format!("kv/{number}")).await;
        assert_eq!(raw.bytes, *value);
        assert_eq!(raw.headers["content-type"], "application/octet-stream");
        assert_eq!(raw.headers["x-content-type-options"], "nosniff");
        let encoded = (!value.is_empty()).then(|| data_encoding::BASE64.encode(value));
        let entry = json!({
            "Key": number.to_string(), "Value": encoded, "Flags": 0, "LockIndex": 0, "CreateIndex": 1,
            "ModifyIndex": index(&raw),
        });
        assert_eq!((listed.json(), index(&listed)), (json!([entry]), index(&raw)));
    }
    assert_eq!(b.node.get("1").await, Ok(Some("\"quoted\"".into())));
}

#[tokio::test]
async fn native_values_are_read_as_text_and_only_registers_are_overwritten() {
    let agent = Agent::start(node("a")).await;
    let node = &agent.node;
    node.set("text", "a \"b\"").await.expect("a write");
    node.set("json", json!({ "a": [1, null] })).await.expect("a write");
    node.increment("counter", -3).await.expect("a write");
    node.set_multi_value("multi", "x").await.expect("a write");
    for element in ["b", "a"] {
        node.set_add("set", element).await.expect("a write");
    }
    for key in ["counter", "multi", "set"] {
        check_error(&agent.send("PUT", &format!("kv/{key}"), &[], b"1").await, 409, key);
    }
    for (key, text) in [
        ("text", "a \"b\""),
        ("json", r#"{"a":[1,null]}"#),
        ("counter", "-3"),
        ("multi", r#"["x"]"#),
        ("set", r#"["a","b"]"#),
    ] {
        assert_eq!(agent.get(&format!("kv/{key}?raw")).await.body, text);
    }
}

#[tokio::test]
async fn path_is_decoded_once() {
    let agent = Agent::start(node("a")).await;
    for (path, key) in
        [("a%20b+c", "a b+c"), ("a%2Fb", "a/b"), ("a%252F", "a%2F"), ("d/", "d/"), ("/%2Fe", "e")]
    {
        agent.put(&format!("kv/{path}"), path).await;
        assert_eq!(agent.node.get(key).await, Ok(Some(path.into())));
        assert_eq!(agent.json(&format!("kv/{path}")).await[0]["Key"], key);
    }
}

#[tokio::test]
async fn prefixes_are_listed_and_deleted_as_plain_text() {
    let agent = Agent::start(node("a")).await;
    assert_eq!(agent.json("kv/?keys").await, json!([]));
    for key in ["b", "ab", "a/c/e", "a/c/d", "a/b", "a/"] {
        agent.put(&format!("kv/{key}"), key).await;
    }
    let all = json!(["a/", "a/b", "a/c/d", "a/c/e", "ab"]);
    assert_eq!(column(&agent.json("kv/a?recurse=false&raw").await, "/Key"), all);
    assert_eq!(agent.json("kv/a?keys").await, all);
    assert_eq!(agent.json("kv/a/?keys&separator=/").await, json!(["a/", "a/b", "a/c/"]));
    assert_eq!(agent.json("kv/?keys&separator=%2F").await, json!(["a/", "ab", "b"]));
    for path in ["kv/a", "kv/c?recurse", "kv/c?keys"] {
        let response = agent.get(path).await;
        assert_eq!((response.status, response.body.as_str()), (404, ""), "{path}");
    }
    for path in ["kv/missing", "kv/b", "kv/a/?recurse"] {
        assert_eq!(agent.write("DELETE", path, "").await, "true");
    }
    assert_eq!(agent.json("kv/?keys").await, json!(["ab"]));
}

#[tokio::test]
async fn large_prefix_is_returned_without_paging() {
    let agent = Agent::start(node("a")).await;
    let keys: Vec<String> = (0..1_100).map(|number| format!("k/{number:04}")).collect();
    for key in &keys {
        agent.node.set(key, 1).await.expect("a write");
    }
    assert_eq!(agent.json("kv/k?keys").await, json!(keys));
}

#[tokio::test]
async fn revocations_are_not_listed_and_cannot_be_changed() {
    let agent = Agent::start(node("a")).await;
    let token =
        Keys::from(Key::random()).token(cluster_name(), rumormill_api::Role::Read, Duration::from_secs(60));
    agent.node.revoke(&token.parse().expect("a token")).await.expect("a write");
    let key = agent.node.keys("").await.expect("the node is running").remove(0).key;
    assert_eq!(agent.json("kv/?keys").await, json!([]));
    assert_eq!(agent.write("DELETE", "kv/?recurse", "").await, "true");
    for (method, parameter) in [("PUT", ""), ("DELETE", ""), ("DELETE", "?recurse")] {
        check_error(&agent.send(method, &format!("kv/{key}{parameter}"), &[], b"").await, 403, "reserved");
    }
    assert_eq!(agent.get(&format!("kv/{key}?raw")).await.body, "true");
}

#[tokio::test]
async fn cas_compares_the_fingerprint_if_it_is_enabled() {
    let agent = Agent::launch(node("a"), |server| server.cas(true)).await;
    let cas = async |method, index: u64, value: &str| {
        agent.write(method, &format!("kv/k?cas={index}"), value).await
    };
    assert_eq!([cas("DELETE", 7, "").await, cas("PUT", 7, "x").await], ["true", "false"]);
    assert_eq!([cas("PUT", 0, "1").await, cas("PUT", 0, "x").await], ["true", "false"]);
    let first = index(&agent.get("kv/k").await);
    assert_eq!([cas("PUT", first + (5 << 32), "2").await, cas("PUT", first, "x").await], ["true", "false"]);
    assert_eq!([cas("DELETE", 0, "").await, cas("DELETE", first, "").await], ["false", "false"]);
    for path in ["kv/k?cas=x", "kv/k?cas", "kv/k?cas=1&recurse"] {
        check_error(&agent.send("DELETE", path, &[], b"").await, 400, "cas");
    }
    let read = agent.get("kv/k?raw").await;
    assert_eq!(read.body, "2");

    let racing = futures_util::future::join_all((0..20).map(|_| cas("PUT", index(&read), "3"))).await;
    assert_eq!(racing.iter().filter(|outcome| *outcome == "true").count(), 1);
    assert_eq!(cas("DELETE", index(&agent.get("kv/k").await), "").await, "true");
    assert_eq!(agent.get("kv/k").await.status, 404);
}
