//! Measures the CPU use of a node that runs 500 registered HTTP checks per second, first alone and then next to
//! 500 checks that hang. It uses only loopback, takes about a minute, and needs Linux.
//!
//! `cargo run -p rumormill-node --example many_checks target/release/rumormill`

use std::collections::HashMap;
use std::error::Error;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::{Duration, Instant};
use std::{env, fs, thread};

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

const CHECKS: usize = 500;

/// Number of concurrent registrations, which share a write to the disk.
const CLIENTS: usize = 25;

/// Duration of each measurement.
const SPAN: Duration = Duration::from_secs(20);

/// The unit of the CPU times in `/proc`.
const TICKS_PER_SECOND: f64 = 100.0;

/// A request that the checked server has received.
struct Visit {
    request_line: String,
    at: Instant,
}

/// A node process, which is killed on drop.
struct Node {
    child: Child,
    consul: SocketAddr,
    home: PathBuf,
}

fn main() -> Result<()> {
    let node = Node::start(&env::args().nth(1).ok_or("usage: many_checks BINARY")?)?;
    let server = TcpListener::bind("127.0.0.1:0")?;
    let address = server.local_addr()?;
    let (sender, visits) = mpsc::channel();
    thread::spawn(move || {
        for stream in server.incoming().flatten() {
            // The node counts a failed response, and `measure` reports it.
            let _ = respond(stream, &sender);
        }
    });
    node.register("web", address)?;
    measure(&format!("{CHECKS} checks"), &node, &visits)?;

    // Connections to this port are never accepted, so each run lasts until its timeout.
    let silent = TcpListener::bind("127.0.0.1:0")?;
    node.register("hanging", silent.local_addr()?)?;
    measure(&format!("with {CHECKS} more that hang"), &node, &visits)
}

fn respond(mut stream: TcpStream, visits: &Sender<Visit>) -> Result<()> {
    let mut lines = BufReader::new(&stream).lines().map_while(io::Result::ok);
    let request_line = lines.next().ok_or("no request")?;
    lines.find(String::is_empty);
    stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")?;
    Ok(visits.send(Visit { request_line, at: Instant::now() })?)
}

fn measure(label: &str, node: &Node, visits: &Receiver<Visit>) -> Result<()> {
    // Let every check complete its first run.
    thread::sleep(Duration::from_secs(3));
    let start = Instant::now();
    let cpu_before = node.cpu_seconds()?;
    thread::sleep(SPAN);
    let seconds = start.elapsed().as_secs_f64();
    let percent = 100.0 * (node.cpu_seconds()? - cpu_before) / seconds;

    let mut count = 0;
    let mut latest = HashMap::new();
    let mut longest_gap = Duration::ZERO;
    for visit in visits.try_iter().filter(|visit| visit.at >= start) {
        count += 1;
        if let Some(previous) = latest.insert(visit.request_line, visit.at) {
            longest_gap = longest_gap.max(visit.at - previous);
        }
    }
    let passing = node.request("GET", "health/checks/web", "")?.matches("\"passing\"").count();
    let rate = f64::from(count) / seconds;
    println!(
        "{label}: {percent:.1} % of a core, {rate:.0} requests/s, at most {longest_gap:.2?} between two runs"
    );
    if passing == CHECKS { Ok(()) } else { Err(format!("only {passing} checks pass").into()) }
}

impl Node {
    fn start(binary: &str) -> Result<Self> {
        let consul = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
        let home = env::temp_dir().join(format!("rumormill-many-checks-{}", std::process::id()));
        let child = Command::new(binary)
            .args(["run", "--listen", "127.0.0.1:0", "--check-networks", "client", "--log", "error"])
            .args(["--consul", &consul.to_string(), "--data-dir"])
            .arg(home.join("data"))
            .env("XDG_CONFIG_HOME", &home)
            .arg("--until-stdin-ends")
            .stdin(Stdio::piped())
            .spawn()?;
        let node = Self { child, consul, home };
        for _ in 0..300 {
            if node.request("GET", "catalog/nodes", "").is_ok() {
                return Ok(node);
            }
            thread::sleep(Duration::from_millis(100));
        }
        Err("the node did not start".into())
    }

    fn register(&self, name: &str, address: SocketAddr) -> Result<()> {
        thread::scope(|scope| {
            let start = |client| scope.spawn(move || self.register_share(client, name, address));
            let clients: Vec<_> = (0..CLIENTS).map(start).collect();
            clients.into_iter().try_for_each(|client| client.join().expect("a client does not panic"))
        })
    }

    fn register_share(&self, client: usize, name: &str, address: SocketAddr) -> Result<()> {
        for number in (client..CHECKS).step_by(CLIENTS) {
            let check = format!(r#"{{"HTTP": "http://{address}/{number}", "Interval": "1s"}}"#);
            let body = format!(r#"{{"Name": "{name}", "ID": "{name}-{number}", "Check": {check}}}"#);
            self.request("PUT", "agent/service/register", &body)?;
        }
        Ok(())
    }

    /// Sends a request to the Consul API. HTTP/1.0 keeps the response from being chunked.
    fn request(&self, method: &str, path: &str, body: &str) -> Result<String> {
        let mut stream = TcpStream::connect(self.consul)?;
        stream.set_read_timeout(Some(SPAN))?;
        let head =
            format!("{method} /v1/{path} HTTP/1.0\r\nHost: localhost\r\nContent-Length: {}", body.len());
        stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes())?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        if response.split(' ').nth(1) == Some("200") { Ok(response) } else { Err(response.into()) }
    }

    /// Returns the user and system time of all threads.
    fn cpu_seconds(&self) -> Result<f64> {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.child.id()))?;
        let (_, fields) = stat.rsplit_once(')').ok_or("no process name")?;
        let mut ticks = 0.0;
        for field in fields.split_whitespace().skip(11).take(2) {
            ticks += field.parse::<f64>()?;
        }
        Ok(ticks / TICKS_PER_SECOND)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
        let _ = fs::remove_dir_all(&self.home);
    }
}
