//! The parameter `filter`, which selects the elements of a response with a boolean expression.
//!
//! An expression is checked against the type of the elements when it is parsed. A misspelt selector is therefore
//! rejected even if there are no elements, and evaluation cannot fail.

mod error;
mod lexer;
mod parser;
mod schema;
mod expression;

use super::error::Error;
use super::params::Params;
use super::route::{AgentView, CatalogView, Route};
use axum::http::StatusCode;
use expression::Expression;
use schema::SelectorType;
use serde_json::Value;

/// The filter of a request. Without an expression, it selects every element.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct ExpressionFilter(Option<Expression>);

impl ExpressionFilter {
    pub(super) fn parse(route: &Route, params: &Params) -> Result<Self, Error> {
        let mut filters = params.all("filter");
        let Some(text) = filters.next() else {
            return Ok(Self(None));
        };
        if filters.next().is_some() {
            return Err(invalid_filter_error("a request can have only one filter; combine them with 'and'"));
        }
        let Some(element) = element_type(route) else {
            return Err(invalid_filter_error("this endpoint has no filter; remove the parameter"));
        };
        let expression =
            parser::parse(text, element).map_err(|cause| invalid_filter_error(&cause.to_string()))?;
        Ok(Self(Some(expression)))
    }

    /// Returns `true` if an element is selected. The element is built only if there is an expression.
    pub(super) fn includes(&self, element: impl FnOnce() -> Value) -> bool {
        self.0.as_ref().is_none_or(|expression| expression.matches(&element()))
    }

    /// Returns the selected elements of a list or map.
    pub(super) fn apply(&self, mut elements: Value) -> Value {
        let Some(expression) = &self.0 else {
            return elements;
        };
        match &mut elements {
            Value::Array(list) => list.retain(|element| expression.matches(element)),
            Value::Object(map) => map.retain(|_, element| expression.matches(element)),
            _ => {}
        }
        elements
    }
}

/// Returns the type of the elements that an endpoint filters, or `None` if it has no filter.
fn element_type(route: &Route) -> Option<SelectorType> {
    match route {
        Route::Cluster(CatalogView::Nodes) => Some(schema::NODE),
        Route::Cluster(CatalogView::Node(_) | CatalogView::NodeServices(_))
        | Route::Agent(AgentView::Services) => Some(schema::SERVICE),
        Route::Cluster(CatalogView::Services | CatalogView::Service(_)) => Some(schema::CATALOG_ENTRY),
        Route::Cluster(CatalogView::ServiceHealth(_)) => Some(schema::HEALTH_ENTRY),
        Route::Cluster(
            CatalogView::ServiceChecks(_) | CatalogView::NodeChecks(_) | CatalogView::State(_),
        )
        | Route::Agent(AgentView::Checks) => Some(schema::CHECK),
        Route::Agent(AgentView::Members) => Some(schema::MEMBER),
        _ => None,
    }
}

fn invalid_filter_error(cause: &str) -> Error {
    let text = format!("invalid filter: {cause}");
    Error::unsupported(StatusCode::BAD_REQUEST, "filter", &text)
}
