//! `rumormill keyring`: shows which cluster keys the nodes use, so that an operator can see when it is safe
//! to remove an old key during rotation.
//!
//! Each member is queried directly at its advertised address.

use crate::args::TargetNode;
use crate::support::connect::{client, explain_client_error, print_json};
use crate::support::output::{natural_sort_key, print, table};
use rumormill_api::{MemberList, StatusView};
use serde::Serialize;
use std::collections::BTreeMap;

/// Usage of one cluster key across the members.
#[derive(Debug, Default, Serialize)]
struct ClusterKeyUsage {
    /// Public identifier of the key. It does not reveal the secret.
    #[serde(rename = "key")]
    key_id: String,
    #[serde(rename = "nodes")]
    node_count: usize,
    /// Nodes that have no other key and would be locked out if this one were removed.
    #[serde(rename = "only_key_of")]
    nodes_without_other_key: Vec<String>,
}

pub(crate) async fn print_cluster_key_usage(target: &TargetNode) -> anyhow::Result<()> {
    let client = client(target)?;
    let MemberList { members, .. } = client.get("members").await.map_err(explain_client_error)?;
    let mut held = BTreeMap::<String, ClusterKeyUsage>::new();
    let mut unknown = Vec::new();
    for member in members.iter().filter(|member| member.status.is_active()) {
        let status = match &member.address {
            Some(address) => {
                client.at_member(address).map_err(explain_client_error)?.get("status").await.ok()
            }
            None if member.is_self => client.get("status").await.ok(),
            None if member.is_outbound_only() => None,
            // A browser client has no cluster key.
            None => continue,
        };
        let Some(StatusView { keys, .. }) = status else {
            unknown.push(member.id.to_string());
            continue;
        };
        for key in &keys {
            let entry = held
                .entry(key.clone())
                .or_insert_with(|| ClusterKeyUsage { key_id: key.clone(), ..ClusterKeyUsage::default() });
            entry.node_count += 1;
            if keys.len() == 1 {
                entry.nodes_without_other_key.push(member.id.to_string());
            }
        }
    }
    unknown.extend(
        members.iter().filter(|member| !member.status.is_active()).map(|member| member.id.to_string()),
    );
    let mut held: Vec<ClusterKeyUsage> = held.into_values().collect();
    if target.json {
        return print_json(&serde_json::json!({ "keys": held, "unknown": unknown }));
    }
    for usage in &mut held {
        usage.nodes_without_other_key.sort_by_cached_key(|name| natural_sort_key(name));
    }
    unknown.sort_by_cached_key(|name| natural_sort_key(name));
    let rows: Vec<_> = held
        .iter()
        .map(|held| {
            [held.key_id.clone(), held.node_count.to_string(), held.nodes_without_other_key.join(", ")]
        })
        .collect();
    print(&table(["KEY", "NODES", "ONLY KEY OF"], &rows))?;
    if !unknown.is_empty() {
        print(&format!(
            "\nNo key information for {}: the node is down, is outbound-only, or accepts none of your keys.\n",
            unknown.join(", ")
        ))?;
    }
    Ok(())
}
