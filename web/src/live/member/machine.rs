//! This tab's member: the same engine as in native nodes, controlled by commands from the page. It is a
//! sans-I/O state machine that uses no browser APIs, so it can be tested natively.

use super::protocol::{
    Change, CurrentValue, End, Instruction, Join, MemberStatus, NodeToken, Report, Traffic, WriteResult,
};
use crate::reserved::visible_key_count;
use rumormill_api::room::{Arrival, RUMOR_KEY};
use rumormill_api::sample::WriteId;
use rumormill_core::store::{Key, RESERVED_PREFIX, Reading};
use rumormill_core::wire::CloseReason;
use rumormill_core::{
    Address, CloseCode, Codec, Duration, Engine, EngineConfig, Event, Generation, Input, Instant, Kind,
    LinkId, Output, State, Status, Store, Value,
};
use std::collections::VecDeque;
use std::mem;

/// Minimum interval between status reports that no command triggered, in microseconds.
const REPORT_EVERY_US: u64 = 250_000;

/// Maximum size of a value that is reported to the page, in bytes of JSON. The page shows only one line, so a
/// longer value is replaced by an ellipsis.
const VALUE_BYTES_MAX: usize = 4_096;

/// Number of facts that the member keeps. They must cover one batch of its first sync, which may contain the rumor.
const FACTS_MAX: usize = 8_192;

/// An input to the member, from the page, a socket or the timer.
#[derive(Debug)]
pub enum MachineInput {
    /// The page sent an encoded [`Instruction`].
    Message(Vec<u8>),
    Opened(LinkId),
    Frame(LinkId, Vec<u8>),
    /// A socket received a text frame, which the binary protocol does not allow.
    TextFrame(LinkId),
    /// A frame has been sent, and the link can accept another.
    Sent(LinkId),
    /// A socket closed, or failed to open.
    Closed {
        link: LinkId,
        /// The WebSocket close code.
        code: u16,
        reason: String,
    },
    /// The time returned by `Machine::deadline` has passed.
    Timeout,
}

#[derive(Debug, PartialEq)]
pub enum Action {
    /// Open a socket to a URL, presenting the given credentials.
    Dial(LinkId, String, Vec<String>),
    /// Send a binary frame.
    Send(LinkId, Vec<u8>),
    /// Close a socket with the given close code and reason.
    Close(LinkId, CloseReason),
    /// Post an encoded [`Report`] to the page.
    Report(Vec<u8>),
}

/// The member's engine, and the queue of actions for its driver.
#[derive(Debug, Default)]
pub struct Machine {
    engine: Option<Engine<Store>>,
    badge: String,
    tokens: Vec<NodeToken>,
    actions: VecDeque<Action>,
    error: Option<String>,
    arrival: Option<Arrival>,
    end: Option<End>,
    /// Whether the engine has produced any output since the last status report.
    has_unreported_output: bool,
    reported_at: Instant,
}

impl Machine {
    /// Processes an input. Every input is accepted in every state.
    pub fn handle(&mut self, input: MachineInput, now: Instant) {
        let is_instruction = matches!(input, MachineInput::Message(_));
        match input {
            MachineInput::Message(bytes) => match postcard::from_bytes::<Instruction>(&bytes) {
                Ok(instruction) => self.execute(instruction, now),
                Err(error) => {
                    self.send_report(&Report::Failed(format!("failed to decode the instruction: {error}")))
                }
            },
            MachineInput::Opened(link) => self.input(Input::LinkUp { link, codec: Codec::Postcard }, now),
            MachineInput::Frame(link, frame) => {
                self.input(Input::Received { link, frame: frame.into() }, now)
            }
            MachineInput::TextFrame(link) => {
                let refusal =
                    CloseReason::new(CloseCode::Malformed, "a text frame, but rumormill.v1 is binary");
                self.input(Input::Invalid { link, refusal }, now);
            }
            MachineInput::Sent(link) => self.input(Input::Sent { link }, now),
            MachineInput::Closed { link, code, reason } => self.input(close_input(link, code, reason), now),
            MachineInput::Timeout => self.input(Input::Timeout, now),
        }
        self.drain();
        let is_due = self.has_unreported_output && now.since(self.reported_at).as_micros() >= REPORT_EVERY_US;
        if is_instruction || is_due || self.end.is_some() && self.has_unreported_output {
            self.report(now);
        }
    }

    /// Returns the oldest pending action, if any.
    pub fn poll(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }

