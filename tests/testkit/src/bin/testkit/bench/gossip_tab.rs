//! Measures the write throughput of 24 node processes while the queries of the Gossip tab are replayed without a browser.
//!
//! The cases take short turns on one cluster, because the machine's speed drifts.

use super::cluster::{Cluster, System};
use super::load::{CONNECTIONS, Limit, Load, random_key_number};
use super::table::Table;
use anyhow::{Context, Result, ensure};
use futures_util::{SinkExt, StreamExt};
use rumormill_api::sample::{Cursor, FLOOD_INTERVAL_MS, Sample, SampleRequest, WriteId};
use rumormill_api::{ArrivalRequest, OBSERVE_SUBPROTOCOL};
use rumormill_core::NodeId;
use rumormill_testkit::Demo;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::{interval, sleep};
use tokio_tungstenite::tungstenite::{ClientRequestBuilder, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

const TURN_TIME: Duration = Duration::from_secs(6);

/// The time for which a node still traces its messages after a sample.
const TRACING_TIME: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Case {
    NoDashboard,
    /// An observer receives the connected node's updates, as every tab does.
    Observer,
    GossipTab,
}

pub(crate) async fn run(program: &Path, quick: bool) -> Result<Table> {
    let node_count = if quick { 3 } else { 24 };
    let rounds = if quick { 1 } else { 10 };
    // Only the key and the token of this cluster are used. The demo starts the nodes.
    let credentials = Cluster::new(System::Plain, program, false)?;
    let mut demo = Demo::spawn(credentials.command(), node_count, &["--processes"]);
    while !demo.is_listening() {
        sleep(Duration::from_millis(100)).await;
    }
    let address = demo.address(0);
    let (_, port) = address.rsplit_once(':').context("an address has a port")?;
    let port: u16 = port.parse()?;
    let write = async || {
        let request = |number| credentials.write(random_key_number(number));
        Load::run(port, CONNECTIONS, Limit::Time(TURN_TIME), request).await
    };
    // The first turns create the keys, open the links and fill the history.
    for _ in 0..rounds.min(3) {
        write().await?;
    }

    let cases = [Case::NoDashboard, Case::Observer, Case::GossipTab];
    let mut rates = [0.0; 3];
    for _ in 0..rounds {
        for (case, rate) in cases.into_iter().zip(&mut rates) {
            let mut tab = Tab::new(node_count)?;
            let load = tokio::select! {
                load = write() => load?,
                Err(error) = tab.watch(case, &address, &credentials) => return Err(error),
            };
            if case == Case::GossipTab {
                ensure!(tab.cursors.len() == tab.members.len(), "some members were never sampled");
                ensure!(tab.latest.is_some(), "no write was followed");
            }
            eprintln!("{case:?}: {:.0} writes per second", load.per_second());
            *rate += load.per_second() / f64::from(rounds);
            sleep(if case == Case::GossipTab && !quick { TRACING_TIME } else { Duration::from_secs(1) })
                .await;
        }
    }
    let [alone, observed, sampled] = rates;
    let change = |rate: f64, base: f64| format!("{rate:.0} ({:+.1} %)", (rate / base - 1.0) * 100.0);
    let mut table =
        Table::new(&["Metric", "No dashboard", "Any tab is open", "Plus the Gossip tab's queries"]);
    table.add_row(
        "Writes per second",
        [format!("{alone:.0}"), change(observed, alone), change(sampled, observed)],
    );
    Ok(table)
}

/// The state that the dashboard keeps between its requests.
struct Tab {
    members: Vec<NodeId>,
    /// The cursor of each member that has responded, by its index.
    cursors: BTreeMap<usize, Cursor>,
    /// The latest write that the connected node has reported, and its key.
    latest: Option<(String, WriteId)>,
}

impl Tab {
    fn new(node_count: u16) -> Result<Self> {
        let digits = node_count.to_string().len();
        let members = (1..=node_count).map(|number| NodeId::new(&format!("n{number:0digits$}")));
        Ok(Self { members: members.collect::<Result<_, _>>()?, cursors: BTreeMap::new(), latest: None })
    }

    /// Behaves like a dashboard until it is dropped or fails.
    async fn watch(&mut self, case: Case, address: &str, credentials: &Cluster) -> Result<()> {
        if case == Case::NoDashboard {
            return std::future::pending().await;
        }
        let request = ClientRequestBuilder::new(format!("ws://{address}/observe").parse()?)
            .with_sub_protocol(OBSERVE_SUBPROTOCOL)
            .with_sub_protocol(credentials.read_token()?);
        let (mut socket, _) = client_async(request, TcpStream::connect(address).await?).await?;
        let mut polls = interval(Duration::from_millis(FLOOD_INTERVAL_MS));
        loop {
            tokio::select! {
                _ = polls.tick(), if case == Case::GossipTab => self.query(&mut socket).await?,
                message = socket.next() => self.receive(message.context("the node has closed the socket")??)?,
            }
        }
    }

    /// Sends the requests of one interval. The dashboard follows a new write only in every second or third one.
    async fn query(&self, socket: &mut WebSocketStream<TcpStream>) -> Result<()> {
        for (index, member) in self.members.iter().enumerate() {
            let sample = SampleRequest {
                id: index as u64,
                member: member.clone(),
                key: self.latest.as_ref().map(|(key, _)| key.clone()),
                subject: None,
                after: Some(self.cursors.get(&index).copied().unwrap_or_default()),
            };
            socket.send(Message::text(serde_json::to_string(&sample)?)).await?;
            if let Some((_, write)) = &self.latest {
                let arrival =
                    ArrivalRequest::new(u64::MAX, member.clone(), write.writer.clone(), write.sequence);
                socket.send(Message::text(serde_json::to_string(&arrival)?)).await?;
            }
        }
        Ok(())
    }

    /// Parses only the responses and one fact of each list, so that this program does not take the nodes' CPU time.
    fn receive(&mut self, message: Message) -> Result<()> {
        let Message::Text(text) = message else { return Ok(()) };
        if text.starts_with(r#"{"answer""#) {
            let answer: Value = serde_json::from_str(&text)?;
            let index = answer["answer"]["id"].as_u64().context("a response has an ID")? as usize;
            if let Ok(Sample { activity: Some(activity), .. }) =
                serde_json::from_str(&answer["answer"]["reply"]["shown"].to_string())
            {
                self.cursors.insert(index, activity.cursor);
            }
        } else if text.starts_with(r#"{"trace":{"facts""#)
            && let Some((_, rest)) = text.rsplit_once(r#"{"changed":"#)
        {
            let change = serde_json::Deserializer::from_str(rest)
                .into_iter::<Value>()
                .next()
                .context("a fact is complete")??;
            let (writer, sequence) = serde_json::from_value(change["write"].clone())?;
            let key = change["key"].as_str().context("a change has a key")?;
            self.latest = Some((key.to_owned(), WriteId { writer, sequence }));
        }
        Ok(())
    }
}
