//! Proxies an observer's queries to other members, so that the observer needs to reach only one node.
//!
//! The node calls each member's HTTP API like any other client. It contacts only members, at the addresses in
//! the member list. Only two kinds of observer input are forwarded: settings, which the member validates, and
//! keys, which are parsed here first.
//!
//! A member receives the observer's role but not its scope, which a released node would ignore. This node therefore
//! filters every response itself.

use super::config;
use super::scoped::Redact;
use super::trace::{self, FactQuery};
use crate::client::{Client, ClientError, query_value};
use crate::handle::{NodeHandle, Stopped};
use crate::observability::trace::is_routine;
use crate::runtime::clock::is_of_generation;
use crate::trust::Scope;
use hyper::{Method, StatusCode};
use rumormill_api::exact::Reply;
use rumormill_api::{
    ArrivalRequest, ArrivalView, Extended, ExtendedIncidentList, ExtendedStatus, FactList, InstanceList,
    MemberList, MemberView, MinuteList, PastView, PeerQuery, QUERY_RECORDS_MAX, Role, SeenView, StatusView,
    exact,
};
use rumormill_core::store::{Fact, Key};
use rumormill_core::{Event, Generation, Kind, NodeId, TraceEvent, TraceRecord, Writer};
use serde::Serialize;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// Time limit for a member's response. It is short because an observer is waiting.
const QUERY_TIMEOUT: Duration = Duration::from_secs(3);

/// Number of samples per clock comparison. As in NTP, the one with the shortest round trip is used.
const CLOCK_READINGS: usize = 3;

/// Maximum plausible clock offset (100 years). A larger one would give meaningless results or overflow.
const APART_MAX_US: u64 = 100 * 366 * 24 * 3_600 * 1_000_000;

/// Runs a query on the member `at`. The caller has checked that any key in the query is in `scope`.
pub(super) async fn query(
    node: &NodeHandle,
    at: &NodeId,
    query: PeerQuery,
    role: Role,
    scope: &Scope,
) -> Reply {
    shown(if at == node.id() {
        own(node, query, scope).await
    } else {
        elsewhere(node, at, query, role, scope).await
    })
}

/// Changes the settings of the member `at`.
pub(super) async fn configure(
    node: &NodeHandle,
    at: &NodeId,
    changes: Map<String, Value>,
    role: Role,
) -> Reply {
    let tuned = async {
        if at == node.id() {
            return config::configure(node, changes).await.map_err(|failure| failure.detail());
        }
        let client = client(node, at, role).await?;
        in_time(at, client.send(Method::PATCH, "config", Some(&changes))).await
    };
    shown(tuned.await.map(Value::Object))
}

/// Reports when, and from which peer, a member applied a write.
pub(super) async fn applied(node: &NodeHandle, request: ArrivalRequest, role: Role) -> Reply {
    let ArrivalRequest { at, writer, sequence, .. } = request;
    let found = async {
        if at == *node.id() {
            let query =
                FactQuery { after_us: None, writer: Some(writer.to_string()), sequence: Some(sequence) };
            let facts = trace::matching(node, query).await.map_err(|error| error.to_string())?;
            return Ok((facts, ClockRead { ahead_us: Some(0), within_us: 0 }));
        }
        let client = client(node, &at, role).await?;
        let query = format!("writer={}&sequence={sequence}", query_value(&writer.to_string()));
        let facts = facts_of(&client, &at, &query).await?;
        let facts = facts.ok_or_else(|| format!("the version of {at} does not record applied writes"))?;
        Ok((facts, in_time(&at, async { Ok(clock(node, &client).await) }).await??))
    };
    shown(found.await.map(|(facts, ClockRead { ahead_us, within_us })| {
        let first = facts.records.into_iter().next();
        let at_us = first.as_ref().map(|record| record.at.as_micros());
        let from = first.and_then(|record| match record.fact {
            Fact::Applied { from, .. } | Fact::Changed { from, .. } => from,
            _ => None,
        });
        json(&ArrivalView { at_us, from, ahead_us, within_us })
    }))
}

/// Makes the member `at` leave the cluster. The server's request timeout limits the wait.
pub(super) async fn leave(node: &NodeHandle, at: &NodeId) -> Result<ExtendedStatus, String> {
    let client = client(node, at, Role::Admin).await?;
    client.send(Method::POST, "leave", None::<&()>).await.map_err(|error| error.to_string())
}

