//! Conditional requests: `ETag`, `If-Match` and `If-None-Match` (RFC 9110, section 13).
//!
//! A malformed header is rejected rather than ignored, so that a conditional write never becomes
//! unconditional.

use crate::http::problem::{Failure, problem};
use crate::write::Condition;
use axum::body::Body;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use rumormill_agent::keys::convert::Entry;
use utoipa::IntoParams;
use utoipa::openapi::Required;
use utoipa::openapi::path::{Parameter, ParameterBuilder, ParameterIn};
use utoipa::openapi::schema::{ObjectBuilder, Type};

/// The precondition of a write: `If-Match: "VERSION"`, `If-Match: *` (the key exists) or `If-None-Match: *`
/// (the key does not exist).
#[derive(Debug)]
pub(crate) struct WritePrecondition(Condition);

impl From<WritePrecondition> for Condition {
    fn from(wanted: WritePrecondition) -> Self {
        wanted.0
    }
}

impl<S: Send + Sync> FromRequestParts<S> for WritePrecondition {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, Failure> {
        let matching = parse_entity_tags(&parts.headers, &header::IF_MATCH)?;
        let none_matching = parse_entity_tags(&parts.headers, &header::IF_NONE_MATCH)?;
        Ok(Self(match (matching, none_matching) {
            (None, None) => Condition::Always,
            (Some(EntityTags::Any), None) => Condition::Present,
            (Some(EntityTags::These(tags)), None) => Condition::OneOf(strong_etag_versions(tags)?),
            (None, Some(EntityTags::Any)) => Condition::Absent,
            (None, Some(EntityTags::These(tags))) => {
                Condition::NoneOf(tags.into_iter().map(|tag| tag.version).collect())
            }
            (Some(_), Some(_)) => {
                return Err(invalid_precondition_error(
                    "If-Match and If-None-Match contradict each other; send one of them",
                ));
            }
        }))
    }
}

/// Returns the versions of the strong tags. A weak tag never satisfies `If-Match` (RFC 9110, section 13.1.1).
fn strong_etag_versions(tags: Vec<EntityTag>) -> Result<Vec<String>, Failure> {
    let strong: Vec<String> = tags.into_iter().filter(|tag| !tag.is_weak).map(|tag| tag.version).collect();
    if strong.is_empty() {
        let detail = "If-Match cannot use a weak ETag (W/\"...\"), which a proxy may create when it compresses a \
             response; send the entry's `version` in quotes instead";
        return Err(problem(StatusCode::PRECONDITION_FAILED, "weak-tag", "Weak ETag", detail));
    }
    Ok(strong)
}

impl IntoParams for WritePrecondition {
    fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        let version = "Write only if the entry has this version (a quoted ETag), or if it exists (`*`)";
        let absent = "Write only if the key does not exist (`*`), or if the entry does not have this version";
        vec![openapi_header_parameter("If-Match", version), openapi_header_parameter("If-None-Match", absent)]
    }
}

/// The preconditions of a read: `If-Match` and `If-None-Match`. The latter accepts weak tags, which
/// compressing proxies produce.
#[derive(Debug)]
pub(crate) struct ReadPreconditions {
    if_match: Option<EntityTags>,
    if_none_match: Option<EntityTags>,
}

impl ReadPreconditions {
    /// Evaluates the preconditions against `entry`, and returns `whole`, 304 or 412 (RFC 9110, section
    /// 13.2.2).
    pub(crate) fn evaluate(self, entry: &Entry) -> Result<Response, Failure> {
        if let Some(EntityTags::These(tags)) = self.if_match
            && !strong_etag_versions(tags)?.contains(&entry.version)
        {
            let detail = "the entry's version does not match If-Match";
            return Err(problem(
                StatusCode::PRECONDITION_FAILED,
                "precondition-failed",
                "Precondition failed",
                detail,
            ));
        }
        let is_known = self.if_none_match.is_some_and(|known| match known {
            EntityTags::Any => true,
            EntityTags::These(tags) => tags.iter().any(|tag| tag.version == entry.version),
        });
        Ok(if is_known { with_etag(entry, StatusCode::NOT_MODIFIED) } else { entry_response(entry) })
    }
}

impl<S: Send + Sync> FromRequestParts<S> for ReadPreconditions {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, Failure> {
        Ok(Self {
            if_match: parse_entity_tags(&parts.headers, &header::IF_MATCH)?,
            if_none_match: parse_entity_tags(&parts.headers, &header::IF_NONE_MATCH)?,
        })
    }
}

impl IntoParams for ReadPreconditions {
    fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        let wanted = "Respond with 412 unless the entry has this version (a quoted ETag)";
        let known = "Respond with 304 if the entry has this version (a quoted ETag)";
        vec![openapi_header_parameter("If-Match", wanted), openapi_header_parameter("If-None-Match", known)]
    }
}

