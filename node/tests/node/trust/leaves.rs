use super::tls::{connect, connector, head};
use crate::access::routes;
use crate::support::{node, request};
use data_encoding::BASE64URL_NOPAD;
use hyper::Method;
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::hmac;
use rumormill_api::leaves::NewLeaf;
use rumormill_node::client::Client;
use rumormill_node::consul::ConsulServer;
use rumormill_node::trust::{KEY_PREFIX, Key};
use rumormill_testkit::cluster::cluster_name;
use rustls::version::TLS13;
use serde_json::json;
use std::net::SocketAddr;
use tokio::io::AsyncWriteExt;

/// The routes that serve every client. A new route must refuse a leaf, or be added here.
const PUBLIC: [&str; 6] = ["/", "/index.html", "/healthz", "/readyz", "/tunnel", "/api/v1/openapi.json"];

const CONSUL_PATHS: [&str; 6] = [
    "/v1/kv/shop/a",
    "/v1/kv/?recurse",
    "/v1/catalog/nodes",
    "/v1/agent/self",
    "/v1/agent/service/register",
    "/v1/status/leader",
];

/// A client with the key of a leaf. It follows `docs/internals/protocol.md`, and shares no code with the node.
#[derive(Clone)]
struct Leaf {
    identity: String,
    key: String,
}

impl Leaf {
    async fn add(name: &str, operator: &Client) -> Self {
        let grant = json!({ "prefixes": [format!("{name}/")] });
        let added = operator.send(Method::POST, &format!("leaves/{name}"), Some(&grant)).await;
        let NewLeaf { id, key, .. } = added.expect("the node is a hub");
        Self { identity: format!("{name}:{id}"), key }
    }

    fn derive(&self, purpose: &str, cluster: &str) -> [u8; 32] {
        let key = BASE64URL_NOPAD.decode(&self.key.as_bytes()[KEY_PREFIX.len()..]).expect("Base64");
        let info = format!("rumormill 1 {purpose}\0{cluster}");
        let mut derived = [0; 32];
        let secret = Salt::new(HKDF_SHA256, &[]).extract(&key[..32]);
        secret
            .expand(&[info.as_bytes()], HKDF_SHA256)
            .and_then(|output| output.fill(&mut derived))
            .expect("32 bytes");
        derived
    }

    fn prove(&self, cluster: &str, binding: &[u8]) -> String {
        let mac = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &self.derive("dial", cluster)), binding);
        format!(
            "{}.{}",
            BASE64URL_NOPAD.encode(&self.derive("id", cluster)[..8]),
            BASE64URL_NOPAD.encode(mac.as_ref())
        )
    }

    /// Sends a request with the leaf's credential, once in each place where a client can put one. Returns the statuses.
    async fn statuses(&self, address: SocketAddr, method: &str, path: &str) -> Vec<u16> {
        let mut statuses = Vec::new();
        for place in 0..4 {
            let mut stream = connect(&connector(&TLS13), address).await.expect("the node uses TLS");
            let exported =
                stream.get_ref().1.export_keying_material([0; 32], b"EXPERIMENTAL rumormill key", None);
            let binding = exported.expect("the handshake is complete");
            let own = format!(
                "rumormill-leaf: {}\r\nrumormill-leaf-key: {}",
                self.identity,
                self.prove("", &binding)
            );
            let other = match place {
                0 => String::new(),
                1 => format!("rumormill-key: {}\r\n", self.prove("", &binding)),
                2 => format!("rumormill-key: {}\r\n", self.prove(cluster_name(), &binding)),
                _ => format!("authorization: Bearer {}\r\n", self.key),
            };
            let text = format!(
                "{method} {path} HTTP/1.1\r\nhost: 127.0.0.1\r\n{own}\r\n{other}rumormill-role: admin\r\nconnection: upgrade\r\n\
                 upgrade: websocket\r\nsec-websocket-version: 13\r\nsec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n\
                 sec-websocket-protocol: rumormill.leaf.v1, rumormill.v1, rumormill.observe.v1\r\n\r\n"
            );
            stream.write_all(text.as_bytes()).await.expect("the node reads");
            let response = head(&mut stream).await.expect("the node responds");
            statuses.push(response[9..12].parse().expect("a status"));
        }
        statuses
    }
}

#[tokio::test]
async fn credential_of_a_leaf_opens_only_its_own_route() {
    let key = Key::random();
    let consul = ConsulServer::bind("127.0.0.1:0").await.expect("a free port");
    let consul_address = consul.local_addr();
    let builder = node("hub").keys(key.clone()).fleet_keys(Key::random().into());
    let hub = builder.start_with_consul(consul).await.expect("the node starts");
    let operator = Client::new(&hub.url()).expect("a URL").with_keys(&key.into(), cluster_name());
    let leaf = Leaf::add("shop", &operator).await;
    assert_eq!(leaf.statuses(hub.local_addr(), "GET", "/leaf").await, [101; 4]);

    let mut requests: Vec<(String, String)> =
        routes(&hub).await.into_iter().map(|(method, path, _)| (method, path)).collect();
    // This error lists all routes, including those that the OpenAPI document omits.
    let listing = request(&hub, "POST", "/missing", &[], "").await.json();
    let (_, paths) =
        listing["detail"].as_str().and_then(|detail| detail.split_once("routes are ")).expect("a list");
    requests.extend(paths.split(", ").map(|path| ("GET".to_owned(), path.replace(['{', '}'], ""))));
    assert!(requests.iter().any(|(_, path)| path == "/gossip"), "{paths}");
    for (method, path) in
        requests.iter().filter(|(_, path)| path != "/leaf" && !PUBLIC.contains(&path.as_str()))
    {
        let statuses = leaf.statuses(hub.local_addr(), method, &path.replace("secret", "shop")).await;
        assert!(statuses.iter().all(|status| [401, 403].contains(status)), "{method} {path}: {statuses:?}");
    }
    for path in CONSUL_PATHS.into_iter().chain(["/leaf"]) {
        for method in ["GET", "PUT", "DELETE"] {
            assert_eq!(leaf.statuses(consul_address, method, path).await, [403; 4], "{method} {path}");
        }
    }

    let neighbour = Leaf::add("till", &operator).await;
    let impostor = Leaf { identity: neighbour.identity.clone(), ..leaf.clone() };
    assert_eq!(impostor.statuses(hub.local_addr(), "GET", "/leaf").await, [401; 4]);
    operator
        .send::<serde_json::Value>(Method::DELETE, "leaves/shop", None::<&()>)
        .await
        .expect("the leaf exists");
    Leaf::add("shop", &operator).await;
    assert_eq!(leaf.statuses(hub.local_addr(), "GET", "/leaf").await, [403; 4]);
    assert_eq!(neighbour.statuses(hub.local_addr(), "GET", "/leaf").await, [101; 4]);
}