/// The reply to [`PeerQuery::Members`]. Released nodes send only the members.
#[derive(Serialize)]
struct MembersReply {
    members: Vec<MemberView>,
    status: ExtendedStatus,
}

/// The field that the replies to [`PeerQuery::Past`] and [`PeerQuery::Recent`] have in addition to a
/// [`PastView`].
#[derive(Serialize)]
struct PastExtension {
    #[serde(skip_serializing_if = "Option::is_none")]
    facts: Option<FactList>,
}

fn past(view: PastView, facts: Option<FactList>, scope: &Scope) -> Value {
    let view = PastView { records: view.records.within(scope), ..view };
    json(&Extended::new(view, PastExtension { facts: facts.map(|facts| facts.within(scope)) }))
}

fn shown(value: Result<Value, String>) -> Reply {
    value.map_or_else(Reply::Refused, |value| Reply::Shown(value.into()))
}

async fn own(node: &NodeHandle, query: PeerQuery, scope: &Scope) -> Result<Value, String> {
    let stopped = |error: Stopped| error.to_string();
    Ok(match query {
        PeerQuery::Members => json(&MembersReply {
            members: node.members().await.map_err(stopped)?,
            status: node.extended_status().await.map_err(stopped)?.within(scope),
        }),
        PeerQuery::Services => {
            json(&InstanceList::new(node.catalog().await.map_err(stopped)?.instances.clone()))
        }
        PeerQuery::Incidents => {
            json(&node.call(|driver| driver.listener.incidents.list()).await.map_err(stopped)?)
        }
        PeerQuery::Minutes => json(
            &MinuteList {
                minutes: node.call(|driver| driver.listener.minutes.all()).await.map_err(stopped)?,
            }
            .within(scope),
        ),
        PeerQuery::ZoneTag => node.zone_tag().into(),
        PeerQuery::Seen { node: writer, generation } => {
            json(&seen_here(node, writer, generation).await.map_err(stopped)?)
        }
        PeerQuery::Config => {
            Value::Object(config::configuration(node).await.map_err(|failure| failure.detail())?)
        }
        PeerQuery::Trace { after_us } => {
            json(&newest(node.trace().await.map_err(stopped)?, after_us, scope, |event| !is_routine(event)))
        }
        PeerQuery::Recent { after_us } => {
            let records = newest(node.trace().await.map_err(stopped)?, after_us, scope, |_| true);
            let facts = trace::facts_since(node, after_us).await.map_err(stopped)?;
            past(
                PastView { members: Vec::new(), records, ahead_us: Some(0), within_us: 0 },
                Some(facts),
                scope,
            )
        }
        PeerQuery::Versions { key } => {
            let key = parsed(&key)?;
            let entries = node.call(move |driver| crate::runtime::convert::entries_of(&driver.engine, &key));
            json(&versions(entries.await.map_err(stopped)?))
        }
        PeerQuery::Past => {
            let members = node.members().await.map_err(stopped)?;
            let records = node.trace().await.map_err(stopped)?;
            let facts = trace::facts_since(node, 0).await.map_err(stopped)?;
            past(PastView { members, records, ahead_us: Some(0), within_us: 0 }, Some(facts), scope)
        }
        PeerQuery::Arrival { key, after_us } => {
            let records = node.trace().await.map_err(stopped)?;
            // The observer knows this node's clock only approximately, so assume that it means the latest
            // write.
            let own_writes = records.iter().rev().filter(|record| is_own_write(record));
            json(&arrival(own_writes, &key, after_us, ClockRead { ahead_us: Some(0), within_us: 0 }))
        }
    })
}

