//! Maps errors to `application/problem+json` responses (RFC 9457), and provides extractors that reject
//! invalid requests in that format.

use crate::handle::leaves::NotMirrored;
use crate::handle::{ForgetNodeError, JoinError, LogError, TuneError};
use crate::history::UsableTimes;
use crate::read::ReadInterrupted;
use crate::runtime::disk::FlushError;
use crate::services::PublishError;
use crate::write::ChangeError;
use axum::Json;
use axum::body::HttpBody;
use axum::extract::rejection::{JsonRejection, PathRejection, QueryRejection};
use axum::extract::{FromRequest, FromRequestParts, Path, Query, Request};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use rumormill_api::stopped::Stopped;
use rumormill_api::{Problem, SyncView};
use rumormill_core::store::{InvalidKey, InvalidValue, WriteError};
use rumormill_core::{ConfigError, ForgetError, NodeId};
use rumormill_replica::http::auth::refusal::Refusal;
use rumormill_replica::http::problem;
use rumormill_replica::trust::{BadToken, Invalidated};
use serde::de::value::MapAccessDeserializer;
use serde::de::{DeserializeOwned, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use std::fmt;
use std::marker::PhantomData;

/// Maximum size of a request body: the largest value, with room for JSON escapes.
pub(super) const BODY_BYTES_MAX: usize = 8 * rumormill_core::store::VALUE_BYTES_MAX;

/// An error response.
#[derive(Debug)]
pub(crate) struct Failure(Box<Problem>);

impl Failure {
    /// Returns the human-readable description.
    pub(crate) fn detail(self) -> String {
        self.0.detail
    }

    pub(super) fn into_problem(self) -> Box<Problem> {
        self.0
    }

    /// Sets the stable identifier that distinguishes problems of the same type.
    pub(super) fn with_reason(mut self, reason: Option<&'static str>) -> Self {
        self.0.reason = reason.map(Into::into);
        self
    }

    /// Adds the times that a refused rollback can use instead.
    pub(super) fn with_usable_rollback_times(mut self, usable: UsableTimes) -> Self {
        self.0.earlier_us = usable.earlier_us;
        self.0.later_us = usable.later_us;
        self
    }

    /// Adds the cluster name to a 401 response, because a client needs it to create a token.
    pub(super) fn with_cluster(self, cluster: Option<&str>) -> Self {
        Self(problem::with_cluster(self.0, cluster))
    }
}

/// Creates an error response. `kind` is the stable kebab-case identifier that clients match on.
pub(crate) fn problem(
    status: StatusCode,
    kind: &'static str,
    title: &'static str,
    detail: impl Into<String>,
) -> Failure {
    Failure(problem::problem(status, kind, title, detail))
}

/// Returns a 503 that reports the state of the first sync.
pub(super) fn not_ready(detail: String, sync: Box<SyncView>) -> Failure {
    let mut failure = problem(StatusCode::SERVICE_UNAVAILABLE, "not-ready", "Not ready", detail);
    failure.0.sync = Some(sync);
    failure
}

/// Returns the error for a request that would exceed one of the node's memory budgets.
pub(super) fn over_budget_error(cause: impl ToString) -> Failure {
    problem(StatusCode::SERVICE_UNAVAILABLE, "busy", "Node is busy", cause.to_string())
}

pub(super) fn leaf_error(reason: impl ToString) -> Failure {
    problem(StatusCode::FORBIDDEN, "leaf", "The node is a leaf", reason.to_string())
}

impl From<NotMirrored> for Failure {
    fn from(error: NotMirrored) -> Self {
        leaf_error(error)
    }
}

pub(crate) fn no_such_key(key: &str) -> Failure {
    let detail = format!("the key '{key}' does not exist on this node");
    problem(StatusCode::NOT_FOUND, "no-such-key", "No such key", detail)
}

pub(super) fn parse_member_name(text: &str) -> Result<NodeId, Failure> {
    NodeId::new(text)
        .map_err(|error| problem(StatusCode::BAD_REQUEST, "invalid-path", "Invalid path", error.to_string()))
}

pub(crate) fn no_such_service(name: &str) -> Failure {
    let detail = format!("this node has no service '{name}'; send the request to the node that publishes it");
    problem(StatusCode::NOT_FOUND, "no-such-service", "No such service", detail)
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        problem::problem_response(&self.0)
    }
}

