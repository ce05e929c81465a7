//! Error responses. Each is one line of plain text, because Consul's clients print the body.

use crate::http::frontend::{Rejection, status_of};
use crate::read::ReadInterrupted;
use crate::runtime::budget::OverBudget;
use crate::write::ChangeError;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use rumormill_api::stopped::Stopped;
use rumormill_replica::trust::Invalidated;
use std::fmt::Display;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Error {
    pub(super) status: StatusCode,
    pub(super) text: String,
    /// The name of the unsupported feature that the request needed, for the log and the metrics.
    pub(super) unsupported_feature: Option<&'static str>,
    /// The value of the `Allow` header.
    allowed_methods: Option<&'static str>,
}

impl Error {
    pub(super) fn new(status: StatusCode, text: impl Display) -> Self {
        // The text can quote the request.
        Self {
            status,
            text: text.to_string().replace(char::is_control, " "),
            unsupported_feature: None,
            allowed_methods: None,
        }
    }

    pub(super) fn invalid(text: impl Display) -> Self {
        Self::new(StatusCode::BAD_REQUEST, text)
    }

    pub(super) fn not_found(text: impl Display) -> Self {
        Self::new(StatusCode::NOT_FOUND, text)
    }

    /// Returns a 403. Clients recognise it by the start of its text.
    pub(super) fn denied(why: impl Display) -> Self {
        Self::new(StatusCode::FORBIDDEN, format!("Permission denied: {why}"))
    }

    pub(super) fn unsupported(status: StatusCode, feature: &'static str, text: impl Display) -> Self {
        Self { unsupported_feature: Some(feature), ..Self::new(status, text) }
    }

    pub(super) fn wrong_method(allow: &'static str) -> Self {
        let text = format!("method not allowed; this endpoint accepts {allow}");
        Self {
            allowed_methods: Some(allow),
            ..Self::unsupported(StatusCode::METHOD_NOT_ALLOWED, "method", text)
        }
    }
}

impl IntoResponse for Error {
    fn into_response(self) -> Response {
        let mut response = (self.status, self.text).into_response();
        let headers = response.headers_mut();
        headers.extend(self.allowed_methods.map(|allow| (header::ALLOW, HeaderValue::from_static(allow))));
        if matches!(self.status, StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS) {
            headers.insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
        }
        if self.status == StatusCode::TOO_MANY_REQUESTS {
            // An idle connection would keep its slot.
            headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }
}

impl From<Stopped> for Error {
    fn from(error: Stopped) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, error)
    }
}

impl From<ReadInterrupted> for Error {
    fn from(error: ReadInterrupted) -> Self {
        match error {
            ReadInterrupted::Stopped(error) => error.into(),
            ReadInterrupted::Invalidated(reason) => reason.into(),
            ReadInterrupted::Withdrawn => Self::denied(error),
            ReadInterrupted::Overrun => Self::new(StatusCode::TOO_MANY_REQUESTS, error.to_string()),
        }
    }
}

impl From<OverBudget> for Error {
    fn from(error: OverBudget) -> Self {
        Self::new(StatusCode::TOO_MANY_REQUESTS, error.to_string())
    }
}

impl From<Invalidated> for Error {
    fn from(reason: Invalidated) -> Self {
        Self::denied(reason)
    }
}

impl From<ChangeError> for Error {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::Own => Self::denied(error),
            _ => Self::new(status_of(error.clone()), error),
        }
    }
}

impl From<Rejection> for Error {
    fn from(rejection: Rejection) -> Self {
        match rejection {
            Rejection::Malformed(why) => Self::invalid(why),
            Rejection::Denied(why) => Self::denied(why),
            Rejection::Unavailable(error) => error.into(),
            Rejection::Full => Self::new(
                StatusCode::TOO_MANY_REQUESTS,
                "the Consul API has reached its connection limit; close a connection or use another node",
            ),
        }
    }
}