async fn elsewhere(
    node: &NodeHandle,
    at: &NodeId,
    query: PeerQuery,
    role: Role,
    scope: &Scope,
) -> Result<Value, String> {
    let client = client(node, at, role).await?;
    match query {
        PeerQuery::Members => {
            let MemberList { members } = in_time(at, client.get("members")).await?;
            let status: ExtendedStatus = in_time(at, client.get("status")).await?;
            Ok(json(&MembersReply { members, status: status.within(scope) }))
        }
        PeerQuery::Services => Ok(json(&in_time(at, client.get::<InstanceList>("services")).await?)),
        PeerQuery::Incidents => {
            Ok(json(&in_time(at, client.get::<ExtendedIncidentList>("incidents")).await?))
        }
        PeerQuery::Minutes => {
            Ok(json(&in_time(at, client.get::<MinuteList>("minutes")).await?.within(scope)))
        }
        PeerQuery::ZoneTag => Err("the zone tag is available only from the observed node".to_owned()),
        PeerQuery::Seen { node: writer, generation } => {
            Ok(json(&in_time(at, client.get::<SeenView>(&format!("seen/{writer}/{}", generation.0))).await?))
        }
        PeerQuery::Config => Ok(Value::Object(in_time(at, client.get("config")).await?)),
        PeerQuery::Trace { after_us } => {
            Ok(json(&newest(trace_of(&client, at, after_us).await?, after_us, scope, |event| {
                !is_routine(event)
            })))
        }
        PeerQuery::Recent { after_us } => {
            let ClockRead { ahead_us, within_us } =
                in_time(at, async { Ok(clock(node, &client).await) }).await??;
            let records = newest(trace_of(&client, at, after_us).await?, after_us, scope, |_| true);
            let facts = facts_of(&client, at, &format!("after_us={after_us}")).await?;
            Ok(past(PastView { members: Vec::new(), records, ahead_us, within_us }, facts, scope))
        }
        PeerQuery::Versions { key } => {
            let key = parsed(&key)?;
            // Keys are sorted, so an exact match comes first.
            let path = format!("keys?prefix={}&limit=1", query_value(key.as_str()));
            let exact::KeyList { mut keys, .. } = in_time(at, client.get(&path)).await?;
            keys.retain(|entry| entry.key == key.as_str());
            Ok(json(&versions(keys)))
        }
        PeerQuery::Past => {
            let clock = in_time(at, async { Ok(clock(node, &client).await) }).await??;
            let MemberList { members } = in_time(at, client.get("members")).await?;
            let records = in_time(at, client.get("trace")).await?;
            let ClockRead { ahead_us, within_us } = clock;
            Ok(past(
                PastView { members, records, ahead_us, within_us },
                facts_of(&client, at, "").await?,
                scope,
            ))
        }
        PeerQuery::Arrival { key, after_us } => {
            let clock = in_time(at, async { Ok(clock(node, &client).await) }).await??;
            let records = trace_of(&client, at, clock.earliest(after_us).saturating_sub(1)).await?;
            Ok(json(&arrival(records.iter(), &key, after_us, clock)))
        }
    }
}

/// Returns the sequence number up to which this node has all writes of `writer` in the generation `run`.
pub(super) async fn seen_here(
    node: &NodeHandle,
    writer: NodeId,
    run: Generation,
) -> Result<SeenView, Stopped> {
    let asked = Writer { node: writer, generation: run };
    node.call(move |driver| {
        let store = driver.engine.state();
        let of_life =
            store.writers_of(&asked.node).find(|it| is_of_generation(it.generation, asked.generation));
        SeenView { writes: store.seen_up_to(of_life.unwrap_or(&asked)) }
    })
    .await
}

/// The estimated offset of a member's clock from this node's, and its error bound.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ClockRead {
    ahead_us: Option<i64>,
    within_us: u64,
}

impl ClockRead {
    /// Converts a time on this node's clock to the earliest possible time on the member's clock, so that
    /// clock error cannot hide an event.
    fn earliest(self, at_us: u64) -> u64 {
        at_us.saturating_add_signed(self.ahead_us.unwrap_or_default()).saturating_sub(self.within_us)
    }
}

/// A clock sample, taken at some point between a request and its response.
#[derive(Debug, Clone, Copy)]
struct Reading {
    at_us: u64,
    asked: Instant,
    took: Duration,
}

impl Reading {
    fn new(at_us: u64, asked: Instant) -> Self {
        Self { at_us, asked, took: asked.elapsed() }
    }

    /// Returns the estimated time of the sample. The error is at most half of the round trip.
    fn middle(&self) -> Instant {
        self.asked + self.took / 2
    }
}

/// Estimates the offset of a member's clock. Reading this node's own clock also goes through the driver and
/// can be slow under load, so both samples contribute to the error bound.
async fn clock(node: &NodeHandle, client: &Client) -> Result<ClockRead, String> {
    let mut best = ClockRead { ahead_us: None, within_us: 0 };
    for _ in 0..CLOCK_READINGS {
        let asked = Instant::now();
        let own = node.status().await.map_err(|error| error.to_string())?;
        let own = Reading::new(own.at_us, asked);
        let asked = Instant::now();
        let told: StatusView = client.get("status").await.map_err(|error| error.to_string())?;
        let told = Reading::new(told.at_us, asked);
        let read = compared(own, told)?;
        if read.ahead_us.is_some() && (best.ahead_us.is_none() || read.within_us < best.within_us) {
            best = read;
        }
    }
    Ok(best)
}

