//! The parameters that select service instances, and the response that lists them.

use super::listing;
use crate::cluster::{self, is_eligible_for_traffic, retain_healthiest};
use crate::http::problem::{Failure, problem};
use crate::read::json;
use axum::http::StatusCode;
use axum::response::Response;
use rumormill_api::{Catalog, InstanceView};
use rumormill_core::service_name;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of `label` and `tag` parameters.
const FILTERS_MAX: usize = 64;

/// A selection of instances. The default selects all of them.
#[derive(Debug, Clone, Default)]
pub(in crate::http) struct ServiceQuery {
    name: Option<String>,
    labels: Vec<String>,
    /// Each is `NAME` or `NAME=VALUE`.
    tags: Vec<String>,
    selects_healthiest: bool,
    /// The first unknown parameter. It is not an error.
    pub(in crate::http) unknown_parameter: Option<String>,
}

impl ServiceQuery {
    pub(in crate::http) fn parse(pairs: impl IntoIterator<Item = (String, String)>) -> Result<Self, Failure> {
        let invalid =
            |detail: &str| problem(StatusCode::BAD_REQUEST, "invalid-query", "Invalid query", detail);
        let mut query = Self::default();
        for (parameter, value) in pairs {
            match parameter.as_str() {
                "name" if query.name.is_some() => return Err(invalid("name can be given only once")),
                "name" => query.name = Some(value),
                "label" => query.labels.push(value),
                "tag" => query.tags.push(value),
                "select" if value == "healthiest" => query.selects_healthiest = true,
                "select" => {
                    return Err(invalid("select must be 'healthiest'; omit it to list all instances"));
                }
                _ => query.unknown_parameter = query.unknown_parameter.or(Some(parameter)),
            }
            if query.labels.len() + query.tags.len() > FILTERS_MAX {
                return Err(invalid(&format!("label and tag can be given at most {FILTERS_MAX} times")));
            }
        }
        Ok(query)
    }

    /// Returns the positions of the selected instances in the catalog, in ascending order.
    pub(in crate::http) fn matching_indexes(&self, catalog: &Catalog) -> Vec<usize> {
        let instances = &catalog.instances;
        let matching = (0..instances.len()).filter(|position| self.matches(&instances[*position]));
        if !self.selects_healthiest {
            return matching.collect();
        }
        let mut services: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for position in matching {
            let instance = &instances[position];
            if is_eligible_for_traffic(instance, catalog) {
                services.entry(service_name::normalize(&instance.name)).or_default().push(position);
            }
        }
        let mut selected = Vec::new();
        for mut positions in services.into_values() {
            retain_healthiest(&mut positions, |position| instances[*position].health);
            selected.extend(positions);
        }
        selected.sort_unstable();
        selected
    }

    /// Responds with an `InstanceList` of the selected instances.
    pub(in crate::http) fn respond(&self, catalog: Arc<Catalog>, warnings: &[String]) -> Response {
        let mut suffix = "}".to_owned();
        if !warnings.is_empty() {
            suffix = format!(r#","warnings":{}}}"#, serde_json::json!(warnings));
        }
        let positions = self.matching_indexes(&catalog).into_iter();
        let instances = positions.map(move |position| catalog.instances[position].clone());
        listing::respond_in_chunks(json::array_chunks(r#"{"services":"#, instances, suffix))
    }

    fn matches(&self, instance: &InstanceView) -> bool {
        if self.name.as_ref().is_some_and(|name| !service_name::is_same(&instance.name, name)) {
            return false;
        }
        let labels = cluster::labels(instance);
        let has_label = |wanted: &String| labels.iter().any(|label| label.eq_ignore_ascii_case(wanted));
        self.labels.iter().all(has_label) && self.tags.iter().all(|tag| has_tag(instance, tag))
    }
}

fn has_tag(instance: &InstanceView, tag: &str) -> bool {
    match tag.split_once('=') {
        Some((name, wanted)) => instance.tags.get(name).is_some_and(|value| value == wanted),
        None => instance.tags.contains_key(tag),
    }
}
