//! A minimal driver that runs a gossip node over plain TCP.
//!
//! The engine makes all protocol decisions. The driver provides the clock and the sockets, with one reader
//! thread and one writer thread per connection. Each frame is prefixed with its length as a big-endian `u32`.
//!
//! ```text
//! cargo run -p rumormill-core --example tcp -- 127.0.0.1:7801
//! cargo run -p rumormill-core --example tcp -- 127.0.0.1:7802 127.0.0.1:7801
//! ```
//!
//! Type a line such as `color blue` to set a key. Both nodes print each change.

use bytes::Bytes;
use rumormill_core::store::{Key, Store, Value};
use rumormill_core::wire::FRAME_BYTES_MAX;
use rumormill_core::{
    Address, Codec, Engine, EngineConfig, Event, Generation, Input, Instant, LinkId, NodeId, Output,
};
use std::collections::BTreeMap;
use std::error::Error;
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use std::{env, thread};

/// A message that wakes the driver loop.
enum Wakeup {
    /// An input to pass to the engine.
    ForEngine(Input),
    /// A connection was dialled or accepted.
    Connected(LinkId, TcpStream),
    /// The user wants to set a key.
    Set(Key, Value),
}

struct Driver {
    engine: Engine<Store>,
    /// The Unix time at startup.
    unix_start: Duration,
    /// The monotonic time at startup.
    started_at: std::time::Instant,
    wakeups: Receiver<Wakeup>,
    /// The sending end of the driver loop's wakeup channel. Each I/O thread gets a clone.
    sender: Sender<Wakeup>,
    /// For each link, the queue of frames that its writer thread sends to the socket.
    links: BTreeMap<LinkId, Sender<Bytes>>,
}

impl Driver {
    fn start(listen: &str, join: Option<&str>) -> Result<Self, Box<dyn Error>> {
        let listener = TcpListener::bind(listen)?;
        // `Address` accepts only WebSocket URLs, so add a `ws://` prefix. The engine returns addresses to the
        // driver unchanged, and `dial` removes the prefix again.
        let address = |host_port: &str| Address::new(&format!("ws://{host_port}"));
        let unix_start = SystemTime::now().duration_since(UNIX_EPOCH)?;
        let started_at = std::time::Instant::now();
        let id = NodeId::new(&listen.replace(':', "-"))?;
        let generation = Generation(unix_start.as_millis() as u64);
        let mut config = EngineConfig::new("tcp", id.clone());
        config.address = Some(address(listen)?);
        config.generation = generation;
        config.join = join.map(address).transpose()?.into_iter().collect();
        let now = Instant::from_micros(unix_start.as_micros() as u64);
        let engine = Engine::new(config, Store::new(id, generation), unix_start.subsec_nanos().into(), now)?;
        let (sender, wakeups) = channel();
        let accepted = sender.clone();
        thread::spawn(move || {
            for (number, stream) in (1..).zip(listener.incoming().flatten()) {
                let _ = accepted.send(Wakeup::Connected(LinkId::Accepted(number), stream));
            }
        });
        Ok(Self { engine, unix_start, started_at, wakeups, sender, links: BTreeMap::new() })
    }

    /// Runs the node and passes each event to `on_event`. Stops when `on_event` returns `false`.
    fn run(mut self, mut on_event: impl FnMut(&Event, &Engine<Store>) -> bool) -> io::Result<()> {
        loop {
            while let Some(output) = self.engine.poll() {
                match output {
                    Output::Dial { link, address } => self.dial(link, address),
                    Output::Send { link, frame } => {
                        // Sending fails only if the link's writer thread has exited. Ignore that, because the
                        // reader thread is then about to report the link as down.
                        let _ = self.links.get(&link).map(|frames| frames.send(frame));
                    }
                    // Dropping the queue makes the link's writer thread send the remaining frames and then
                    // close the connection.
                    Output::Close { link, .. } => drop(self.links.remove(&link)),
                    Output::Event(event) if !on_event(&event, &self.engine) => return Ok(()),
                    Output::Notice(notice) => eprintln!("{notice:?}"),
                    _ => {}
                }
            }
            let left = self.engine.deadline().map_or(u64::MAX, |at| at.since(self.now()).as_micros());
            let wakeup = self.wakeups.recv_timeout(Duration::from_micros(left));
            let now = self.now();
            match wakeup {
                Err(_) => self.engine.handle(Input::Timeout, now),
                Ok(Wakeup::ForEngine(input)) => self.engine.handle(input, now),
                Ok(Wakeup::Connected(link, stream)) => {
                    self.connect(link, stream)?;
                    self.engine.handle(Input::LinkUp { link, codec: Codec::Postcard }, now);
                }
                Ok(Wakeup::Set(key, value)) => {
                    if let Err(error) = self.engine.set(&key, value, None, now) {
                        eprintln!("{error}");
                    }
                }
            }
        }
    }

