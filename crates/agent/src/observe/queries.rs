//! Evaluates an observer's queries about a member.

use super::facts::FactFilter;
use super::source::{ClockOffsetEstimate, QueryError, QuerySource};
use super::trace::is_message_or_round;
use rumormill_api::exact::{self, Json, Reply};
use rumormill_api::{
    ArrivalRequest, ArrivalView, MemberView, PastView, PeerQuery, QUERY_RECORDS_MAX, StatusView,
};
use rumormill_core::store::{Fact, Key};
use rumormill_core::{Event, Kind, TraceEvent, TraceRecord, Writer};
use serde::Serialize;
use serde_json::value::to_raw_value;
use std::collections::BTreeMap;

/// The reply to [`PeerQuery::Members`].
#[derive(Serialize)]
struct MembersReply {
    members: Vec<MemberView>,
    status: StatusView,
}

pub fn to_reply(result: Result<Json, QueryError>) -> Reply {
    match result {
        Ok(value) => Reply::Shown(value),
        Err(error) => Reply::Refused(error.to_string()),
    }
}

/// Evaluates a query. A query that reads a clock does so before it waits for its turn, so that an unresponsive member
/// does not delay the queries to other members.
///
/// # Errors
/// Fails if the query is invalid, or the member does not respond.
pub async fn evaluate(
    source: &impl QuerySource,
    query: PeerQuery,
    turn: impl Future<Output = ()>,
) -> Result<Json, QueryError> {
    Ok(match query {
        PeerQuery::Members => {
            let members = source.members().await?;
            let status = source.status().await?;
            to_json(&MembersReply { members, status })
        }
        PeerQuery::Incidents => to_json(&source.incidents().await?),
        PeerQuery::ZoneTag if source.is_local() => to_json(&source.zone_tag()),
        PeerQuery::ZoneTag => {
            return Err(QueryError("the zone tag is available only from the observed node".to_owned()));
        }
        PeerQuery::Seen { node, generation } => {
            to_json(&source.seen_sequence(Writer { node, generation }).await?)
        }
        PeerQuery::Config => to_json(&source.config().await?),
        PeerQuery::Versions { key } => {
            let key = Key::new(&key).map_err(|error| QueryError(error.to_string()))?;
            to_json(&versions_by_kind(source.entries(&key).await?))
        }
        PeerQuery::Services => {
            turn.await;
            to_json(&source.services().await?)
        }
        PeerQuery::Minutes => {
            turn.await;
            to_json(&source.minute_stats().await?)
        }
        PeerQuery::Trace { after_us } => {
            turn.await;
            let mut records = source.trace(Some(after_us)).await?;
            records.retain(|record| !is_message_or_round(&record.event));
            to_json(&newest_records(records, after_us))
        }
        PeerQuery::Recent { after_us } => {
            let ClockOffsetEstimate { peer_ahead_us: ahead_us, error_bound_us: within_us } =
                source.clock_offset().await?;
            turn.await;
            let records = newest_records(source.trace(Some(after_us)).await?, after_us);
            let facts = source
                .replication_facts(FactFilter { after_us: Some(after_us), ..FactFilter::default() })
                .await?;
            let mut view = PastView::default();
            view.records = records;
            view.ahead_us = ahead_us;
            view.within_us = within_us;
            view.facts = Some(facts);
            to_json(&view)
        }
        PeerQuery::Past => {
            let ClockOffsetEstimate { peer_ahead_us: ahead_us, error_bound_us: within_us } =
                source.clock_offset().await?;
            let members = source.members().await?;
            turn.await;
            let records = source.trace(None).await?;
            let facts = source.replication_facts(FactFilter::default()).await?;
            let mut view = PastView::default();
            view.members = members;
            view.records = records;
            view.ahead_us = ahead_us;
            view.within_us = within_us;
            view.facts = Some(facts);
            to_json(&view)
        }
        PeerQuery::Arrival { key, after_us } => {
            let clock = source.clock_offset().await?;
            turn.await;
            let mut records =
                source.trace(Some(clock.earliest_peer_time_us(after_us).saturating_sub(1))).await?;
            if source.is_local() {
                // The observer knows this node's clock only approximately, so assume that it means the latest write.
                records.retain(is_own_write);
                records.reverse();
            }
            to_json(&find_first_change(records.iter(), &key, after_us, clock))
        }
    })
}