impl From<Box<Problem>> for Failure {
    fn from(problem: Box<Problem>) -> Self {
        Self(problem)
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self(refusal.into())
    }
}

impl From<ReadInterrupted> for Failure {
    fn from(error: ReadInterrupted) -> Self {
        match error {
            ReadInterrupted::Stopped(error) => error.into(),
            ReadInterrupted::Invalidated(reason) => reason.into(),
            ReadInterrupted::Withdrawn => leaf_error(error),
            ReadInterrupted::Overrun => over_budget_error(error),
        }
    }
}

impl From<Invalidated> for Failure {
    fn from(reason: Invalidated) -> Self {
        let bad_token = match reason {
            Invalidated::KeyRemoved => BadToken::Unknown,
            Invalidated::Expired => BadToken::Late,
            Invalidated::Revoked => BadToken::Revoked,
        };
        Refusal::Token(bad_token).into()
    }
}

impl From<Stopped> for Failure {
    fn from(error: Stopped) -> Self {
        problem(StatusCode::SERVICE_UNAVAILABLE, "stopped", "The node is stopping", error.to_string())
    }
}

impl From<InvalidKey> for Failure {
    fn from(error: InvalidKey) -> Self {
        problem(StatusCode::BAD_REQUEST, "invalid-key", "Invalid key", error.to_string())
    }
}

#[warn(clippy::wildcard_enum_match_arm)]
impl From<WriteError> for Failure {
    fn from(error: WriteError) -> Self {
        let (kind, title) = match &error {
            WriteError::WrongKind { .. } => ("wrong-kind", "Wrong kind of value"),
            WriteError::CounterOverflow(_) => ("counter-overflow", "Out of range"),
            WriteError::SetFull(..) => ("set-full", "Set is full"),
            _ => return unmapped_error(error.to_string()),
        };
        problem(StatusCode::CONFLICT, kind, title, error.to_string())
    }
}

/// Responds to an unknown variant of one of the agent's non-exhaustive errors. Clippy reports the variants that reach this
/// function.
pub(super) fn unmapped_error(detail: String) -> Failure {
    problem(StatusCode::INTERNAL_SERVER_ERROR, "internal", "Internal error", detail)
}

#[warn(clippy::wildcard_enum_match_arm)]
impl From<ChangeError> for Failure {
    fn from(error: ChangeError) -> Self {
        let detail = error.to_string();
        match error {
            ChangeError::Key(error) => error.into(),
            ChangeError::Own => problem(StatusCode::FORBIDDEN, "own-key", "Reserved key", detail),
            ChangeError::Value(InvalidValue::TooDeep) => {
                problem(StatusCode::UNPROCESSABLE_ENTITY, "invalid-value", "Too deep", detail)
            }
            ChangeError::Value(_) => {
                problem(StatusCode::PAYLOAD_TOO_LARGE, "value-too-large", "Too large", detail)
            }
            ChangeError::Ttl => {
                problem(StatusCode::UNPROCESSABLE_ENTITY, "out-of-range", "Out of range", detail)
            }
            ChangeError::Write(error) => error.into(),
            ChangeError::PreconditionFailed { current, .. } => {
                let title = "Precondition failed";
                let mut failure =
                    problem(StatusCode::PRECONDITION_FAILED, "precondition-failed", title, detail);
                failure.0.current = current;
                failure
            }
            ChangeError::Full { .. } | ChangeError::MemoryFull { .. } => {
                problem(StatusCode::INSUFFICIENT_STORAGE, "full", "Store is full", detail)
            }
            ChangeError::MissingChunks { .. } => missing_chunks_error(detail),
            ChangeError::NotReady(error) => not_ready(detail, error.sync),
            ChangeError::DiskFailing { .. } => {
                problem(StatusCode::INSUFFICIENT_STORAGE, "disk-failing", "Disk is failing", detail)
            }
            ChangeError::NotSaved { reason, .. } => FlushError::Refused(reason).into(),
            ChangeError::Leaf => leaf_error(detail),
            ChangeError::Left => {
                problem(StatusCode::SERVICE_UNAVAILABLE, "left", "The node is leaving", detail)
            }
            ChangeError::Stopped(error) => error.into(),
            _ => unmapped_error(detail),
        }
    }
}

