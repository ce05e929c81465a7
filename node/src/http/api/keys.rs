//! The API routes that read and write keys, counters and sets. Each route is a thin wrapper around the node's
//! handle.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use super::condition::{ReadPreconditions, WritePrecondition, entry_response};
use super::{listing, peers};
use crate::handle::NodeHandle;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{self, Failure, PathParams, QueryString, no_such_key, problem};
use crate::http::routes::{Routes, endpoint};
use crate::http::scope::{AttributedHandle, select_keys_in_scope};
use crate::read::{KeyScan, ScopedReader};
use crate::runtime::disk::FlushError;
use crate::runtime::gate::SyncRequirement;
use crate::write::{ChangeError, Condition};
use axum::Json;
use axum::extract::{FromRequestParts, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use rumormill_agent::keys::convert::Entry;
use rumormill_agent::keys::write::{
    ValidatedChange, parse_byte_list, to_store_value, to_store_value_as_written,
};
use rumormill_agent::request::{AckCounts, ConfirmError, Confirmed, ConfirmedWrite, WriteKey, WriteKeys};
use rumormill_api::restores::{
    AS_WRITTEN_HEADER, BATCH_REGISTERS_MAX, BatchResults, RegisterBatch, RestoredRegister,
};
use rumormill_api::{
    CounterBody, CounterView, DeleteView, EntryView, KeyList, Role, SeenView, SetBody, SetChange, SetChanged,
    SetKind, SetView, exact,
};
use rumormill_core::store::{Key, Value, WriteError};
use rumormill_core::{Generation, Kind, NodeId};
use serde::Deserialize;
use std::convert::Infallible;
use std::time::Duration;
use utoipa::IntoParams;

/// Maximum value of the `limit` parameter when listing keys.
pub const PAGE_MAX: u32 = 10_000;

pub(in crate::http) fn routes() -> Routes {
    Routes::new()
        .api_route(endpoint!(keys), RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Ready))
        .api_route(endpoint!(key), RoutePolicy::new(Role::Read, ScopeRule::PathKey, SyncRequirement::Key))
        .api_route(
            endpoint!(set_key),
            RoutePolicy::new(Role::Write, ScopeRule::PathKey, SyncRequirement::Revocations),
        )
        .api_route(
            endpoint!(delete_key),
            RoutePolicy::new(Role::Write, ScopeRule::PathKey, SyncRequirement::Ready),
        )
        .api_route(endpoint!(counter), RoutePolicy::new(Role::Read, ScopeRule::PathKey, SyncRequirement::Key))
        .api_route(
            endpoint!(increment),
            RoutePolicy::new(Role::Write, ScopeRule::PathKey, SyncRequirement::Revocations),
        )
        .api_route(endpoint!(set), RoutePolicy::new(Role::Read, ScopeRule::PathKey, SyncRequirement::Key))
        .api_route(
            endpoint!(change_set),
            RoutePolicy::new(Role::Write, ScopeRule::PathKey, SyncRequirement::Revocations),
        )
        .api_route(
            endpoint!(restore_registers),
            RoutePolicy::new(Role::Write, ScopeRule::Refused, SyncRequirement::Ready),
        )
        .api_route(
            endpoint!(seen),
            RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Revocations),
        )
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct KeysQuery {
    /// List only the keys that start with this prefix.
    #[serde(default)]
    #[param(required = false)]
    prefix: String,
    /// Maximum number of entries. By default, all are returned. The entries of one key are never split, so a
    /// page can exceed the limit slightly.
    #[param(minimum = 1, maximum = 10_000)]
    limit: Option<u32>,
    /// List only the keys after this one. Pass the `next` field of the previous page.
    after: Option<String>,
}

/// The conditions that a write waits for before the response is sent.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct WriteQuery {
    /// Whether to respond only after this node has stored the write on disk. That is the default on a node with a data directory.
    durable: Option<bool>,
    /// Respond only after this many other nodes have acknowledged the write, or with 202 after 2 s. The
    /// `rumormill-acks` header gives the number of acknowledgements. The write takes effect in either case.
    #[param(minimum = 1, maximum = 16)]
    acks: Option<u32>,
}

/// Whether the request keeps the order of the fields in its value.
struct AsWritten(bool);

impl FromRequestParts<NodeHandle> for AsWritten {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &NodeHandle) -> Result<Self, Infallible> {
        Ok(Self(parts.headers.get(AS_WRITTEN_HEADER).is_some_and(|value| value == "true")))
    }
}