/// Adds the entry's version to a response as its `ETag`.
fn with_etag(entry: &Entry, answer: impl IntoResponse) -> Response {
    let mut response = answer.into_response();
    let tag = HeaderValue::try_from(["\"", &entry.version, "\""].concat());
    response.headers_mut().insert(header::ETAG, tag.expect("a version is hexadecimal digits"));
    response
}

/// Responds with an entry and its version. This is the most frequent response, so its buffers are allocated only once.
pub(crate) fn entry_response(entry: &Entry) -> Response {
    /// This includes the headers that the middleware adds.
    const HEADERS_MAX: usize = 12;
    /// The usual size of the fields other than the key and the value.
    const METADATA_BYTES: usize = 192;
    let mut json = Vec::with_capacity(entry.key.len() + entry.value.0.get().len() + METADATA_BYTES);
    serde_json::to_writer(&mut json, entry).expect("an entry always encodes");
    let mut response = Response::new(Body::from(json));
    response.headers_mut().reserve(HEADERS_MAX);
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    with_etag(entry, response)
}

#[derive(Debug, PartialEq)]
enum EntityTags {
    Any,
    These(Vec<EntityTag>),
}

#[derive(Debug, PartialEq)]
struct EntityTag {
    is_weak: bool,
    version: String,
}

fn parse_entity_tags(headers: &HeaderMap, name: &HeaderName) -> Result<Option<EntityTags>, Failure> {
    let lines: Vec<&str> =
        headers.get_all(name).iter().map(|line| line.to_str().unwrap_or_default()).collect();
    if lines.is_empty() {
        return Ok(None);
    }
    // Repeated header lines form one list.
    let text = lines.join(",");
    let read =
        if text.trim() == "*" { Some(EntityTags::Any) } else { parse_tag_list(&text).map(EntityTags::These) };
    let wrong = || {
        invalid_precondition_error(&format!(
            "{name} must be * or a list of quoted versions, as returned in ETag"
        ))
    };
    read.map(Some).ok_or_else(wrong)
}

/// Parses a non-empty list of entity tags such as `"a", W/"b"` (RFC 9110, sections 8.8.3 and 5.6.1).
fn parse_tag_list(text: &str) -> Option<Vec<EntityTag>> {
    let between = |c: char| c == ',' || c.is_ascii_whitespace();
    let mut tags = Vec::new();
    let mut rest = text.trim_matches(between);
    while !rest.is_empty() {
        let strong = rest.strip_prefix("W/");
        let (version, after) = strong.unwrap_or(rest).strip_prefix('"')?.split_once('"')?;
        // Some compressing proxies append the coding to the tag.
        let version = version.split_once('-').map_or(version, |(version, _)| version);
        tags.push(EntityTag { is_weak: strong.is_some(), version: version.to_owned() });
        rest = after.trim_start_matches(between);
        if !after.is_empty() && !after.trim_start().starts_with(',') {
            return None;
        }
    }
    (!tags.is_empty()).then_some(tags)
}

fn invalid_precondition_error(detail: &str) -> Failure {
    problem(StatusCode::BAD_REQUEST, "invalid-header", "Invalid precondition header", detail)
}

fn openapi_header_parameter(name: &str, description: &str) -> Parameter {
    let schema = ObjectBuilder::new().schema_type(Type::String).build();
    ParameterBuilder::new()
        .name(name)
        .parameter_in(ParameterIn::Header)
        .required(Required::False)
        .description(Some(description))
        .schema(Some(schema))
        .build()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entity_tag_lists_follow_rfc_9110() {
        let read = |text: &str| {
            let tags = parse_tag_list(text)?.into_iter();
            Some(
                tags.map(|tag| format!("{}{}", if tag.is_weak { "~" } else { "" }, tag.version))
                    .collect::<Vec<_>>(),
            )
        };
        for (text, expected) in [
            (r#""a""#, &["a"][..]),
            (r#"W/"a""#, &["~a"]),
            (r#""a", W/"b" ,"c,d""#, &["a", "~b", "c,d"]),
            (r#", "a",, "b","#, &["a", "b"]),
            (r#""""#, &[""]),
            (r#""a-gzip", W/"b-br""#, &["a", "~b"]),
        ] {
            assert_eq!(
                read(text).as_deref(),
                Some(&expected.iter().map(|tag| (*tag).to_owned()).collect::<Vec<_>>()[..]),
                "{text}"
            );
        }
        for text in ["", "a", "\"a", "a\"", r#""a" "b""#, r#"w/"a""#, r#""a"b"#, "*, \"a\""] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