#[warn(clippy::wildcard_enum_match_arm)]
impl From<FlushError> for Failure {
    fn from(error: FlushError) -> Self {
        let detail = error.to_string();
        match error {
            FlushError::NoDisk => problem(StatusCode::CONFLICT, "no-disk", "No data directory", detail),
            FlushError::Refused(_) => {
                problem(StatusCode::INSUFFICIENT_STORAGE, "disk-refuses", "Disk write failed", detail)
            }
            FlushError::Stopped(error) => error.into(),
            _ => unmapped_error(detail),
        }
    }
}

#[warn(clippy::wildcard_enum_match_arm)]
impl From<PublishError> for Failure {
    fn from(error: PublishError) -> Self {
        match error {
            PublishError::Stopped(error) => error.into(),
            PublishError::Invalid(error) => {
                let status = StatusCode::UNPROCESSABLE_ENTITY;
                problem(status, "invalid-service", "Invalid service", error.to_string())
            }
            _ => unmapped_error(error.to_string()),
        }
    }
}

impl From<JoinError> for Failure {
    fn from(error: JoinError) -> Self {
        match error {
            JoinError::Address(error) => {
                problem(StatusCode::BAD_REQUEST, "invalid-address", "Invalid address", error.to_string())
            }
            error @ JoinError::NoSuchHost { .. } => {
                problem(StatusCode::BAD_GATEWAY, "no-such-host", "No such host", error.to_string())
            }
            error @ JoinError::Myself => {
                problem(StatusCode::CONFLICT, "myself", "Cannot join itself", error.to_string())
            }
            error @ JoinError::OutOfReach(_) => {
                problem(StatusCode::CONFLICT, "out-of-reach", "Node not reachable", error.to_string())
            }
            error @ JoinError::OtherCluster { .. } => {
                problem(StatusCode::CONFLICT, "other-cluster", "Another cluster", error.to_string())
            }
            error @ JoinError::Leaf => leaf_error(error),
            JoinError::Stopped(error) => error.into(),
        }
    }
}

#[warn(clippy::wildcard_enum_match_arm)]
impl From<ForgetNodeError> for Failure {
    fn from(error: ForgetNodeError) -> Self {
        let detail = error.to_string();
        match error {
            ForgetNodeError::Stopped(error) => error.into(),
            ForgetNodeError::Refused(ForgetError::Unknown) => {
                problem(StatusCode::NOT_FOUND, "no-such-member", "No such member", detail)
            }
            ForgetNodeError::Refused(_) => {
                problem(StatusCode::CONFLICT, "not-down", "Member is not down", detail)
            }
            _ => unmapped_error(detail),
        }
    }
}

impl From<ConfigError> for Failure {
    fn from(error: ConfigError) -> Self {
        problem(StatusCode::UNPROCESSABLE_ENTITY, "out-of-range", "Out of range", error.to_string())
    }
}

impl From<LogError> for Failure {
    fn from(error: LogError) -> Self {
        match error {
            LogError::Stopped(error) => error.into(),
            error => {
                let status = StatusCode::UNPROCESSABLE_ENTITY;
                problem(status, "invalid-value", "Invalid value", error.to_string())
            }
        }
    }
}