/// Builds the response to a write, with the acknowledgement count if the request asked for acknowledgements.
fn response_with_acks(acks: Option<AckCounts>, answer: impl IntoResponse) -> Response {
    let mut response = answer.into_response();
    if let Some(AckCounts { requested, received }) = acks {
        response.headers_mut().insert("rumormill-acks", received.into());
        if received < requested {
            *response.status_mut() = StatusCode::ACCEPTED;
        }
    }
    response
}

/// Applies a change, then waits for the requested durability and acknowledgements.
async fn write_and_wait(
    node: &NodeHandle,
    key: &str,
    change: ValidatedChange,
    condition: Condition,
    WriteQuery { durable, acks }: WriteQuery,
) -> Result<Confirmed, Failure> {
    let write = WriteKey { key: key.to_owned(), change, condition };
    let request = ConfirmedWrite { write, is_durable: durable, acks };
    node.request(request).await.map_err(|error| match error {
        ConfirmError::InvalidAcks => {
            problem(StatusCode::BAD_REQUEST, "invalid-query", "Invalid query", error.to_string())
        }
        ConfirmError::Change(error) => error.into(),
        ConfirmError::NoDisk => FlushError::NoDisk.into(),
    })
}

/// Lists entries, ordered by key.
///
/// A scoped token receives only the keys in its scope.
#[utoipa::path(get, path = "/keys", tag = "store", params(KeysQuery), responses(
    (status = 200, description = "The entries, sorted by the bytes of their keys", body = KeyList),
))]
async fn keys(
    reader: ScopedReader,
    QueryString(KeysQuery { prefix, limit, after }): QueryString<KeysQuery>,
) -> Result<Response, Failure> {
    if limit.is_some_and(|limit| !(1..=PAGE_MAX).contains(&limit)) {
        let detail = format!("limit must be 1 to {PAGE_MAX}; omit it to list all keys");
        return Err(problem(StatusCode::BAD_REQUEST, "invalid-query", "Invalid query", detail));
    }
    let mut scan = KeyScan::new(&reader, select_keys_in_scope(&reader, &prefix)?);
    if let Some(after) = after {
        scan = scan.after(after);
    }
    if let Some(limit) = limit {
        scan = scan.limit(limit as usize);
    }
    Ok(listing::respond(scan).await?)
}

/// Reads a key.
#[utoipa::path(get, path = "/keys/{*key}", tag = "store", params(
    ("key" = String, Path, description = "The key, percent-encoded: 1 to 256 bytes without control characters"),
    ReadPreconditions,
), responses(
    (status = 200, description = "The entry. If concurrent writes gave the key several kinds, the register is returned", body = EntryView),
    (status = 304, description = "The entry's version matches If-None-Match"),
    (status = 412, description = "The entry's version does not match If-Match"),
    (status = 404, description = "The key does not exist"),
))]
async fn key(
    reader: ScopedReader,
    PathParams(key): PathParams,
    known: ReadPreconditions,
) -> Result<Response, Failure> {
    let entry = reader.entry::<Entry>(&Key::new(&key)?).await?;
    let entry = entry.ok_or_else(|| no_such_key(&key))?;
    known.evaluate(&entry)
}

/// Sets a key, optionally with a TTL.
///
/// The value supersedes the writes to the key that this node has received. It is a register unless `kind`
/// specifies otherwise. A key of another kind is not changed. The fields of objects are sorted, unless the request has the
/// header `rumormill-as-written: true`.
#[utoipa::path(put, path = "/keys/{*key}", tag = "store", request_body = SetBody, params(
    ("key" = String, Path, description = "The key, percent-encoded: 1 to 256 bytes without control characters"),
    WritePrecondition, WriteQuery,
), responses(
    (status = 200, description = "The entry after the write", body = EntryView),
    (status = 409, description = "The key has another kind"),
    (status = 412, description = "The precondition failed; `current` contains the current entry"),
))]
async fn set_key(
    AttributedHandle(node): AttributedHandle,
    PathParams(key): PathParams,
    wanted: WritePrecondition,
    QueryString(query): QueryString<WriteQuery>,
    AsWritten(is_as_written): AsWritten,
    problem::Body(body): problem::Body<exact::SetBody>,
) -> Result<Response, Failure> {
    let change = parse_write(body, is_as_written)?;
    let written = write_and_wait(&node, &key, change, wanted.into(), query).await?;
    let entry = written.entry.expect("the entry exists after the write");
    Ok(response_with_acks(written.acks, entry_response(&entry)))
}