    /// Returns the time at which the driver must pass in [`MachineInput::Timeout`], or `None` if no timer
    /// is needed.
    pub fn deadline(&self) -> Option<Instant> {
        let report = self.has_unreported_output.then(|| self.reported_at + micros(REPORT_EVERY_US));
        let engine = self.engine.as_ref().and_then(Engine::deadline);
        engine.into_iter().chain(report).min()
    }

    fn execute(&mut self, instruction: Instruction, now: Instant) {
        match instruction {
            Instruction::Join(mut join) if self.engine.is_none() => {
                self.badge = join.badge.clone();
                self.tokens = mem::take(&mut join.tokens);
                match create_engine(*join, now) {
                    Ok(engine) => self.engine = Some(engine),
                    Err(why) => self.send_report(&Report::Failed(why)),
                }
            }
            Instruction::Join(_) => {}
            Instruction::Write { id, key, change } => {
                let outcome = self.write(&key, change, now);
                self.drain();
                self.send_report(&Report::Wrote { id, outcome });
            }
            Instruction::Leave => {
                if let Some(engine) = &mut self.engine {
                    // An error means that the member is already leaving, so there is nothing more to do.
                    let _ = engine.leave(now);
                }
            }
        }
    }

    fn write(&mut self, key: &str, change: Change, now: Instant) -> Result<WriteResult, String> {
        let engine = self.engine.as_mut().filter(|engine| {
            !engine.is_stopped() && engine.members().status(engine.id()).is_none_or(Status::is_active)
        });
        let engine = engine.ok_or("this tab is not a member of the cluster")?;
        let key = Key::new(key).map_err(|error| error.to_string())?;
        // Nodes discard such a write of a browser client.
        if key.as_str().starts_with(RESERVED_PREFIX) {
            return Err(format!("keys that start with '{RESERVED_PREFIX}' are reserved; choose another key"));
        }
        let value = |text: String| {
            // The page has already validated the JSON. `Value::raw` applies the same size limit as a node.
            let value = serde_json::value::RawValue::from_string(text).map_err(|error| error.to_string())?;
            Value::raw(&value).map_err(|error| error.to_string())
        };
        let (kind, changed) = match change {
            Change::Set(text, ttl_ms) => {
                let ttl = ttl_ms.map(Duration::from_millis);
                (Kind::Register, engine.set(&key, value(text)?, ttl, now).map(|()| true))
            }
            Change::Put(text) => {
                (Kind::MultiValue, engine.set_multi_value(&key, value(text)?, None, now).map(|()| true))
            }
            Change::Increment(by) => (Kind::Counter, engine.increment(&key, by, None, now).map(|_| true)),
            Change::Add(text) => (Kind::Set, engine.add(&key, &value(text)?, None, now)),
            Change::Remove(text) => (Kind::Set, engine.remove(&key, &value(text)?, now)),
            Change::Delete => return Ok(WriteResult { changed: engine.delete(&key, now), current: None }),
        };
        let changed = changed.map_err(|error| error.to_string())?;
        let reading = engine.state().get(&key).find(|reading| reading.kind() == kind);
        Ok(WriteResult {
            changed,
            current: reading.map(|reading| CurrentValue { kind, json: text(&reading) }),
        })
    }

    fn input(&mut self, input: Input, now: Instant) {
        if let Some(engine) = &mut self.engine {
            engine.handle(input, now);
        }
    }

    fn drain(&mut self) {
        let Some(engine) = &mut self.engine else { return };
        while let Some(output) = engine.poll() {
            self.has_unreported_output = true;
            match output {
                // Strip the URL fragment: only native nodes use it, and browsers reject it in a
                // WebSocket URL.
                Output::Dial { link, address } => {
                    let url = address.as_str().split('#').next().unwrap_or_default().to_owned();
                    let token =
                        self.tokens.iter().find(|entry| entry.url == url).map(|entry| entry.token.clone());
                    let credentials = [self.badge.clone()].into_iter().chain(token).collect();
                    self.actions.push_back(Action::Dial(link, url, credentials));
                }
                Output::Send { link, frame } => self.actions.push_back(Action::Send(link, frame.to_vec())),
                Output::Close { link, refusal } => self.actions.push_back(Action::Close(link, refusal)),
                Output::Event(Event::LinkUp { .. }) => self.error = None,
                Output::Event(Event::LinkDown { code, reason, .. }) => {
                    self.error = Some(reason.into_owned());
                    if code == Some(CloseCode::NameTaken) {
                        self.end = Some(End::NameTaken);
                    }
                }
                Output::Event(Event::NameTaken { kept: false, .. }) => self.end = Some(End::NameTaken),
                Output::Event(Event::Stopped) => {
                    self.end.get_or_insert(End::Left);
                }
                Output::Event(Event::Changed { key, .. }) if key.as_str() == RUMOR_KEY => {
                    self.arrival = read_arrival(engine.state(), &key)
                }
                _ => {}
            }
        }
    }

