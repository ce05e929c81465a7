//! A partition of real nodes. Each node advertises a proxy, which can drop the connections from the other side.

use super::page::{
    LIMIT, open_tab, texts, wait_for_connected_node, wait_for_count, wait_for_row, wait_for_text,
};
use crate::page_checks::{check, with_axe};
use rumormill_e2e::{Browser, Server, free_address, shell, until};
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

const NAMES: [&str; 5] = ["west-1", "west-2", "west-3", "east-1", "east-2"];
const OPEN: &str = "[data-testid=live-incident]:not([data-state=resolved])";
const RESOLVED: &str = "[data-testid=live-incident][data-state=resolved]";

#[derive(Clone)]
struct Proxy {
    target: String,
    /// The prefix of the names on the other side.
    other_side: &'static str,
    is_partitioned: Arc<AtomicBool>,
}

impl Proxy {
    /// Starts the proxy, and returns its URL.
    fn start(self) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
        let address = listener.local_addr().expect("a bound listener has an address");
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let proxy = self.clone();
                thread::spawn(move || proxy.forward(client));
            }
        });
        format!("http://{address}")
    }

    fn forward(&self, mut client: TcpStream) -> io::Result<()> {
        let mut server = TcpStream::connect(&self.target)?;
        let mut is_foreign = false;
        let mut first_frame = Vec::new();
        // No frame may pass in either direction until the dialling node is known.
        if copy_http_head(&mut client, &mut server)?.starts_with(b"GET /gossip") {
            copy_http_head(&mut server, &mut client)?;
            first_frame = read_until(&mut client, |bytes| frame_text(bytes).is_some())?;
            is_foreign = frame_text(&first_frame).is_some_and(|hello| hello.contains(self.other_side));
        }
        let copy = |from: &mut dyn Read, mut to: &TcpStream| {
            let mut buffer = [0; 4_096];
            while let Ok(length @ 1..) = from.read(&mut buffer) {
                let is_dropped = is_foreign && self.is_partitioned.load(Ordering::Relaxed);
                if is_dropped || to.write_all(&buffer[..length]).is_err() {
                    break;
                }
            }
            to.shutdown(Shutdown::Both)
        };
        thread::scope(|scope| {
            scope.spawn(|| copy(&mut &server, &client));
            copy(&mut first_frame.as_slice().chain(&client), &server)
        })
    }
}

fn copy_http_head(from: &mut TcpStream, to: &mut TcpStream) -> io::Result<Vec<u8>> {
    let head = read_until(from, |bytes| bytes.ends_with(b"\r\n\r\n"))?;
    to.write_all(&head)?;
    Ok(head)
}

fn read_until(stream: &mut TcpStream, is_complete: fn(&[u8]) -> bool) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    while !is_complete(&bytes) {
        let mut byte = [0];
        stream.read_exact(&mut byte)?;
        bytes.extend(byte);
    }
    Ok(bytes)
}

/// Unmasks up to 126 bytes of a client's WebSocket frame. Returns `None` until they have arrived.
fn frame_text(frame: &[u8]) -> Option<String> {
    let length = usize::from(frame.get(1)? & 0x7f);
    // A length of 126 announces two more length bytes (RFC 6455, section 5.2).
    let (mask, payload) = frame.get(if length == 126 { 4 } else { 2 }..)?.split_at_checked(4)?;
    let bytes = payload.get(..length)?.iter().zip(mask.iter().cycle());
    Some(bytes.map(|(byte, mask)| char::from(byte ^ mask)).collect())
}

fn run(node: &Server, command: &str) -> String {
    shell(&format!("rumormill {command} --insecure --url {}", node.url()))
}

async fn wait_for_status(nodes: &[Server], wanted: &str) {
    for node in nodes {
        until(wanted, 3 * LIMIT, async || run(node, "status").contains(wanted).then_some(())).await;
    }
}

#[tokio::test]
async fn partition_is_one_incident_on_each_side() {
    let is_partitioned = Arc::new(AtomicBool::new(false));
    let mut nodes = Vec::new();
    let mut proxies = Vec::new();
    for name in NAMES {
        let target = free_address();
        let other_side = if name.starts_with("west") { "east-" } else { "west-" };
        let proxy =
            Proxy { target: target.clone(), other_side, is_partitioned: Arc::clone(&is_partitioned) }.start();
        proxies.push(proxy.clone());
        let mut arguments = vec![
            "--insecure",
            "--name",
            name,
            "--advertise",
            &proxy,
            "--interval-ms",
            "250",
            "--probe-ms",
            "500",
        ];
        let origin = nodes.first().map(Server::url);
        if let Some(origin) = &origin {
            arguments.extend(["--join", &proxies[0], "--origins", origin]);
        }
        nodes.push(Server::node(&target, &arguments).await);
    }
    let browser = Browser::start().await;
    wait_for_status(&nodes, "5 alive").await;
    // Sides without common data could be taken for separate clusters.
    run(&nodes[0], "set owner none");
    wait_for_status(&nodes, "1 entries").await;

    is_partitioned.store(true, Ordering::Relaxed);
    wait_for_status(&nodes[..3], "3 alive, 2 down").await;
    wait_for_status(&nodes[3..], "2 alive, 3 down").await;
    run(&nodes[0], "set owner west");
    run(&nodes[3], "set owner east");
    // The second URL differs only in its fragment, and names a node that the first node cannot reach.
    for (address, name, title) in [
        (nodes[0].address(), "west-1", "2 nodes unreachable"),
        (&proxies[3], "east-1", "3 nodes unreachable"),
    ] {
        browser.open(&format!("{}#/live?node={address}", nodes[0].url())).await;
        wait_for_connected_node(&browser, name).await;
        wait_for_text(&browser, "status-chip", &[title]).await;
        wait_for_row(&browser, OPEN, &[title, "Since "]).await;
        wait_for_count(&browser, OPEN, 1).await;
    }
    wait_for_text(&browser, "live-node", &["west-1 (unreachable)"]).await;

    is_partitioned.store(false, Ordering::Relaxed);
    wait_for_status(&nodes, "5 alive").await;
    for node in [3, 0] {
        browser.open(&nodes[node].url()).await;
        open_tab(&browser, "events").await;
        wait_for_row(
            &browser,
            RESOLVED,
            &["Partition: 3 nodes and 2 nodes", "west-1, west-2, west-3 / east-1, east-2"],
        )
        .await;
        wait_for_count(&browser, OPEN, 0).await;
        // A slow machine can cause suspicions at other times.
        let mut titles = texts(&browser, &format!("{RESOLVED} h3")).await;
        titles.retain(|title| !title.ends_with("suspected"));
        assert_eq!(titles, ["Partition: 3 nodes and 2 nodes"]);
        assert_eq!(texts(&browser, "[data-testid=live-content-area] .tone-bad").await, ["was critical"]);
    }
    wait_for_row(&browser, RESOLVED, &["1 write lost a conflict", "owner"]).await;
    with_axe(&browser).await;
    check(&browser, "live-partition").await;
}