fn parse_write(
    SetBody { value, ttl_ms, kind, binary, .. }: exact::SetBody,
    is_as_written: bool,
) -> Result<ValidatedChange, Failure> {
    let parse_value = if is_as_written { to_store_value_as_written } else { to_store_value };
    let change = match (kind, ttl_ms) {
        (SetKind::Register, ttl) if binary => {
            let bytes = parse_byte_list(&value).map_err(invalid_body)?;
            ValidatedChange::set(
                Value::bytes(&bytes).map_err(ChangeError::from)?,
                ttl.map(Duration::from_millis),
            )?
        }
        _ if binary => return Err(invalid_body("only registers support binary values; omit binary or kind")),
        (SetKind::Register, ttl) => {
            ValidatedChange::set(parse_value(&value)?, ttl.map(Duration::from_millis))?
        }
        (SetKind::MultiValue, None) => ValidatedChange::Put(parse_value(&value)?),
        (SetKind::Conflict, None) if let Ok(values @ [_, ..]) = parse_array(&value).as_deref() => {
            ValidatedChange::PutAll(values.iter().map(parse_value).collect::<Result<_, _>>()?)
        }
        (SetKind::Conflict, None) => {
            return Err(invalid_body("the kind 'conflict' requires a list of at least one value"));
        }
        (SetKind::MultiValue | SetKind::Conflict, Some(_)) => {
            return Err(invalid_body("only registers support a TTL; omit ttl_ms or kind"));
        }
    };
    Ok(change)
}

fn invalid_body(detail: impl Into<String>) -> Failure {
    problem(StatusCode::UNPROCESSABLE_ENTITY, "invalid-body", "Invalid request body", detail)
}

/// Restores many registers with one request.
///
/// The writes are independent of each other, and share their wait for the disk. The route rejects a scoped token.
#[utoipa::path(put, path = "/restores", tag = "store", request_body = RegisterBatch, responses(
    (status = 200, description = "The result of each write", body = BatchResults),
))]
async fn restore_registers(
    AttributedHandle(node): AttributedHandle,
    problem::Body(RegisterBatch { registers, .. }): problem::Body<RegisterBatch>,
) -> Result<Json<BatchResults>, Failure> {
    if registers.len() > BATCH_REGISTERS_MAX {
        return Err(invalid_body(format!(
            "a request can have at most {BATCH_REGISTERS_MAX} registers; split it"
        )));
    }
    let mut results = BatchResults::default();
    let mut writes = Vec::new();
    for register in registers {
        let parsed = parse_register(register).map(|write| writes.push(write));
        results.errors.push(parsed.err().map(Failure::into_problem));
    }
    let written = node.request(WriteKeys(writes)).await?;
    for (error, result) in results.errors.iter_mut().filter(|error| error.is_none()).zip(written) {
        *error = result.err().map(|error| Failure::from(error).into_problem());
    }
    Ok(Json(results))
}

fn parse_register(register: RestoredRegister) -> Result<WriteKey, Failure> {
    let mut body = SetBody::new(register.value);
    body.ttl_ms = register.ttl_ms;
    body.binary = register.binary;
    let condition = register.version.map_or(Condition::Absent, |version| Condition::OneOf(vec![version]));
    Ok(WriteKey { key: register.key, change: parse_write(body, true)?, condition })
}

/// Deletes a key of any kind.
///
/// Only the writes that this node has received are deleted. A concurrent write on another node survives.
#[utoipa::path(delete, path = "/keys/{*key}", tag = "store", params(
    ("key" = String, Path, description = "The key, percent-encoded: 1 to 256 bytes without control characters"),
    WritePrecondition, WriteQuery,
), responses(
    (status = 200, description = "The key was deleted or did not exist", body = DeleteView),
    (status = 412, description = "The precondition failed; `current` contains the current entry"),
))]
async fn delete_key(
    AttributedHandle(node): AttributedHandle,
    PathParams(key): PathParams,
    wanted: WritePrecondition,
    QueryString(query): QueryString<WriteQuery>,
) -> Result<Response, Failure> {
    let written = write_and_wait(&node, &key, ValidatedChange::Delete, wanted.into(), query).await?;
    Ok(response_with_acks(written.acks, Json(DeleteView { key, deleted: written.has_changed })))
}

/// Reads a counter.
#[utoipa::path(get, path = "/counters/{*name}", tag = "store", params(
    ("name" = String, Path, description = "The counter's key, percent-encoded"),
), responses(
    (status = 200, description = "The counter's value on this node", body = CounterView),
    (status = 404, description = "The key does not exist"),
    (status = 409, description = "The key has another kind"),
))]
async fn counter(reader: ScopedReader, PathParams(name): PathParams) -> Result<Json<CounterView>, Failure> {
    let entry = entry_of_kind(&reader, &name, Kind::Counter).await?;
    Ok(Json(CounterView { name, value: counter_value(Some(&entry)) }))
}