/// Reports when, and from which peer, a member applied a write.
///
/// # Errors
/// Fails if the member does not respond, does not record facts, or has discarded the fact.
pub async fn find_write_arrival(
    source: &impl QuerySource,
    request: &ArrivalRequest,
) -> Result<Json, QueryError> {
    let ArrivalRequest { at, writer, sequence, .. } = request;
    let filter = FactFilter { after_us: None, writer: Some(writer.to_string()), sequence: Some(*sequence) };
    let facts = source.replication_facts(filter).await?;
    if facts.records.is_empty() && facts.evicted_us.is_some() && has_applied(source, request).await? {
        return Err(QueryError(format!("{at} has the write, but has discarded the record of its arrival")));
    }
    let ClockOffsetEstimate { peer_ahead_us: ahead_us, error_bound_us: within_us } =
        source.clock_offset().await?;
    let first = facts.records.into_iter().next();
    let at_us = first.as_ref().map(|record| record.at.as_micros());
    let from = first.and_then(|record| match record.fact {
        Fact::Applied { from, .. } | Fact::Changed { from, .. } => from,
        _ => None,
    });
    Ok(to_json(&ArrivalView { at_us, from, ahead_us, within_us }))
}

async fn has_applied(source: &impl QuerySource, request: &ArrivalRequest) -> Result<bool, QueryError> {
    let seen = source.seen_sequence(request.writer.clone()).await?;
    Ok(seen.writes >= request.sequence)
}

/// Finds the first change of a key in `records` at or after `after_us`, which is a time on the observed
/// node's clock.
fn find_first_change<'a>(
    mut records: impl Iterator<Item = &'a TraceRecord>,
    wanted: &str,
    after_us: u64,
    clock: ClockOffsetEstimate,
) -> ArrivalView {
    let after_us = clock.earliest_peer_time_us(after_us);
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
        ahead_us: clock.peer_ahead_us,
        within_us: clock.error_bound_us,
    }
}

fn is_own_write(record: &TraceRecord) -> bool {
    matches!(record.event, TraceEvent::Node(Event::Changed { from: None, .. }))
}

/// Returns the versions of a key's entries, by kind.
fn versions_by_kind(entries: Vec<exact::EntryView>) -> BTreeMap<Kind, String> {
    entries.into_iter().map(|entry| (entry.kind, entry.version)).collect()
}

/// Returns the newest records after `after_us`.
fn newest_records(mut records: Vec<TraceRecord>, after_us: u64) -> Vec<TraceRecord> {
    records.retain(|record| record.at.as_micros() > after_us);
    records.drain(..records.len().saturating_sub(QUERY_RECORDS_MAX));
    records
}

pub fn to_json(value: &impl Serialize) -> Json {
    Json(to_raw_value(value).expect("API types always encode"))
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

    #[test]
    fn arrival_is_first_change_after_offset_adjusted_time() {
        let records = [changed(900, "k"), changed(5_000, "other"), changed(5_100, "k"), changed(6_000, "k")];
        let at = |after_us, ahead_us, within_us| {
            find_first_change(
                records.iter(),
                "k",
                after_us,
                ClockOffsetEstimate { peer_ahead_us: ahead_us, error_bound_us: within_us },
            )
            .at_us
        };
        assert_eq!(at(900, Some(0), 0), Some(900), "at the moment itself");
        assert_eq!(at(1_000, Some(0), 0), Some(5_100));
        assert_eq!(at(1_000, Some(0), 200), Some(900), "within the error bound");
        assert_eq!(at(500, Some(4_700), 0), Some(6_000), "its clock is ahead");
        assert_eq!(at(5_500, Some(-500), 0), Some(5_100), "its clock is behind");
        assert_eq!(at(7_000, None, 0), None);
    }
}