/// Computes how far the member's clock is ahead of this node's. The error bound is half of the sum of both
/// round trips.
fn compared(own: Reading, told: Reading) -> Result<ClockRead, String> {
    let within_us = micros((own.took + told.took) / 2).max(1);
    if told.at_us == 0 {
        return Ok(ClockRead { ahead_us: None, within_us });
    }
    let here = own.at_us.saturating_add(micros(told.middle().saturating_duration_since(own.middle())));
    if told.at_us.abs_diff(here) > APART_MAX_US {
        return Err(format!(
            "cannot compare clocks: the member reports {} µs since 1970 and this node {here}; correct the \
             clock that is wrong",
            told.at_us
        ));
    }
    Ok(ClockRead { ahead_us: Some(told.at_us.wrapping_sub(here).cast_signed()), within_us })
}

/// Finds the first change of a key in `records` at or after `after_us`, which is a time on the observed
/// node's clock.
fn arrival<'a>(
    mut records: impl Iterator<Item = &'a TraceRecord>,
    wanted: &str,
    after_us: u64,
    clock: ClockRead,
) -> ArrivalView {
    let after_us = clock.earliest(after_us);
    let first = records.find_map(|record| match &record.event {
        TraceEvent::Node(Event::Changed { key, from, .. })
            if key.as_str() == wanted && record.at.as_micros() >= after_us =>
        {
            Some((record.at.as_micros(), from.clone()))
        }
        _ => None,
    });
    ArrivalView {
        at_us: first.as_ref().map(|(at_us, _)| *at_us),
        from: first.and_then(|(_, from)| from),
        ahead_us: clock.ahead_us,
        within_us: clock.within_us,
    }
}

fn is_own_write(record: &TraceRecord) -> bool {
    matches!(record.event, TraceEvent::Node(Event::Changed { from: None, .. }))
}

fn micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(u64::MAX)
}

/// Returns a client for the HTTP API of the member `at`, limited to `role`. The API has the same address as
/// the gossip socket.
pub(crate) async fn client(node: &NodeHandle, at: &NodeId, role: Role) -> Result<Client, String> {
    let id = at.clone();
    let known = node.call(move |driver| {
        let member = driver.engine.members().member(&id);
        (member.map(|member| member.address.clone()), driver.proofs.clone())
    });
    let (address, proofs) = known.await.map_err(|error| error.to_string())?;
    let address = address.ok_or_else(|| format!("{at} is not a member known to {}", node.id()))?;
    let address = address.ok_or_else(|| format!("{at} has no address, so it cannot be queried"))?;
    let client = Client::of_member(address.as_str()).map_err(|error| error.to_string())?;
    Ok(client.meant_for(at).with_proofs(proofs, role))
}

async fn in_time<T>(at: &NodeId, asked: impl Future<Output = Result<T, ClientError>>) -> Result<T, String> {
    match timeout(QUERY_TIMEOUT, asked).await {
        Ok(answer) => answer.map_err(|error| error.to_string()),
        Err(_) => Err(format!("{at} did not respond within {} s", QUERY_TIMEOUT.as_secs())),
    }
}

/// Fetches a member's trace after a time on its clock. Older versions ignore the parameter and return the
/// whole trace.
async fn trace_of(client: &Client, at: &NodeId, after_us: u64) -> Result<Vec<TraceRecord>, String> {
    in_time(at, client.get(&format!("trace?after_us={after_us}"))).await
}

/// Fetches a member's facts that match a URL query. Returns `None` if its version does not record facts.
async fn facts_of(client: &Client, at: &NodeId, query: &str) -> Result<Option<FactList>, String> {
    in_time(at, async {
        match client.get(&format!("trace/facts?{query}")).await {
            Err(error) if error.status() == Some(StatusCode::NOT_FOUND) => Ok(None),
            facts => facts.map(Some),
        }
    })
    .await
}

/// Parses a key from an observer.
fn parsed(key: &str) -> Result<Key, String> {
    Key::new(key).map_err(|error| error.to_string())
}

