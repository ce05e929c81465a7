//! Explains which options of a deployment will have no effect, and which earlier precautions it undoes.

use crate::agent::Agent;
use crate::fleet::Bundle;
use rumormill_api::duration;
use rumormill_core::store::Key;
use rumormill_core::{Instant, NodeId};

/// Maximum number of nodes that a warning names.
const NODES_SHOWN_MAX: usize = 50;

/// Names the options in which a request for unchanged files differs from the deployed bundle.
pub(super) fn differing_options(deployed: &Bundle, requested: &Bundle) -> Option<String> {
    let mut differences = Vec::new();
    let mut compare = |field: &str, describe: fn(&Bundle) -> String| {
        let old = describe(deployed);
        let new = describe(requested);
        if old != new {
            differences.push(format!("the field `{field}` ({old}, not {new})"));
        }
    };
    compare("soak_ms", |bundle| duration::exact(bundle.fields.soak_ms));
    compare("warm_up_ms", |bundle| duration::exact(bundle.fields.warm_up_ms));
    // Two default spreads differ only because other options do.
    if !deployed.has_default_spread() || !requested.has_default_spread() {
        compare("spread_ms", |bundle| duration::exact(bundle.fields.spread_ms));
    }
    compare("unchecked", |bundle| format_switch(bundle.fields.unchecked));
    compare("try_keys", |bundle| format_switch(bundle.options.try_keys));
    compare("max_failures", |bundle| {
        bundle.options.max_failures.map_or("off".to_owned(), |count| count.to_string())
    });
    // Without a limit, `repair` only selects the canaries.
    if requested.options.max_failures.is_some() && requested.options.repair {
        compare("repair", |bundle| format_switch(bundle.options.repair));
    }
    compare("force", |bundle| format_switch(bundle.fields.force));
    if differences.is_empty() {
        return None;
    }
    Some(format!(
        "the files are unchanged, so the deployed bundle keeps {}; pass the field `retry` to change that",
        differences.join(", ")
    ))
}

pub(super) fn withdrawn_files(key: &Key, bundle: &Bundle, agent: &Agent, now: Instant) -> Option<String> {
    let is_withdrawn = agent.is_withdrawn(key, &bundle.fields.digest, now);
    is_withdrawn
        .then(|| "a rollback has withdrawn these files, and this deployment brings them back".to_owned())
}

pub(super) fn format_nodes(nodes: &[NodeId]) -> String {
    let mut names: Vec<_> = nodes.iter().take(NODES_SHOWN_MAX).map(ToString::to_string).collect();
    if nodes.len() > NODES_SHOWN_MAX {
        names.push(format!("and {} more", nodes.len() - NODES_SHOWN_MAX));
    }
    names.join(", ")
}

fn format_switch(is_on: bool) -> String {
    if is_on { "on" } else { "off" }.to_owned()
}