    fn now(&self) -> Instant {
        Instant::from_micros((self.unix_start + self.started_at.elapsed()).as_micros() as u64)
    }

    fn dial(&self, link: LinkId, address: Address) {
        let sender = self.sender.clone();
        thread::spawn(move || {
            let host_port = address.as_str().trim_start_matches("ws://");
            let _ = sender.send(match TcpStream::connect(host_port) {
                Ok(stream) => Wakeup::Connected(link, stream),
                Err(error) => Wakeup::ForEngine(Input::LinkDown { link, reason: error.to_string().into() }),
            });
        });
    }

    fn connect(&mut self, link: LinkId, mut stream: TcpStream) -> io::Result<()> {
        let (frames, to_write) = channel::<Bytes>();
        self.links.insert(link, frames);
        let mut writer = stream.try_clone()?;
        let sender = self.sender.clone();
        thread::spawn(move || {
            for frame in to_write {
                let length = (frame.len() as u32).to_be_bytes();
                if writer.write_all(&[&length[..], &frame].concat()).is_err() {
                    break;
                }
                let _ = sender.send(Wakeup::ForEngine(Input::Sent { link }));
            }
            let _ = writer.shutdown(Shutdown::Both);
        });
        let sender = self.sender.clone();
        thread::spawn(move || {
            let reason = loop {
                match read_frame(&mut stream) {
                    Ok(frame) => drop(sender.send(Wakeup::ForEngine(Input::Received { link, frame }))),
                    Err(error) => break error.to_string().into(),
                }
            };
            let _ = sender.send(Wakeup::ForEngine(Input::LinkDown { link, reason }));
        });
        Ok(())
    }
}

fn read_frame(stream: &mut TcpStream) -> io::Result<Bytes> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let length = u32::from_be_bytes(length) as usize;
    if length > FRAME_BYTES_MAX {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut frame = vec![0; length];
    stream.read_exact(&mut frame)?;
    Ok(frame.into())
}

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let listen = arguments.first().ok_or("missing listen address; pass one such as 127.0.0.1:7801")?;
    let driver = Driver::start(listen, arguments.get(1).map(String::as_str))?;
    let sender = driver.sender.clone();
    thread::spawn(move || {
        for line in io::stdin().lines().map_while(Result::ok) {
            if let Some((key, value)) = line.split_once(' ')
                && let (Ok(key), Ok(value)) = (Key::new(key), Value::text(value))
            {
                let _ = sender.send(Wakeup::Set(key, value));
            }
        }
    });
    driver.run(|event, engine| {
        match event {
            Event::Changed { key, .. } => {
                println!("{key} = {:?}", engine.state().register(key).map(Value::to_json));
            }
            Event::Member { id, status, .. } => println!("{id} is {status}"),
            _ => {}
        }
        true
    })?;
    Ok(())
}

#[test]
fn write_replicates_to_other_node() -> Result<(), Box<dyn Error>> {
    let free = || TcpListener::bind("127.0.0.1:0")?.local_addr().map(|host_port| host_port.to_string());
    let first = free()?;
    let second = free()?;
    let one = Driver::start(&first, None)?;
    let other = Driver::start(&second, Some(&first))?;
    let key = Key::new("color")?;
    one.sender.send(Wakeup::Set(key.clone(), Value::text("blue")?))?;
    thread::spawn(move || one.run(|_, _| true));
    let (done, replicated) = channel();
    thread::spawn(move || done.send(other.run(|_, engine| engine.state().register(&key).is_none())));
    replicated.recv_timeout(Duration::from_secs(30))??;
    Ok(())
}