    fn report(&mut self, now: Instant) {
        self.has_unreported_output = false;
        self.reported_at = now;
        let Some(engine) = &self.engine else { return };
        let stats = engine.stats();
        let own = engine.members().member(engine.id());
        let sent = stats.sent_total();
        let received = stats.received_total();
        let linked: Vec<_> = engine.linked_peers().into_iter().collect();

        let status = MemberStatus {
            name: engine.id().clone(),
            status: own.map_or(Status::Left, |own| own.status),
            incarnation: own.map_or(engine.config().generation.first_incarnation(), |own| own.incarnation),
            host: own.and_then(|own| own.relay.clone()).filter(|host| linked.contains(host)),
            error: if linked.is_empty() { self.error.clone() } else { None },
            linked,
            active: engine.members().active_count(),
            known: engine.members().len() as u32,
            keys: visible_key_count(engine.state()) as u32,
            store: engine.state().version().hash.0,
            sent: Traffic { messages: sent.messages, bytes: sent.bytes },
            received: Traffic { messages: received.messages, bytes: received.bytes },
            refutations: stats.refutations,
            arrival: self.arrival.clone(),
            end: self.end.clone(),
        };
        self.send_report(&Report::Status(Box::new(status)));
    }

    fn send_report(&mut self, report: &Report) {
        let bytes = postcard::to_vec(report).expect("serialising a report should not fail");
        self.actions.push_back(Action::Report(bytes));
    }
}

/// Creates the engine of a browser client. It cannot be dialled, so it joins through the first node that it
/// reaches. It persists no data, so every start is a new writer.
fn create_engine(join: Join, now: Instant) -> Result<Engine<Store>, String> {
    let generation = now.as_micros() / 1_000;
    let name = join.name().ok_or("joining requires an unscoped token with the role write")?;
    let mut config = EngineConfig::new(&join.cluster, name.clone());
    config.generation = Generation(generation);
    config.tuning = join.tuning;
    for url in &join.seed_urls {
        config.join.push(Address::new(url).map_err(|error| format!("the address {url} {error}"))?);
    }
    if config.join.is_empty() {
        return Err("no node address is known".to_owned());
    }
    let seed = generation ^ u64::from(hash_name(name.as_str()));
    let store = Store::new(name, Generation(generation));
    let mut engine = Engine::new(config, store, seed, now).map_err(|error| error.to_string())?;
    engine.record_facts(FACTS_MAX, now);
    Ok(engine)
}

/// Returns the write that has changed the rumor last, unless the key has no value.
fn read_arrival(store: &Store, key: &Key) -> Option<Arrival> {
    let value = store.register(key)?;
    let changes = store.facts_after(0).filter_map(|record| WriteId::of_change(&record.fact, key.as_str()));
    let (write, from) = changes.last()?;
    Some(Arrival { write, from: from.cloned(), rumor: serde_json::from_str(value.to_raw().get()).ok() })
}

/// Hashes the member's name, so that tabs that start in the same millisecond get different random seeds.
fn hash_name(text: &str) -> u32 {
    text.bytes().fold(0, |sum: u32, byte| sum.rotate_left(5) ^ u32::from(byte))
}

fn close_input(link: LinkId, code: u16, reason: String) -> Input {
    match (CloseCode::from_number(code), code) {
        (Some(code), _) => Input::LinkClosed { link, refusal: CloseReason::new(code, reason) },
        // These codes are never sent; they mean that no close code was received (RFC 6455, §7.4.1).
        (None, 1005 | 1006) => Input::LinkDown { link, reason: "the connection broke or was refused".into() },
        (None, code) => Input::LinkDown { link, reason: format!("closed: {reason} ({code})").into() },
    }
}

fn text(reading: &Reading<'_>) -> String {
    let json = |value: &Value| match value {
        Value::Json(text) if text.len() <= VALUE_BYTES_MAX => text.to_string(),
        _ => "\"…\"".to_owned(),
    };
    let list = |values: Vec<String>| ["[", &values.join(","), "]"].concat();
    match reading {
        Reading::Register { value, .. } => json(value),
        Reading::Counter { sum } => sum.to_string(),
        Reading::MultiValue { values } => list(values.iter().map(|(value, _)| json(value)).collect()),
        Reading::Set { elements } => list(elements.iter().take(100).map(json).collect()),
    }
}

fn micros(span: u64) -> Duration {
    Duration::from_micros(span)
}

#[cfg(test)]
#[path = "machine_tests.rs"]
mod tests;