/// Returns the versions of a key's entries, by kind.
fn versions(entries: Vec<exact::EntryView>) -> BTreeMap<Kind, String> {
    entries.into_iter().map(|entry| (entry.kind, entry.version)).collect()
}

/// Returns the newest records in `scope` after `after_us` that satisfy `is_wanted`.
fn newest(
    records: Vec<TraceRecord>,
    after_us: u64,
    scope: &Scope,
    is_wanted: impl Fn(&TraceEvent) -> bool,
) -> Vec<TraceRecord> {
    let is_fresh = |record: &TraceRecord| record.at.as_micros() > after_us && is_wanted(&record.event);
    let mut records: Vec<_> = records.within(scope).into_iter().filter(is_fresh).collect();
    records.drain(..records.len().saturating_sub(QUERY_RECORDS_MAX));
    records
}

fn json(value: &impl Serialize) -> Value {
    serde_json::to_value(value).expect("API types always encode")
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::Instant;

    fn changed(at_us: u64, key: &str) -> TraceRecord {
        let key = Key::new(key).expect("a valid key");
        let event = TraceEvent::Node(Event::Changed { key, kind: Kind::Register, from: None });
        TraceRecord { at: Instant::from_micros(at_us), node: None, event }
    }

    /// Returns a sample that starts `begun_us` after `first` and takes `took_us`.
    fn reading(first: super::Instant, at_us: u64, begun_us: u64, took_us: u64) -> Reading {
        let [begun, took] = [begun_us, took_us].map(Duration::from_micros);
        Reading { at_us, asked: first + begun, took }
    }

    #[test]
    fn clock_offset_uses_the_midpoints_of_both_samples() {
        let first = super::Instant::now();
        let ahead = |own_took, told_at| {
            let own = reading(first, 1_000_000, 0, own_took);
            compared(own, reading(first, told_at, own_took, 200)).map(|read| (read.ahead_us, read.within_us))
        };
        assert_eq!(ahead(0, 1_000_100), Ok((Some(0), 100)));
        assert_eq!(ahead(0, 1_005_100), Ok((Some(5_000), 100)));
        assert_eq!(ahead(0, 995_100), Ok((Some(-5_000), 100)));
        // The clocks agree, but reading the local one took 40 ms. A sample in the middle gives a zero offset,
        // and a sample anywhere else in that interval stays within the error bound.
        assert_eq!(ahead(40_000, 1_020_100), Ok((Some(0), 20_100)));
        for early_or_late in [1_000_100, 1_040_100] {
            let (ahead_us, within_us) = ahead(40_000, early_or_late).unwrap();
            assert!(ahead_us.unwrap().unsigned_abs() <= within_us, "{ahead_us:?} within {within_us}");
        }
        assert_eq!(ahead(0, 0), Ok((None, 100)), "older versions do not report their time");
    }

    #[test]
    fn implausible_clock_offset_is_rejected() {
        let first = super::Instant::now();
        let told = |own_at, at| compared(reading(first, own_at, 0, 10), reading(first, at, 10, 10));
        for (own_at, at) in [(5, u64::MAX), (u64::MAX, 5), (u64::MAX / 2, 1), (0, 1 << 63)] {
            let refused = told(own_at, at).unwrap_err();
            assert!(refused.contains("correct the clock that is wrong"), "{refused}");
        }
        assert_eq!(told(u64::MAX, u64::MAX).map(|read| read.ahead_us), Ok(Some(0)));
    }

    #[test]
    fn arrival_is_first_change_after_offset_adjusted_time() {
        let records = [changed(900, "k"), changed(5_000, "other"), changed(5_100, "k"), changed(6_000, "k")];
        let at = |after_us, ahead_us, within_us| {
            arrival(records.iter(), "k", after_us, ClockRead { ahead_us, within_us }).at_us
        };
        assert_eq!(at(900, Some(0), 0), Some(900), "at the moment itself");
        assert_eq!(at(1_000, Some(0), 0), Some(5_100));
        assert_eq!(at(1_000, Some(0), 200), Some(900), "within the error bound");
        assert_eq!(at(500, Some(4_700), 0), Some(6_000), "its clock is ahead");
        assert_eq!(at(5_500, Some(-500), 0), Some(5_100), "its clock is behind");
        assert_eq!(at(7_000, None, 0), None);
    }
}