/// Adds to a counter.
///
/// Concurrent increments on different nodes are all counted.
#[utoipa::path(post, path = "/counters/{*name}", tag = "store", request_body = CounterBody, params(
    ("name" = String, Path, description = "The counter's key, percent-encoded"),
    WritePrecondition, WriteQuery,
), responses(
    (status = 200, description = "The counter's value on this node", body = CounterView),
    (status = 409, description = "The key has another kind, or the sum would overflow 64 bits"),
    (status = 412, description = "The precondition failed; `current` contains the current entry"),
))]
async fn increment(
    AttributedHandle(node): AttributedHandle,
    PathParams(name): PathParams,
    wanted: WritePrecondition,
    QueryString(query): QueryString<WriteQuery>,
    problem::Body(CounterBody { by }): problem::Body<CounterBody>,
) -> Result<Response, Failure> {
    let written = write_and_wait(&node, &name, ValidatedChange::Increment(by), wanted.into(), query).await?;
    Ok(response_with_acks(
        written.acks,
        Json(CounterView { name, value: counter_value(written.entry.as_ref()) }),
    ))
}

/// Reads a set.
#[utoipa::path(get, path = "/sets/{*name}", tag = "store", params(
    ("name" = String, Path, description = "The set's key, percent-encoded"),
), responses(
    (status = 200, description = "The set's elements on this node", body = SetView),
    (status = 404, description = "The key does not exist"),
    (status = 409, description = "The key has another kind"),
))]
async fn set(reader: ScopedReader, PathParams(name): PathParams) -> Result<Json<exact::SetView>, Failure> {
    let entry = entry_of_kind(&reader, &name, Kind::Set).await?;
    let elements = parse_array(&entry.value).expect("a set's value is the list of its elements");
    Ok(Json(exact::SetView { name, elements }))
}

/// Adds an element to a set, or removes one.
///
/// If an add and a remove are concurrent, the add wins.
#[utoipa::path(post, path = "/sets/{*name}", tag = "store", request_body = SetChange, params(
    ("name" = String, Path, description = "The set's key, percent-encoded"),
    WritePrecondition, WriteQuery,
), responses(
    (status = 200, description = "The element was added or removed", body = SetChanged),
    (status = 409, description = "The key has another kind, or the set is full"),
    (status = 412, description = "The precondition failed; `current` contains the current entry"),
))]
async fn change_set(
    AttributedHandle(node): AttributedHandle,
    PathParams(name): PathParams,
    wanted: WritePrecondition,
    QueryString(query): QueryString<WriteQuery>,
    problem::Body(change): problem::Body<exact::SetChange>,
) -> Result<Response, Failure> {
    let change = match change {
        exact::SetChange::Add(element) => ValidatedChange::Add(to_store_value(&element)?),
        exact::SetChange::Remove(element) => ValidatedChange::Remove(to_store_value(&element)?),
    };
    let written = write_and_wait(&node, &name, change, wanted.into(), query).await?;
    Ok(response_with_acks(written.acks, Json(SetChanged { name, changed: written.has_changed })))
}

/// Returns how many writes of one generation of a node this node has received without gaps.
#[utoipa::path(get, path = "/seen/{node}/{generation}", tag = "store", params(
    ("node" = String, Path, description = "The node's name"),
    ("generation" = u64, Path, description = "The node's generation, as reported in its status"),
), responses(
    (status = 200, description = "The highest sequence number received without gaps; 0 if the first write is missing", body = SeenView),
))]
async fn seen(
    State(node): State<NodeHandle>,
    PathParams((writer, generation)): PathParams<(NodeId, u64)>,
) -> Result<Json<SeenView>, Failure> {
    Ok(Json(peers::local_seen_sequence(&node, writer, Generation(generation)).await?))
}

fn parse_array(value: &exact::Json) -> serde_json::Result<Vec<exact::Json>> {
    serde_json::from_str(value.0.get())
}

/// Returns the value of a counter. A counter without an entry, such as a deleted one that was incremented by
/// zero, has the value 0.
fn counter_value(entry: Option<&Entry>) -> i64 {
    entry.map_or(0, |entry| serde_json::from_str(entry.value.0.get()).expect("a counter's value is its sum"))
}

/// Returns the entry of the given kind. Fails if the key is missing or has another kind.
pub(in crate::http) async fn entry_of_kind(
    reader: &ScopedReader,
    name: &str,
    kind: Kind,
) -> Result<Entry, Failure> {
    let key = Key::new(name)?;
    let entries: Vec<Entry> = reader.entries(&key).await?;
    let existing = entries.first().ok_or_else(|| no_such_key(name))?.kind;
    let wanted = entries.into_iter().find(|entry| entry.kind == kind);
    wanted.ok_or_else(|| WriteError::WrongKind { key, existing }.into())
}