impl From<TuneError> for Failure {
    fn from(error: TuneError) -> Self {
        match error {
            TuneError::Config(error) => error.into(),
            TuneError::Stopped(error) => error.into(),
        }
    }
}

pub(super) fn missing_chunks_error(detail: impl Into<String>) -> Failure {
    problem(StatusCode::CONFLICT, "missing-chunks", "Missing chunks", detail.into())
}

/// Extracts a JSON body.
#[derive(Debug)]
pub(crate) struct Body<T>(pub(crate) T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequest<S> for Body<T> {
    type Rejection = Failure;

    async fn from_request(request: Request, state: &S) -> Result<Self, Failure> {
        if request.body().size_hint().lower() > BODY_BYTES_MAX as u64 {
            return Err(body_too_large_error());
        }
        let body = Json::<Object<T>>::from_request(request, state).await;
        body.map(|Json(Object(body))| Self(body)).map_err(|rejection: JsonRejection| {
            let (kind, title) = match rejection.status() {
                StatusCode::PAYLOAD_TOO_LARGE => return body_too_large_error(),
                StatusCode::UNSUPPORTED_MEDIA_TYPE => ("not-json", "Not JSON"),
                _ => ("invalid-body", "Invalid request body"),
            };
            let detail = match rejection.status() {
                StatusCode::UNSUPPORTED_MEDIA_TYPE => {
                    "the body must be JSON, sent with `content-type: application/json`".to_owned()
                }
                _ => rejection_detail(&rejection.body_text()),
            };
            problem(rejection.status(), kind, title, detail)
        })
    }
}

fn body_too_large_error() -> Failure {
    let detail = format!("the request body must not exceed {BODY_BYTES_MAX} bytes");
    problem(StatusCode::PAYLOAD_TOO_LARGE, "value-too-large", "Too large", detail)
}

/// Accepts only a JSON object. By default, serde would also deserialise a struct from an array.
struct Object<T>(T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Object<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Fields<T>(PhantomData<T>);

        impl<'de, T: Deserialize<'de>> Visitor<'de> for Fields<T> {
            type Value = T;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<T, A::Error> {
                T::deserialize(MapAccessDeserializer::new(fields))
            }
        }

        deserializer.deserialize_map(Fields(PhantomData)).map(Self)
    }
}

/// Removes axum's prefix from a rejection message and adds a reference to the OpenAPI document.
fn rejection_detail(text: &str) -> String {
    const PREFIXES: [&str; 3] = [
        "Failed to deserialize the JSON body into the target type: ",
        "Failed to parse the request body as JSON: ",
        "Failed to deserialize query string: ",
    ];
    let why = PREFIXES.iter().find_map(|prefix| text.strip_prefix(prefix)).unwrap_or(text);
    format!("{why}; see /api/v1/openapi.json for the expected format")
}

/// Extracts the query string.
#[derive(Debug)]
pub(crate) struct QueryString<T>(pub(crate) T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequestParts<S> for QueryString<T> {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Failure> {
        let query = Query::<T>::from_request_parts(parts, state).await;
        query.map(|Query(query)| Self(query)).map_err(|rejection: QueryRejection| {
            problem(
                rejection.status(),
                "invalid-query",
                "Invalid query",
                rejection_detail(&rejection.body_text()),
            )
        })
    }
}

/// Extracts the path parameters.
#[derive(Debug)]
pub(crate) struct PathParams<T = String>(pub(crate) T);

impl<S: Send + Sync, T: DeserializeOwned + Send> FromRequestParts<S> for PathParams<T> {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Failure> {
        let path = Path::<T>::from_request_parts(parts, state).await;
        path.map(|Path(name)| Self(name)).map_err(|rejection: PathRejection| {
            problem(rejection.status(), "invalid-path", "Invalid path", rejection.body_text())
        })
    }
}
