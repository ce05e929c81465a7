//! Executes the commands that an observer sends on its socket.

use crate::handle::{Failure, NodeHandle};
use rumormill_agent::keys::convert::{self, Entry};
use rumormill_agent::observe::{self, ClockOffsetEstimate, FactFilter, QueryError, QuerySource};
use rumormill_api::exact::{Command, Reply, Request, ServerMessage};
use rumormill_api::sample::SampleRequest;
use rumormill_api::{
    ArrivalRequest, FactList, IncidentList, InstanceList, MemberView, MinuteList, SeenView, StatusView, views,
};
use rumormill_core::store::Key;
use rumormill_core::{TraceRecord, Writer};
use serde_json::{Map, Value};
use std::future::ready;
use std::time::Duration;

/// Returns the response to a frame, or an error if the frame is not a request.
pub(crate) async fn respond(node: &NodeHandle, frame: &str) -> serde_json::Result<ServerMessage> {
    // A deadline protects against a slow network, which cannot separate the page from its worker.
    if let Ok(Request { id, command, ttl_ms, .. }) = serde_json::from_str(frame) {
        let result = execute(node, command, ttl_ms.map(Duration::from_millis)).await;
        let reply = result.unwrap_or_else(|error| Reply::Refused(error.to_string()));
        return Ok(ServerMessage::Answer { id, reply });
    }
    if let Ok(request) = serde_json::from_str::<SampleRequest>(frame) {
        let result = async {
            let member = QueriedMember::new(node, node.machine(&request.member)?);
            let mut sample = observe::take_sample(&member, &request).await?;
            sample.demo = member.is_local.then(|| node.cluster.lock().status.clone());
            Ok(observe::to_json(&sample))
        };
        return Ok(ServerMessage::Answer { id: request.id, reply: observe::to_reply(result.await) });
    }
    let request: ArrivalRequest = serde_json::from_str(frame)?;
    let result = async {
        observe::find_write_arrival(&QueriedMember::new(node, node.machine(&request.at)?), &request).await
    };
    Ok(ServerMessage::Answer { id: request.id, reply: observe::to_reply(result.await) })
}

async fn execute(node: &NodeHandle, command: Command, ttl: Option<Duration>) -> Result<Reply, Failure> {
    match command {
        Command::Query { at, query } => Ok(Reply::Shown(
            observe::evaluate(&QueriedMember::new(node, node.member(&at)?), query, ready(())).await?,
        )),
        Command::Configure { at, changes } => node.machine(&at)?.call_agent(|agent, now| {
            let tuning = observe::patch_tuning(agent.engine().config().tuning, changes)?;
            agent.engine_mut(now).tune(tuning, now)?;
            Ok(Reply::Shown(observe::to_json(&tuning)))
        })?,
        write => {
            let (changed, entry) = node.write(write.key(), observe::validate_write(&write, ttl)?).await?;
            Ok(entry.map_or(Reply::Gone { changed }, Reply::Done))
        }
    }
}

struct QueriedMember {
    node: NodeHandle,
    is_local: bool,
}

impl QueriedMember {
    fn new(observed: &NodeHandle, node: NodeHandle) -> Self {
        Self { is_local: node.index == observed.index, node }
    }
}

impl QuerySource for QueriedMember {
    fn is_local(&self) -> bool {
        self.is_local
    }

    fn zone_tag(&self) -> &str {
        // The machines have no zones.
        ""
    }

    async fn status(&self) -> Result<StatusView, QueryError> {
        Ok(self.node.call(|node, now| {
            let mut status = node.status(now);
            observe::add_status_details(&mut status, &node.agent, now);
            status
        })?)
    }

    async fn minute_stats(&self) -> Result<MinuteList, QueryError> {
        Ok(self.node.call(|node, _| MinuteList { minutes: node.minutes.completed_minutes() })?)
    }

    async fn trace(&self, _after_us: Option<u64>) -> Result<Vec<TraceRecord>, QueryError> {
        Ok(self.node.call(|node, _| node.trace.records())?)
    }

    async fn replication_facts(&self, filter: FactFilter) -> Result<FactList, QueryError> {
        Ok(self.node.call_agent(|agent, _| filter.select(agent.engine().state()))?)
    }

    async fn entries(&self, key: &Key) -> Result<Vec<Entry>, QueryError> {
        Ok(self.node.call_agent(|agent, _| {
            agent
                .engine()
                .state()
                .get(key)
                .map(|reading| convert::entry_from_reading(key, &reading))
                .collect()
        })?)
    }

    async fn members(&self) -> Result<Vec<MemberView>, QueryError> {
        Ok(self.node.call_agent(|agent, now| views::members(agent.engine(), now))?)
    }

    async fn services(&self) -> Result<InstanceList, QueryError> {
        Ok(self.node.call_agent(|agent, _| InstanceList::new(convert::instances(agent.engine())))?)
    }

    async fn incidents(&self) -> Result<IncidentList, QueryError> {
        Ok(self.node.call_agent(|agent, _| agent.incidents())?)
    }

    async fn config(&self) -> Result<Map<String, Value>, QueryError> {
        Ok(self.node.call_agent(|agent, _| observe::tuning_to_json(agent.engine().config().tuning))?)
    }

    async fn seen_sequence(&self, writer: Writer) -> Result<SeenView, QueryError> {
        Ok(self.node.call_agent(|agent, _| observe::seen_sequence(agent.engine().state(), &writer))?)
    }

    async fn clock_offset(&self) -> Result<ClockOffsetEstimate, QueryError> {
        Ok(ClockOffsetEstimate::SAME_CLOCK)
    }
}
